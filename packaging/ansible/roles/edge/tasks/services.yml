# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
---
- name: Apply the services and filters
  ansible.builtin.shell:
    cmd: edgectl --json apply - {{ '--dry-run' if ansible_check_mode else '--yes' }} {{ edge_apply_options | map('quote') | join(' ') }}
    stdin: "{{ _edge_services }}"
  delegate_to: "{{ _edge_mesh.contact }}"
  run_once: true
  register: _edge_applied
  failed_when: false
  changed_when: _edge_applied.rc | default(1) == 0 and (_edge_applied.stdout | from_json).changes | length > 0
  check_mode: false
  when:
    - edge_services | length + edge_filters | length > 0
    - not ansible_check_mode or _edge_mesh.is_running

- name: Show why the services are not applied
  ansible.builtin.fail:
    msg: "{{ _edge_applied.stderr_lines | default([]) or _edge_applied.msg | default('the command has failed') }}"
  run_once: true
  when: _edge_applied is not skipped and _edge_applied.rc | default(1) != 0

- name: Show the changes of the services and filters
  ansible.builtin.debug:
    msg: "{{ (_edge_applied.stdout | from_json).changes }}"
  run_once: true
  when: ansible_diff_mode and _edge_applied is changed

# These hosts can only gain backends, so they need not take turns.
- name: Declare the first backends of a host
  ansible.builtin.import_tasks: declare_backends.yml
  vars:
    _edge_declaration: "{{ _edge_backends }}"
  when: not _edge_host.backends

- name: Give problems time to appear
  ansible.builtin.wait_for:
    timeout: "{{ edge_settle }}"
  run_once: true
  when:
    - not ansible_check_mode
    - >-
      _edge_applied is changed or 'edge_new' in groups
      or ansible_play_hosts | map('extract', hostvars, '_edge_declared') | select('changed') | list | length > 0

- name: Find the hosts whose backends change
  ansible.builtin.group_by: {key: edge_outdated_backends}
  changed_when: false
  when: _edge_host.backends | b64decode not in ['', _edge_backends]
