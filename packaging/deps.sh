#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Installs what building, testing and the demo need and this machine lacks (Debian 12 or 13, apt, as root). Says nothing when
# nothing is missing. Services that come with packages (nginx, nsd) are not started: the lab runs its own.
# deps.sh [THING:PACKAGE...]: these as well.
set -u

# What shows that a thing is there (a command, or a file), and the package that brings it.
needs='
gcc:gcc make:make clang:clang clang-22:clang-22 bpftool:bpftool pkg-config:pkg-config git:git
/usr/include/bpf/libbpf.h:libbpf-dev /usr/include/libelf.h:libelf-dev /usr/include/zlib.h:zlib1g-dev
/usr/include/uv.h:libuv1-dev /usr/include/msgpack.h:libmsgpack-dev /usr/include/sqlite3.h:libsqlite3-dev
/usr/include/cmocka.h:libcmocka-dev /usr/include/sodium.h:libsodium-dev /usr/include/uthash.h:uthash-dev
curl-config:libcurl4-openssl-dev /usr/include/ini.h:libinih-dev /usr/include/jansson.h:libjansson-dev /usr/include/libmnl/libmnl.h:libmnl-dev /usr/include/microhttpd.h:libmicrohttpd-dev
/usr/include/sys/acl.h:libacl1-dev /usr/include/seccomp.h:libseccomp-dev readelf:binutils
ip:iproute2 tc:iproute2 wg:wireguard-tools wireguard-go:wireguard-go nsd:nsd dnsperf:dnsperf kdig:knot-dnsutils
nginx:nginx-light /usr/lib/nginx/modules/ngx_stream_module.so:libnginx-mod-stream tcpdump:tcpdump tshark:tshark nft:nftables socat:socat curl:curl jq:jq bc:bc pgrep:procps
ping:iputils-ping traceroute:traceroute ethtool:ethtool iperf3:iperf3 openssl:openssl in.tftpd:tftpd-hpa /usr/include/ngtcp2/ngtcp2_crypto_gnutls.h:libngtcp2-crypto-gnutls-dev /usr/include/ngtcp2/ngtcp2.h:libngtcp2-dev
/usr/include/gnutls/gnutls.h:libgnutls28-dev clang-format:clang-format clang-tidy-22:clang-tidy-22 shellcheck:shellcheck nsenter:util-linux bird:bird2
zsh:zsh llvm-objdump:llvm dpkg-shlibdeps:dpkg-dev /etc/protocols:netbase
python3:python3 black:black flake8:flake8
'
[ $# -eq 0 ] || needs+=" $*"

look() {
	missing_things=() packages=()
	for need in $needs; do
		thing=${need%%:*} package=${need#*:}
		case $thing in
		/*) [ -e "$thing" ] && continue ;;
		*) PATH=$PATH:/usr/sbin:/sbin command -v "$thing" >/dev/null && continue ;;
		esac
		missing_things+=("$thing (package $package)")
		case " ${packages[*]-} " in
		*" $package "*) ;;
		*) packages+=("$package") ;;
		esac
	done
}
look
[ ${#packages[@]} -eq 0 ] && exit 0

printf 'missing: %s\n' "${missing_things[@]}"
if [ "$(id -u)" -ne 0 ]; then
	echo "deps: got user $(id -un), want root to install: apt-get install ${packages[*]}" >&2
	exit 1
fi
if ! command -v apt-get >/dev/null; then
	echo 'deps: no apt-get here; install the packages above by hand' >&2
	exit 1
fi

# One at a time: tests that need more packages begin together. Another may have brought what this one lacks.
exec 9>/run/lock/edge-deps && flock 9
look
[ ${#packages[@]} -eq 0 ] && exit 0

policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
	printf '#!/bin/sh\nexit 101\n' >$policy && chmod 755 $policy
	trap 'rm -f $policy' EXIT
fi
export DEBIAN_FRONTEND=noninteractive
log=$(mktemp)
echo "installing ${#packages[@]} packages and what they need"
# Lists that can't be fetched are no reason to give up: the packages may be in apt's cache.
apt-get update -qq </dev/null 9>&- >"$log" 2>&1 || cat "$log" >&2
# A machine that has just come up may be busy with upgrades of its own.
if ! apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=600 "${packages[@]}" </dev/null >"$log" 2>&1 9>&-; then
	tail -n 20 "$log" >&2
	rm -f "$log"
	echo "deps: could not install: ${packages[*]}" >&2
	exit 1
fi
rm -f "$log"
# They were not here before, so nobody here runs them: not at the next boot either.
for unit in nginx nsd haproxy keepalived frr prometheus; do
	case " ${packages[*]} " in
	*" $unit"*) systemctl disable -q $unit 2>/dev/null ;;
	esac
done
exit 0
