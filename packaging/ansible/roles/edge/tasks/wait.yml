# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Fails with _edge_failure unless, within edge_timeout, each problem occurs at most as often as in _edge_known_problems.
---
- name: Wait for the status
  vars:
    _edge_faults: "{{ (lookup('template', 'new_problems.j2') or '').splitlines() | select | list }}"
    _edge_attempts: "{{ edge_timeout | int // 3 + 1 }}"
  block:
    - name: Wait until the status has no new problem
      ansible.builtin.command: edgectl --json status
      register: _edge_status
      until: not _edge_faults or _edge_status.attempts >= _edge_attempts | int
      retries: "{{ _edge_attempts | int + 1 }}"
      delay: 3
      failed_when: false
      changed_when: false

    - name: Show the problems
      ansible.builtin.fail:
        msg: "{{ [_edge_failure] + _edge_faults }}"
      when: _edge_faults | length > 0
