# Needs the Prometheus operator, and a Grafana that discovers dashboards by label. Without the operator, scrape the pods by
# their prometheus.io annotations, and use the `spec` of rules.yaml as a plain rule file.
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
