# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
apiVersion: v2
name: edge
description: Makes the nodes of a cluster workers of an edge mesh, which serves LoadBalancer Services
type: application
kubeVersion: ">= 1.30.0-0"
# make dist sets the version.
version: 0.0.0
