# Asynchronous training, in which nodes do not wait for each other. This is the default of ../base.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
