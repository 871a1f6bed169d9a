# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# For test_files.sh: renders the role's templates into the folder `out`, for a node whose edge.conf is out/before.conf.
---
- name: Render the templates
  hosts: localhost
  gather_facts: false
  vars:
    _edge_host:
      config: "{{ lookup('file', out ~ '/before.conf', rstrip=false) | b64encode }}"
  tasks:
    - name: Load the role's variables
      ansible.builtin.import_role: {name: edge}
      when: false

    - name: Write the files
      ansible.builtin.template:
        src: "../../packaging/ansible/roles/edge/templates/{{ item }}.j2"
        dest: "{{ out }}/{{ item }}"
        mode: "0644"
      loop: [edge.conf, bird.conf, services.conf]
