# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# On a node, the package and the tarball restart the daemons while packets keep flowing.
---
- name: Report the installation
  ansible.builtin.debug:
    msg: "would install {{ _edge_wanted_version }} in place of {{ _edge_host.version or 'nothing' }}"
  changed_when: true
  when: ansible_check_mode and _edge_host.version != _edge_wanted_version

- name: Install or upgrade edge
  when: not ansible_check_mode and _edge_host.version != _edge_wanted_version
  block:
    - name: Create a temporary folder
      ansible.builtin.tempfile: {state: directory, prefix: edge.}
      register: _edge_folder

    - name: Copy the package or the tarball
      ansible.builtin.copy:
        src: "{{ _edge_file }}"
        dest: "{{ _edge_folder.path }}/edge.{{ _edge_format }}"
        mode: "0644"

    - name: Update apt's lists
      ansible.builtin.apt: {update_cache: true, cache_valid_time: 3600}
      when: _edge_is_debian

    - name: Install the package
      ansible.builtin.apt:
        deb: "{{ _edge_folder.path }}/edge.deb"
        install_recommends: false  # Debian 12's wireguard-tools recommends a kernel
      when: _edge_format == 'deb'

    - name: Install what the tarball needs
      ansible.builtin.package:
        name: "{{ _edge_tarball_needs[family] }}"
        install_recommends: "{{ false if _edge_is_debian else omit }}"
      vars:
        family: "{{ ansible_facts.pkg_mgr[:3] }}"
      when: _edge_format == 'tarball' and family in _edge_tarball_needs

    - name: Unpack the tarball
      ansible.builtin.unarchive:
        src: "{{ _edge_folder.path }}/edge.tarball"
        dest: "{{ _edge_folder.path }}"
        remote_src: true
      when: _edge_format == 'tarball'

    - name: Run the installer of the tarball
      ansible.builtin.shell:
        cmd: sh edge_*/install.sh
        chdir: "{{ _edge_folder.path }}"
      changed_when: true
      when: _edge_format == 'tarball'
  always:
    - name: Remove the temporary folder
      ansible.builtin.file:
        path: "{{ _edge_folder.path }}"
        state: absent
      when: _edge_folder.path is defined
