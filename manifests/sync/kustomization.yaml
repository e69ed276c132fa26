# Synchronous training, in rounds that an elected coordinator commits.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
patches:
  - patch: |-
      apiVersion: v1
      kind: ConfigMap
      metadata:
        name: hogwild
      data:
        HOGWILD_MODE: sync
