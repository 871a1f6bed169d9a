#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Cases of the fleet trial in which a container's packets could miss their flow or their way back.
# One case has the NAT rule that a removed container can leave behind.
# Two cases share a host: the rejected probes of one must not look like lost replies of the other.
# Long: each fault lasts 16 s
lab=regions=1,roles=mixed,place=container
vpn=$lab,variant=worker-vpn-kill-switch,protocol=udp,return=direct
export CASE="$lab,fault=app-stopped,on_failure=reset,rate=busy
	$lab,fault=remove,app=long
	$lab,fault=output-drop-some-bodies,rate=busy $lab,fault=calm-narrow-clients
	$lab,fault=container-gains-address,protocol=udp,app=polls
	$lab,fault=container-small-mtu,protocol=udp,watch=cgroup
	${lab%,*},fault=prerouting-stale-dnat,protocol=udp,app=one-way,check=request
	${lab%,*},fault=input-reject,scope=region,rate=rare ${lab%,*},fault=app-mute,protocol=udp,rate=rare
	$vpn,family=4 $vpn,family=6"
KIND=fleet exec python3 -B tests/fleet
