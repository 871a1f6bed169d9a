# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# Alerts for nodes that are scraped as job "edge": docs/how-to/monitoring.md. Each node tells of the whole mesh, so what all see is
# one alert, named by who or what it is about.
groups:
  - name: edge
    rules:
      - alert: EdgeServiceDown
        expr: max by (cluster, service, region) (edge_service_usable_backends * on (instance) group_left (cluster, region) edge_node_info) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Service {{ $labels.service }} has no usable backend in region {{ $labels.region }}'
          description: 'Clients that reach this region get no answer. There: edgectl service show {{ $labels.service }}'
      - alert: EdgeServicePartDown
        expr: max by (cluster, service, region) ((edge_service_unserved and on (instance, service) edge_service_usable_backends > 0) * on (instance) group_left (cluster, region) edge_node_info) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Service {{ $labels.service }} is down for some in region {{ $labels.region }}: an address family, or a part of its ports'
          description: 'edgectl status there says which.'
      - record: service:edge_answered_flows:rate5m
        expr: sum by (service) (rate(edge_backend_answered_flows_total[5m]))
      - record: service:edge_answered_flows:ratio5m
        expr: service:edge_answered_flows:rate5m / (sum by (service) (rate(edge_backend_new_flows_total[5m])) > 0)
      - record: service:edge_reply_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (service, le) (rate(edge_backend_reply_seconds_bucket[5m]))) > 0
      # A scan lowers the answered share, but not the rate of answers. A one-way service has no answers to lose.
      - alert: EdgeServiceUnanswered
        expr: >-
          service:edge_answered_flows:ratio5m < 0.7
          and quantile_over_time(0.9, service:edge_answered_flows:ratio5m[6h]) > 0.9
          and service:edge_answered_flows:rate5m < 0.7 * (avg_over_time(service:edge_answered_flows:rate5m[1h]) > 0.1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Service {{ $labels.service }} answers far fewer flows than before'
          description: 'edgectl route show {{ $labels.service }} shows the answered share of each backend.'
      - alert: EdgeServiceSlow
        expr: >-
          service:edge_reply_seconds:p99_5m > 0.25
          and service:edge_reply_seconds:p99_5m > 4 * quantile_over_time(0.5, service:edge_reply_seconds:p99_5m[6h])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Service {{ $labels.service }} replies much more slowly than before'
          description: 'edgectl route show {{ $labels.service }} shows the reply times of each backend.'
      - alert: EdgeServiceThin
        expr: max by (service) (edge_service_usable_backends / edge_service_backends) < 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Service {{ $labels.service }} has less than half of its backends'
          description: 'edgectl service show {{ $labels.service }} says what took them out.'
      - alert: EdgeNodeSilent
        expr: up{job="edge"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} gives no figures'
          description: 'edged is down there, or the way to its monitor. Packets may flow all the same.'
      - alert: EdgeNodesDown
        expr: max by (region) (edge_nodes{state=~"dead|headless"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} nodes of region {{ $labels.region }} are dead or headless'
          description: 'edgectl status names them. One that is gone for good: edgectl node rm.'
      - alert: EdgeRegionPathDown
        expr: max(edge_problem{id="region_path_down"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'Two regions reach each other only through a third'
          description: 'Run edgectl status to see which regions.'
      - alert: EdgeVipNotAnnounced
        expr: max by (vip) (sum without (state) (edge_vip_edges{state=~"announced|unknown"}) - edge_vip_unheard_edges) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'No edge announces {{ $labels.vip }}'
          description: 'edgectl status shows the cause.'
      - alert: EdgeNotAnnouncing
        expr: count by (node) (max by (node, vip) (edge_vip_announced) == 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'Edge {{ $labels.node }} does not announce {{ $value }} of its VIPs'
          description: 'Check its BGP daemon, sessions and filters.'
      - alert: EdgeCriticalProblem
        expr: max by (id, hop) (edge_problem{severity="critical"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The mesh has the critical problem {{ $labels.id }}'
          description: 'Run edgectl status to see the affected services and the fix.'
      - alert: EdgeProblems
        expr: edge_problems > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} names {{ $value }} problems'
          description: 'Run edgectl status on that node.'
      - alert: EdgeNotForwarding
        expr: edge_forwarder_up == 1 and edge_maps_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has not filled its maps'
          description: 'It forwards nothing, and announces no VIP.'
      - alert: EdgeDrops
        expr: sum by (instance, reason) (rate(edge_dropped_packets_total{reason=~"no_backend|not_ready|encap_failed|redirect_failed|flow_table_full|node_no_addr"}[5m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} drops {{ $value | humanize }} packets a second: {{ $labels.reason }}'
          description: 'docs/reference/drop-reasons.md says what each reason means.'
      - alert: EdgeTableFilling
        expr: edge_table_entries{table!~"clients|local_clients|fragments"} / edge_table_limit_entries >= 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The table of {{ $labels.table }} on {{ $labels.instance }} is {{ $value | humanizePercentage }} full'
          description: 'docs/reference/sizing.md explains how to raise its limit.'
      - alert: EdgeStoreBroken
        expr: edge_store_broken == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.instance }} refuses writes'
          description: 'Its records live in memory and on the other nodes until it is mended.'
      - alert: EdgeLoopLate
        expr: edge_loop_lag_seconds > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'edged on {{ $labels.instance }} runs {{ $value | humanizeDuration }} late'
          description: 'The machine is too busy: others may take the node for dead.'
