#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Discovery by labels in a lab. Source this file after tests/net/net.sh. edgelabels is always given sockets in the lab's folder, so
# it cannot reach an engine of the real machine.

labels_conf() { # NODE ALLOW docker|podman|mock...: before lab_start_all
	local engine
	LAB_EXTRA[$1]+=$'[containers]\n'"allow = $2"$'\n'
	for engine in "${@:3}"; do LAB_EXTRA[$1]+="engine = $LAB_DIR/$1/$engine.sock"$'\n'; done
}
labels_start() { # NODE
	grep -q "^engine = $LAB_DIR/" "$LAB_DIR/$1/edge.conf" || lab_die "$1: labels_conf was not called"
	lab_start "$1" edgelabels
}

# What NODE knows about the backends of a container: one value of a jq expression for each, sorted and joined by spaces.
backends_of() { # NODE CONTAINER EXPRESSION
	lab_ctl "$1" --json backend list | jq -r --arg name "$2" "[.backends[] | select(.container == \$name) | $3 | tostring] | sort | join(\" \")"
}
has_backends() { # NODE CONTAINER EXPRESSION WANTED
	local got
	got=$(backends_of "${@:1:3}") && is "$got" "$4"
}
problems_of() { lab_ctl "$1" --json status | jq -r --arg id "$2" '.problem_list[] | select(.id == $id) | .text'; } # NODE ID
has_problem() { like "$(problems_of "$1" "$2")" "$3"; } # NODE ID PATTERN

# ---- the mock engine, whose containers are addresses and processes in the namespace of lab_container

mock_start() { # NODE MIN MAX: it speaks API 1.MIN to 1.MAX
	MOCK=$LAB_DIR/$1/mock.sock
	rm -f "$MOCK"
	lab_app mock "$1" python3 tests/lab/mock_engine.py "$MOCK" "$2" "$3"
	lab_wait 'the mock engine' 30 mock <<<'{}' || exit 1
}
mock() { jq -s '.[0] // {}' | curl -fsS --noproxy '*' --unix-socket "$MOCK" --data-binary @- -o /dev/null http://localhost/mock; }
# Prints a container. LABELS is "KEY=VALUE KEY=VALUE", and MORE is a JSON object of further fields.
mock_box() { # NAME ADDRESS PID LABELS [MORE]
	jq -nc --arg name "$1" --arg ip "$2" --argjson pid "$3" --arg labels "$4" --argjson more "${5:-null}" \
		'{name: $name, ip: $ip, pid: $pid, labels: ([$labels | scan("([^ =]+)=([^ ]*)") | {(.[0]): .[1]}] | add // {})} + $more'
}
# Adds or replaces the containers on standard input, and sends an event for each.
mock_put() { jq -s --arg action "${1:-start}" '{put: ., events: map([.name, $action])}' | mock; } # [ACTION]
mock_rm() { jq -n '$ARGS.positional | {rm: ., events: map([., "die"])}' --args "$@" | mock; } # NAME...
# Prints COUNT containers many-1, many-2 ... of the service many, and gives their addresses to the namespace.
mock_many() { # NODE COUNT PID
	local boxes
	boxes=$(jq -nc --argjson count "$2" --argjson pid "$3" 'range(1; $count + 1) |
		{name: "many-\(.)", ip: "10.99.\(. / 250 + 1 | floor).\(. % 250 + 1)", pid: $pid, labels: {"edge.service": "many", "edge.port": "7"}}')
	lab_in "$1" ip addr replace 10.99.0.1/16 dev br0
	jq -r '"addr replace \(.ip)/16 dev eth0"' <<<"$boxes" | lab_in "$1-box" ip -batch -
	echo "$boxes"
}
