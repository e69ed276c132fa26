# Extends ../async with a PodMonitor and alerts for the Prometheus operator, and a Grafana dashboard.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../async
components:
  - ../components/monitoring
