# Functions that deploy hogwild to Kubernetes, follow the run and delete the deployment. run.sh sources this file for
# TARGET=kubernetes and for `down`. The entry points are deploy and undeploy.
# shellcheck shell=sh disable=SC2154 # run.sh sets $repository and $upload
#
# Environment, in addition to the variables of run.sh:
#   IMAGE             the image to run; for kind, minikube and k3d, the default is to build and load one
#   NAMESPACE         the namespace; defaults to the namespace of the current context
#   KUBECTL           the kubectl command, which may include arguments
#   DATA_CLAIM        a PersistentVolumeClaim that the pods mount at /data
#   ROLLOUT_TIMEOUT   how long to wait for the pods; 10m by default
#   HOGWILD_KEY_FILE  the cluster key; by default, a new key is generated

# Temporary files, which briefly include the key and the HTTP token.
scratch=$(mktemp -d "${TMPDIR:-/tmp}/hogwild-run.XXXXXX") || die 1 "cannot create a temporary directory in ${TMPDIR:-/tmp}; set TMPDIR"
child=   # process id of the background command; see run_in_background
printer= # process id of the loop that prints the run's output; see watch_run
trap 'kill $child $printer 2>/dev/null || :; rm -rf -- "$scratch" || :' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
trap 'exit 129' HUP

# `down` deletes the resources of these kinds that have this label.
deployed_by=hogwild.deployed-by=run.sh
deployed_kinds=statefulset,service,configmap,secret,serviceaccount,poddisruptionbudget,networkpolicy

KUBECTL=${KUBECTL:-kubectl}
down_command="${NAMESPACE:+NAMESPACE=$NAMESPACE }sh run.sh down"

kube() {
  # shellcheck disable=SC2086 # KUBECTL may be several words
  $KUBECTL ${NAMESPACE:+--namespace "$NAMESPACE"} "$@"
}

# Starts a command and stores its process id in $child. Slow commands run this way because the shell delays traps during a
# foreground command, but not during `wait`. With `exec`, $! is the command itself, so the EXIT trap can kill it.
run_in_background() { # COMMAND...
  (exec "$@") &
  child=$!
}

kube_in_background() {
  # shellcheck disable=SC2086 # KUBECTL may be several words
  run_in_background $KUBECTL ${NAMESPACE:+--namespace "$NAMESPACE"} "$@"
}

# Waits for the background command, and returns its exit status. Also stores the status in $code.
await_child() {
  wait "$child" && code=0 || code=$?
  child=
  return "$code"
}

# Runs a command to completion, but lets a signal end the script immediately.
run_interruptibly() { # COMMAND...
  run_in_background "$@"
  await_child
}

# Prints the name of the namespace that kubectl uses, for messages.
print_namespace() {
  if [ -n "${NAMESPACE:-}" ]; then
    say "$NAMESPACE"
  else
    name=$(kube config view --minify --output 'jsonpath={..namespace}' 2>/dev/null) || name=
    say "${name:-default}"
  fi
}

# Exits unless kubectl can reach a cluster and may create a StatefulSet. Sets $context.
check_kubectl() {
  command -v "${KUBECTL%% *}" >/dev/null ||
    die 1 "${KUBECTL%% *} is not installed; see https://kubernetes.io/docs/tasks/tools/, or unset TARGET to train on this machine"
  context=$(kube config current-context 2>/dev/null) ||
    die 1 'kubectl has no current context; set KUBECONFIG, or run: kubectl config use-context NAME'

  allowed=$(kube auth can-i create statefulsets.apps 2>"$scratch/kube-error") || :
  case $allowed in
    yes*) ;;
    no*) die 1 "context $context: you may not create a StatefulSet in namespace $(print_namespace); set NAMESPACE to use another" ;;
    *) die 1 "context $context: the cluster does not respond: $(head -n 1 "$scratch/kube-error")" ;;
  esac
}

# ---- Image ----------------------------------------------------------------------------------------------------------

# Prints the name of an installed tool that builds images, or nothing if there is none.
find_image_builder() {
  for tool in docker podman buildah; do
    if command -v "$tool" >/dev/null; then
      say "$tool"
      return 0
    fi
  done
}

# build_image_archive BUILDER: builds $IMAGE with this tool, and saves it as $scratch/image.tar. Exits on failure.
build_image_archive() {
  build_command=build
  if [ "$1" = buildah ]; then build_command=bud; fi
  run_interruptibly "$1" "$build_command" -q -f "$repository/manifests/Containerfile" -t "$IMAGE" "$repository" >/dev/null ||
    die 1 'the image could not be built'

  if [ "$1" = buildah ]; then
    run_interruptibly buildah push -q "$IMAGE" "docker-archive:$scratch/image.tar:$IMAGE"
  else
    run_interruptibly "$1" save -o "$scratch/image.tar" "$IMAGE"
  fi || die 1 'the image could not be saved'
}

# Unless IMAGE is set, builds an image, loads it into the local cluster and sets IMAGE. Exits if the cluster is not local.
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
  [ -n "$builder" ] || die 1 'building the image needs docker, podman or buildah; install one, or set IMAGE to an image that the cluster can pull'
  IMAGE=localhost/hogwild:$(date +%Y%m%d%H%M%S) # podman adds localhost/ anyway, so use it with every builder
  say "Building the image $IMAGE with $builder"
  build_image_archive "$builder"

  say "Loading it into $context"
  case $context in
    kind-*) run_interruptibly kind load image-archive "$scratch/image.tar" --name "${context#kind-}" ;;
    minikube) run_interruptibly minikube image load "$scratch/image.tar" ;;
    k3d-*) run_interruptibly k3d image import "$scratch/image.tar" --cluster "${context#k3d-}" ;;
  esac || die 1 "the image could not be loaded into $context"
}

# ---- Manifests ------------------------------------------------------------------------------------------------------

# print_setting NAME VALUE: prints one entry of the ConfigMap as a line of YAML.
print_setting() {
  printf '        %s: "%s"\n' "$1" "$(printf %s "$2" | sed 's/\\/\\\\/g; s/"/\\"/g')"
}

# Prints the HOGWILD_* variables of the environment as ConfigMap entries, except those that write_overlay handles itself.
# Fails on a variable that the manifests control.
print_user_settings() {
  env | sed -n 's/^\(HOGWILD_[A-Z0-9_]*\)=.*/\1/p' | sort -u | while read -r key; do
    case $key in
      HOGWILD_KEY_FILE | HOGWILD_EXPECT | HOGWILD_TRAIN | HOGWILD_TEST | HOGWILD_UPLOAD | HOGWILD_THREADS) ;;
      HOGWILD_MODE | HOGWILD_LOG_LEVEL) ;;
      HOGWILD_NAME | HOGWILD_ADVERTISE | HOGWILD_GOSSIP | HOGWILD_HTTP | HOGWILD_JOIN | HOGWILD_OUT | HOGWILD_STATE | \
        HOGWILD_CONFIG | HOGWILD_LOG_FILE | HOGWILD_HTTP_HOST | HOGWILD_HTTP_TOKEN_FILE | HOGWILD_CA_FILE | HOGWILD_INSECURE | HOGWILD_INIT)
        printf 'run.sh: %s is set by manifests/; unset it, or change the manifests\n' "$key" >&2
        return 2
        ;;
      *) print_setting "$key" "$(printenv "$key")" ;;
    esac
  done
}

# Prints the ConfigMap entries for the user's data. The value null removes an entry of the manifests.
print_data_settings() {
  train=${TRAIN:-${HOGWILD_TRAIN:-}}
  test=${TEST:-${HOGWILD_TEST:-}}
  if [ -n "$train" ]; then print_setting HOGWILD_TRAIN "$train"; fi
  if [ -n "$test" ]; then print_setting HOGWILD_TEST "$test"; fi
  [ -n "$train" ] || return 0

  # The test data, the loss and the solver of the manifests belong to the example.
  if [ -z "$test" ]; then printf '        HOGWILD_TEST: null\n'; fi
  for key in HOGWILD_LOSS HOGWILD_SOLVER; do
    printenv "$key" >/dev/null || printf '        %s: null\n' "$key"
  done
}

# Writes the cluster key, a new HTTP token and the upload URL into $overlay, readable only by this user.
write_secrets() (
  umask 077
  if [ -n "${HOGWILD_KEY_FILE:-}" ]; then
    cat "$HOGWILD_KEY_FILE" >"$overlay/cluster.key" || exit 1
  else
    head -c 32 /dev/urandom | base64 >"$overlay/cluster.key"
  fi
  head -c 32 /dev/urandom | base64 >"$overlay/http.token"
  printf %s "$upload" >"$overlay/upload.url"
)

# Prints $IMAGE as the fields of an image in a kustomization: its name, and its digest or its tag.
print_image_fields() {
  case ${IMAGE##*/} in # a colon before the last slash belongs to the port of the registry
    *@*) printf '    newName: %s\n    digest: %s\n' "${IMAGE%%@*}" "${IMAGE#*@}" ;;
    *:*) printf '    newName: %s\n    newTag: "%s"\n' "${IMAGE%:*}" "${IMAGE##*:}" ;;
    *) printf '    newName: %s\n    newTag: latest\n' "$IMAGE" ;;
  esac
}

# Prints the start of kustomization.yaml. It ends inside the patch of the ConfigMap, whose entries must follow.
print_kustomization_head() {
  cat <<YAML
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      ${deployed_by%%=*}: ${deployed_by#*=}
resources:
  - ../$mode
generatorOptions:
  disableNameSuffixHash: true
secretGenerator:
  - name: hogwild-secrets
    files:
      - cluster.key
      - http.token
      - upload.url
images:
  - name: hogwild
$(print_image_fields)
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
}

# Prints a patch that requests one CPU for each of HOGWILD_THREADS.
print_cpu_patch() {
  cat <<YAML
  - target:
      kind: StatefulSet
    patch: |-
      - op: replace
        path: /spec/template/spec/containers/0/resources/requests/cpu
        value: "$HOGWILD_THREADS"
YAML
}

# Prints a patch that takes HOGWILD_UPLOAD from the Secret, for a URL with a password.
print_upload_patch() {
  cat <<YAML
  - target:
      kind: StatefulSet
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: HOGWILD_UPLOAD, valueFrom: {secretKeyRef: {name: hogwild-secrets, key: upload.url}}}
YAML
}

# Prints a patch that mounts DATA_CLAIM at /data.
print_volume_patch() {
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
}

# Writes a Kustomize overlay with this run's mode, replica count, image, settings and secrets. Sets $overlay to its path.
write_overlay() {
  cp -R "$repository/manifests" "$scratch/manifests"
  overlay=$scratch/manifests/this-run
  mkdir "$overlay"

  write_secrets || die 2 "HOGWILD_KEY_FILE=$HOGWILD_KEY_FILE cannot be read"
  print_user_settings >"$scratch/settings" || exit 2

  {
    print_kustomization_head
    print_setting HOGWILD_EXPECT "${HOGWILD_EXPECT:-$replicas}"
    print_setting HOGWILD_LOG_LEVEL "$level"
    print_setting HOGWILD_UPLOAD "$public_upload"
    print_data_settings
    cat "$scratch/settings"
    if [ "$public_upload" != "$upload" ]; then print_upload_patch; fi
    if [ -n "${HOGWILD_THREADS:-}" ]; then print_cpu_patch; fi
    if [ -n "${DATA_CLAIM:-}" ]; then print_volume_patch; fi
  } >"$overlay/kustomization.yaml"
}

# Exits unless the pods can read the data, which must be synthetic, held out, or on the volume at /data.
check_data() {
  for data in "${TRAIN:-${HOGWILD_TRAIN:-synth:rcv1}}" "${TEST:-${HOGWILD_TEST:-synth:rcv1}}"; do
    case $data in
      synth:* | [0-9.]*%) ;;
      /data/* | lyrl2004:/data/*)
        [ -n "${DATA_CLAIM:-}" ] || die 2 "$data: set DATA_CLAIM to the PersistentVolumeClaim that the pods should mount at /data"
        ;;
      *) die 2 "$data: pods cannot access this machine's files; copy the file to a volume, set DATA_CLAIM to its claim, and use the path /data/FILE" ;;
    esac
  done
  if [ -n "${DATA_CLAIM:-}" ]; then
    response=$(kube get persistentvolumeclaim "$DATA_CLAIM" 2>&1) || die 2 "DATA_CLAIM=$DATA_CLAIM: $response"
  fi
}

# ---- Starting -------------------------------------------------------------------------------------------------------

# Sets $pods to one line per pod: NAME|WAITING_REASON|EXIT_CODE,LAST_EXIT_CODE|TERMINATION_REASON|MESSAGE
read_pods() {
  status='.status.containerStatuses[0]'
  pods=$(kube get pods --selector=app.kubernetes.io/name=hogwild --output="jsonpath={range .items[*]}{.metadata.name}|{$status.state.waiting.reason}\
|{$status.state.terminated.exitCode},{$status.lastState.terminated.exitCode}|{$status..terminated.reason}|{$status.state.waiting.message}\
{.status.conditions[?(@.reason=='Unschedulable')].message}{'\n'}{end}" 2>/dev/null) || pods=
}

# print_last_error POD: prints the last line of the pod's termination message, apart from hints and routine events.
# A log line is reduced to its reason, or else to the name of its event.
print_last_error() {
  kube get pod "$1" --output="jsonpath={$status.state.terminated.message}{$status.lastState.terminated.message}" |
    grep -Ev '^see | level=(debug|info) | event=member_' | tail -n 1 |
    sed -E 's/.* event=.* reason="(([^"\\]|\\.)*)".*/\1/; s/\\(["\\])/\1/g; s/.* event=([a-z_]*).*/\1/'
}

# Prints the permanent failures that keep pods from starting. Prints nothing if all pods can still start.
print_start_failures() {
  # If pods are missing, the events of the StatefulSet say whether the cluster has refused to create them.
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
        # The exit codes 2 and 3 mean invalid options or data, which a restart does not cure.
        say "$pod ended: $(print_last_error "$pod")"
        ;;
    esac
  done
}

die_if_pods_cannot_start() {
  read_pods
  reason=$(print_start_failures 2>/dev/null | head -n 1)
  [ -z "$reason" ] || die 1 "$reason (to delete the deployment, run: $down_command)"
}

# Prints why a pod cannot be scheduled, once per reason. This is not an error, because an autoscaler may add a machine.
show_why_unscheduled() {
  # An unscheduled pod has a message, but no state of a container. Keep the first sentence of the message.
  reason=$(say "$pods" | sed -n 's/^[^|]*||,||\(..*\)/\1/p' | sed 's/\. .*//' | head -n 1)
  [ -n "$reason" ] && [ "$reason" != "${shown_reason:-}" ] || return 0
  shown_reason=$reason
  say "A pod cannot be scheduled: $reason"
  say "Waiting up to ${ROLLOUT_TIMEOUT:-10m} for that to change. To give up, press Ctrl-C and run: $down_command"
}

# Waits until all pods are ready. Exits on a permanent failure or after ROLLOUT_TIMEOUT.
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
    die 1 "not all pods became ready (to delete the deployment, run: $down_command)"
  fi
}

# ---- Following ------------------------------------------------------------------------------------------------------

# Prints the output of `hogwild watch`, which runs in a pod. If that pod fails, continues in another and skips repeated lines.
watch_run() {
  exec 3>"$scratch/shown" # opened here, because a background job could recreate the file while the trap deletes it
  mkfifo "$scratch/lines"

  attempts=0
  while :; do
    # Each attempt repeats the output from the start, so print only the lines that no earlier attempt has shown.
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
    if grep -q '^outcome  *incomplete' "$scratch/shown"; then
      die "$code" "the result is incomplete (to delete the deployment, run: $down_command)"
    fi

    # Give up after 60 attempts in a row without a new line, or if the deployment is gone or out of reach.
    if cmp -s "$scratch/shown" "$scratch/known"; then attempts=$((attempts + 1)); else attempts=0; fi
    if [ "$attempts" -eq 60 ] || grep -q 'statefulsets.* not found\|forbidden' "$scratch/kube-error"; then
      die_if_pods_cannot_start
      die 1 "cannot follow the run any longer: $(tail -n 1 "$scratch/kube-error")"
    fi
    sleep 1
  done
}

refuse_second_deployment() {
  found=$(kube get statefulset,job hogwild --ignore-not-found --output=name) || die 1 "kubectl get failed in namespace $(print_namespace)"
  [ -z "$found" ] || die 1 "namespace $(print_namespace) already has $(say "$found" | tr '\n' ' ')from an earlier deployment; set NAMESPACE to use another, or run: $down_command"
}

# deploy MODE REPLICAS LOGLEVEL: deploys a cluster, and follows its run to the end.
deploy() {
  mode=$1
  replicas=$2
  level=$3
  public_upload=$(printf %s "$upload" | sed 's|^\([A-Za-z]*://\)\{0,1\}.*@|\1...@|') # without any password

  check_kubectl
  check_data
  prepare_image
  refuse_second_deployment
  write_overlay

  say "Deploying $replicas pods of $IMAGE to context $context, namespace $(print_namespace); upload: $public_upload"
  kube apply --kustomize "$overlay" || die 1 "kubectl apply failed (to delete the resources that it created, run: $down_command)"
  rm -rf -- "$overlay"

  namespace_flag=${NAMESPACE:+ --namespace $NAMESPACE}
  say "Query:  kubectl$namespace_flag port-forward service/hogwild-http 7421:7421   and   curl localhost:7421/"
  say "Scale:  kubectl$namespace_flag scale statefulset hogwild --replicas=N"
  say "Delete: $down_command"

  await_pods
  watch_run
  say "The pods keep serving the result. To delete them, run: $down_command"
}

# Deletes all resources that deploy created in the namespace.
undeploy() {
  check_kubectl
  say "Deleting the resources that run.sh deployed to context $context, namespace $(print_namespace)"
  kube delete "$deployed_kinds" --selector="$deployed_by" --ignore-not-found --cascade=foreground --timeout=120s ||
    die 1 'kubectl delete failed; run it again'
}
