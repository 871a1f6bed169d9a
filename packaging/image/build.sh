#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Makes a container image of what `make stage PREFIX=/usr` has put into ROOT, and changes that. The archive has the OCI layout, and
# also the manifest that older versions of Docker read.
#
#   packaging/image/build.sh ROOT VERSION ARCHITECTURE ARCHIVE [cross]
#
# The other programs and the libraries are Debian 12's. They come from this machine, or with `cross` from a download into VM_CACHE.
set -eu -o pipefail
. packaging/archive.sh
root=$1 version=$2 arch=$3 archive=$4
image=$root/image layout=$root/layout
tag=${version//[~+]/-} && tag=${tag%-}

programs=(cat chmod chown curl dash env ethtool flock grep install ip jq ls mkfifo rm seq sha256sum sleep ss tr wg wireguard-go)
packages=(base-files ca-certificates coreutils curl dash ethtool grep iproute2 jq libacl1 libelf1 libmicrohttpd12 libmnl0 libseccomp2 util-linux
	wireguard-go wireguard-tools zlib1g)
case $arch in
amd64) libraries=usr/lib/x86_64-linux-gnu loader=lib64/ld-linux-x86-64.so.2 ;;
arm64) libraries=usr/lib/aarch64-linux-gnu loader=lib/ld-linux-aarch64.so.1 ;;
esac

if [ "${5:-}" = cross ]; then
	debian=$(realpath -m "${VM_CACHE:-build/vm}/$arch-image")
	packaging/unpack.sh --only "$arch" "$debian" "${packages[@]}"
else
	debian=''
	packaging/deps.sh /usr/share/ca-certificates/mozilla:ca-certificates /usr/bin/jq:jq
fi

copied=()
copy() { # PATH
	install -D -m 755 "$debian/$1" "$image/$1"
	copied+=("$1")
}

add_programs() {
	local name
	mkdir -p "$image/usr" "$image/$libraries"
	mv "$root"/usr/{bin,sbin} "$image/usr"
	rm "$image/usr/sbin/edgeproxy" # it needs systemd's socket activation and sandbox
	install -m 755 packaging/image/edge-container.sh "$image/usr/bin/edge-container"
	for name in "${programs[@]}"; do
		if [ -e "$debian/usr/bin/$name" ]; then copy "usr/bin/$name"; else copy "usr/sbin/$name"; fi
	done
	ln -s dash "$image/usr/bin/sh"
}

add_libraries() {
	local name count=0
	while [ $count -ne ${#copied[@]} ]; do
		count=${#copied[@]}
		for name in $(find "$image/usr" -type f ! -name edge-container -exec readelf -d {} + | grep -oP 'NEEDED.*\[\K[^]]+' | sort -u); do
			[ -e "$image/$libraries/$name" ] || copy "$libraries/$name"
		done
	done
	mkdir -p "$image/usr/${loader%/*}"
	ln -s "/$libraries/${loader#*/}" "$image/usr/$loader"
	for name in bin sbin lib lib64; do [ ! -d "$image/usr/$name" ] || ln -s "usr/$name" "$image/$name"; done
}

# No distribution assigns these ids, so the node's files belong to no user of the host.
add_files() {
	mkdir -p "$image"/{etc/{edge,ssl/certs},run/{edge,wireguard},var/lib/edge,tmp}
	ln -s ../run "$image/var/run"
	printf '%s\n' root:x:0:0::/:/bin/sh edge:x:60900:60900::/:/bin/false edgekube:x:60901:60901::/:/bin/false >"$image/etc/passwd"
	printf '%s\n' root:x:0: edge:x:60900: edgekube:x:60901: >"$image/etc/group"
	echo 'hosts: files dns' >"$image/etc/nsswitch.conf"
	cp -L "$debian/usr/lib/os-release" "$image/etc"
	# /etc/ssl of this machine may hold private authorities.
	find "$debian/usr/share/ca-certificates/mozilla" -name '*.crt' -print0 | LC_ALL=C sort -z | xargs -0 awk 1 \
		>"$image/etc/ssl/certs/ca-certificates.crt"
}

# Debian 12 lists some files without /usr.
package_of() { # PATH...
	local path patterns=()
	for path; do
		[[ $path != "$libraries"/* ]] || path=$libraries/$(basename "$(realpath "$debian/$path")")
		patterns+=("/$path" "/${path#usr/}")
	done
	{ dpkg-query --root="$debian/" --search "${patterns[@]}" 2>/dev/null || true; } | grep -v '^diversion' | sed 's/: .*//' | sort -u
}

# Vulnerability scanners read dpkg's status file.
add_licences() {
	local doc=$image/usr/share/doc/edge owners
	mapfile -t owners < <(package_of "${copied[@]}" usr/share/ca-certificates/mozilla usr/lib/os-release)
	mkdir -p "$doc" "$image/var/lib/dpkg"
	cp "$root"/usr/share/doc/edge/{LICENSE,THIRD-PARTY-LICENSES} "$doc"
	cp -r "$debian/usr/share/common-licenses" "$image/usr/share"
	dpkg-query --root="$debian/" --status "${owners[@]}" >"$image/var/lib/dpkg/status"
	{
		echo "The image contains unchanged files of these source packages of Debian 12. 'apt-get source NAME=VERSION' gets their source."
		printf 'Several are under the GPL or the LGPL, so whoever passes the image on must also offer that source.\n\n'
		# shellcheck disable=SC2016 # dpkg-query expands them
		dpkg-query --root="$debian/" --show --showformat='  ${source:Package}=${source:Version}\n' "${owners[@]}" | sort -u
		for name in "${owners[@]%:*}"; do
			printf '\n======== %s\n\n' "$name"
			cat "$debian/usr/share/doc/$name/copyright"
		done
	} >"$doc/IMAGE-LICENSES"
}

pack() { tar -c --sort=name --owner=0 --group=0 --numeric-owner --mode=go=rX --mtime="@$SOURCE_DATE_EPOCH" "$@"; }

# Stores standard input in the layout, and prints its descriptor.
blob() { # MEDIA-TYPE
	local digest
	cat >"$root/blob"
	digest=$(sha256sum <"$root/blob" | cut -c-64)
	jq -n --arg type "application/vnd.oci.image.$1" --arg digest "sha256:$digest" --argjson size "$(stat -c %s "$root/blob")" \
		'{mediaType: $type, digest: $digest, size: $size}'
	mv "$root/blob" "$layout/blobs/sha256/$digest"
}

write_layout() {
	local layer config
	mkdir -p "$layout/blobs/sha256"
	pack -C "$image" . >"$root/layer.tar"
	layer=$(gzip -n <"$root/layer.tar" | blob layer.v1.tar+gzip)
	config=$(jq -n --arg arch "$arch" --arg version "$version" --argjson time "$SOURCE_DATE_EPOCH" \
		--arg id "sha256:$(sha256sum <"$root/layer.tar" | cut -c-64)" '
		{architecture: $arch, os: "linux", created: ($time | todate), rootfs: {type: "layers", diff_ids: [$id]},
		 history: [{created: ($time | todate), created_by: "make image"}],
		 config: {Entrypoint: ["edge-container"], Env: ["PATH=/usr/sbin:/usr/bin", "EDGE_IMAGE=1", "EDGE_SYSCTL_NET=/host/proc/sys/net"],
		          Labels: {"org.opencontainers.image.title": "edge", "org.opencontainers.image.version": $version}}}' | blob config.v1+json)
	jq -n --argjson config "$config" --argjson layer "$layer" \
		'{schemaVersion: 2, mediaType: "application/vnd.oci.image.manifest.v1+json", config: $config, layers: [$layer]}' |
		blob manifest.v1+json | jq --arg arch "$arch" --arg name "localhost/edge:$tag" '{schemaVersion: 2, manifests: [. + {
			platform: {architecture: $arch, os: "linux"},
			annotations: {"io.containerd.image.name": $name, "org.opencontainers.image.ref.name": $name}}]}' >"$layout/index.json"
	jq -n --argjson config "$config" --argjson layer "$layer" --arg name "localhost/edge:$tag" \
		'def path: "blobs/" + (.digest | sub(":"; "/")); [{Config: ($config | path), RepoTags: [$name], Layers: [$layer | path]}]' \
		>"$layout/manifest.json"
	echo '{"imageLayoutVersion": "1.0.0"}' >"$layout/oci-layout"
}

add_programs
add_libraries
add_files
add_licences
write_layout
# The archive replaces those of other versions, so that build/ holds only one.
case $archive in build/edge_*.image.tar) rm -f build/edge_*_"$arch".image.tar ;; esac
pack -C "$layout" blobs index.json manifest.json oci-layout >"$root/archive"
mv "$root/archive" "$archive"
echo "built $archive, which holds the image localhost/edge:$tag"
