# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
# promtool test rules packaging/prometheus/edge.rules.test.yml
rule_files: [edge.rules.yml]
evaluation_interval: 1m
tests:
  # After an hour, the services change as their names say. Only "broken" and "slowed" may alert.
  - interval: 1m
    input_series:
      - {series: 'edge_backend_new_flows_total{service="broken"}', values: '0+600x90'}
      - {series: 'edge_backend_answered_flows_total{service="broken"}', values: '0+600x60 36000x29'}
      - {series: 'edge_backend_new_flows_total{service="one-way"}', values: '0+600x90'}
      - {series: 'edge_backend_answered_flows_total{service="one-way"}', values: '0x90'}
      - {series: 'edge_backend_new_flows_total{service="scanned"}', values: '0+600x60 96000+60000x29'}
      - {series: 'edge_backend_answered_flows_total{service="scanned"}', values: '0+600x90'}
      - {series: 'edge_backend_new_flows_total{service="idle-and-scanned"}', values: '0x60 600+600x29'}
      - {series: 'edge_backend_answered_flows_total{service="idle-and-scanned"}', values: '0x90'}
      - {series: 'edge_backend_new_flows_total{service="unused"}', values: '0+600x60 36000x29'}
      - {series: 'edge_backend_answered_flows_total{service="unused"}', values: '0+600x60 36000x29'}
      - {series: 'edge_backend_reply_seconds_bucket{service="slowed", le="0.01"}', values: '0+600x60 36000x29'}
      - {series: 'edge_backend_reply_seconds_bucket{service="slowed", le="1"}', values: '0+600x90'}
      - {series: 'edge_backend_reply_seconds_bucket{service="slowed", le="+Inf"}', values: '0+600x90'}
      - {series: 'edge_backend_reply_seconds_bucket{service="always-slow", le="0.01"}', values: '0x90'}
      - {series: 'edge_backend_reply_seconds_bucket{service="always-slow", le="1"}', values: '0+600x90'}
      - {series: 'edge_backend_reply_seconds_bucket{service="always-slow", le="+Inf"}', values: '0+600x90'}
    alert_rule_test:
      - {eval_time: 60m, alertname: EdgeServiceUnanswered, exp_alerts: []}
      - eval_time: 68m
        alertname: EdgeServiceUnanswered
        exp_alerts:
          - exp_labels: {severity: critical, service: broken}
            exp_annotations:
              summary: Service broken answers far fewer flows than before
              description: edgectl route show broken shows the answered share of each backend.
      - {eval_time: 60m, alertname: EdgeServiceSlow, exp_alerts: []}
      - eval_time: 75m
        alertname: EdgeServiceSlow
        exp_alerts:
          - exp_labels: {severity: warning, service: slowed}
            exp_annotations:
              summary: Service slowed replies much more slowly than before
              description: edgectl route show slowed shows the reply times of each backend.
  - interval: 1m
    input_series:
      - {series: 'edge_node_info{instance="a", cluster="lab", node="a1", region="ams"}', values: '1x20'}
      - {series: 'edge_node_info{instance="b", cluster="lab", node="f1", region="fra"}', values: '1x20'}
      - {series: 'edge_service_usable_backends{instance="a", service="dns"}', values: '2x5 0x14'}
      - {series: 'edge_service_usable_backends{instance="b", service="dns"}', values: '2x20'}
      - {series: 'edge_service_usable_backends{instance="a", service="web"}', values: '2x20'}
      - {series: 'edge_service_unserved{instance="a", service="web"}', values: '0x5 1x14'}
      - {series: 'edge_service_unserved{instance="a", service="dns"}', values: '0x5 2x14'}
      - {series: 'up{instance="b", job="edge"}', values: '1x5 0x14'}
      - {series: 'edge_forwarder_up{instance="a"}', values: '1x20'}
      - {series: 'edge_maps_ready{instance="a"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: EdgeServiceDown, exp_alerts: []}
      - eval_time: 8m
        alertname: EdgeServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, cluster: lab, service: dns, region: ams}
            exp_annotations:
              summary: Service dns has no usable backend in region ams
              description: 'Clients that reach this region get no answer. There: edgectl service show dns'
      - eval_time: 8m
        alertname: EdgeServicePartDown
        exp_alerts:
          - exp_labels: {severity: critical, cluster: lab, service: web, region: ams}
            exp_annotations:
              summary: 'Service web is down for some in region ams: an address family, or a part of its ports'
              description: edgectl status there says which.
      - eval_time: 10m
        alertname: EdgeNodeSilent
        exp_alerts:
          - exp_labels: {severity: warning, instance: b, job: edge}
            exp_annotations:
              summary: b gives no figures
              description: edged is down there, or the way to its monitor. Packets may flow all the same.
      - {eval_time: 15m, alertname: EdgeNotForwarding, exp_alerts: []}
  - interval: 1m
    input_series:
      - {series: 'edge_table_entries{instance="a", table="rows"}', values: '79x5 90x5'}
      - {series: 'edge_table_limit_entries{instance="a", table="rows"}', values: '100x11'}
      - {series: 'edge_table_entries{instance="a", table="clients"}', values: '100x11'}
      - {series: 'edge_table_limit_entries{instance="a", table="clients"}', values: '100x11'}
    alert_rule_test:
      - {eval_time: 5m, alertname: EdgeTableFilling, exp_alerts: []}
      - eval_time: 8m
        alertname: EdgeTableFilling
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, table: rows}
            exp_annotations:
              summary: The table of rows on a is 90% full
              description: docs/reference/sizing.md explains how to raise its limit.
  - interval: 1m
    input_series:
      - {series: 'edge_vip_edges{vip="lost", state="announced"}', values: '0x5'}
      - {series: 'edge_vip_edges{vip="lost", state="missing"}', values: '1x5'}
      - {series: 'edge_vip_edges{vip="lost", state="unknown"}', values: '1x5'}
      - {series: 'edge_vip_unheard_edges{vip="lost"}', values: '1x5'}
      - {series: 'edge_vip_unheard_edges{vip="static"}', values: '0x5'}
      - {series: 'edge_vip_edges{vip="static", state="announced"}', values: '0x5'}
      - {series: 'edge_vip_edges{vip="static", state="unknown"}', values: '1x5'}
      - {series: 'edge_vip_announced{vip="lost", node="a"}', values: '0x5'}
      - {series: 'edge_vip_announced{vip="well", node="b"}', values: '1x5'}
    alert_rule_test:
      - eval_time: 4m
        alertname: EdgeVipNotAnnounced
        exp_alerts:
          - exp_labels: {severity: critical, vip: lost}
            exp_annotations: {summary: No edge announces lost, description: edgectl status shows the cause.}
      - eval_time: 4m
        alertname: EdgeNotAnnouncing
        exp_alerts:
          - exp_labels: {severity: warning, node: a}
            exp_annotations: {summary: Edge a does not announce 1 of its VIPs, description: 'Check its BGP daemon, sessions and filters.'}
