#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The fleet trial with faults behind Kubernetes node ports, where a worker sees only the sockets of one-way pods.
# Alone: it measures how soon clients are served again
# Long: each fault lasts 16 s
faults=(
	app-killed
	app-killed,pods={visible,hidden-unchecked},protocol=udp,app=one-way
	'app-killed,protocol=udp,app=one-way,vip=shared,scope=region,pods=hidden-unchecked'
	'app-mute,protocol=udp,rate=busy,pods=hidden'
	'bridge-drop,check=tcp'
	route-blackhole
	output-drop-body
	egress-drop-body,family=6
	bridge-port-removed,scope=most,second=drain,near=3,far=none,clients=one,hash=source,weight=canary,draw={2,3}
	'route-on-link,protocol=udp,check=request,pods=hidden'
	'rp-filter,protocol=udp,app=one-way,clients=one,check=request,pods=hidden-checked'
	'vpn-split,family=6'
	'pods-unready,hash=source,clients=one,app=long'
	'guard-restores,app=long'
	'calm-only-protocol-scan,protocol=udp,pods=hidden'
	calm-only-allow-list-drop
	'calm-allow-list-reject,protocol=udp,app=one-way,pods=hidden-unchecked'
	{input-drop-one-port,'bridge-drop,family=6',calm-only-network-policy},protocol=udp,app=one-way
	'calm-only-network-policy,protocol=udp'
	calm-only-allow-list-reject,protocol=udp,vip=shared,check=request,draw={1,2,3,4}
)
# The pods' refusals must not hide the send errors of an application on their host.
neighbours='fault=postrouting-drop,protocol=udp,check=request place=kubernetes,fault=app-quits,scope=region,far=none'
# The pods' rules turn connection tracking on, which must not hide a new NAT rule from the probes.
neighbours+=' fault=prerouting-stale-dnat,protocol=udp,app=one-way'
neighbours+=' fault=prerouting-stale-dnat,protocol=udp,app=one-way,check=request'
# One late reply must not make an allow list look like a partial loss.
neighbours+=' fault=calm-only-allow-list-drop,protocol=udp,app=polls,rate=rare,check=request,max-conns=4'
KIND=fleet CASE="${faults[*]/#/place=kubernetes,fault=} $neighbours" exec python3 -B tests/fleet
