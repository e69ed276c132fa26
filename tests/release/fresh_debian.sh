#!/bin/sh
# Runs the README's two commands in a new, minimal Debian 12, and checks that they remove no package and enable no service.
#
#   sudo sh tests/release/fresh_debian.sh root    as root
#   sudo sh tests/release/fresh_debian.sh user    as a user with sudo, who has python3-sklearn installed
#
# The copy of the checkout has no .git and no build directory. Needs debootstrap and git, and takes about 10 minutes on two cores.
set -eu

case ${1:-} in
  root) user=root packages= ;;
  user) user=ada packages='sudo python3-sklearn' ;;
  *) echo "usage: sudo sh $0 root|user" >&2 && exit 2 ;;
esac
repository=$(CDPATH='' cd -- "$(dirname -- "$0")/../.." && pwd)
root=$(mktemp -d "${TMPDIR:-/var/tmp}/hogwild-debian.XXXXXX")
trap 'rm -rf --one-file-system -- "$root"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# inside USER COMMAND: runs a shell command in the new system. It uses pivot_root, because the kernel refuses user
# namespaces in a chroot. All mounts and processes end with the command.
inside() {
  # shellcheck disable=SC2016 # expanded by the inner shell
  unshare --mount --pid --fork --kill-child sh -euc '
    mount --bind "$0" "$0" && cd "$0"
    mount -t proc proc proc && mount --rbind /sys sys && mount --rbind /dev dev
    pivot_root . mnt && umount --lazy /mnt
    env -i PATH=/usr/sbin:/usr/bin su --login "$1" -c "$2"' "$root" "$@" </dev/null
}

list_packages() { dpkg-query --admindir="$root/var/lib/dpkg" -W -f '${Status} ${Package}\n' | sed -n 's/^install ok installed //p' | sort; }
list_services() { (cd "$root" && find etc/systemd/system etc/rc?.d -type l | sort); }

# timed COMMAND: runs a command in the checkout, and prints how long it took.
timed() {
  began=$(date +%s)
  inside "$user" "cd /srv/hogwild && $1"
  echo "== $1: $(($(date +%s) - began)) s"
}

chmod 755 "$root"
debootstrap --variant=minbase bookworm "$root" >/dev/null
# Names and local certificate authorities are part of the network, not of the system under test.
cp /etc/hosts "$root/etc/"
if [ -d /usr/local/share/ca-certificates ]; then cp -r /usr/local/share/ca-certificates "$root/usr/local/share/"; fi
if [ "$user" != root ]; then
  inside root "apt-get update -qq && apt-get install -y -qq --no-install-recommends $packages >/dev/null 2>&1"
  inside root "useradd --create-home $user && echo '$user ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/$user"
fi
mkdir "$root/srv/hogwild"
git -c safe.directory='*' -C "$repository" archive HEAD | tar -x -C "$root/srv/hogwild"
inside root "chown -R $user /srv/hogwild"
list_packages >"$root/packages-before"
services_before=$(list_services)

for mode in async sync; do timed "sh run.sh $mode 4 1 && test -s build/wordnet-nouns.txt"; done
timed 'sh tests/run.sh'

removed=$(list_packages | comm -13 - "$root/packages-before")
echo "== $(list_packages | comm -23 - "$root/packages-before" | wc -l) packages were installed, and these were removed: ${removed:-none}"
enabled=$(list_services | grep -vxF "$services_before" || :)
echo "== services that were enabled: ${enabled:-none}"
if [ "$user" != root ]; then inside "$user" 'python3 -c "import sklearn"'; fi
[ -z "$removed$enabled" ]
