# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# docs/how-to/helm-chart.md explains these values.

# Required: the image of `make image`, in your registry or loaded on each node.
image: ""
imagePullSecrets: []

# Required: a fleet token (--set-file token=FILE), or the name of a Secret that has one under the key "token".
token: ""
tokenSecret: ""

# Required: the region of this cluster's nodes.
region: ""

# Required: which namespaces may join which services of edge, as NAMESPACE/SERVICE with shell patterns.
allow: []
# The loadBalancerClass that this release serves.
class: edge

# A node's name in the mesh is PREFIX-NODE. The default prefix is the region.
namePrefix: ""
# The mesh forgets a node that has been down for this time. With "", nodes stay until `edgectl node rm`.
ephemeral: 2m
# Further options of `edgectl mesh join`, such as [--endpoint, none] or [--uplink, eth1].
joinOptions: []
# Further sections for edge.conf.
settings: ""

# If a node's kernel has no WireGuard, set this to the same image. Keep the value in upgrades, because the tunnels end with its pods.
wireguardImage: ""
# An admission policy keeps Services from giving up node ports while a pod of edge is not ready.
guardNodePorts: true
# Lets edge see whether pods get and read the datagrams of one-way UDP services. With false, such a pod needs a readiness probe.
hostPID: true

nodeSelector: {}
tolerations:
  - operator: Exists
priorityClassName: system-node-critical
resources:
  # The BPF maps count as memory of this container, and grow up to a quarter of its limit or of the node's memory.
  edge:
    requests: {cpu: 100m, memory: 128Mi}
  edgekube:
    requests: {cpu: 10m, memory: 32Mi}
  wireguard: {}
