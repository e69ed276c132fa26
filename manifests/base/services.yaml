# A headless Service for discovery. It resolves to the addresses of all pods, including pods that are not ready yet.
apiVersion: v1
kind: Service
metadata:
  name: hogwild-gossip
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: hogwild
  ports:
    - name: gossip-udp
      protocol: UDP
      port: 7420
      targetPort: gossip-udp
    - name: gossip-tcp
      protocol: TCP
      port: 7420
      targetPort: gossip-tcp
---
# A name for the first pod that resolves before any pod exists. The headless name does not, and negative DNS caching would
# keep new pods apart for 30 seconds. This is also the first pod's host name, so that pod recognises itself as a seed and
# may start the cluster alone.
apiVersion: v1
kind: Service
metadata:
  name: hogwild-0
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: hogwild
    statefulset.kubernetes.io/pod-name: hogwild-0
  ports:
    - name: gossip-tcp
      protocol: TCP
      port: 7420
      targetPort: gossip-tcp
---
# The HTTP API. Any pod can respond for the whole cluster.
apiVersion: v1
kind: Service
metadata:
  name: hogwild-http
spec:
  selector:
    app.kubernetes.io/name: hogwild
  ports:
    - name: http
      protocol: TCP
      port: 7421
      targetPort: http
