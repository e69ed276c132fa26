# The resources that all overlays share. Apply an overlay instead: ../async, ../sync, ../job or ../monitoring.
# Each needs the Secret hogwild-secrets, with the files cluster.key and http.token; see docs/how-to/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      app.kubernetes.io/name: hogwild
    includeTemplates: true
resources:
  - service-account.yaml
  - settings.yaml
  - services.yaml
  - stateful-set.yaml
  - disruption-budget.yaml
  - network-policy.yaml
images:
  - name: hogwild
    newTag: latest
