# shellcheck shell=sh
# Installs what the release tier needs. tests/run.sh sources this file, after daemon/packaging/toolchain.sh.
# If something cannot be installed, the tests report what is missing.

install_packages buildah ca-certificates git mmdebstrap openssl procps || :
has_command java || install_packages default-jre-headless || :

# Debian 13's C library with two name service modules, for test_name_resolution.py. It takes 17 MB.
if ! [ -d "${build:?}/debian-13" ] && has_command mmdebstrap; then
  say "Unpacking a small Debian 13 into $build/debian-13"
  mkdir -p "$build"
  rm -rf -- "$build/debian-13.part"
  if mmdebstrap --quiet --variant=extract --include=base-files,libc-bin,libnss-mdns,libnss-myhostname \
    trixie "$build/debian-13.part"; then
    mv "$build/debian-13.part" "$build/debian-13"
  fi
fi
