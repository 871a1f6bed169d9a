# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# A node of edge under Docker Compose; docs/how-to/container-image.md explains it.
# The file .env beside this one sets EDGE_IMAGE, and the file "token" holds the output of `edgectl mesh invite`.
x-common: &common
  image: ${EDGE_IMAGE:?set it to the name that docker load has printed}
  restart: unless-stopped
  network_mode: host
  read_only: true
  cap_drop: [ALL]

services:
  edge:
    <<: *common
    command: run join --region home --containers web
    # edged ties each backend to the process of its container.
    pid: host
    # Docker 20.10 does not know BPF and PERFMON. Write SYS_ADMIN in their place there.
    cap_add: [NET_ADMIN, NET_RAW, BPF, PERFMON, SETUID, SETGID, KILL, CHOWN, FOWNER, DAC_OVERRIDE]
    # Docker's AppArmor profile forbids writing to /sys/fs/bpf.
    security_opt: [no-new-privileges, apparmor=unconfined]
    devices: [/dev/net/tun]
    volumes:
      - ./token:/run/secrets/edge-token:ro
      - config:/etc/edge
      - state:/var/lib/edge
      - wireguard:/run/wireguard
      - /run/edge:/run/edge
      - /sys/fs/bpf:/sys/fs/bpf
      - /proc/sys/net:/host/proc/sys/net
    healthcheck:
      test: [CMD, edgectl, doctor, --ready]
      interval: 10s
      start_period: 2m

  # This service makes labelled containers backends. Leave it out if you declare backends in another way.
  labels:
    <<: *common
    command: edgelabels -c /run/edge/edge.conf
    depends_on:
      edge: {condition: service_healthy}
    network_mode: none
    pid: host
    group_add: [edge]
    volumes:
      - /run/edge:/run/edge:ro
      - /run/docker.sock:/run/docker.sock

  # Leave this service out if the kernel has WireGuard. Its tunnels end with it, so it is not part of the service edge.
  wireguard:
    <<: *common
    command: wireguard
    cap_add: [NET_ADMIN]
    devices: [/dev/net/tun]
    volumes:
      - wireguard:/run/wireguard

volumes:
  config:
  state:
  wireguard:
