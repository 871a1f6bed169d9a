# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Sets up, changes and upgrades the mesh of the group edge_nodes. See docs/how-to/fleet.md.
#
# The role sorts the hosts into groups. The pattern '!all' stands for a group that has stayed empty.
---
- name: Compare the hosts with the inventory
  hosts: edge_nodes
  become: true
  gather_subset: [network]
  environment: &environment
    # sudo may leave out the folders of the tarball.
    PATH: /usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
  tasks:
    - name: Inspect
      ansible.builtin.import_role: {name: edge, tasks_from: inspect}

- name: Update one node at a time
  hosts: "{{ groups.edge_unfinished | default([]) + groups.edge_outdated | default([]) or '!all' }}"
  serial: 1
  any_errors_fatal: true
  become: true
  gather_facts: false
  environment: *environment
  tasks:
    - name: Update
      ansible.builtin.import_role: {name: edge, tasks_from: update}

- name: Install edge on the new hosts
  hosts: "{{ groups.edge_new | default('!all') }}"
  become: true
  gather_facts: false
  environment: *environment
  tasks:
    - name: Install
      ansible.builtin.import_role: {name: edge, tasks_from: install}
    - name: Create the mesh
      ansible.builtin.import_role: {name: edge, tasks_from: create}
      when: inventory_hostname == _edge_mesh.founder
    - name: Turn summaries on before another host joins
      ansible.builtin.import_role: {name: edge, tasks_from: configure}
      when: inventory_hostname == _edge_mesh.founder and _edge_mesh.has_summaries and not ansible_check_mode

- name: Add the new hosts to the mesh
  hosts: "{{ groups.edge_new | default('!all') }}"
  # Each host gets its own token. A node can have 16, and a used one counts for a short time.
  # With summaries, a host may need a token from the host before it.
  serial: "{{ 1 if 'edge_with_summaries' in groups else 8 }}"
  become: true
  gather_facts: false
  environment: *environment
  tasks:
    - name: Join
      ansible.builtin.import_role: {name: edge, tasks_from: join}
    - name: Configure
      ansible.builtin.import_role: {name: edge, tasks_from: configure}
      when: not ansible_check_mode

- name: Apply the services
  hosts: edge_nodes
  become: true
  gather_facts: false
  environment: *environment
  tasks:
    - name: Apply
      ansible.builtin.import_role: {name: edge, tasks_from: services}

- name: Change the backends of one node at a time
  hosts: "{{ groups.edge_outdated_backends | default('!all') }}"
  serial: 1
  any_errors_fatal: true
  become: true
  gather_facts: false
  environment: *environment
  tasks:
    - name: Change
      ansible.builtin.import_role: {name: edge, tasks_from: change_backends}

- name: Wait until the mesh is well
  hosts: edge_nodes
  become: true
  gather_facts: false
  environment: *environment
  tasks:
    - name: Verify
      ansible.builtin.import_role: {name: edge, tasks_from: verify}
      when: not ansible_check_mode

- name: Give Prometheus the nodes and the alert rules
  hosts: "{{ groups.edge_prometheus | default('!all', true) }}"
  become: true
  gather_facts: false
  tasks:
    - name: Monitor
      ansible.builtin.import_role: {name: edge, tasks_from: prometheus}
