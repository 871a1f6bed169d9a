#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# The answered share of TCP services. Each has two ports, and gets ten connections on each.
# Long: it waits for the verdict on a hung server
. tests/net/net.sh
VIP=198.51.100.7

# The second port's application ignores every n-th request, or with n=0 accepts no connection.
serve() { # NAME PORT N
	lab_app "$1" fra-2 python3 -c 'import socket, sys, threading
port, n = int(sys.argv[1]), int(sys.argv[2])
def handle(s, answers):
    with s:
        if s.recv(99) and answers:
            s.sendall(b"ok")
        while s.recv(99):
            pass
def run(listener, n):
    for i in range(1, 1000):
        threading.Thread(target=handle, args=(listener.accept()[0], i % n)).start()
second = socket.create_server(("", port + 1))
if n:
    threading.Thread(target=run, args=(second, n)).start()
run(socket.create_server(("", port)), 1000)' "$2" "$3"
	lab_ctl fra-2 service add "$1" --vip $VIP --port "tcp/$2" --port "tcp/$(($2 + 1))"
	lab_ctl fra-2 backend add "$1" "$(lab_addr4 fra-2):$2"
}
clients() { # NAME PORT REQUEST PATIENCE-SECONDS
	lab_app "clients-$1" c python3 -c 'import socket, sys, threading, time
vip, port, request, patience_s = sys.argv[1:]
def ask(port):
    with socket.create_connection((vip, port)) as s:
        if request:
            s.sendall(request.encode())
            s.settimeout(float(patience_s))
            s.recv(99)
for _ in range(10):
    for offset in 0, 1:
        threading.Thread(target=ask, args=(int(port) + offset,)).start()
    time.sleep(0.7)' $VIP "${@:2}"
}
answers() { is "$(lab_ctl fra-1 --json route show "$1" | jq -r '.outcomes | "\(.answered) of \(.flows)"')" "$2 of 20"; } # NAME FLOWS

lab_up
lab_region fra
lab_node fra-1 fra
lab_node fra-2 fra
lab_client c fra
lab_mesh
lab_start_all
{ serve lossy 7000 2 && serve hung 7010 0 && serve one-way 7020 1 && serve polls 7030 2 && serve scanned 7040 1000; } >/dev/null
soon passing fra-1 5
soon lab_ctl fra-1 wait --converged
clients lossy 7000 hello 0.3
clients hung 7010 hello 200
clients one-way 7020 hello 0.3
clients polls 7030 hello 200
clients scanned 7040 '' 0
ok 'lost requests are unanswered' soon answers lossy 15
ok "a hung port's connections are unanswered, although its clients still wait" soon answers hung 10
ok 'a one-way port is answered' soon answers one-way 20
ok 'long polls are answered' soon answers polls 20
ok 'port scans are answered' soon answers scanned 20
tap_end
