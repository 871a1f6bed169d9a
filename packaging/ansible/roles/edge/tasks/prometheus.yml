# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
---
- name: Create the folder for edge
  ansible.builtin.file:
    path: "{{ edge_prometheus_dir }}"
    state: directory
    mode: "0755"

# Prometheus notices a change of this file by itself.
- name: Write the targets
  ansible.builtin.template:
    src: targets.yml.j2
    dest: "{{ edge_prometheus_dir }}/targets.yml"
    mode: "0644"

- name: Copy the alert rules
  ansible.builtin.copy:
    src: "{{ edge_prometheus_rules }}"
    dest: "{{ edge_prometheus_dir }}/edge.rules.yml"
    mode: "0644"
  register: _edge_rules

- name: Reload Prometheus
  ansible.builtin.systemd: {name: prometheus, state: reloaded}
  when: _edge_rules is changed and not ansible_check_mode
