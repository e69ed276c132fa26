#!/bin/sh
# Installs, uses, upgrades, removes and purges the Debian package: sh tests/release/check_package.sh PACKAGE.deb SYSTEM
#
# SYSTEM is the root directory of a Debian system, such as /. The script works in an overlay of it, which disappears with
# the script's mount namespace. It needs root. test_released_files.py runs it.
# shellcheck disable=SC2015,SC2016 # in A && B || C, a failure of B should also run C; ${Version} is for dpkg-query
set -eu

[ "$(id -u)" -eq 0 ] || { echo 'needs root'; exit 77; }
[ $# -ge 2 ] || { echo "usage: sh $0 PACKAGE.deb SYSTEM" >&2; exit 2; }
package=$1
system=$2

# Run this script again, in a mount namespace of its own.
if [ "${3:-}" != isolated ]; then exec unshare --mount sh "$0" "$package" "$system" isolated; fi

work=/mnt
root=$work/root

fail() {
  echo "FAILED: $*" >&2
  exit 1
}
inside() { chroot "$root" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive "$@"; }

[ -f "$package" ] || fail "$package does not exist; build it with sh daemon/packaging/release.sh"
mount -t tmpfs tmpfs "$work"
mkdir "$work/changes" "$work/overlay" "$root"
mount -t overlay overlay -o "lowerdir=$system,upperdir=$work/changes,workdir=$work/overlay" "$root"
mount -t proc proc "$root/proc"
mount --bind /dev "$root/dev"

before=$(cd "$root" && find etc usr var/lib/hogwild -name '*hogwild*' 2>/dev/null || :)
[ -z "$before" ] || fail "the root is not clean: $before"
# The package must not depend on libraries. test_released_files.py checks that the program runs in an empty root.
[ "$(dpkg-deb -f "$package" Depends)" = 'adduser, procps' ] || fail 'the package must depend on adduser and procps only'

# Repack the same files with a higher version number, to test an upgrade.
dpkg-deb -R "$package" "$work/next"
sed -i 's/^Version: .*/Version: 99.0/' "$work/next/DEBIAN/control"
dpkg-deb --root-owner-group -Znone -b "$work/next" "$work/next.deb" >/dev/null

# Install the package.
cp "$package" "$root/tmp/first.deb"
mv "$work/next.deb" "$root/tmp/next.deb"
inside dpkg --no-triggers -i /tmp/first.deb >/dev/null
inside hogwild --version | grep -q '^hogwild ' || fail 'the program does not run'
[ "$(stat -c %U:%a "$root/etc/hogwild" 2>/dev/null | cut -d : -f 2)" = 750 ] || fail '/etc/hogwild does not have mode 750'
inside getent passwd hogwild | grep -q nologin || fail 'the user hogwild is missing or has a login shell'

# Run the service's command as the service's user, with the packaged configuration file and some data.
inside setpriv --reuid=hogwild --regid=hogwild --init-groups timeout 5 hogwild node --config /etc/hogwild/hogwild.toml \
  --train 'synth:rcv1?n=2000' --test 'synth:rcv1?n=500&part=test' --on-finish exit --http 127.0.0.1:0 --gossip 127.0.0.1:0 \
  >"$work/node" 2>&1 || { cat "$work/node"; fail "the service's command failed"; }
[ -f "$root/var/lib/hogwild/out/model.bin" ] || fail 'no model in /var/lib/hogwild/out'

# Predict with the service's model. Its accuracy is about 93 %, and guessing gives 51 %.
inside hogwild predict /var/lib/hogwild/out/model.bin 'synth:rcv1?n=500&part=test' >/dev/null 2>"$work/predict" &&
  grep -q '^accuracy  *9[0-9]\.' "$work/predict" || { cat "$work/predict"; fail 'the model does not predict well'; }

inside hogwild local 3 --train 'synth:rcv1?n=2000' --out /tmp/cluster >"$work/cluster" 2>&1 &&
  grep -q 'identical on all 3 nodes' "$work/cluster" || { cat "$work/cluster"; fail 'a cluster does not train'; }

# An upgrade keeps the configuration and the results.
echo '# a line of the administrator' >>"$root/etc/hogwild/hogwild.toml"
inside dpkg --no-triggers -i /tmp/next.deb >/dev/null
[ "$(inside dpkg-query -W -f '${Version}' hogwild)" = 99.0 ] || fail 'the upgrade did not install version 99.0'
grep -q 'a line of the administrator' "$root/etc/hogwild/hogwild.toml" || fail 'the upgrade changed the configuration'
[ -f "$root/var/lib/hogwild/out/model.bin" ] || fail 'the upgrade deleted the model'

# Removal keeps them too.
inside dpkg --no-triggers -r hogwild >/dev/null
[ ! -e "$root/usr/bin/hogwild" ] || fail 'the program is still there after removal'
[ -f "$root/etc/hogwild/hogwild.toml" ] && [ -d "$root/var/lib/hogwild" ] || fail 'removal deleted the configuration or the state'

# A purge leaves nothing behind.
inside dpkg --no-triggers -P hogwild >/dev/null 2>&1
left=$(cd "$root" && find etc lib/systemd usr var/lib/hogwild -name '*hogwild*' 2>/dev/null || :)
[ -z "$left" ] || fail "left after purge: $left"
! inside getent passwd hogwild >/dev/null || fail 'the user is still there after purge'

size=$(wc -c <"$package")
echo "package of $size bytes: installed, upgraded, removed and purged"
