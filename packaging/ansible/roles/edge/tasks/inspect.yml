# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Changes nothing. It checks the inventory, finds the mesh, and puts each host into one of the groups edge_new, edge_unfinished,
# edge_outdated and edge_current.
---
- name: Read the host
  ansible.builtin.import_tasks: read.yml

# With run_once, one unreachable host would end the playbook.
- name: Read the state of the hosts outside the limit
  ansible.builtin.shell:
    cmd: "{{ lookup('file', 'inspect.sh') }}"
  delegate_to: "{{ item }}"
  loop: >-
    {{ [] if inventory_hostname != ansible_play_hosts[0] or has_contact else
       groups.edge_nodes | reject('in', ansible_play_hosts_all) | list }}
  vars:
    has_contact: >-
      {{ ansible_play_hosts | select('in', edge_contacts) | map('extract', hostvars, '_edge_host')
         | rejectattr('status', 'none') | map(attribute='config') | map('b64decode')
         | reject('search', '(?m)^endpoint *= *none') | reject('search', _edge_summaries_pattern) | list | length > 0 }}
  register: _edge_outside
  # Otherwise, one unreachable host prints the state of all others.
  no_log: true
  ignore_unreachable: true
  failed_when: false
  changed_when: false
  check_mode: false

- name: Stop before any change if the inventory is wrong for a host
  any_errors_fatal: true
  block:
    - name: Check the variables
      ansible.builtin.assert:
        that: not faults
        fail_msg: "{{ faults }}"
        quiet: true
      vars:
        faults: "{{ (lookup('template', 'faults.j2') or '').splitlines() | select | list }}"

    - name: Work out what the host should have
      ansible.builtin.set_fact:
        _edge_region: "{{ edge_region }}"
        _edge_file: "{{ query('fileglob', _edge_pattern) | first }}"
        _edge_wanted_version: "{{ (query('fileglob', _edge_pattern) | first | basename).split('_')[1] }}"
        _edge_backends: "{{ lookup('template', 'backends.conf.j2') }}"
        _edge_bird_checksum: "{{ lookup('template', 'bird.conf.j2') | hash('sha256') if edge_bgp_neighbors else '' }}"
        _edge_is_configured: "{{ _edge_config == _edge_host.config | b64decode }}"

    - name: Compare the versions
      ansible.builtin.command:
        cmd: sort --version-sort --check=quiet
        stdin: "{{ _edge_host.version }}\n{{ _edge_wanted_version }}"
      register: _edge_order
      when: _edge_host.version not in ['', _edge_wanted_version]
      failed_when: false
      changed_when: false
      check_mode: false

    - name: Refuse a downgrade
      ansible.builtin.fail:
        msg: >-
          edge_version: got {{ _edge_wanted_version }}, which is older than the host's {{ _edge_host.version }};
          a downgrade needs the steps of docs/how-to/upgrade.md
      when: _edge_order.rc | default(0) != 0

    - name: Find the mesh
      ansible.builtin.set_fact:
        _edge_mesh: "{{ lookup('template', 'mesh.json.j2') | from_yaml }}"
        _edge_services: "{{ lookup('template', 'services.conf.j2') }}"
      run_once: true

    - name: Check that the inventory describes exactly one mesh
      ansible.builtin.assert:
        that: not _edge_mesh.fault
        fail_msg: "{{ _edge_mesh.fault }}"
        quiet: true
      run_once: true

- name: Sort the hosts by what they need
  ansible.builtin.group_by:
    key: >-
      {{ 'edge_new' if not _edge_host.is_member else
         'edge_unfinished' if _edge_host.unfinished_update else
         'edge_current' if _edge_host.version == _edge_wanted_version and _edge_is_configured and not _edge_needs_restart
                           and is_bird_current else
         'edge_outdated' }}
  vars:
    is_bird_current: "{{ not edge_bgp_neighbors or (_edge_host.is_bird_running and _edge_host.bird_checksum == _edge_bird_checksum) }}"
  changed_when: false

- name: Note a mesh with summaries
  ansible.builtin.group_by: {key: edge_with_summaries}
  when: _edge_mesh.has_summaries
  changed_when: false
