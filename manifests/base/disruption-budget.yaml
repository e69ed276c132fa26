# A run survives the loss of any pod. This budget prevents a node drain from evicting many pods at once.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hogwild
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: hogwild
