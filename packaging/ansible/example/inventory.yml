# Nine machines in three regions. docs/how-to/fleet.md explains this file.
---
all:
  vars:
    ansible_user: admin
    ansible_pipelining: true
    ansible_ssh_common_args: -o ServerAliveInterval=10

edge_nodes:
  vars:
    edge_files: "{{ inventory_dir }}/dist"
    edge_region: "{{ inventory_hostname.split('-') | first }}"
    edge_monitor_listen: "{{ ansible_host }}:7947"
    edge_services:
      hello:
        vip: [198.51.100.7]
        port: [udp/7000, tcp/7000]
        check: tcp
        protect: true
  children:
    edges:
      vars:
        edge_public: [eth0]
        edge_vip_prefixes: [198.51.100.0/24, "2001:db8:100::/48"]
        edge_announce: prefix
        edge_bgp_as: 65000
      hosts:
        ams-1: {ansible_host: 10.1.1.2, edge_bgp_neighbors: [{address: 10.1.1.1, as: 64501}]}
        fra-1: {ansible_host: 10.2.1.2, edge_bgp_neighbors: [{address: 10.2.1.1, as: 64502}]}
        nyc-1: {ansible_host: 10.3.1.2, edge_bgp_neighbors: [{address: 10.3.1.1, as: 64503}]}
    workers:
      vars:
        edge_backends:
          - {service: hello, address: "{{ ansible_host }}:7000"}
      hosts:
        ams-2: {ansible_host: 10.1.2.2}
        ams-3: {ansible_host: 10.1.3.2}
        fra-2: {ansible_host: 10.2.2.2}
        fra-3: {ansible_host: 10.2.3.2}
        nyc-2: {ansible_host: 10.3.2.2}
        nyc-3: {ansible_host: 10.3.3.2}
