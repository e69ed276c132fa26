#!/bin/sh
# Builds hogwild for 64-bit Arm on x86-64, runs the cores' unit tests in an emulator, and trains swarms of both kinds of nodes.
#
#   sh tests/check_arm.sh [DIRECTORY]      build-arm by default
#
# It needs Debian 12, build/daemon/hogwild, and the packages g++-aarch64-linux-gnu, mmdebstrap and qemu-user-static. The
# libraries for Arm are unpacked into DIRECTORY/root; nothing that is installed here changes.
set -eu

cd -- "$(dirname -- "$0")/.."
mkdir -p "${1:-build-arm}"
build=$(CDPATH='' cd -- "${1:-build-arm}" && pwd)
root=$build/root

if ! [ -e "$root" ]; then
  rm -rf "$root.part"
  mmdebstrap --quiet --architectures=arm64 --variant=extract --include=libboost1.81-dev,libboost-json1.81-dev,\
libboost-test1.81-dev,libeigen3-dev,libspdlog-dev,libfmt-dev,\
libssl-dev,libtomlplusplus-dev,zlib1g-dev,libbz2-dev,libzstd-dev bookworm "$root.part"
  mv "$root.part" "$root"
fi
if ! [ -f "$build/build.ninja" ]; then
  cat >"$build/cross.ini" <<CROSS
[binaries]
cpp = ['aarch64-linux-gnu-g++', '--sysroot=$root']
ar = 'aarch64-linux-gnu-ar'
strip = 'aarch64-linux-gnu-strip'
pkgconfig = 'pkg-config'
exe_wrapper = ['qemu-aarch64-static', '-L', '$root']

[properties]
sys_root = '$root'
pkg_config_libdir = '$root/usr/lib/aarch64-linux-gnu/pkgconfig:$root/usr/share/pkgconfig'
boost_includedir = '$root/usr/include'
boost_librarydir = '$root/usr/lib/aarch64-linux-gnu'

[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'armv8-a'
endian = 'little'
CROSS
  meson setup --cross-file "$build/cross.ini" --unity=on -Dprefer_static=true "$build"
fi
tests='membership/membership_test sgd/data/sgd_data_test sgd/learn/sgd_learn_test sgd/model/sgd_model_test
  sgd/replica/sgd_replica_test daemon/node_core_test daemon/daemon_base_test'
# shellcheck disable=SC2046,SC2086 # lists of paths
ninja -C "$build" daemon/hogwild $(printf 'tests/%s ' $tests)
# Emulated, a seed takes 20 times as long.
HOGWILD_SIM_SEEDS=${HOGWILD_SIM_SEEDS:-10}
EMULATOR="qemu-aarch64-static -L $root"
export EMULATOR HOGWILD_SIM_SEEDS
# shellcheck disable=SC2086 # a list of paths
printf "$build/tests/%s\n" $tests | xargs -P "$(nproc)" -n 1 $EMULATOR

cat >"$build/hogwild" <<PROGRAM
#!/bin/sh
exec qemu-aarch64-static "$build/daemon/hogwild" "\$@"
PROGRAM
chmod +x "$build/hogwild"
cd tests/e2e
E2E_ARM=$build/hogwild python3 -m unittest -v mixed_swarm
