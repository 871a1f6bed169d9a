#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Follows docs/how-to/recipes.md with Debian's programs and their systemd units. Each command runs on the machine that its prompt
# names, and must print the lines that the page shows. The packages are unpacked into the lab's machines, and never installed here.
# Long: it builds the package and boots three machines
# Limit: 600 s: the first run downloads the programs
. tests/net/rented.sh
. tests/net/systemd_machines.sh

PAGE=docs/how-to/recipes.md
VPS=203.0.113.10 VPS6=2001:db8:a::10
PACKAGES=$PWD/build/recipe-packages

prints() { # SHOWN MACHINE COMMAND
	local output
	case $2 in
	client) output=$(lab_in client env -i "PATH=$PATH" timeout 10 sh -c "$3" 2>&1) ;;
	*) output=$(on "$2" sh -c "$3" 2>&1) ;;
	esac </dev/null || { echo "$output" && return 1; }
	like "$output" "*$1*"
}

# A block that begins with "# /PATH" is a file of home.
follow() { # HEADING
	local lines i below
	mapfile -t lines < <(sed -n "/^## $1/,/^## /p" $PAGE)
	followed=$((followed + 1))
	for i in "${!lines[@]}"; do
		below=$(printf '%s\n' "${lines[@]:i+1}" | sed -E '/^(```|[a-z]+[#$] )/,$d')
		case ${lines[i]} in
		'# /'*) echo "$below" >"$HOME_ROOT${lines[i]#* }" ;;
		'client$ '*) ok "${lines[i]}" soon prints "$below" client "${lines[i]#* }" ;;
		'home# '* | 'office# '*) ok "${lines[i]/\#/:}" prints "$below" "${lines[i]%%#*}" "${lines[i]#* }" ;;
		esac
	done
}

write_zone() { # FOLDER ZONE MAIL-ADDRESS
	printf '%s\n' '@ 60 SOA mail admin 1 3600 600 86400 60' '@ 60 NS mail' '@ 60 MX 10 mail' "mail 60 A $3" >"$1/zone"
	printf '%s\n' 'remote-control:' 'control-enable: no' 'zone:' "name: $2" 'zonefile: zone' >"$1/nsd.conf"
}

# This does the part of the packages' installation scripts that the recipes need.
install_programs() {
	tar -C "$PACKAGES" -c etc lib usr var | on home tar -C / -x --keep-directory-symlink &&
		cp /etc/{services,protocols} "$HOME_ROOT/etc" && echo "nameserver $CLIENT" >"$HOME_ROOT/etc/resolv.conf" &&
		on home bash -ec 'for user in postfix postdrop kamailio; do id $user || useradd --system --user-group $user; done
			echo "127.0.0.1 localhost home" >/etc/hosts
			cp /usr/share/postfix/main.cf.debian /etc/postfix/main.cf
			cp /usr/share/postfix/master.cf.dist /etc/postfix/master.cf
			install -d -o postfix /var/lib/postfix
			mkdir -p /var/mail /var/www/html
			chgrp postdrop /usr/sbin/post{drop,queue}
			chmod g+s /usr/sbin/post{drop,queue}
			postconf alias_maps=
			ln -s ../sites-available/default /etc/nginx/sites-enabled
			echo hello >/var/www/html/index.html
			systemctl daemon-reload
			systemctl start nginx'
}
start_nsd() { # MACHINE
	on "$1" install -d -o nsd /etc/nsd /var/lib/nsd && write_zone "$LAB_DIR/$1/root/etc/nsd" example.org $VPS && on "$1" systemctl start nsd
}
make_mesh() {
	local token name
	for name in vps home office; do package $name -i /root/edge.deb || return; done
	token=$(on vps edgectl --json mesh init --region ams --share $VPS --share $VPS6 | jq -er .token) &&
		on home edgectl mesh join "$token" --region home && token=$(on vps edgectl --json mesh invite | jq -er .token) &&
		on office edgectl mesh join "$token" --region home
}

packaging/deps.sh /usr/share/doc/{libnsl2:libnsl2,libicu72:libicu72,libpcre3:libpcre3} cpio:cpio >&2 &&
	unpack_packages "$PACKAGES" true postfix kamailio fail2ban python3-systemd nginx-common >&2 || lab_die 'the programs cannot be unpacked'
internet
tests/lab/make_packages.sh "$LAB_DIR" || lab_die 'no package'
machine vps internet $VPS $VPS6
home home 198.51.100.7 192.168.1.20
home office 198.18.3.7 192.168.2.20
HOME_ROOT=$LAB_DIR/home/root followed=0
ok 'three machines form a mesh' make_mesh
ok 'home has the programs' install_programs

# The client is also the name server and the mail server of example.net.
far=$LAB_DIR/example.net
install -d -o nobody "$far"
write_zone "$far" example.net $CLIENT
printf '%s\n' server: "zonesdir: $far" "xfrdir: $far" {username,database,pidfile,xfrdfile,zonelistfile}': ""' >>"$far/nsd.conf"
lab_app far-dns client nsd -d -c "$far/nsd.conf"
lab_app far-mail client env -C "$far" "LD_LIBRARY_PATH=$PACKAGES/usr/lib/postfix" "$PACKAGES/usr/sbin/smtp-sink" -4 -u nobody -D mail :25 10
send_mail() { # SPACE SERVER RECIPIENT
	echo hello | lab_in "$1" curl -sS --noproxy '*' -m 5 "smtp://$2/mail.example.net" --mail-from friend@example.net --mail-rcpt "$3" -T -
}
senders_are() { is "$(sed -n 's/^X-Client-Addr: //p' "$far/mail" | xargs)" "$1"; }
ok 'example.net has a name server' soon prints mail client "kdig +short @$CLIENT example.net MX"
follow Mail
ok "the receiving server logs the rented server's address" soon senders_are $VPS
ok 'control: another program at home sends a message' send_mail home $CLIENT friend@example.net
ok "... from the home's address" soon senders_are "$VPS 198.51.100.7"
ok 'a message for example.org is accepted' soon send_mail client $VPS root@example.org
ok "... and delivered with its sender's address" soon grep "^Received: from .*\[$CLIENT\]" "$HOME_ROOT/var/mail/root"

sip() { # METHOD URI
	local id=$RANDOM
	printf '%s\r\n' "$1 sip:$2 SIP/2.0" "Via: SIP/2.0/UDP $CLIENT;rport;branch=z9hG4bK$id" "From: <sip:phone@$VPS>;tag=1" "To: <sip:phone@$VPS>" \
		"Call-ID: $id" "CSeq: 1 $1" "Contact: <sip:phone@$CLIENT:5070>" 'Max-Forwards: 70' 'Content-Length: 0' '' >"$LAB_DIR/request"
	udp_ask client $VPS 5060 <"$LAB_DIR/request" | grep '^SIP/2.0 [12]00'
}
lab_app phone client socat -d -d -u UDP4-RECV:5070 -
follow SIP
ok 'a phone registers another port than it sends from' soon sip REGISTER $VPS
ok 'the phone is called' soon sip INVITE phone@$VPS
ok "... from the service's address and port" soon grep "received packet .* $VPS:5060" "$LAB_DIR/app-phone.log"

all_answered() { for _ in {1..10}; do prints mail client "kdig +short +retry=0 @$VPS example.org MX" || return; done; }
for name in home office; do ok "NSD runs on $name" start_nsd $name; done
follow Name
ok 'NSD stops at home' on home systemctl stop nsd
ok '... and the office answers all queries' soon all_answered

follow Web
for address in $CLIENT $CLIENT6; do ok "nginx logs $address" soon grep "^$address .*HEAD" "$HOME_ROOT/var/log/nginx/access.log"; done

lab_addr r-home home 192.168.1.50/24
lab_web camera r-home 80 192.168.1.50
follow Device
ok 'an unknown client does not reach the camera' is "$(web r-office $VPS:8081 /)" ''

is_banned() {
	send_mail client $VPS victim@example.com
	on vps edgectl filter list | grep -F $CLIENT
}
follow Ban
ok 'a client that asks for relaying is banned' soon is_banned
ok '... and cannot connect' like "$(send_mail client $VPS root@example.org 2>&1)" 'curl: (28)*'
ok 'fail2ban lifts the ban' on home fail2ban-client unban $CLIENT
ok '... and the client connects again' soon send_mail client $VPS root@example.org
filters_are() { is "$(on home edgectl --json filter list mail | jq -r '.filters[] | .verb + " " + .prefix' | sort | xargs)" "$1"; }
ok 'the administrator allows an address' on home edgectl filter add allow 192.0.2.51 --service mail
ok 'fail2ban bans it and two others' on home fail2ban-client set postfix banip 192.0.2.51 192.0.2.5 $CLIENT6
ok "... and keeps the administrator's filter" soon filters_are "allow 192.0.2.51/32 deny 192.0.2.5/32 deny $CLIENT6/128"
ok 'one unban comes while edged is stopped' on home sh -ec 'fail2ban-client unban 192.0.2.51
	systemctl stop edged; fail2ban-client unban 192.0.2.5; systemctl restart edged fail2ban'
ok '... and a restart of fail2ban makes up for it' soon filters_are "allow 192.0.2.51/32 deny $CLIENT6/128"

jail() { printf '%s\n' "[$1]" 'enabled = true' 'filter = postfix' 'backend = systemd' 'action = edge[service=mail]' "${@:2}"; } # NAME SETTING...
{
	jail long 'bantime = 1w'
	jail short 'bantime = 2'
	jail forever 'bantime = -1'
	jail growing 'bantime = 2' 'bantime.increment = true' 'bantime.multipliers = 1 3600'
} >"$HOME_ROOT/etc/fail2ban/jail.d/more.local"
f2b() { on home fail2ban-client "$@"; }
bans_are() { # ADDRESS 'JAIL@NODE:HOURS...', as the edge has them
	is "$(on vps edgectl --json filter list mail | jq -r --arg prefix "$1/32" '.filters[] | select(.prefix == $prefix) |
		"\(.owner | ltrimstr("fail2ban:"))@\(.node):\(.left_ms | if . then . / 3600000 | round else "never" end)"' | sort | xargs)" "$2"
}
ok 'an earlier action has left a filter' on home edgectl filter add deny 192.0.2.6 --service mail --why fail2ban:long@home
ok 'fail2ban restarts with four more jails' on home systemctl restart fail2ban
ok '... and removes that filter' soon filters_are "allow 192.0.2.51/32 deny $CLIENT6/128"
ok 'a jail with growing bans bans an address' f2b set growing banip 192.0.2.7
ok '... until the first ban ends' soon on home grep '\[growing\] Unban' /var/log/fail2ban.log
ok '... and bans it again' f2b set growing banip 192.0.2.7
for name in long short; do ok "the $name jail bans the client" f2b set $name banip $CLIENT; done
ok 'the short ban ends' soon on home grep '\[short\] Unban' /var/log/fail2ban.log
ok '... and the long ban stays' soon bans_are $CLIENT long@home:171
ok 'the filter ends before the ban does' on home edgectl filter rm $CLIENT --service mail --owner fail2ban:long
# fail2ban ignores the offences in the first 3 s of a ban.
offends() { f2b set long banip $CLIENT && on home edgectl filter list mail | grep "$CLIENT/.*fail2ban:long"; }
ok '... and a further offence renews it' soon offends
ok "another machine's jail of the same name bans the client" on office edgectl filter add deny $CLIENT --service mail --owner fail2ban:long --for 1h
ok 'the long jail stops' f2b stop long
ok "... and flushes only its own machine's ban" soon bans_are $CLIENT long@office:1
ok '... so the client cannot connect' like "$(send_mail client $VPS root@example.org 2>&1)" 'curl: (28)*'

ok 'the office goes down' on office systemctl stop edged
printf '%s\n' '[filter mail]' 'deny = 198.18.'{100..115}.{0..255} >"$HOME_ROOT/root/many.conf"
# The loop ends when a deletion is refused.
ok 'ordinary filters use up the tombstones' on home bash -c 'cd /root && edgectl export >plain.conf &&
	edgectl apply --yes plain.conf <(head -n 4033 many.conf) >/dev/null && edgectl apply --yes --prune plain.conf >/dev/null &&
	for n in {1..65}; do edgectl filter add deny 198.18.99.$n && edgectl filter rm 198.18.99.$n || exit 0; done >/dev/null; exit 1'
ok 'a permanent ban begins' f2b set forever banip 192.0.2.8
ok '... and reaches the edge' soon bans_are 192.0.2.8 forever@home:never
ok 'fail2ban lifts it' f2b set forever unbanip 192.0.2.8
ok '... and it ends' soon bans_are 192.0.2.8 ''
ok "the administrator lifts the office's ban" on vps edgectl filter rm $CLIENT --service mail
ok '... and the client connects again' soon send_mail client $VPS root@example.org
ok 'the growing ban is prolonged' soon bans_are 192.0.2.7 growing@home:2
ok 'the office returns' on office systemctl start edged
ok '... and agrees with the mesh' soon on office edgectl wait --converged
ok '... without reviving its ban' bans_are $CLIENT ''
ok 'fail2ban starts after edged' like "$(on home systemctl show -p After fail2ban)" '*edged.service*'
ok 'the page has no other recipe' is "$(grep -c '^## ' $PAGE)" $followed
[ $tap_bad -eq 0 ] || on home journalctl -n 150 | sed 's/^/# /'
tap_end
