# Runs an Indexed Job instead of the StatefulSet. The pods' files are deleted with the pods. To keep the report and the model,
# set HOGWILD_UPLOAD, or mount a persistent volume at /var/lib/hogwild.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      app.kubernetes.io/name: hogwild
    includeTemplates: true
resources:
  - ../base
  - job.yaml
images:
  - name: hogwild
    newTag: latest
patches:
  # The disruption budget cannot count the pods of a Job, and would block every drain. The Job replaces evicted pods.
  - patch: |-
      $patch: delete
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata:
        name: hogwild
  - patch: |-
      $patch: delete
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: hogwild
  - patch: |-
      apiVersion: v1
      kind: Service
      metadata:
        name: hogwild-0
      spec:
        selector:
          statefulset.kubernetes.io/pod-name: null
          batch.kubernetes.io/job-completion-index: "0"
  - patch: |-
      apiVersion: v1
      kind: ConfigMap
      metadata:
        name: hogwild
      data:
        HOGWILD_ON_FINISH: exit
