#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows docs/how-to/one-ethernet.md on three bare machines and a client on one switch. Each command runs on the machine that its
# prompt names, and must print what the page shows.
# Long: it sets up three machines
. tests/net/net.sh
. tests/lab/ethernet.sh

PAGE=docs/how-to/one-ethernet.md
declare -A HOST=([lb-1]=11 [lb-2]=12 [web-1]=13 [client]=50)

run() { # MACHINE WORD...
	local machine=$1
	shift
	case $1 in
	curl) lab_in client "$@" -gs -m 2 ;;
	poweroff) ethernet_unplug "$machine" switch ;;
	*) nsenter -t "$(<"$LAB_DIR/$machine/ready")" -m -u -n -- env "PATH=$(lab_machine_path)" "$@" ;;
	esac >"$LAB_DIR/output" 2>&1
}
prints() { run "${@:2}" && like "$(<"$LAB_DIR/output")" "$1"; } # PATTERN MACHINE WORD...

# The lines that the page shows after line I, as a pattern. "..." stands for any lines.
shown() { # I
	local i pattern=''
	for ((i = $1 + 1; ; i++)); do
		[[ ${lines[i]} != '```' && ! ${lines[i]} =~ $PROMPT ]] || break
		pattern+=${lines[i]}$'\n'
	done
	pattern=${pattern%$'\n'}
	# The hash of the nodes' random ids chooses among edges that are not drained.
	[ -n "$is_drained" ] || pattern=${pattern//lb-[12]/lb-[12]}
	echo "${pattern//.../*}"
}

# A reader types more slowly than updates spread, so a command that only reads is repeated until it shows the expected state.
step() { # PATTERN MACHINE WORD...
	if [ -n "$1" ]; then lab_wait "$1" 40 prints "$@"; else run "${@:2}"; fi || { cat "$LAB_DIR/output"; return 1; }
}

LAB_TRANSPORT=bare
lab_up
lab_add_space switch
lab_in switch ip link add br0 up type bridge
for machine in "${!HOST[@]}"; do
	lab_add_space "$machine"
	lab_link switch "$machine" "$machine" eth0
	lab_in switch ip link set "$machine" master br0
	lab_addr "$machine" eth0 "192.168.10.${HOST[$machine]}/24" "fd00:10::${HOST[$machine]}/64"
	lab_in "$machine" ip route add default via 192.168.10.1
	[ "$machine" != client ] || continue
	mkdir "$LAB_DIR/$machine"
	lab_in "$machine" unshare -m -u tests/lab/machine.sh "$LAB_DIR/$machine" "$machine" >"$LAB_DIR/$machine/machine.log" 2>&1 &
done
lab_addr switch br0 192.168.10.1/24
for machine in lb-1 lb-2 web-1; do lab_wait "machine $machine" 30 test -s "$LAB_DIR/$machine/ready"; done
lab_app web web-1 python3 -c '
import http.server, socket
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.client_address[0].removeprefix("::ffff:").encode())
class Server(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6
    server_bind = http.server.socketserver.TCPServer.server_bind
Server(("::", 8080), Handler).serve_forever()'

PROMPT='^([a-z]+-[12]#|client\$) (.*)'
mapfile -t lines <$PAGE
token='' is_drained='' requests=0
for i in "${!lines[@]}"; do
	[[ ${lines[i]} =~ $PROMPT ]] || continue
	machine=${BASH_REMATCH[1]%?}
	read -ra words <<<"${BASH_REMATCH[2]//TOKEN/$token}"
	case ${words[*]} in
	*' drain '*) is_drained=yes ;;
	poweroff*) ok 'status has no problem' lab_wait it 40 run web-1 edgectl status --check ;;
	curl*) requests=$((requests + 1)) ;;
	esac
	ok "${lines[i]/\#/:}" step "$(shown "$i")" "$machine" "${words[@]}"
	[ -n "$token" ] || token=$(sed -n 's/^ *edgectl mesh join \([^ ]*\) .*/\1/p' "$LAB_DIR/output")
done
ok 'the page has requests over both families, before and after the takeover' is $requests 4
tap_end
