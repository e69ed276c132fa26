# Options of `hogwild node`, as HOGWILD_OPTION variables. An unknown option makes the pod exit with code 2.
apiVersion: v1
kind: ConfigMap
metadata:
  name: hogwild
data:
  HOGWILD_CLUSTER: hogwild
  HOGWILD_MODE: async
  # The run starts when this many pods have joined. You do not need to change it when you scale later.
  HOGWILD_EXPECT: "4"
  # A pod may be pending for much longer than the default of ten minutes.
  HOGWILD_JOIN_TIMEOUT: 24h
  HOGWILD_TRAIN: synth:rcv1
  HOGWILD_TEST: synth:rcv1
  # The example is an SVM, trained by SGD alone. Remove both settings for your own data.
  HOGWILD_LOSS: hinge
  HOGWILD_SOLVER: sgd
  HOGWILD_UPLOAD: none
  HOGWILD_LOG_LEVEL: "1"
  HOGWILD_ON_FINISH: serve
  # See services.yaml.
  HOGWILD_JOIN: hogwild-gossip:7420,hogwild-0:7420
  HOGWILD_GOSSIP: 0.0.0.0:7420
  HOGWILD_HTTP: 0.0.0.0:7421
  # The files of the Secret hogwild-secrets.
  HOGWILD_KEY_FILE: /run/secrets/hogwild/cluster.key
  HOGWILD_HTTP_TOKEN_FILE: /run/secrets/hogwild/http.token
  HOGWILD_OUT: /var/lib/hogwild/out
  HOGWILD_STATE: /var/lib/hogwild/state
  # Holds rows that do not fit into memory, and the pod's share of the rows if HOGWILD_SPLIT is set.
  TMPDIR: /var/lib/hogwild
