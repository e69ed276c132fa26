#!/bin/sh
# Starts a small cluster with Slurm and ssh, prints "up", and runs until it is killed:
#
#   unshare --net --mount --uts --pid --fork --mount-proc --kill-child sh clusterlab.sh TOOLS WORK PROGRAM
#
# TOOLS has the unpacked packages that tests/support/steps.sh names, WORK is an empty directory, and PROGRAM becomes `hogwild`.
# The script runs on the host alpha, which is the controller. The hosts beta, gamma and delta run the jobs.
# Everything happens in the new namespaces, so this machine is not changed. Needs root.
set -eu
tools=$1 work=$2 program=$3
[ $$ -eq 1 ] || { echo 'run this script in new namespaces, as its first lines show' >&2 && exit 2; }

# replace FILE: mounts a file with the content of standard input over FILE.
replace() {
  cat >"$work/${1##*/}"
  mount --bind "$work/${1##*/}" "$1"
}

# Make the unpacked tools and the program look installed.
mount -t overlay overlay -o "lowerdir=$tools/usr:/usr" /usr
# Before Debian 13, the packages of FUSE use /bin and /lib.
for folder in bin lib; do
  if [ -d "$tools/$folder" ]; then mount -t overlay overlay -o "lowerdir=$tools/$folder:/usr/$folder" "/usr/$folder"; fi
done
mount -t tmpfs tmpfs /usr/local/bin
cp "$program" /usr/local/bin/hogwild

mount -t tmpfs tmpfs /run
mkdir -p /run/munge /run/sshd /run/netns /run/home/.ssh
chmod 755 /run
printf 'root:x:0:0::/run/home:/bin/sh\nsshd:x:999:65534::/run/sshd:/usr/sbin/nologin\n' | replace /etc/passwd
printf '127.0.0.1 localhost\n10.77.0.1 alpha\n10.77.0.2 beta\n10.77.0.3 gamma\n10.77.0.4 delta\n' | replace /etc/hosts

hostname alpha
ip link set lo up
ip link add bridge0 up type bridge forward_delay 0
ip address add 10.77.0.1/24 dev bridge0

# All hosts share one host key and one home directory, so ssh asks no questions.
ssh-keygen -q -t ed25519 -N '' -f "$work/host-key"
ssh-keygen -q -t ed25519 -N '' -f /run/home/.ssh/id_ed25519
cp /run/home/.ssh/id_ed25519.pub /run/home/.ssh/authorized_keys
echo "* $(cat "$work/host-key.pub")" >/run/home/.ssh/known_hosts

# Slurm authenticates its messages with MUNGE.
(umask 077 && head -c 1024 /dev/urandom >/run/munge/key)
munged --force --key-file /run/munge/key --log-file "$work/munge.log" --seed-file /run/munge/seed

export SLURM_CONF="$work/slurm.conf"
cat >"$SLURM_CONF" <<END
ClusterName=lab
SlurmctldHost=alpha
SlurmUser=root
ProctrackType=proctrack/linuxproc
TaskPlugin=task/affinity
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
MpiDefault=none
MailProg=/bin/true
# A requeued job waits until its credential has expired, by default for two minutes.
AuthInfo=cred_expire=5
SchedulerParameters=sched_interval=1
StateSaveLocation=$work/state
SlurmctldLogFile=$work/slurmctld.log
SlurmdSpoolDir=$work/spool-%n
SlurmdPidFile=/run/slurmd-%n.pid
SlurmdLogFile=$work/slurmd-%n.log
SlurmdParameters=config_overrides
NodeName=beta,gamma,delta CPUs=2
PartitionName=all Nodes=ALL Default=YES State=UP
END
mkdir "$work/state"
slurmctld-wlm

# Each additional host is a network namespace on the bridge, with its own host name, slurmd and sshd.
number=1
for host in beta gamma delta; do
  number=$((number + 1))
  ip netns add "$host"
  ip link add "$host" type veth peer name eth0 netns "$host"
  ip link set "$host" master bridge0 up
  ip -n "$host" address add "10.77.0.$number/24" dev eth0
  ip -n "$host" link set eth0 up
  ip -n "$host" link set lo up

  mkdir "$work/spool-$host"
  nsenter "--net=/run/netns/$host" unshare --uts sh -ec "
    hostname $host
    slurmd-wlm -d /usr/sbin/slurmstepd-wlm
    /usr/sbin/sshd -f /dev/null -h '$work/host-key' -o UsePAM=no -o PidFile=none"
done

echo up
# As the first process of its namespace, this shell reaps the orphans while it waits.
sleep infinity &
wait
