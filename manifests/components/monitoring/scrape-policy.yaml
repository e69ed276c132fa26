# Admits HTTP from all namespaces, because Prometheus usually runs in another one. Requests that change state still need a token.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: hogwild-scrape
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: hogwild
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
      ports:
        - protocol: TCP
          port: http
