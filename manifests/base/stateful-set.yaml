apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hogwild
spec:
  serviceName: hogwild-gossip
  replicas: 4
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: hogwild
  template:
    metadata:
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "7421"
    spec:
      serviceAccountName: hogwild
      automountServiceAccountToken: false
      # hogwild would read Service variables such as HOGWILD_HTTP_PORT as options.
      enableServiceLinks: false
      # On SIGTERM, a node leaves the cluster and writes its report within seconds. An upload can take up to a minute.
      terminationGracePeriodSeconds: 75
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: hogwild
      containers:
        - name: hogwild
          image: hogwild
          imagePullPolicy: IfNotPresent
          args: [node]
          # Lets `kubectl describe pod` show why the container failed.
          terminationMessagePolicy: FallbackToLogsOnError
          envFrom:
            - configMapRef:
                name: hogwild
          env:
            # These variables override the ConfigMap.
            - name: HOGWILD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: HOGWILD_ADVERTISE
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: HOGWILD_HTTP_HOST
              value: hogwild-http,hogwild-http.$(POD_NAMESPACE),hogwild-http.$(POD_NAMESPACE).svc,hogwild-http.$(POD_NAMESPACE).svc.cluster.local
            # Without a CPU limit, hogwild would use every CPU of the machine. Use the CPU request, rounded up.
            - name: HOGWILD_THREADS
              valueFrom:
                resourceFieldRef:
                  containerName: hogwild
                  resource: requests.cpu
          ports:
            - name: gossip-udp
              protocol: UDP
              containerPort: 7420
            - name: gossip-tcp
              protocol: TCP
              containerPort: 7420
            - name: http
              protocol: TCP
              containerPort: 7421
          # Allows ten minutes for loading the data. Raise failureThreshold for larger data sets.
          startupProbe:
            httpGet:
              path: /startupz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            privileged: false
            capabilities:
              drop: [ALL]
          resources:
            requests:
              cpu: 250m
              memory: 384Mi
              ephemeral-storage: 256Mi
            limits:
              memory: 768Mi
              ephemeral-storage: 1Gi
          volumeMounts:
            - name: work
              mountPath: /var/lib/hogwild
            - name: secrets
              mountPath: /run/secrets/hogwild
              readOnly: true
      volumes:
        - name: work
          emptyDir:
            sizeLimit: 1Gi
        # The pods wait until you have created this Secret; see docs/how-to/kubernetes.md.
        - name: secrets
          secret:
            secretName: hogwild-secrets
            # Only root and the pod's group (fsGroup) may read the files.
            defaultMode: 0440
