#!/bin/sh
# Builds the Debian package from a static program. release.sh calls this script. It needs only dpkg-deb.
#
#   build-deb.sh PROGRAM MANUAL_DIRECTORY COPYRIGHT_FILE VERSION OUTPUT_DIRECTORY
#
# MANUAL_DIRECTORY holds the manual page and the shell completions.
set -eu

program=$1
manual=$2
copyright=$3
version=$4
directory=$5
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)

umask 022
root=$(mktemp -d "${TMPDIR:-/tmp}/hogwild-deb.XXXXXX")
trap 'rm -rf -- "$root"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
chmod 755 "$root"

install_file() { # MODE SOURCE DESTINATION
  mkdir -p "$root/$(dirname -- "$3")"
  install -m "$1" "$2" "$root/$3"
}
install_file 755 "$program" usr/bin/hogwild
install_file 644 "$here/hogwild.service" lib/systemd/system/hogwild.service
install_file 644 "$here/hogwild.toml" etc/hogwild/hogwild.toml
install_file 644 "$manual/hogwild.bash" usr/share/bash-completion/completions/hogwild
install_file 644 "$manual/_hogwild" usr/share/zsh/vendor-completions/_hogwild
install_file 644 "$manual/hogwild.1" usr/share/man/man1/hogwild.1
install_file 644 "$here/../../CHANGELOG.md" usr/share/doc/hogwild/changelog
install_file 644 "$copyright" usr/share/doc/hogwild/copyright
gzip -9n "$root/usr/share/man/man1/hogwild.1" "$root/usr/share/doc/hogwild/changelog"

mkdir "$root/DEBIAN"
for script in postinst prerm postrm; do install -m 755 "$here/$script" "$root/DEBIAN/$script"; done
echo /etc/hogwild/hogwild.toml >"$root/DEBIAN/conffiles"

cat >"$root/DEBIAN/control" <<CONTROL
Package: hogwild
Version: $version
Architecture: $(dpkg --print-architecture)
Maintainer: The hogwild authors <hogwild@localhost>
Installed-Size: $(du -sk "$root" | cut -f 1)
Depends: adduser, procps
Recommends: ca-certificates, tzdata
Section: science
Priority: optional
Description: distributed trainer for linear models on sparse data
 Start hogwild on several machines and point each node at any other. The nodes
 train a support vector machine, a logistic regression or a linear regression
 together, without a central server. Nodes may join, leave or crash at any
 time. At the end of a run, all nodes hold the same model, bit for bit. Each
 node serves an HTTP API.
CONTROL

(cd "$root" && find . -type f ! -path './DEBIAN/*' -printf '%P\n' | sort | xargs md5sum) >"$root/DEBIAN/md5sums"
dpkg-deb --root-owner-group -Zxz --build "$root" "$directory/hogwild_${version}_$(dpkg --print-architecture).deb"
