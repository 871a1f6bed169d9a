# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
---
- name: Install BIRD 2
  ansible.builtin.package:
    name: "{{ 'bird2' if _edge_is_debian else 'bird' }}"
    update_cache: "{{ _edge_is_debian or omit }}"
  when: not _edge_host.has_bird

- name: Write BIRD's configuration
  ansible.builtin.template:
    src: bird.conf.j2
    dest: "{{ '/etc/bird/bird.conf' if _edge_is_debian else '/etc/bird.conf' }}"
    group: bird
    mode: "0640"
    backup: true
    validate: bird -p -c %s
  diff: >-
    {{ ansible_diff_mode and not _edge_host.has_bird_password
       and edge_bgp_neighbors | selectattr('password', 'defined') | list | length == 0 }}
  register: _edge_bird_written
  when: _edge_host.has_bird or not ansible_check_mode

# A reload keeps the sessions whose settings have not changed.
- name: Start or reload BIRD
  ansible.builtin.systemd:
    name: bird
    state: "{{ 'reloaded' if _edge_bird_written.changed or 'edge_unfinished' in group_names else 'started' }}"
    enabled: true
  when: _edge_host.has_bird or not ansible_check_mode
