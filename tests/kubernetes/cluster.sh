#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Real Kubernetes on machines of the lab: etcd, the control plane, containerd, kubelet and kube-proxy. Nothing is installed on the real
# machine, and no image is pulled. Source this file instead of tests/net/rented.sh, and call `internet` first.
#
#   kube_machine NAME ROUTER ADDRESS [ADDRESS6]   like `machine`, with its own process ids and control groups; `on NAME ...` works on it
#   kube_home NAME PUBLIC-ADDRESS ADDRESS         like `home`: such a machine behind the NAT router r-NAME
#   kube_control NAME                             starts a control plane there; later calls use it, until KUBE names another one
#   kube_node NAME [bridge|ptp] [MODE]            makes the machine a node; MODE is kube-proxy's: iptables (default) or nftables
#   kube_image NAME IMAGE TAR                     loads a root file system as localhost/IMAGE:1; every node has "lab" (tests/lab/image)
#   kube_deploy NAME REPLICAS [JSON]              a Deployment of `serve`; JSON is merged into the container
#   kc ARG..., kube_helm ARG...                   run kubectl or helm
#   kube_signal NAME PROGRAM SIGNAL               signals a program that kube_start has started on the machine
#   kube_api, kube_proxy NAME [MODE]              start the API server or kube-proxy again
#
# tests/kubernetes/programs.sh finds or installs the programs. KUBE_CACHE (build/kubernetes) holds all downloads.
# shellcheck source=tests/net/rented.sh
. tests/net/rented.sh
# shellcheck source=tests/net/engines.sh
. tests/net/engines.sh
export KUBE_CACHE=${KUBE_CACHE:-$PWD/build/kubernetes}
LAB_ENGINE_CACHE=$KUBE_CACHE/debian
LAB_ENGINE_PACKAGES=(containerd runc containernetworking-plugins iptables conntrack busybox-static)
declare -A KUBE_ADDRESS=() KUBE_ROUTER=()
kube_nodes=0

# Links the programs into the lab. A machine has its own /opt, /run and /var, so programs from there are copied.
kube_fetch() {
	local programs program
	[ ! -d "$LAB_DIR/bin" ] || return 0
	programs=$(tests/kubernetes/programs.sh) || lab_die 'cannot get the Kubernetes programs'
	mkdir "$LAB_DIR/bin"
	while read -r program; do
		case $(realpath "$program") in
		/opt/* | /run/* | /var/*) cp "$program" "$LAB_DIR/bin" ;;
		*) ln -s "$(realpath "$program")" "$LAB_DIR/bin/${program##*/}" ;;
		esac
	done <<<"$programs"
	lab_engine_prepare
}

# This replaces the function of tests/net/net.sh, and does the same on other machines.
on() ( # MACHINE COMMAND...
	enter=(nsenter -t "$(<"$LAB_DIR/$1/ready")" -m -u -n)
	path=/mnt/bin:$(lab_machine_path "$1")
	[ -n "${KUBE_ADDRESS[$1]:-}" ] || exec "${enter[@]}" -- env "PATH=$path" "${@:2}"
	echo $BASHPID >"$EDGE_CGROUP/$1/system/cgroup.procs" || exit
	exec "${enter[@]}" -p -i -C -- env -i HOME=/run/home "PATH=$LAB_DIR/bin:$path" KUBECONFIG=/mnt/kubeconfig \
		EDGE_CGROUP=/sys/fs/cgroup "${@:2}"
)
kc() { on "$KUBE" kubectl "$@"; }
kube_helm() { on "$KUBE" helm "$@"; }
kube_start() { # MACHINE PROGRAM ARG...
	# shellcheck disable=SC2016 # the inner shell expands them
	on "$1" setsid -f sh -c 'echo $$ >"/run/$0.started" && exec "$0" "$@"' "${@:2}" >>"$LAB_DIR/$1/$2.log" 2>&1 </dev/null
}
kube_signal() { on "$1" kill "-$3" "$(on "$1" cat "/run/$2.started")"; } # MACHINE PROGRAM SIGNAL
kube_wait() { eventually "${KUBE_WAIT:-180}" "$@" || { lab_logs 8; exit 1; }; } # COMMAND...

# Process 1 of a machine. lab_engine_mounts makes the real machine's kernel settings read-only.
kube_init() { # LAB_DIR PACKAGES NAME
	local pid setting file
	read -r pid _ </proc/self/stat
	mount -t proc proc /proc
	lab_engine_mounts "$1" "$2"
	hostname "$3"
	mount --bind "$1/$3" /mnt
	mount -t tmpfs tmpfs /var/log
	mount -t bpf --make-shared bpf /sys/fs/bpf
	mount --bind /dev/null /dev/kmsg
	# kubelet insists on these values. It gets private files, and the real settings stay as they are.
	for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1; do
		file=$(mktemp -p /run) && echo "${setting#*=}" >"$file" && mount --bind "$file" "/proc/sys/${setting%=*}"
	done
	rm -rf /etc/edge /etc/cni
	mkdir -p /sys/fs/cgroup/system /run/wireguard /etc/cni/net.d
	echo 1 >/sys/fs/cgroup/system/cgroup.procs
	grep -q '^edge:' /etc/passwd || echo 'edge:x:997:997::/nonexistent:/usr/sbin/nologin' >>/etc/passwd
	grep -q '^edge:' /etc/group || echo 'edge:x:997:' >>/etc/group
	echo "$pid" >/mnt/ready
	sleep infinity &
	wait
}

kube_machine() { # NAME ROUTER ADDRESS [ADDRESS6]
	kube_fetch
	mkdir -p "$LAB_DIR/$1" "$EDGE_CGROUP/$1"
	KUBE_ADDRESS[$1]=$3 KUBE_ROUTER[$1]=$2
	lab_add_space "$1"
	attach "$1" eth0 "${@:2}"
	(
		echo $BASHPID >"$EDGE_CGROUP/$1/cgroup.procs" || exit
		# shellcheck disable=SC2016 # the inner shell expands them
		exec nsenter --net="/run/netns/$(lab_space "$1")" unshare --mount --cgroup --ipc --uts --pid setsid -f \
			bash -ec "$(declare -f lab_engine_mounts kube_init)"'; kube_init "$@"' bash "$LAB_DIR" "$LAB_ENGINE_CACHE/root" "$1"
	) >"$LAB_DIR/$1/machine.log" 2>&1 </dev/null
	kube_wait test -s "$LAB_DIR/$1/ready"
}

kube_home() { # NAME PUBLIC-ADDRESS ADDRESS
	nat_router "r-$1" "$2"
	kube_machine "$1" "r-$1" "$3"
}

# All components share one administrator's token. Service accounts and RBAC are real.
kube_control() { # NAME
	local dir=$LAB_DIR/$1 address=${KUBE_ADDRESS[$1]} token
	KUBE=$1 token=$(openssl rand -hex 16)
	openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=lab -addext "subjectAltName=IP:$address,IP:10.96.0.1" \
		-keyout "$dir/api.key" -out "$dir/api.crt" 2>/dev/null
	echo "$token,admin,admin,system:masters" >"$dir/tokens"
	cat >"$dir/kubeconfig" <<-E
		---
		{apiVersion: v1, kind: Config, current-context: lab, contexts: [{name: lab, context: {cluster: lab, user: lab}}],
		 clusters: [{name: lab, cluster: {server: "https://$address:6443", certificate-authority: $dir/api.crt}}],
		 users: [{name: lab, user: {token: "$token"}}]}
	E
	chmod 600 "$dir/kubeconfig"
	kube_start "$1" etcd --data-dir /var/lib/etcd --log-level warn
	kube_api
	kube_start "$1" kube-controller-manager --kubeconfig /mnt/kubeconfig --leader-elect=false --secure-port 0 \
		--service-account-private-key-file /mnt/api.key --root-ca-file /mnt/api.crt --flex-volume-plugin-dir /run/flex \
		--node-monitor-grace-period 10m # otherwise it calls healthy pods unready after an outage of the API server
	kube_start "$1" kube-scheduler --kubeconfig /mnt/kubeconfig --leader-elect=false --secure-port 0
}
kube_api() { # also starts the API server again after a test has ended it
	kube_start "$KUBE" kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "${KUBE_ADDRESS[$KUBE]}" \
		--tls-cert-file /mnt/api.crt --tls-private-key-file /mnt/api.key --token-auth-file /mnt/tokens --authorization-mode RBAC \
		--service-account-issuer lab --service-account-key-file /mnt/api.key --service-account-signing-key-file /mnt/api.key \
		--service-cluster-ip-range 10.96.0.0/16 --allow-privileged --kubelet-preferred-address-types InternalIP
	kube_wait lab_in "$KUBE" curl -sf --noproxy '*' --cacert "$LAB_DIR/$KUBE/api.crt" "https://${KUBE_ADDRESS[$KUBE]}:6443/readyz"
}

kube_image() { # NODE IMAGE TAR
	local dir=$LAB_DIR/$1/image-$2
	mkdir -p "$dir" && ln -sf "$3" "$dir/layer.tar"
	jq -n --arg id "sha256:$(sha256sum <"$3" | cut -c-64)" --arg cpu "$(dpkg --print-architecture)" '{architecture: $cpu, os: "linux",
		config: {Env: ["PATH=/usr/sbin:/usr/bin:/bin"], Cmd: ["sleep", "86400"]}, rootfs: {type: "layers", diff_ids: [$id]}}' >"$dir/config.json"
	echo '[{"Config": "config.json", "RepoTags": ["localhost/'"$2"':1"], "Layers": ["layer.tar"]}]' >"$dir/manifest.json"
	tar -hC "$dir" -c manifest.json config.json layer.tar | on "$1" ctr -n k8s.io images import - >/dev/null
}

# Pods get no resource limits, so the node needs no control group controller and no CAP_SYS_RESOURCE.
kube_node() { # NAME [bridge|ptp] [MODE]
	local dir=$LAB_DIR/$1 pods=10.244.$((++kube_nodes)).0/24 config=$LAB_DIR/$KUBE/kubeconfig
	lab_in "${KUBE_ROUTER[$1]}" ip route add "$pods" via "${KUBE_ADDRESS[$1]}"
	lab_in "$1" sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
	on "$1" iptables -t nat -A POSTROUTING -s "$pods" ! -d 10.244.0.0/16 -j MASQUERADE
	on "$1" tee /etc/cni/net.d/lab.conflist >/dev/null <<-E
		{"cniVersion": "1.0.0", "name": "lab", "plugins": [{"type": "${2:-bridge}", "isGateway": true, "hairpinMode": true,
		 "mtu": ${KUBE_MTU:-1500}, "ipam": {"type": "host-local", "subnet": "$pods", "routes": [{"dst": "0.0.0.0/0"}]}}]}
	E
	cat >"$dir/containerd.toml" <<-E
		version = 2
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "localhost/lab:1"
		disable_cgroup = true
		disable_apparmor = true
		restrict_oom_score_adj = true
		cni.bin_dir = "/usr/lib/cni"
	E
	cat >"$dir/kubelet.yaml" <<-E
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		cgroupsPerQOS: false
		enforceNodeAllocatable: []
		localStorageCapacityIsolation: false
		failSwapOn: false
		oomScoreAdj: 0
		volumePluginDir: /run/flex
	E
	kube_start "$1" containerd --config /mnt/containerd.toml
	kube_wait on "$1" test -S /run/containerd/containerd.sock
	kube_image "$1" lab "$LAB_DIR/image.tar" || lab_die "$1 cannot load the image"
	kube_start "$1" kubelet --config /mnt/kubelet.yaml --kubeconfig "$config" --node-ip "${KUBE_ADDRESS[$1]}"
	kube_wait kc wait --for=condition=Ready "node/$1" --timeout=10s
	kube_proxy "$1" "${3:-iptables}"
	kube_wait kc get serviceaccount/default configmap/kube-root-ca.crt
}
kube_proxy() { # NAME [MODE]
	kube_start "$1" kube-proxy --kubeconfig "$LAB_DIR/$KUBE/kubeconfig" --proxy-mode "${2:-iptables}" --cluster-cidr 10.244.0.0/16 \
		--conntrack-max-per-core 0 --oom-score-adj 0
}

kube_deploy() { # NAME REPLICAS [JSON]
	jq -n --arg name "$1" --argjson replicas "$2" --argjson more "${3:-null}" '{app: $name} as $labels |
		{apiVersion: "apps/v1", kind: "Deployment", metadata: {name: $name}, spec: {replicas: $replicas, selector: {matchLabels: $labels},
		template: {metadata: {labels: $labels}, spec: {containers: [{name: "app", image: "localhost/lab:1", imagePullPolicy: "Never",
		command: ["sh", "-c", "exec serve $HOSTNAME"], readinessProbe: {httpGet: {port: 80}, periodSeconds: 1}} + $more]}}}}' |
		kc apply -f - >/dev/null && kc rollout status "deployment/$1" --timeout="${KUBE_WAIT:-180}s" >/dev/null
}
