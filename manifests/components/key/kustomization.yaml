# Adds the Secret hogwild-secrets (files cluster.key and http.token) to the pods of a StatefulSet or a Job.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |-
      apiVersion: v1
      kind: ConfigMap
      metadata:
        name: hogwild
      data:
        HOGWILD_INSECURE: "false"
        HOGWILD_KEY_FILE: /run/secrets/hogwild/cluster.key
        HOGWILD_HTTP_TOKEN_FILE: /run/secrets/hogwild/http.token
  - target:
      kind: (StatefulSet|Job)
      name: hogwild
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value:
          name: secrets
          mountPath: /run/secrets/hogwild
          readOnly: true
      - op: add
        path: /spec/template/spec/volumes/-
        value:
          name: secrets
          secret:
            secretName: hogwild-secrets
            # Only root and the pod's group (fsGroup) may read the files.
            defaultMode: 0440
