# Options of `hogwild node` as HOGWILD_OPTION; an unknown one ends the pod with exit code 2 and its name.
apiVersion: v1
kind: ConfigMap
metadata:
  name: hogwild
data:
  HOGWILD_CLUSTER: hogwild
  HOGWILD_MODE: async
  # The run starts when so many pods are there. It belongs to the run: scaling later changes nothing here.
  HOGWILD_EXPECT: "4"
  HOGWILD_TRAIN: synth:rcv1
  HOGWILD_TEST: synth:rcv1
  HOGWILD_UPLOAD: none
  HOGWILD_LOG_LEVEL: "1"
  HOGWILD_ON_FINISH: serve
  # See services.yaml.
  HOGWILD_JOIN: hogwild-gossip:7420,hogwild-0:7420
  HOGWILD_GOSSIP: 0.0.0.0:7420
  HOGWILD_HTTP: 0.0.0.0:7421
  # Any pod of the namespace that the NetworkPolicy lets through could take part. ../secure seals all traffic instead.
  HOGWILD_INSECURE: "true"
  HOGWILD_OUT: /var/lib/hogwild/out
  HOGWILD_STATE: /var/lib/hogwild/state
  # For rows that do not fit into memory, and for the share of a pod with HOGWILD_SPLIT.
  TMPDIR: /var/lib/hogwild
