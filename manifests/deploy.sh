# Deploys to Kubernetes, follows a run there, and takes it away. Part of run.sh, which reads it for TARGET=kubernetes and
# for `down`; not run by itself.
# shellcheck shell=sh disable=SC2154 # variables of run.sh: repository, upload
#
# In the environment, besides what run.sh takes: IMAGE (what the cluster pulls, or what is built and loaded where it is a
# local one), NAMESPACE, KUBECTL (the command), HOGWILD_KEY_FILE (else a new key is made).

# Keys are in it for a moment.
scratch=$(mktemp -d "${TMPDIR:-/tmp}/hogwild-run.XXXXXX") || die 1 "no temporary directory in ${TMPDIR:-/tmp}, see TMPDIR"
child= # see run_in_background()
printer= # see watch_run()
trap 'kill $child $printer 2>/dev/null || :; rm -rf -- "$scratch" || :' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
trap 'exit 129' HUP

# The label that tells what this script deployed, and the kinds of it, for `down`.
deployed_by=hogwild.deployed-by=run.sh
deployed_kinds=statefulset,service,configmap,secret,serviceaccount,poddisruptionbudget,networkpolicy

KUBECTL=${KUBECTL:-kubectl}
down_command="${NAMESPACE:+NAMESPACE=$NAMESPACE }sh run.sh down"

kube() {
  # shellcheck disable=SC2086 # KUBECTL may be several words
  $KUBECTL ${NAMESPACE:+--namespace "$NAMESPACE"} "$@"
}

# What takes long runs in the background: a signal interrupts `wait`, but no command in front. `exec` makes $! the program
# itself, which the trap ends.
run_in_background() { # COMMAND...
  (exec "$@") &
  child=$!
}

kube_in_background() {
  # shellcheck disable=SC2086 # as above
  run_in_background $KUBECTL ${NAMESPACE:+--namespace "$NAMESPACE"} "$@"
}

await_child() {
  wait "$child" && code=0 || code=$?
  child=
  return "$code"
}

run_interruptibly() { # COMMAND...
  run_in_background "$@"
  await_child
}

# The namespace that kubectl uses, for people.
print_namespace() {
  if [ -n "${NAMESPACE:-}" ]; then
    say "$NAMESPACE"
  else
    name=$(kube config view --minify --output 'jsonpath={..namespace}' 2>/dev/null) || name=
    say "${name:-default}"
  fi
}

check_kubectl() {
  command -v "${KUBECTL%% *}" >/dev/null ||
    die 1 "${KUBECTL%% *} is not installed: see https://kubernetes.io/docs/tasks/tools/; sh run.sh async 4 1 needs no cluster"
  # A local question and one for the API server.
  context=$(kube config current-context 2>/dev/null) ||
    die 1 'kubectl knows no cluster: set KUBECONFIG, or kubectl config use-context NAME'
  allowed=$(kube auth can-i create statefulsets.apps 2>"$scratch/kube-error") || :
  case $allowed in
    yes*) ;;
    no*) die 1 "context $context: you may not create a StatefulSet in namespace $(print_namespace); NAMESPACE names another one" ;;
    *) die 1 "context $context: the cluster does not answer: $(head -n 1 "$scratch/kube-error")" ;;
  esac
}

# ---- Image ----------------------------------------------------------------------------------------------------------

# The program that builds images here; empty where there is none.
find_image_builder() {
  for tool in docker podman buildah; do
    if command -v "$tool" >/dev/null; then
      say "$tool"
      return 0
    fi
  done
}

# The image as the cluster will call it. A cluster on this machine gets one that is built here.
prepare_image() {
  if [ -n "${IMAGE:-}" ]; then return 0; fi
  case $context in
    kind-* | minikube | k3d-*) ;;
    *)
      die 2 "IMAGE is not set. The cluster of context $context pulls from a registry: build with
  docker build -f manifests/Containerfile -t REGISTRY/hogwild:TAG . && docker push REGISTRY/hogwild:TAG
and run again with IMAGE=REGISTRY/hogwild:TAG"
      ;;
  esac
  builder=$(find_image_builder)
  [ -n "$builder" ] || die 1 'neither docker, podman nor buildah is installed to build the image; or set IMAGE to one that the cluster can pull'
  IMAGE=localhost/hogwild:$(date +%Y%m%d%H%M%S) # podman would name it so
  say "Building the image $IMAGE with $builder"
  if [ "$builder" = buildah ]; then
    run_interruptibly buildah bud -q -f "$repository/manifests/Containerfile" -t "$IMAGE" "$repository" >/dev/null || die 1 'the image could not be built'
    run_interruptibly buildah push -q "$IMAGE" "docker-archive:$scratch/image.tar:$IMAGE" || die 1 'the image could not be saved'
  else
    run_interruptibly "$builder" build -q -f "$repository/manifests/Containerfile" -t "$IMAGE" "$repository" >/dev/null || die 1 'the image could not be built'
    run_interruptibly "$builder" save -o "$scratch/image.tar" "$IMAGE" || die 1 'the image could not be saved'
  fi
  say "Loading it into $context"
  case $context in
    kind-*) run_interruptibly kind load image-archive "$scratch/image.tar" --name "${context#kind-}" ;;
    minikube) run_interruptibly minikube image load "$scratch/image.tar" ;;
    k3d-*) run_interruptibly k3d image import "$scratch/image.tar" --cluster "${context#k3d-}" ;;
  esac || die 1 "the image could not be loaded into $context"
}

# ---- What is deployed -----------------------------------------------------------------------------------------------

# print_setting NAME VALUE: one setting of the ConfigMap, as a line of YAML.
print_setting() {
  printf '        %s: "%s"\n' "$1" "$(printf %s "$2" | sed 's/\\/\\\\/g; s/"/\\"/g')"
}

# HOGWILD_* of the environment, but for what the manifests decide.
print_user_settings() {
  env | sed -n 's/^\(HOGWILD_[A-Z0-9_]*\)=.*/\1/p' | sort -u | while read -r key; do
    case $key in
      HOGWILD_KEY_FILE | HOGWILD_EXPECT | HOGWILD_TRAIN | HOGWILD_TEST | HOGWILD_UPLOAD | HOGWILD_THREADS) ;;
      HOGWILD_MODE | HOGWILD_LOG_LEVEL) ;;
      HOGWILD_NAME | HOGWILD_ADVERTISE | HOGWILD_GOSSIP | HOGWILD_HTTP | HOGWILD_JOIN | HOGWILD_OUT | HOGWILD_STATE | \
        HOGWILD_CONFIG | HOGWILD_LOG_FILE | HOGWILD_HTTP_HOST | HOGWILD_HTTP_TOKEN_FILE | HOGWILD_CA_FILE | HOGWILD_INSECURE | HOGWILD_INIT)
        printf 'run.sh: %s is decided by manifests/; leave it out, or change the manifests\n' "$key" >&2
        return 2
        ;;
      *) print_setting "$key" "$(printenv "$key")" ;;
    esac
  done
}

# A form of manifests/secure for this run: mode, number, image, settings and a key.
write_overlay() {
  cp -R "$repository/manifests" "$scratch/manifests"
  overlay=$scratch/manifests/this-run
  mkdir "$overlay"
  (
    umask 077
    if [ -n "${HOGWILD_KEY_FILE:-}" ]; then
      cat "$HOGWILD_KEY_FILE" >"$overlay/cluster.key" || exit 1
    else
      head -c 32 /dev/urandom | base64 >"$overlay/cluster.key"
    fi
    head -c 32 /dev/urandom | base64 >"$overlay/http.token"
  ) || die 2 "HOGWILD_KEY_FILE=$HOGWILD_KEY_FILE cannot be read"
  print_user_settings >"$scratch/settings" || exit 2
  case $IMAGE in
    *@*) image_lines="newName: ${IMAGE%%@*}
    digest: ${IMAGE#*@}" ;;
    */*:* | *:*)
      case ${IMAGE##*/} in
        *:*) image_lines="newName: ${IMAGE%:*}
    newTag: \"${IMAGE##*:}\"" ;;
        *) image_lines="newName: $IMAGE
    newTag: latest" ;;
      esac
      ;;
    *) image_lines="newName: $IMAGE
    newTag: latest" ;;
  esac
  {
    cat <<YAML
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      ${deployed_by%%=*}: ${deployed_by#*=}
resources:
  - ../$mode
components:
  - ../components/key
generatorOptions:
  disableNameSuffixHash: true
secretGenerator:
  - name: hogwild-secrets
    files:
      - cluster.key
      - http.token
images:
  - name: hogwild
    $image_lines
replicas:
  - name: hogwild
    count: $replicas
patches:
  - patch: |-
      apiVersion: v1
      kind: ConfigMap
      metadata:
        name: hogwild
      data:
YAML
    print_setting HOGWILD_EXPECT "${HOGWILD_EXPECT:-$replicas}"
    print_setting HOGWILD_LOG_LEVEL "$level"
    print_setting HOGWILD_UPLOAD "$upload"
    train=${TRAIN:-${HOGWILD_TRAIN:-}}
    if [ -n "$train" ]; then
      print_setting HOGWILD_TRAIN "$train"
      test=${TEST:-${HOGWILD_TEST:-}}
      if [ -n "$test" ]; then print_setting HOGWILD_TEST "$test"; else printf '        HOGWILD_TEST: null\n'; fi
    elif [ -n "${TEST:-${HOGWILD_TEST:-}}" ]; then
      print_setting HOGWILD_TEST "${TEST:-$HOGWILD_TEST}"
    fi
    cat "$scratch/settings"
    if [ -n "${HOGWILD_THREADS:-}" ]; then
      cat <<YAML
  - target:
      kind: StatefulSet
    patch: |-
      - op: replace
        path: /spec/template/spec/containers/0/resources/requests/cpu
        value: "$HOGWILD_THREADS"
YAML
    fi
    if [ -n "${DATA_CLAIM:-}" ]; then
      cat <<YAML
  - target:
      kind: StatefulSet
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: data, mountPath: /data, readOnly: true}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: data, persistentVolumeClaim: {claimName: "$DATA_CLAIM", readOnly: true}}
YAML
    fi
  } >"$overlay/kustomization.yaml"
}

# Data in pods are made up, or files of the volume at /data.
check_data() {
  for data in "${TRAIN:-${HOGWILD_TRAIN:-synth:rcv1}}" "${TEST:-${HOGWILD_TEST:-synth:rcv1}}"; do
    case $data in
      synth:*) ;;
      /data/* | lyrl2004:/data/*)
        [ -n "${DATA_CLAIM:-}" ] || die 2 "$data: DATA_CLAIM names the PersistentVolumeClaim that pods mount at /data"
        ;;
      *) die 2 "$data: pods do not see this machine's files; put it on a volume, name its claim with DATA_CLAIM, and the file as /data/FILE" ;;
    esac
  done
  if [ -n "${DATA_CLAIM:-}" ]; then
    response=$(kube get persistentvolumeclaim "$DATA_CLAIM" 2>&1) || die 2 "DATA_CLAIM=$DATA_CLAIM: $response"
  fi
}

# ---- Starting -------------------------------------------------------------------------------------------------------

# Sets $pods to one line per pod.
read_pods() {
  status='.status.containerStatuses[0]'
  pods=$(kube get pods --selector=app.kubernetes.io/name=hogwild --output="jsonpath={range .items[*]}{.metadata.name}|{$status.state.waiting.reason}\
|{$status.state.terminated.exitCode},{$status.lastState.terminated.exitCode}|{$status..terminated.reason}|{$status.state.waiting.message}\
{.status.conditions[?(@.reason=='Unschedulable')].message}{'\n'}{end}" 2>/dev/null) || pods=
}

# Prints why the pods will never start. Prints nothing if they still can.
print_start_failures() {
  if [ "$(say "$pods" | grep -c '|')" -lt "$replicas" ]; then
    id=$(kube get statefulset hogwild --output='jsonpath={.metadata.uid}')
    kube get events --field-selector="involvedObject.uid=$id,reason=FailedCreate" --output='jsonpath={range .items[*]}{.message}{"\n"}{end}' |
      sed -n 's/.*\(pods ".* is forbidden\)/the cluster refuses the pods: \1/p'
  fi
  say "$pods" | while IFS='|' read -r pod reason codes end message; do
    case "$reason $codes $end" in
      *OOMKilled*) say "$pod needs more memory than its limit allows, see resources in manifests/base/stateful-set.yaml" ;;
      *Image*) say "$IMAGE cannot be pulled: $message" ;;
      Create*Error* | RunContainerError*) say "$pod cannot start: $message" ;;
      CrashLoopBackOff* | *' '[23],* | *,[23]' '*)
        say "$pod ended: $(kube get pod "$pod" --output="jsonpath={$status.state.terminated.message}{$status.lastState.terminated.message}" | grep -v '^see \| event=left ' | tail -n 1)"
        ;;
    esac
  done
}

die_if_pods_cannot_start() {
  read_pods
  reason=$(print_start_failures 2>/dev/null | head -n 1)
  [ -z "$reason" ] || die 1 "$reason ($down_command takes away what was deployed)"
}

# A pod that fits on no machine is not an error, because an autoscaler may add one. Each new reason is shown once.
show_why_unscheduled() {
  reason=$(say "$pods" | sed -n 's/^[^|]*||,||\(..*\)/\1/p' | sed 's/\. .*//' | head -n 1)
  [ -n "$reason" ] && [ "$reason" != "${shown_reason:-}" ] || return 0
  shown_reason=$reason
  say "A pod fits on no machine: $reason"
  say "Waiting up to ${ROLLOUT_TIMEOUT:-10m} for that to change. To give up, press Ctrl-C and run: $down_command"
}

await_pods() {
  kube_in_background rollout status statefulset/hogwild --timeout="${ROLLOUT_TIMEOUT:-10m}"
  while kill -0 "$child" 2>/dev/null; do
    die_if_pods_cannot_start
    show_why_unscheduled
    sleep 1
  done
  if ! await_child; then
    kube get pods --selector=app.kubernetes.io/name=hogwild || :
    kube get events --field-selector=type=Warning || :
    die 1 "not all pods became ready; what was deployed is still there ($down_command takes it away)"
  fi
}

# ---- Following ------------------------------------------------------------------------------------------------------

# `hogwild watch` runs in a pod. If that pod goes, another one takes over, and what it repeats is not shown again.
watch_run() {
  exec 3>"$scratch/shown" # opened here: a job that creates files could do so while the trap removes them
  mkfifo "$scratch/lines"
  attempts=0
  while :; do
    cp "$scratch/shown" "$scratch/known"
    while IFS= read -r line; do
      grep -qxF -e "$line" "$scratch/known" || { say "$line" >&3; say "$line"; }
    done <"$scratch/lines" 2>/dev/null &
    printer=$!
    kube_in_background exec statefulset/hogwild -- /hogwild watch hogwild-http >"$scratch/lines" 2>"$scratch/kube-error"
    await_child || :
    wait "$printer"
    printer=
    [ "$code" -ne 0 ] || return 0
    if cmp -s "$scratch/shown" "$scratch/known"; then attempts=$((attempts + 1)); else attempts=0; fi
    if [ "$attempts" -eq 60 ] || grep -q 'statefulsets.* not found\|forbidden' "$scratch/kube-error"; then
      die_if_pods_cannot_start
      die 1 "the run cannot be followed any more: $(tail -n 1 "$scratch/kube-error")"
    fi
    sleep 1
  done
}

refuse_second_deployment() {
  found=$(kube get statefulset,job hogwild --ignore-not-found --output=name) || die 1 "kubectl get failed in namespace $(print_namespace)"
  [ -z "$found" ] || die 1 "namespace $(print_namespace) has $(say "$found" | tr '\n' ' ')already: $down_command takes away what run.sh deployed; NAMESPACE names another place"
}

deploy() { # MODE REPLICAS LEVEL
  mode=$1
  replicas=$2
  level=$3
  check_kubectl
  check_data
  prepare_image
  refuse_second_deployment
  write_overlay
  namespace_flag=
  if [ -n "${NAMESPACE:-}" ]; then namespace_flag=" --namespace $NAMESPACE"; fi
  say "Deploying $replicas pods of $IMAGE to context $context, namespace $(print_namespace); upload: $upload"
  kube apply --kustomize "$overlay" || die 1 "kubectl apply failed; $down_command takes away what it had made"
  rm -rf -- "$overlay"
  say "Ask them:            kubectl$namespace_flag port-forward service/hogwild-http 7421:7421   and   curl localhost:7421/"
  say "More pods, or fewer: kubectl$namespace_flag scale statefulset hogwild --replicas=N"
  say "Take all away:       $down_command"
  await_pods
  watch_run
  say "The pods go on serving the result; $down_command takes them away"
}

undeploy() {
  check_kubectl
  say "Taking away what run.sh deployed to context $context, namespace $(print_namespace)"
  kube delete "$deployed_kinds" --selector="$deployed_by" --ignore-not-found --cascade=foreground --timeout=120s ||
    die 1 'kubectl delete failed; run it again'
}
