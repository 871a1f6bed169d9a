#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Real servers fail in ways that a TCP check misses. Their clients go to a sibling, a standby or a region that only a summary names.
# Each case has its own service, and all run at once.
. tests/net/net.sh
VIP=198.51.100.1
declare -A PORT=([exits]=81 [hangs]=82 [standby]=83 [full]=84 [limited]=85 [greeter]=86 [late]=87 [capped]=88 [heavy]=89 [orphaned]=90 [replaced]=91)
lab_up
lab_region fra
lab_region nyc
lab_node fra-1 fra
lab_node nyc-1 nyc
lab_client c fra
lab_mesh
for node in fra-1 nyc-1; do LAB_EXTRA[$node]=$'[regions]\nmode = summaries\n'; done
lab_start_all

nginx_on() { # NODE PORT SERVER-LINES [MAIN-LINES]
	local conf=$LAB_DIR/nginx-$2.conf
	echo "daemon off; pid $conf.pid; error_log /dev/null; ${4:-} events {} http { access_log off; server { listen $2; $3 } }" >"$conf"
	lab_app "$2" "$1" nginx -e stderr -c "$conf"
}
listens() { lab_in "$1" ss -Htln "sport = :$2" | grep -q .; } # NODE PORT
backend() { # SERVICE NODE PORT OPTION...
	soon listens "$2" "$3" && soon lab_ctl "$2" backend add "$1" "$(lab_addr4 "$2"):$3" "${@:4}" || exit 1
}
for name in "${!PORT[@]}"; do lab_ctl fra-1 service add "$name" --vip $VIP --port "tcp/${PORT[$name]}" >/dev/null; done
nginx_on nyc-1 8000 'listen 8001; listen 8002; return 200 spare;'
nginx_on fra-1 8010 'listen 8011; listen 8012; listen 8013; listen 8014; listen 8015; listen 8016; listen 8017; return 200 spare;'
nginx_on fra-1 8020 'listen 8021; return 200 victim;'
nginx_on fra-1 8030 'listen 8031; return 200 victim;'
nginx_on fra-1 8040 'listen 8041; listen 8042; location / { proxy_pass http://127.0.0.1:8030; }'
nginx_on fra-1 8050 'return 200 victim;' 'worker_rlimit_nofile 40;'
echo 'echo victim' >"$LAB_DIR/8060.sh"
echo 'echo spare' >"$LAB_DIR/8061.sh"
for port in 8060 8061; do lab_app $port fra-1 socat TCP4-LISTEN:$port,fork,reuseaddr "EXEC:sh $LAB_DIR/$port.sh"; done
for port in 8020 8021; do backend exits fra-1 $port; done
backend exits nyc-1 8000
for port in 8040 8041; do backend hangs fra-1 $port; done
backend hangs nyc-1 8001
backend standby fra-1 8042 --check tcp
backend standby fra-1 8010 --check tcp --standby
for port in 8050 8011; do backend full fra-1 $port; done
for port in 8031 8012; do backend limited fra-1 $port --max-client-conns 2; done
for port in 8060 8061; do backend greeter fra-1 $port --check tcp; done
# Once the file exists, one port replies after 3 s and the other after ten minutes.
lab_app 8070 fra-1 python3 -c '
import asyncio, os, sys
async def serve(port, delay_s):
    async def reply(reader, writer):
        await reader.read(99)
        await asyncio.sleep(delay_s * os.path.exists(sys.argv[1]))
        writer.write(b"victim")
        writer.close()
    await (await asyncio.start_server(reply, "0.0.0.0", port)).serve_forever()
async def main():
    await asyncio.gather(serve(8070, 3), serve(8071, 600))
asyncio.run(main())' "$LAB_DIR/slow"
backend late fra-1 8070
backend late fra-1 8013 --standby
backend capped fra-1 8071 --max-conns 2
backend capped fra-1 8014 --standby
# This server reads each request, and closes the connection when its client does.
lab_app 8080 fra-1 socat -u TCP4-LISTEN:8080,fork,reuseaddr OPEN:/dev/null
backend heavy fra-1 8080 --weight 1000
backend heavy fra-1 8015 --weight 1
lab_ctl fra-1 service set orphaned hash=source >/dev/null
nginx_on fra-1 8090 'listen 8092; return 200 victim;'
lab_app 8091 fra-1 socat -u TCP4-LISTEN:8091,fork,reuseaddr OPEN:/dev/null
backend orphaned fra-1 8090
backend orphaned fra-1 8091 --standby
backend orphaned nyc-1 8002 --standby
lab_app 8093 fra-1 socat -u TCP4-LISTEN:8093,fork,reuseaddr OPEN:/dev/null
backend replaced fra-1 8092
backend replaced fra-1 8093 --standby
# No client reaches these standbys, and the firewall of one drops everything.
lab_in fra-1 nft 'add table inet filter; add chain inet filter input { type filter hook input priority 0; }
	add rule inet filter input tcp dport 8016 drop'
for port in 8016 8017; do backend greeter fra-1 $port --standby; done
soon passing fra-1 27

# Eight clients a second for each port, for three minutes at most. Each prints the port and the last word of the answer.
lab_app clients c python3 -uc '
import asyncio, sys
async def ask(port):
    try:
        async with asyncio.timeout(2):
            reader, writer = await asyncio.open_connection(sys.argv[1], port)
            try:
                if port != sys.argv[2]:
                    writer.write(b"GET / HTTP/1.0\r\n\r\n")
                print(port, (await reader.read()).split()[-1].decode())
            finally:
                writer.close()
    except (OSError, IndexError):
        print(port, "lost")
async def main():
    async with asyncio.TaskGroup() as group:
        for _ in range(8 * 180):
            for port in sys.argv[3:]:
                group.create_task(ask(port))
            await asyncio.sleep(1 / 8)
asyncio.run(main())' $VIP "${PORT[greeter]}" "${PORT[@]}"
answers() { sed -n "s/^${PORT[$1]} //p" "$LAB_DIR/app-clients.log"; } # SERVICE
victim_has_served() { [ "$(answers "$1" | grep -c victim)" -ge "${2:-10}" ]; } # SERVICE [COUNT]
spare_serves() { is "$(answers "$1" | tail -n 24 | uniq -c | xargs)" '24 spare'; } # SERVICE
reports() { like "$(lab_ctl fra-1 --json status | jq -r '.problems[]')" "*backend fra-1/$1/*"; } # SERVICE

for name in "${!PORT[@]}"; do
	[ "$name" = heavy ] || ok "control: the first server of $name answers" soon victim_has_served "$name"
done
soon victim_has_served orphaned 32 || exit 1 # its siblings have heard by then that it replies
lab_ctl fra-1 backend rm orphaned "$(lab_addr4 fra-1):8090" >/dev/null
lab_ctl fra-1 backend rm replaced "$(lab_addr4 fra-1):8092" >/dev/null
lab_app_kill 8020
lab_app_kill 8030 STOP
touch "$LAB_DIR/slow"
echo 'read -r line' >"$LAB_DIR/8060.sh"
lab_app regulars c python3 -c '
import socket, sys, time
held = [socket.create_connection((sys.argv[1], sys.argv[2])) for _ in range(120)]
for s in held * 60:
    s.send(b"HEAD / HTTP/1.1\r\nHost: app\r\n\r\n")
    time.sleep(0.02)' $VIP "${PORT[full]}"
ok 'the last server that replies is removed: status reports its mute standby' soon reports replaced
ok "a region's servers exit: the next region serves" soon spare_serves exits
ok "a region's servers accept connections and hang: the idle region serves" soon spare_serves hangs
ok 'a primary hangs: its idle standby serves' soon spare_serves standby
ok 'a server without descriptors answers only its old connections: its sibling serves' soon spare_serves full
ok "a server hangs and its client's places stay taken: its sibling serves" soon spare_serves limited
ok 'a server stops greeting: its sibling serves' soon spare_serves greeter
ok 'a primary replies after its clients have left: its standby serves' soon spare_serves late
ok 'a primary hangs with all its places taken: its standby serves' soon spare_serves capped
ok 'a server has never replied: its sibling with a thousandth of the weight serves' soon spare_serves heavy
ok "a primary is removed, and its standby ignores a pinned client: the next one serves" soon spare_serves orphaned
for name in "${!PORT[@]}"; do
	[ "$name" = replaced ] || ok "status reports the fault of $name" soon reports "$name"
done
failing_of() { is "$(lab_ctl fra-1 --json backend list | jq -r --arg s "$1" '.backends[] | select(.service == $s and .cause == "silent") | .spec | split(":")[-1]' | sort | xargs)" "$2"; }
ok "a sibling's fault also reveals the firewall of an idle standby" soon failing_of greeter '8016 8060'
logs_trial() { like "$(lab_ctl fra-1 events --count 1000)" '*on trial after a fault: the application*'; }
ok 'the events name a trial' soon logs_trial
lab_app_kill 8030
tap_end
