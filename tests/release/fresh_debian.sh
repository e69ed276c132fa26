#!/bin/sh
# Runs the README's two commands in a new, minimal Debian, and checks that they remove no package and enable no service.
#
#   sudo sh tests/release/fresh_debian.sh SUITE root    as root
#   sudo sh tests/release/fresh_debian.sh SUITE user    as a user with sudo, who has python3-sklearn installed
#   sudo sh tests/release/fresh_debian.sh SUITE meson   as a user with sudo, who first follows "With Meson" in install.md
#   sudo sh tests/release/fresh_debian.sh SUITE arm     as root, who runs check_arm.sh instead
#
# SUITE is forky (Debian 14), which has g++ 16. An older one, such as bookworm, gets this machine's micromamba, and
# works only with root and user. The new system gets the files of the commit HEAD, without .git.
# MIRROR replaces Debian's archive, and PIP_INDEX_URL replaces PyPI.
# Needs mmdebstrap and git, and takes about 15 minutes on two cores. The long tier runs this script.
set -eu

case ${2:-} in
  root | arm) user=root packages= ;;
  user) user=ada packages='sudo python3-sklearn' ;;
  meson) user=ada packages=sudo ;;
  *) echo "usage: sudo sh $0 SUITE root|user|meson|arm" >&2 && exit 2 ;;
esac
suite=$1 scenario=$2
if [ "$suite" != forky ]; then packages="$packages ca-certificates"; fi # for micromamba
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

# Runs the commands that install.md gives for Meson, and trains with the installed program.
follow_meson_guide() {
  # shellcheck disable=SC2016 # the backticks are Markdown
  sed -n '/^## With Meson$/,/^## /p' "$root/srv/hogwild/docs/how-to/install.md" |
    sed -n '/^```sh$/,/^```$/{/^```/!p}' >"$root/srv/guide.sh"
  echo 'APT::Get::Assume-Yes "true";' >"$root/etc/apt/apt.conf.d/assume-yes"

  timed 'sh -ex /srv/guide.sh'
  timed 'hogwild local 4 --train docs/examples/bikes.csv --label rentals && test -s hogwild-out/node-4/model.bin'
  rm "$root/etc/apt/apt.conf.d/assume-yes"
}

chmod 755 "$root"
mmdebstrap --quiet --variant=minbase ${packages:+"--include=$packages"} "$suite" "$root" ${MIRROR:+"$MIRROR"} </dev/null

# Names, mirrors and local certificate authorities are part of the network, not of the system under test.
cp /etc/hosts "$root/etc/"
if [ -d /usr/local/share/ca-certificates ]; then cp -r /usr/local/share/ca-certificates "$root/usr/local/share/"; fi
if [ -x "$root/usr/sbin/update-ca-certificates" ]; then
  inside root 'update-ca-certificates >/dev/null'
  # conda-forge's pip and npm have their own lists of authorities.
  printf 'export %s=/etc/ssl/certs/ca-certificates.crt\n' SSL_CERT_FILE NODE_EXTRA_CA_CERTS >"$root/etc/profile.d/authorities.sh"
fi
if [ -n "${PIP_INDEX_URL:-}" ]; then printf '[global]\nindex-url = %s\n' "$PIP_INDEX_URL" >"$root/etc/pip.conf"; fi

if [ "$suite" != forky ]; then cp "$(command -v micromamba)" "$root/usr/local/bin/"; fi
if [ "$user" != root ]; then
  inside root "useradd --create-home $user && echo '$user ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/$user"
fi
mkdir "$root/srv/hogwild"
git -c safe.directory='*' -C "$repository" archive HEAD | tar -x -C "$root/srv/hogwild"
inside root "chown -R $user /srv/hogwild"

if [ "$scenario" = arm ]; then
  timed 'sh tests/release/check_arm.sh'
  exit
fi

list_packages >"$root/packages-before"
services_before=$(list_services)

if [ "$scenario" = meson ]; then follow_meson_guide; fi
for mode in async sync; do timed "UPLOAD=none sh run.sh $mode 4 1 && test -s build/wordnet-nouns.txt"; done
inside "$user" 'curl --version >/dev/null' # The README's cluster needs it.
timed 'sh tests/run.sh'

removed=$(list_packages | comm -13 - "$root/packages-before")
echo "== $(list_packages | comm -23 - "$root/packages-before" | wc -l) packages were installed, and these were removed: ${removed:-none}"
enabled=$(list_services | grep -vxF "$services_before" || :)
echo "== services that were enabled: ${enabled:-none}"
if [ "$scenario" = user ]; then inside "$user" 'python3 -c "import sklearn"'; fi
[ -z "$removed$enabled" ]
