# Ingress: the gossip port from other hogwild pods, and HTTP from the namespace.
# Egress: other hogwild pods (their HTTP port is for `hogwild watch`), DNS, and HTTP and HTTPS for uploads.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: hogwild
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: hogwild
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: hogwild
      ports:
        - protocol: UDP
          port: 7420
        - protocol: TCP
          port: 7420
    - from:
        - podSelector: {}
      ports:
        - protocol: TCP
          port: http
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: hogwild
      ports:
        - protocol: UDP
          port: 7420
        - protocol: TCP
          port: 7420
        - protocol: TCP
          port: 7421
    - ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
    - ports:
        - protocol: TCP
          port: 443
        - protocol: TCP
          port: 80
