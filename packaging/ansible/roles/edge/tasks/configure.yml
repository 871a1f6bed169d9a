# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
---
- name: Read the node again
  ansible.builtin.import_tasks: read.yml

- name: Write edge.conf
  ansible.builtin.copy:
    content: "{{ _edge_config }}"
    dest: /etc/edge/edge.conf
    mode: "0644"
    validate: edged --check -c %s
  register: _edge_written
  when: _edge_config != _edge_host.config | b64decode

# In this order, packets keep flowing. An unfinished update may have written edge.conf without a restart.
- name: Restart the daemons
  ansible.builtin.systemd: {name: "{{ item }}", state: restarted, enabled: true}
  loop: [edgefwd, edged]
  when: _edge_written is changed or _edge_needs_restart or 'edge_unfinished' in group_names

- name: Configure BIRD
  ansible.builtin.import_tasks: bird.yml
  when: edge_bgp_neighbors | length > 0
