# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
---
- name: Apply the services and filters
  ansible.builtin.shell:
    cmd: edgectl --json apply - {{ '--dry-run' if ansible_check_mode else '--yes' }} {{ edge_apply_options | map('quote') | join(' ') }}
    stdin: "{{ _edge_services }}"
  delegate_to: "{{ _edge_mesh.contact }}"
  run_once: true
  register: _edge_applied
  changed_when: _edge_applied.rc == 0 and (_edge_applied.stdout | from_json).changes | length > 0
  check_mode: false
  when:
    - edge_services | length + edge_filters | length > 0
    - not ansible_check_mode or _edge_mesh.is_running

- name: Declare the backends
  when: _edge_host.backends_checksum != _edge_backends | hash('sha256')
  block:
    - name: Check the backends
      ansible.builtin.shell:
        cmd: "{{ lookup('file', 'check_backends.sh') }}"
        stdin: "{{ _edge_backends }}"
      changed_when: false
      check_mode: false
      when: _edge_host.is_member and edge_backends | length > 0

    - name: Create services.d
      ansible.builtin.file: {path: /etc/edge/services.d, state: directory, mode: "0755"}

    - name: Write the backends
      ansible.builtin.copy:
        content: "{{ _edge_backends }}"
        dest: /etc/edge/services.d/ansible.conf
        group: "{{ 'edge' if _edge_host.is_member else omit }}"
        mode: "0640"
      register: _edge_declared

    - name: Let edged read the backends
      ansible.builtin.systemd: {name: edged, state: reloaded}
      when: not ansible_check_mode
