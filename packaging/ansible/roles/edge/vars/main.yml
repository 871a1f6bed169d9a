# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# What the role derives. _edge_host is the output of files/inspect.sh, and _edge_mesh that of templates/mesh.json.j2.
---
_edge_is_debian: "{{ ansible_facts.pkg_mgr == 'apt' }}"
_edge_format: "{{ edge_format or _edge_host.format or ('deb' if _edge_is_debian else 'tarball') }}"
_edge_arch: "{{ {'x86_64': 'amd64', 'aarch64': 'arm64'}.get(ansible_facts.architecture, ansible_facts.architecture) }}"
_edge_pattern: "{{ edge_files }}/edge_{{ edge_version }}_{{ _edge_arch }}.{{ 'deb' if _edge_format == 'deb' else 'tar.gz' }}"
_edge_tarball_needs:
  apt: [iproute2, wireguard-tools, ethtool, procps, libacl1, libcurl4, libelf1, libmicrohttpd12, libmnl0, libseccomp2, zlib1g]
  dnf: [iproute, wireguard-tools, ethtool, util-linux, elfutils-libelf, libmicrohttpd, libmnl, libseccomp, tar]

# edge.conf needs the port, which the commands add by themselves.
_edge_endpoint: >-
  {{ (edge_endpoint or '') | regex_replace('^(?!none$)([^:]+)$', '\1:51820') | regex_replace('^([^][]*:.*:.*)$', '[\1]:51820') }}
_edge_settings: >-
  {{ {'mesh': {'endpoint': _edge_endpoint or none},
      'edge': {'public': edge_public, 'vip_prefix': edge_vip_prefixes, 'announce': edge_announce},
      'monitor': {'listen': edge_monitor_listen}} | combine(edge_config, recursive=true) }}
_edge_config: "{{ lookup('template', 'edge.conf.j2') }}"
_edge_summaries_pattern: '(?m)^mode *= *summaries'
_edge_node_options: >-
  {{ ['--region=' ~ edge_region] + (['--endpoint=' ~ _edge_endpoint] if _edge_endpoint else [])
     + [edge_public] | flatten | map('regex_replace', '^', '--public=') | list
     + [edge_vip_prefixes] | flatten | map('regex_replace', '^', '--vip-prefix=') | list }}

# The daemons have stopped, or an upgrade could not restart them.
_edge_needs_restart: >-
  {{ not _edge_host.is_running or _edge_host.status is none or _edge_host.status.version != _edge_host.program_version
     or (_edge_host.status.forwarder.version or _edge_host.program_version) != _edge_host.program_version }}
# This file exists while a node is being updated. It holds the ids of the problems that the node reported before.
_edge_update_file: /etc/edge/ansible-update.json
