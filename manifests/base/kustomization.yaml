# The resources that all overlays share. Apply an overlay instead: ../async, ../sync, ../job, ../secure or ../monitoring.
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
