# A run as a batch job. All pods exit with code 0 when the job is done. A lost pod is replaced, and the new pod joins the run.
apiVersion: batch/v1
kind: Job
metadata:
  name: hogwild
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 4
  backoffLimit: 50
  # A pod that leaves an unfinished run exits with code 143, and an incomplete result gives 1 or 5. Neither is a success.
  # Once one pod succeeds, the run is over for all. A replacement pod would then find no cluster to join.
  # The Job then deletes the other pods with their logs. So the pod that uploads exits first, and its log keeps the links.
  successPolicy:
    rules:
      - succeededCount: 1
  podFailurePolicy:
    rules:
      # Do not count drained or preempted pods as failures.
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      # A retry cannot fix invalid options (2) or unusable data (3).
      - action: FailJob
        onExitCodes:
          containerName: hogwild
          operator: In
          values: [2, 3]
  template:
    metadata:
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "7421"
    spec:
      restartPolicy: Never
      # Together with the indexed host name, this gives each pod a DNS name in the headless Service.
      subdomain: hogwild-gossip
      serviceAccountName: hogwild
      automountServiceAccountToken: false
      # hogwild would read Service variables such as HOGWILD_HTTP_PORT as options.
      enableServiceLinks: false
      # On SIGTERM, a node leaves the cluster and writes its report within seconds, unless it first waits for an upload.
      # A failing upload is retried for a minute.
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
            - name: POD_INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['batch.kubernetes.io/job-completion-index']
            # A replacement takes the name of the lost pod, which would otherwise be reported as lost.
            - name: HOGWILD_NAME
              value: hogwild-$(POD_INDEX)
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
