#!/bin/sh
# The Meson that `pip install .` runs (see pyproject.toml). It gives `meson setup` the toolchain that run.sh uses,
# including a Boost in build/boost or the environment in build/conda. Unlike run.sh, it never installs a package.
set -eu

[ "${1:-}" = setup ] || exec meson "$@"

repository=$(CDPATH='' cd -- "$(dirname -- "$0")/../.." && pwd)
# shellcheck source=daemon/packaging/toolchain.sh
. "$repository/daemon/packaging/toolchain.sh"

# meson-python's arguments are: setup [--reconfigure] SOURCE_DIRECTORY BUILD_DIRECTORY OPTION...
shift
if [ "$1" = --reconfigure ]; then shift; fi
build_directory=$2
shift 2

require_linux
if [ -f "$build/conda/environment.yml" ]; then
  prepare_toolchain
  # meson-python runs Ninja without this script's PATH.
  export CXX="$build/conda/bin/c++" AR="$build/conda/bin/ar"
else
  apt_state=unusable # keeps prepare_apt from installing anything
  toolchain=system
  prepare_system_toolchain || die 1 "cannot compile hogwild, because these packages (Debian's names) are missing or too old:
  $missing
Run 'sh run.sh build' in a checkout of hogwild, and then 'pip install .' in the same directory. The first command
installs the packages with apt-get, or takes them from conda-forge. See docs/how-to/install.md."
fi

if can_link_statically; then set -- -Dprefer_static=true "$@"; fi
rm -f -- "$build_directory/toolchain" # a directory that is used again may get other options
unset CI                              # a new compiler's warnings must not break other projects' CI
configure_build "$build_directory" "$@"
