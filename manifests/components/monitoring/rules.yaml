# docs/operations.md explains the metrics that these alerts use.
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
            description: 'Its log has the reason behind event=failed.'
        - alert: HogwildMembersDead
          expr: max without (instance, pod) (hogwild_members{state="dead"}) > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: '{{ $value }} members are dead and were not replaced'
            description: 'The run goes on without them. /v1/members says since when and who noticed.'
        - alert: HogwildViewsDiffer
          expr: max without (instance, pod) (hogwild_members{state="alive"}) - min without (instance, pod) (hogwild_members{state="alive"}) > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: 'Nodes see different numbers of living members'
            description: 'A partition, a one-way cut, or a node with another key. Compare /v1/members of both sides.'
        - alert: HogwildStandsStill
          expr: hogwild_training_state{state="training"} == 1 and on (instance) sum without (source) (rate(hogwild_updates_total[2m])) == 0
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: '{{ $labels.instance }} is in training and nothing is learned anywhere'
            description: '`hogwild status` shows what the run waits for.'
        - alert: HogwildReplicaBehind
          expr: hogwild_replica_divergence > 1000
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.instance }} lacks {{ $value }} datagrams that others have'
            description: 'It cannot keep up: too little CPU, or --bandwidth or --broadcast-interval ask too much of it.'
        - alert: HogwildDatagramsDropped
          expr: rate(hogwild_udp_receive_drops_total[5m]) > 100
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.instance }} drops {{ $value }} datagrams a second at its socket'
            description: 'Raise net.core.rmem_max, give it CPU, or lengthen --broadcast-interval. What is dropped is repaired.'
        - alert: HogwildForgedTraffic
          expr: increase(hogwild_messages_refused_total{reason="forged"}[5m]) > 0
          labels: {severity: critical}
          annotations:
            summary: '{{ $labels.instance }} got traffic that a key it has did not seal'
            description: 'Somebody on the network sends what looks like ours. It is dropped.'
        - alert: HogwildUnhealthy
          expr: hogwild_local_health_score > 3
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.instance }} is slow to answer and knows it'
            description: 'It has too little CPU or a bad link; it lengthens its own time limits so as not to accuse others.'
        - alert: HogwildCoordinatorChanges
          expr: max without (instance, pod) (increase(hogwild_elections_total[10m])) > 5
          labels: {severity: warning}
          annotations:
            summary: '{{ $value }} elections in ten minutes'
            description: 'If no node was lost, the coordinator is too busy. Give the nodes more CPU.'
        - alert: HogwildUploadFailed
          # A run uploads only once, so the alert stays until the node ends.
          expr: hogwild_uploads_total{result="failure"} > 0
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.instance }} could not upload'
            description: 'The files are in its --out directory, and at /v1/report.'
