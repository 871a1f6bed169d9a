#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The playbook forms and extends a mesh with summaries, where a host must join through its own region.
. tests/ansible/fleet.sh

fleet_up ams-1 fra-{1,2,3}
must 'the control machine gets Ansible, the inventory and the packages' prepare_control
echo "# $(control 'ansible --version' | head -n 1) on $CODENAME"
edit_inventory "del edges['hosts']['nyc-1']; workers['hosts'] = {'fra-2': workers['hosts']['fra-2']}"
edit_inventory "nodes['vars']['edge_config'] = {'regions': {'mode': 'summaries'}}"

must 'one run sets up two regions' changes_only 'ams-1 fra-1 fra-2'
ok '... with summaries' on fra-2 grep -x 'mode = summaries' /etc/edge/edge.conf
ok '... and the second region serves the client of the first' soon is_served_by ams fra-2

edit_inventory "workers['hosts']['fra-3'] = {'ansible_host': '10.2.3.2'}"
must 'a host joins although the limit has only a node of another region' changes_only fra-3 --limit ams-1,fra-3
ok '... and knows its own region' like "$(node_names fra-3)" '*fra-1 fra-2 fra-3'
fleet_end
