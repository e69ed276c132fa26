#!/bin/sh
# Runs a real Kubernetes cluster on this machine, for tests. See README.md.
#
#   kubelab.sh install                  download Kubernetes, etcd, containerd and runc into the work directory
#   kubelab.sh up [NODES]               start the cluster, or keep the one that runs; print the settings for kubectl
#   kubelab.sh image PROGRAM NAME:TAG   load an image of a program into all nodes
#   kubelab.sh network                  print the path of a network namespace that the pods can reach
#   kubelab.sh down                     stop the cluster and remove its state
#
# Exit code 77 means that this machine cannot run the cluster. KUBELAB_DIR names the work directory.
set -eu

version=1.34.3
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
self=$here/${0##*/}
repository=$here/../..
# shellcheck source=daemon/packaging/toolchain.sh
. "$repository/daemon/packaging/toolchain.sh"

dir=${KUBELAB_DIR:-/var/cache/hogwild-kubelab}
run=$dir/run # the state of the running cluster
kubernetes=$dir/kubernetes-$version
tmp=$dir/tmp
cgroup=kubelab-$(printf %s "$dir" | cksum | cut -d ' ' -f 1)
export PATH="$kubernetes/bin:$dir/debian/usr/bin:$dir/debian/usr/sbin:$PATH:/usr/sbin:/sbin"

# wait_until SECONDS COMMAND...: repeats the command until it succeeds. Fails after the timeout.
wait_until() {
  deadline=$(($(date +%s) + $1))
  shift
  until "$@"; do
    [ "$(date +%s)" -lt "$deadline" ] || return 1
    sleep 0.2
  done
}

# ---- Requirements ---------------------------------------------------------------------------------------------------

check_cgroups() {
  [ -d /sys/fs/cgroup/memory ] || die 77 'needs cgroups v1; on this machine, use kind (see tests/kubelab/README.md)'
}

# The daemons are unpacked, not installed, so no service starts and the machine's own container runtime is untouched.
install_tools() {
  check_cgroups
  install_packages iproute2 openssl python3 libseccomp2 || die 77 'needs iproute2, openssl, python3 and libseccomp2'
  unpack_packages "$dir/debian" etcd-server containerd runc containernetworking-plugins ||
    die 77 "cannot download Debian's etcd, containerd, runc and CNI plugins"

  [ ! -e "$kubernetes/complete" ] || return 0
  has_command micromamba || die 77 'needs micromamba to download Kubernetes from conda-forge'
  say "Installing Kubernetes $version from conda-forge into $kubernetes"
  rm -rf -- "$kubernetes"
  micromamba create --yes --quiet --prefix "$kubernetes" --override-channels --channel conda-forge \
    "kubernetes-server=$version" "kubernetes-node=$version" "kubernetes-client=$version" 9>&- ||
    die 77 'micromamba cannot install Kubernetes'
  : >"$kubernetes/complete"
}

# Checks that runc can start a container inside namespaces like those of the nodes.
check_runc() {
  rm -rf "$tmp"
  mkdir -p "$tmp/rootfs"
  for file in /bin/true $(ldd /bin/true | grep -o '/[^ ]*'); do cp -L --parents "$file" "$tmp/rootfs"; done
  (cd "$tmp" && runc spec && sed -i 's/"terminal": true/"terminal": false/; s/"sh"/"true"/' config.json)

  unshare --pid --mount --net --fork --mount-proc runc --root "$tmp/state" run --bundle "$tmp" "$cgroup-trial" >"$dir/log/runc.log" 2>&1 ||
    die 77 "runc cannot start a container here: $(tail -n 1 "$dir/log/runc.log")"
  rm -rf "$tmp"
}

# ---- Inside the cluster's PID namespace -----------------------------------------------------------------------------

# run_init NODES: PID 1 of the cluster. Starts the nodes and the relay to the API server.
# /proc is still the host's, so the process ids that it records are valid on the host.
run_init() {
  read -r pid _ </proc/self/stat
  echo "$pid $(readlink /proc/self/ns/pid)" >"$run/init"

  hub= # the process id of the first node, whose bridge connects all nodes
  for n in $(seq "$1"); do
    unshare --mount --net "$self" run_node "$n" "$1" "$hub" >"$dir/log/node-$n.log" 2>&1 &
    hub=${hub:-$!}
    wait_until 60 test -s "$run/$n/pid"
  done

  read -r pid <"$run/1/pid"
  python3 "$here/relay.py" "/proc/$pid/ns/net" 10.231.0.1 6443 >"$run/port" 2>"$dir/log/relay.log" &
  wait # also reaps orphans
}

# start NAME COMMAND...: starts a daemon of node $n, with a log file of its own.
start() {
  name=$1
  shift
  "$@" >"$dir/log/$name-$n.log" 2>&1 &
}

# write_kubeconfig FILE SERVER TOKEN
write_kubeconfig() {
  cat >"$1" <<YAML
apiVersion: v1
kind: Config
clusters: [{name: kubelab, cluster: {server: "$2", tls-server-name: kubernetes, certificate-authority: $run/pki/apiserver.crt}}]
users: [{name: kubelab, user: {token: $3}}]
contexts: [{name: kubelab, context: {cluster: kubelab, user: kubelab}}]
current-context: kubelab
YAML
}

api_is_ready() { timeout 5 kubectl --kubeconfig "$run/admin.conf" get --raw /readyz >/dev/null 2>&1; }

# Starts etcd, the API server, the controllers, the scheduler and DNS on the first node.
start_control_plane() {
  start etcd etcd --data-dir /var/lib/etcd --unsafe-no-fsync
  start kube-apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$address" \
    --cert-dir "$run/pki" --token-auth-file "$run/tokens" --authorization-mode Node,RBAC --enable-admission-plugins NodeRestriction \
    --service-account-issuer https://kubernetes.default.svc.cluster.local --service-account-key-file "$run/pki/accounts.key" \
    --service-account-signing-key-file "$run/pki/accounts.key" --service-cluster-ip-range 10.233.0.0/16 \
    --kubelet-preferred-address-types InternalIP
  wait_until 120 api_is_ready

  start kube-controller-manager kube-controller-manager --kubeconfig "$run/manager.conf" --leader-elect=false \
    --use-service-account-credentials --service-account-private-key-file "$run/pki/accounts.key" --root-ca-file "$run/pki/apiserver.crt"
  start kube-scheduler kube-scheduler --kubeconfig "$run/scheduler.conf" --leader-elect=false
  start minidns python3 "$here/minidns.py" "$address" "https://$address:6443" "$run/pki/apiserver.crt" "$run/tokens"
}

# connect_node NODES HUB: connects node $n to the bridge of the first node, and adds routes to the other nodes' pods.
connect_node() {
  ip link set lo up
  if [ -z "$2" ]; then
    ip link add lan0 type bridge
  else
    ip link add lan0 type veth peer name "node$n" netns "$2"
    nsenter --net --target "$2" ip link set "node$n" master lan0 up
  fi
  ip address add "$address/24" dev lan0
  ip link set lan0 up

  for other in $(seq "$1"); do
    [ "$other" -eq "$n" ] || ip route add "10.232.$other.0/24" via "10.231.0.$other"
  done
}

# Gives node $n its own /var/lib, /var/log, /run and /proc.
mount_node_directories() {
  mkdir -p "$files/lib" "$files/log"
  mount --bind "$files/lib" /var/lib
  mount --bind "$files/log" /var/log
  mount -t tmpfs none /run
  mount -t proc none /proc

  # The kubelet would change these settings for the whole machine, so mount plain files over them.
  for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
    cat "/proc/sys/$setting" >"$files/${setting##*/}"
    mount --bind "$files/${setting##*/}" "/proc/sys/$setting"
  done
}

# Creates the control group of node $n in each controller.
create_node_cgroups() {
  for controller in /sys/fs/cgroup/*/; do
    mkdir -p "$controller$cgroup/$n"
    # A new cpuset accepts no process until it has CPUs and memory nodes.
    for file in cpuset.cpus cpuset.mems; do
      [ ! -e "$controller$file" ] || tee "$controller$cgroup/$file" "$controller$cgroup/$n/$file" <"$controller$file" >/dev/null
    done
  done
}

# Writes the configuration of containerd and of the pods' network for node $n.
write_containerd_config() {
  cat >"$files/containerd.toml" <<TOML
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "pause:1"
  restrict_oom_score_adj = true
  disable_apparmor = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "$dir/debian/usr/lib/cni"
    conf_dir = "$files/cni"
TOML

  mkdir -p "$files/cni"
  cat >"$files/cni/pods.conflist" <<JSON
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true, "ipam":
  {"type": "host-local", "ranges": [[{"subnet": "10.232.$n.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}}]}
JSON
}

# Writes the configuration of the kubelet for node $n.
write_kubelet_config() {
  echo 'nameserver 10.231.0.1' >"$files/resolv.conf"
  cat >"$files/kubelet.yaml" <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: $address
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDomain: cluster.local
clusterDNS: [10.231.0.1]
resolvConf: $files/resolv.conf
cgroupDriver: cgroupfs
cgroupRoot: /$cgroup/$n
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
failSwapOn: false
makeIPTablesUtilChains: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi, nodefs.available: 1%, imagefs.available: 1%, nodefs.inodesFree: 1%}
YAML
}

# run_node N NODES HUB: runs node N. HUB is the process id of the first node, and empty for the first node itself.
run_node() {
  n=$1
  shift
  address=10.231.0.$n
  files=$run/$n
  read -r pid _ </proc/self/stat # the id on the host, which the node's own /proc will hide

  mount_node_directories
  create_node_cgroups
  connect_node "$@"
  echo "$pid" >"$files/pid" # tells run_init to continue

  write_containerd_config
  write_kubelet_config
  start containerd containerd --config "$files/containerd.toml"
  wait_until 30 ctr --namespace k8s.io images import "$run/pause.tar" 2>/dev/null

  [ "$n" -ne 1 ] || start_control_plane
  wait_until 120 api_is_ready
  start kubelet kubelet --config "$files/kubelet.yaml" --kubeconfig "$run/kubelet-$n.conf" --hostname-override "node$n" --node-ip "$address"
  wait
}

# ---- On the host ----------------------------------------------------------------------------------------------------

# Waits until no other command uses the work directory.
lock() {
  [ "$(id -u)" -eq 0 ] || die 77 'needs root'
  case $dir in
    [!/]* | /run/* | /var/run/* | /var/lib/* | /var/log/*) die 2 "KUBELAB_DIR '$dir': expected an absolute path, not in /run, /var/lib or /var/log" ;;
  esac
  [ -e "$dir/kubelab.lock" ] || [ -z "$(ls -A "$dir" 2>/dev/null)" ] || die 2 "KUBELAB_DIR '$dir': the directory contains other files"
  mkdir -p "$dir"
  exec 9>"$dir/kubelab.lock"
  flock 9
}

# Succeeds if the recorded init process exists and its id was not reused. Sets $pid.
is_up() {
  [ -s "$run/init" ] && read -r pid pid_namespace <"$run/init" && [ "$(readlink "/proc/$pid/ns/pid")" = "$pid_namespace" ]
}

is_gone() { ! kill -0 "$1" 2>/dev/null; }

remove_cgroups() {
  find /sys/fs/cgroup/*/"$cgroup" -depth -type d -exec rmdir {} + 2>/dev/null
  [ -z "$(find /sys/fs/cgroup/*/"$cgroup" -maxdepth 0 2>/dev/null)" ]
}

# Stops the cluster if it runs, and removes its control groups and its state.
down() {
  if is_up; then
    kill -KILL "$pid" # the kernel then kills all other processes of its PID namespace
    wait_until 30 is_gone "$pid" || die 1 "process $pid does not end"
  fi
  wait_until 30 remove_cgroups || die 1 "cgroups $cgroup cannot be removed"
  wait_until 10 rm -rf "$run" "$tmp" "$dir/kubeconfig"
}

kubectl_get() { timeout 10 kubectl --kubeconfig "$dir/kubeconfig" get "$@" 2>/dev/null; }

# Succeeds if $nodes nodes are ready, cordoned or not, and pods can be created.
nodes_are_ready() {
  [ "$(kubectl_get nodes --no-headers | grep -c ' Ready')" -eq "$nodes" ] && kubectl_get serviceaccount default >/dev/null
}

# add_user FILE NAME GROUP: creates a user of the API server, and a kubeconfig for it. Sets $token.
add_user() {
  token=$(od -A n -N 16 -t x1 /dev/urandom | tr -d ' \n')
  echo "$token,$2,$2,$3" >>"$run/tokens"
  write_kubeconfig "$run/$1.conf" https://10.231.0.1:6443 "$token"
}

# Replaces any earlier cluster by a new one with $nodes nodes, and waits until it is ready. Cleans up on failure.
start_cluster() {
  check_cgroups
  [ -e "$kubernetes/complete" ] || die 77 "Kubernetes is not installed; run: $0 install"

  trap 'exit 130' INT TERM HUP
  trap down EXIT
  down
  chmod 700 "$dir"
  rm -rf -- "$dir/log"
  mkdir -p "$dir/log" "$run/pki"
  check_runc

  openssl genrsa -out "$run/pki/accounts.key" 2048 2>/dev/null
  add_user admin admin system:masters # minidns.py uses the first token
  admin_token=$token
  add_user manager system:kube-controller-manager ''
  add_user scheduler system:kube-scheduler ''
  for n in $(seq "$nodes"); do add_user "kubelet-$n" "system:node:node$n" system:nodes; done

  python3 "$here/mkimage.py" pause:1 "$run/pause.tar" /usr/bin/sleep infinity
  setsid unshare --pid --mount --fork "$self" run_init "$nodes" >"$dir/log/init.log" 2>&1 </dev/null 9>&- &
  wait_until 60 test -s "$run/port" || die 1 "the nodes did not start; see $dir/log"

  write_kubeconfig "$dir/kubeconfig" "https://127.0.0.1:$(cat "$run/port")" "$admin_token"
  wait_until 180 nodes_are_ready || die 1 "the nodes are not ready after 180 s; see $dir/log"
  trap - EXIT INT TERM HUP
}

up() {
  nodes=$1
  case $nodes in [1-9]) ;; *) usage ;; esac
  if ! { is_up && wait_until 30 nodes_are_ready; }; then start_cluster; fi
  say "export KUBECONFIG='$dir/kubeconfig' PATH=\"$kubernetes/bin:\$PATH\""
}

# load_image PROGRAM NAME:TAG
load_image() {
  is_up || die 1 "the cluster is not running; run: $0 up"
  python3 "$here/mkimage.py" "$2" "$run/image.tar" "$1"
  for file in "$run"/[0-9]/pid; do
    ctr --address "/proc/$(cat "$file")/root/run/containerd/containerd.sock" --namespace k8s.io images import "$run/image.tar"
  done
  rm "$run/image.tar"
}

print_network() {
  is_up || die 1 "the cluster is not running; run: $0 up"
  say "/proc/$(cat "$run/1/pid")/ns/net"
}

usage() {
  sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" >&2
  exit 2
}

# Match the command together with the number of arguments. The script calls run_init and run_node on itself.
case "${1:-}:$#" in
  install:1) action=install_tools ;;
  up:[12]) action=up && set -- up "${2:-1}" ;;
  image:3) action=load_image ;;
  network:1) action=print_network ;;
  down:1) action=down ;;
  run_init:* | run_node:*)
    "$@"
    exit
    ;;
  *) usage ;;
esac
shift
lock
"$action" "$@"
