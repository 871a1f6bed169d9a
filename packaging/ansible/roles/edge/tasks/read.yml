# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
---
- name: Read the state of the host
  ansible.builtin.shell:
    cmd: "{{ lookup('file', 'inspect.sh') }}"
  register: _edge_inspection
  changed_when: false
  check_mode: false

- name: Keep the state of the host
  ansible.builtin.set_fact:
    _edge_host: "{{ _edge_inspection.stdout | from_json }}"
