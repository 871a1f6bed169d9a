# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Each host gets a token for one use. The token travels on standard input, and only through tasks with no_log.
---
# With summaries, only the first node of a region can join through another region.
- name: Choose the node that invites the host
  ansible.builtin.set_fact:
    _edge_inviter: >-
      {{ _edge_mesh.region_contacts.get(edge_region, joined | first | default(_edge_mesh.contact))
         if _edge_mesh.has_summaries else _edge_mesh.contact }}
  vars:
    joined: >-
      {{ groups.edge_new | select('in', edge_contacts) | map('extract', hostvars) | selectattr('_edge_host.is_member')
         | selectattr('_edge_region', 'eq', edge_region) | map(attribute='inventory_hostname') | list }}

- name: Report the join
  ansible.builtin.debug:
    msg: "would {{ 'create the mesh' if inventory_hostname == _edge_mesh.founder else 'join through ' ~ _edge_inviter }}"
  changed_when: true
  when: ansible_check_mode

- name: Join the mesh
  when: not ansible_check_mode
  vars:
    # A token also expires by itself, in case the playbook is killed.
    lifetime_s: 600
  block:
    - name: List the tokens of other people
      ansible.builtin.command: edgectl --json mesh tokens
      delegate_to: "{{ _edge_inviter }}"
      run_once: true
      register: _edge_tokens_before
      changed_when: false

    - name: Create a token
      ansible.builtin.command: edgectl mesh invite --for {{ lifetime_s }}
      delegate_to: "{{ _edge_inviter }}"
      # sshd refuses many logins at a time.
      throttle: 3
      register: _edge_invitation
      no_log: true
      failed_when: false
      changed_when: true
      when: inventory_hostname != _edge_mesh.founder

    - name: Join with the token
      ansible.builtin.shell:
        cmd: edgectl mesh join - {{ ([identity ~ edge_name] + _edge_node_options) | map('quote') | join(' ') }}
        stdin: "{{ _edge_invitation.stdout }}"
      vars:
        identity: "{{ '--replace=' if edge_replace | bool and edge_name in _edge_mesh.names else '--name=' }}"
      register: _edge_join
      no_log: true
      ignore_unreachable: true
      failed_when: false
      changed_when: true
      when: _edge_invitation.rc | default(1) == 0

    - name: List the tokens again
      ansible.builtin.command: edgectl --json mesh tokens
      delegate_to: "{{ _edge_inviter }}"
      run_once: true
      register: _edge_tokens_after
      changed_when: false

    # Release 0.1 does not print the id of a new token.
    - name: Revoke the tokens that were not used
      ansible.builtin.command: edgectl mesh revoke {{ item }}
      delegate_to: "{{ _edge_inviter }}"
      run_once: true
      loop: >-
        {{ (_edge_tokens_after.stdout | from_json).tokens | selectattr('uses') | selectattr('left_s', 'le', lifetime_s)
           | map(attribute='id') | reject('in', (_edge_tokens_before.stdout | from_json).tokens | map(attribute='id') | list) | list }}
      changed_when: true

    - name: Show why the host has not joined
      ansible.builtin.fail:
        msg: "{{ failure.stderr | default('') or failure.msg | default('the command has failed') }}{{ advice }}"
      vars:
        advice: >-
          {{ '. If this host replaces a lost one, run the playbook with -e edge_replace=true.'
             if edge_name in _edge_mesh.names and not edge_replace | bool else '' }}
        failure: "{{ _edge_invitation if _edge_invitation.rc | default(1) != 0 else _edge_join }}"
      when: inventory_hostname != _edge_mesh.founder and _edge_join.rc | default(1) != 0
