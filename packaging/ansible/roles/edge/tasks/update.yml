# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Brings one node to the version and the configuration of the inventory. The status must not get worse than it was before the
# first change. The node keeps that earlier status until it passes, so a repeated run does not take a new problem for an old one.
---
- name: Recall the problems from before the update
  ansible.builtin.set_fact:
    # A node whose edged was stopped has nothing to compare with, so it accepts any problem.
    _edge_before:
      problems: >-
        {{ (_edge_host.unfinished_update | b64decode | from_json).problems if _edge_host.unfinished_update else
           _edge_host.status.problem_list | map(attribute='id') | list if _edge_host.status else ['*'] }}

- name: Check that the earlier nodes have done no harm
  ansible.builtin.import_tasks: wait.yml
  vars:
    _edge_known_problems: "{{ _edge_before.problems }}"
    _edge_failure: The status has become worse, so this node and the remaining ones are not updated.
  when: not ansible_check_mode and 'edge_outdated' in group_names and _edge_host.status is not none

- name: Mark the update as begun
  ansible.builtin.copy:
    content: "{{ _edge_before | to_json }}"
    dest: "{{ _edge_update_file }}"
    mode: "0644"
  when: not ansible_check_mode

- name: Install the new version
  ansible.builtin.import_tasks: install.yml

- name: Apply the new configuration
  ansible.builtin.import_tasks: configure.yml

- name: Check the result
  when: not ansible_check_mode
  block:
    - name: Give problems time to appear
      ansible.builtin.wait_for:
        timeout: "{{ edge_settle }}"

    - name: Compare the status
      ansible.builtin.import_tasks: wait.yml
      vars:
        _edge_known_problems: "{{ _edge_before.problems }}"
        _edge_failure: The status is worse than before the update of this node, so the remaining nodes are not updated.

    - name: Mark the update as finished
      ansible.builtin.file:
        path: "{{ _edge_update_file }}"
        state: absent
