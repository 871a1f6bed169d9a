# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
---
- name: Point to the playbook
  ansible.builtin.fail:
    msg: This role needs several plays, to update one node at a time. Run or import fleet.yml.
