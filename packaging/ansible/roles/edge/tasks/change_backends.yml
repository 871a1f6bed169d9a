# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Changes the backends of one node, and restores them if the status gets worse. Neither protect=on nor a guard covers services.d.
---
# A new service has problems until its backends exist, so the status from the start of the run is too old to compare with.
- name: Read the node again
  ansible.builtin.import_tasks: read.yml

- name: Declare the new backends
  ansible.builtin.import_tasks: declare_backends.yml
  vars:
    _edge_declaration: "{{ _edge_backends }}"

- name: Check the result
  when: not ansible_check_mode
  block:
    - name: Give problems time to appear
      ansible.builtin.wait_for:
        timeout: "{{ edge_settle }}"

    - name: Compare the status
      ansible.builtin.import_tasks: wait.yml
      vars:
        _edge_known_problems: "{{ _edge_host.status.problem_list | default([]) | map(attribute='id') | list }}"
        _edge_failure: The status is worse than before the change of this node's backends.
  rescue:
    - name: Restore the previous backends
      ansible.builtin.import_tasks: declare_backends.yml
      vars:
        _edge_declaration: "{{ _edge_host.backends | b64decode }}"

    - name: Stop before the next node
      ansible.builtin.fail:
        msg: This node has its previous backends again, because of the problems above. The remaining nodes keep theirs.
