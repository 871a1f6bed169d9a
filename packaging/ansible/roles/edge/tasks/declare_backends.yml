# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Checks the text _edge_declaration, and makes it the role's file in services.d.
---
- name: Check the backends
  ansible.builtin.shell:
    cmd: "{{ lookup('file', 'check_backends.sh') }}"
    stdin: "{{ _edge_declaration }}"
  changed_when: false
  check_mode: false
  when: _edge_host.is_member and edge_backends | length > 0

- name: Create services.d
  ansible.builtin.file: {path: /etc/edge/services.d, state: directory, mode: "0755"}

- name: Write the backends
  ansible.builtin.copy:
    content: "{{ _edge_declaration }}"
    dest: /etc/edge/services.d/ansible.conf
    group: "{{ 'edge' if _edge_host.is_member else omit }}"
    mode: "0640"
  register: _edge_declared

- name: Let edged read the backends
  ansible.builtin.systemd: {name: edged, state: reloaded}
  when: not ansible_check_mode
