# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
---
- name: Create the mesh on its first node
  any_errors_fatal: true
  when: not ansible_check_mode
  block:
    # Without --no-start, the command would also create a token.
    - name: Write the first node's keys and configuration
      ansible.builtin.shell:
        cmd: edgectl mesh init --no-start {{ (['--name=' ~ edge_name] + _edge_node_options + edge_init_options) | map('quote') | join(' ') }}
      changed_when: true

    - name: Start the first node
      ansible.builtin.systemd: {name: edged, state: started, enabled: true}
