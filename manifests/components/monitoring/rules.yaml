# docs/reference/operations.md explains the metrics that these alerts use.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: hogwild
spec:
  groups:
    - name: hogwild
      rules:
        - alert: HogwildNodeFailed
          expr: hogwild_training_state{state="failed"} == 1
          labels: {severity: critical}
          annotations:
            summary: '{{ $labels.instance }} had a fatal error and left the run'
            description: 'Search its log for event=failed to find the reason.'
        - alert: HogwildResultIncomplete
          expr: hogwild_run_outcome{outcome="incomplete"} == 1
          labels: {severity: critical}
          annotations:
            summary: '{{ $labels.instance }} is serving the model of an incomplete job'
            description: 'Run `hogwild status` to see the reason.'
        - alert: HogwildMembersDead
          expr: max without (instance, pod) (hogwild_members{state="dead"}) > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: '{{ $value }} members are dead and were not replaced'
            description: 'The run continues without them. /v1/members shows when each failed and which node detected it.'
        - alert: HogwildViewsDiffer
          expr: max without (instance, pod) (hogwild_members{state="alive"}) - min without (instance, pod) (hogwild_members{state="alive"}) > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: 'Nodes disagree on the number of live members'
            description: 'Possible causes are a partition, a one-way link failure, or a node with a different key. Compare /v1/members on both sides.'
        - alert: HogwildStandsStill
          # The first condition covers SGD, and the second the exact passes, however long one pass takes.
          expr: >-
            (hogwild_training_state{state="training"} == 1 and on (instance) sum without (source) (rate(hogwild_updates_total[2m])) == 0)
            or hogwild_finishing_idle_seconds > 120
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: '{{ $labels.instance }} is training, but the run is making no progress'
            description: 'Run `hogwild status` to see what the run is waiting for.'
        - alert: HogwildReplicaBehind
          expr: hogwild_replica_lag_deltas > 1000
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.instance }} is {{ $value }} deltas behind its peers'
            description: 'The node cannot keep up. Give it more CPU, lower --bandwidth, or lengthen --broadcast-interval.'
        - alert: HogwildDatagramsDropped
          expr: rate(hogwild_udp_receive_drops_total[5m]) > 100
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.instance }} drops {{ $value }} datagrams per second at its socket'
            description: 'Raise net.core.rmem_max, give the node more CPU, or lengthen --broadcast-interval. Dropped deltas are retransmitted.'
        - alert: HogwildForgedTraffic
          expr: increase(hogwild_messages_refused_total{reason="forged"}[5m]) > 0
          labels: {severity: critical}
          annotations:
            summary: '{{ $labels.instance }} received messages that failed authentication'
            description: 'The messages name a key of this cluster, but are forged or corrupt. The node drops them.'
        - alert: HogwildUnhealthy
          expr: hogwild_local_health_score > 3
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.instance }} reports poor local health'
            description: 'The node has too little CPU or a bad link. It lengthens its own timeouts to avoid suspecting healthy members.'
        - alert: HogwildCoordinatorChanges
          expr: max without (instance, pod) (increase(hogwild_elections_total[10m])) > 5
          labels: {severity: warning}
          annotations:
            summary: '{{ $value }} elections in ten minutes'
            description: 'If no node was lost, the coordinator is too busy. Give the nodes more CPU.'
        - alert: HogwildUploadFailed
          # A run uploads only once, so the alert fires until the node exits.
          expr: hogwild_uploads_total{result="failure"} > 0
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.instance }} could not upload its results'
            description: 'The files are still in its --out directory, and the report is at /v1/report.'
