# For the Prometheus operator and a Grafana that collects dashboards by their label. Without the operator, pods carry the
# annotations prometheus.io/scrape and prometheus.io/port, and rules.yaml holds the groups of a plain rule file below spec.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
labels:
  - pairs:
      app.kubernetes.io/name: hogwild
resources:
  - pod-monitor.yaml
  - rules.yaml
  - scrape-policy.yaml
configMapGenerator:
  - name: hogwild-dashboard
    files:
      - grafana-dashboard.json
    options:
      disableNameSuffixHash: true
      labels:
        grafana_dashboard: "1"
