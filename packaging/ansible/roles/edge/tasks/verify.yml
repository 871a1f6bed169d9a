# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
---
# With summaries, a node knows only the problems of its own region.
- name: Verify the mesh from one host of each region
  vars:
    regions: "{{ ansible_play_hosts | map('extract', hostvars, '_edge_region') | list }}"
  when: inventory_hostname == ansible_play_hosts[regions.index(edge_region)]
  block:
    - name: Wait until all nodes have the changes
      ansible.builtin.command: edgectl wait --converged --timeout {{ [edge_timeout | int, 1] | max }}
      changed_when: false

    - name: Wait until the mesh is well
      ansible.builtin.import_tasks: wait.yml
      vars:
        _edge_known_problems: []
        _edge_failure: The changes are applied, but the mesh is not well.
