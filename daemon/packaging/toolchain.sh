# shellcheck shell=sh
# Functions that set up a compiler and the libraries, and build with them. run.sh and the test scripts source this file
# after they have set $repository to the root of the checkout.
#
# prepare_toolchain uses the first of these that works:
#   1. the compiler and libraries that are already installed;
#   2. Debian's packages, installed as root or with sudo. Boost is unpacked into build/boost if it conflicts;
#   3. the conda-forge environment of environment.yml, in build/conda.
# Nothing here removes a package, and none of the packages has a service.

: "${repository:?}"
build=$repository/build

say() { printf '%s\n' "$*"; }

# explain TEXT: prints prose, wrapped to the width of the terminal if there is one.
explain() {
  terminal_size=$(stty size <&3 2>/dev/null) || terminal_size='0 0'
  if [ "${terminal_size#* }" -gt 0 ]; then say "$*" | fold -s -w "${terminal_size#* }"; else say "$*"; fi
} 3>&1

# die CODE MESSAGE: prints the message and ends the script.
die() {
  code=$1
  shift
  printf '%s: %s\n' "$0" "$*" >&2
  exit "$code"
}

has_command() { command -v "$1" >/dev/null; }

# ---- Debian's packages ----------------------------------------------------------------------------------------------

as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi
}

# Updates the system's package lists, once per script. Fails if there is no apt, or no way to become root.
prepare_apt() {
  if [ -z "${apt_state:-}" ]; then
    apt_state=unusable
    if has_command apt-get && as_root true 2>/dev/null; then
      apt_state=ready
      as_root apt-get update -qq -o DPkg::Lock::Timeout=300 || say 'apt-get update failed; using the existing package lists.'
    fi
  fi
  [ "$apt_state" = ready ]
}

# install_packages PACKAGE...: installs the packages that are missing. Fails if that is impossible, or would remove a package.
install_packages() {
  absent=
  for package in "$@"; do
    case $(dpkg-query -W -f '${Status}' "$package" 2>/dev/null) in
      *' installed') ;;
      *) absent="$absent $package" ;;
    esac
  done
  [ -n "$absent" ] || return 0
  prepare_apt || return 1
  explain "Installing with apt-get:$absent"
  # shellcheck disable=SC2086 # a list of names
  as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-remove --no-upgrade --no-install-recommends \
    -o DPkg::Lock::Timeout=300 -o Dpkg::Use-Pty=0 $absent >/dev/null
}

# unpack_packages DIRECTORY PACKAGE...: downloads packages, without their dependencies, and unpacks them into DIRECTORY,
# an absolute path. Needs no root, and changes nothing in the system. Does nothing if DIRECTORY exists.
unpack_packages() (
  directory=$1
  shift
  [ ! -d "$directory" ] || exit 0
  has_command apt-get || exit 1
  explain "Unpacking into $directory: $*"
  mkdir -p "${directory%/*}" && work=$(mktemp -d "$directory.XXXXXX") || exit 1
  trap 'rm -rf -- "$work"' EXIT
  cd "$work" && mkdir -p lists/partial files || exit 1
  apt_get() { apt-get -qq -o APT::Sandbox::User="$(id -un)" -o Dir::Cache="$work" "$@"; }
  # The system's package lists may be missing or out of date, and only root can update them.
  apt_get download "$@" 2>/dev/null ||
    { apt_get -o Dir::State::Lists="$work/lists" update >/dev/null 2>&1; apt_get -o Dir::State::Lists="$work/lists" download "$@"; } ||
    exit 1
  for archive in *.deb; do dpkg -x "$archive" files || exit 1; done
  mv -T files "$directory" 2>/dev/null || [ -d "$directory" ] # another run may have been faster
)

# ---- Build dependencies ---------------------------------------------------------------------------------------------

# Debian 12's default Boost is 1.74, which has no Boost.JSON.
boost_version=
if grep -qsx 'VERSION_CODENAME=bookworm' /etc/os-release; then boost_version=1.81; fi
boost_packages="libboost$boost_version-dev libboost-json$boost_version-dev libboost-test$boost_version-dev"
debian_chart_js=usr/share/javascript/chart.js/chart.min.js

# compiles HEADER [CONDITION]: succeeds if the compiler finds the header, and the preprocessor condition then holds.
compiles() {
  printf '#include <%s>\n#if !(%s)\n#error\n#endif\n' "$1" "${2:-1}" | ${CXX:-c++} -std=c++2b -E -x c++ - >/dev/null 2>&1
}

has_boost() {
  [ ! -d "$build/boost" ] || return 0
  compiles boost/version.hpp 'BOOST_VERSION >= 108100' || return 1
  for library in json unit_test_framework; do
    [ -e "$(${CXX:-c++} "-print-file-name=libboost_$library.so")" ] || return 1
  done
}

# Prints Debian's names of the tools and libraries, except Boost, that are missing or too old. Works on any Linux.
list_missing_packages() {
  compiles expected || say g++
  case $(meson --version 2>/dev/null) in '' | 0.*) say meson ;; esac
  has_command ninja || say ninja-build
  has_command pkg-config || say pkg-config
  compiles bzlib.h || say libbz2-dev
  compiles fast_float/fast_float.h || say libfast-float-dev
  for pair in absl_time:libabsl-dev eigen3:libeigen3-dev fmt:libfmt-dev liblzma:liblzma-dev libutf8proc:libutf8proc-dev \
    libzstd:libzstd-dev libxxhash:libxxhash-dev openssl:libssl-dev spdlog:libspdlog-dev \
    tomlplusplus:libtomlplusplus-dev zlib:zlib1g-dev; do
    pkg-config --exists "${pair%:*}" 2>/dev/null || say "${pair#*:}"
  done
}

# Installs Boost, or unpacks it if it cannot be installed. On Debian 12, Boost 1.81 conflicts with the headers of 1.74,
# which python3-scipy and python3-sklearn depend on.
# shellcheck disable=SC2086 # lists of names
provide_boost() {
  if prepare_apt && apt-get install --simulate --no-remove $boost_packages >/dev/null 2>&1; then
    install_packages $boost_packages
  else
    unpack_packages "$build/boost" $boost_packages || return 1
    find "$build/boost" -xtype l -delete # dangling links to shared libraries; without them, Meson uses the static ones
  fi
}

# Completes the system's toolchain with Debian's packages. On failure, $missing lists the packages that are still missing.
# shellcheck disable=SC2086 # lists of names
prepare_system_toolchain() {
  missing=$(list_missing_packages | xargs)
  if [ -n "$missing" ] && install_packages $missing; then missing=$(list_missing_packages | xargs); fi
  if ! has_boost && { [ -n "$missing" ] || ! provide_boost; }; then missing="${missing:+$missing }$boost_packages"; fi
  [ -z "$missing" ] || return 1
  chart_js=/$debian_chart_js
  if ! [ -f "$chart_js" ]; then
    chart_js=$build/chart.js/$debian_chart_js
    unpack_packages "$build/chart.js" libjs-chart.js || :
  fi
}

# Creates the environment in build/conda unless it is up to date, and puts it on PATH.
prepare_conda_toolchain() {
  environment=$build/conda
  if ! cmp -s "$repository/environment.yml" "$environment/environment.yml"; then
    conda=$(command -v micromamba || command -v mamba || command -v conda) || return 1
    explain "Creating a conda-forge environment in $environment with $conda"
    rm -rf -- "$environment"
    CONDA_ALWAYS_YES=true MAMBA_ALWAYS_YES=true "$conda" env create --quiet --prefix "$environment" \
      --file "$repository/environment.yml" </dev/null || die 1 "$conda could not create the environment of environment.yml"
    cp "$repository/environment.yml" "$environment/" # marks the environment as complete
  fi
  export PATH="$environment/bin:$PATH"
  unset CXX # the libraries belong to the environment's compiler
  chart_js=$environment/node_modules/chart.js/dist/chart.min.js
  [ -f "$chart_js" ] || npm install --silent --no-save --ignore-scripts --prefix "$environment" chart.js@3.9.1 || :
}

# Provides the compiler and all libraries, or exits with a message that explains how to get them.
# TOOLCHAIN=conda asks for the conda-forge environment. A checkout that has this environment keeps using it.
prepare_toolchain() {
  mkdir -p "$build" || die 1 "cannot write to $build"
  case ${TOOLCHAIN:-} in
    '' | conda) ;;
    *) die 2 "TOOLCHAIN=$TOOLCHAIN: expected conda, or nothing" ;;
  esac
  toolchain=conda
  if [ "${TOOLCHAIN:-}" = conda ] || [ -f "$build/conda/environment.yml" ]; then
    prepare_conda_toolchain || die 1 'the conda-forge environment needs micromamba, mamba or conda on PATH'
  elif prepare_system_toolchain; then
    toolchain=system
  else
    prepare_conda_toolchain || die 1 "these packages (Debian's names) are missing or too old, and cannot be installed:
  $missing
hogwild needs g++ 12, Meson 1.0 and Boost 1.81, or newer ones. Do one of these, and run this command again:
  * On Debian 12 or newer, as root: apt-get install --no-remove --no-install-recommends $missing
  * On another Linux, install its packages of the same libraries.
  * Without root, put micromamba, mamba or conda on PATH. Everything then comes from conda-forge."
  fi
}

# ---- Building -------------------------------------------------------------------------------------------------------

# Succeeds if static versions of the libraries are installed, as they are on Debian.
# shellcheck disable=SC2046 # a list of flags
can_link_statically() {
  [ "$toolchain" = system ] && echo 'int main() {}' |
    ${CXX:-c++} -x c++ - -o /dev/null -static-pie \
      $(pkg-config --static --libs absl_time openssl liblzma libutf8proc libzstd zlib) -lbz2 2>/dev/null
}

# Prints how many compilers fit into the available memory. The largest unit needs 2.8 GB.
count_compilers_in_memory() {
  awk '$1 == "MemAvailable:" { kilobytes = $2 } END { print int(kilobytes / 2800000) }' /proc/meminfo
}

# is_configured DIRECTORY: succeeds if the build directory is set up for the prepared toolchain.
is_configured() {
  [ -f "$1/build.ninja" ] && [ "$(cat "$1/toolchain" 2>/dev/null)" = "$toolchain" ]
}

# configure_build DIRECTORY [MESON_OPTION...]: sets up a build directory for the prepared toolchain, unless it is set up.
# Warnings are errors if CI=true.
configure_build() (
  directory=$1
  shift
  if is_configured "$directory"; then exit 0; fi
  mkdir -p "$directory"
  say "Configuring $directory"
  rm -rf -- "$directory/meson-private" # left by an interrupted set-up, or by another toolchain
  [ -f "$chart_js" ] || say 'Chart.js is not available, so the web page will show tables instead of charts.'
  if [ "${CI:-}" = true ]; then set -- --werror "$@"; fi
  # Smaller units take longer in total, but need less memory.
  if [ "$(count_compilers_in_memory)" -eq 0 ]; then set -- -Dunity_size=16 "$@"; fi
  {
    say '[properties]'
    if [ "$toolchain" = conda ]; then
      say "boost_root = '$build/conda'"
    elif [ -d "$build/boost" ]; then
      say "boost_includedir = '$build/boost/usr/include'"
      say "boost_librarydir = '$build/boost/usr/lib/$(${CXX:-c++} -print-multiarch)'"
    fi
  } >"$directory/native.ini"
  meson setup --unity=on --native-file "$directory/native.ini" "-Dchart_js=$chart_js" "$@" "$directory" "$repository" \
    >"$directory/setup.log" 2>&1 || {
    cat "$directory/setup.log" >&2
    die 1 'meson setup failed'
  }
  say "$toolchain" >"$directory/toolchain"
)

# compile DIRECTORY TARGET...: builds the targets and prints the progress. Runs one compiler per CPU, as far as memory allows.
compile() (
  cd "$1" || exit 1
  shift
  jobs=$(count_compilers_in_memory)
  if [ "$jobs" -gt "$(nproc)" ]; then jobs=$(nproc); fi
  set -- ninja -j "$((jobs > 0 ? jobs : 1))" "$@"
  if setpriv --pdeathsig TERM true 2>/dev/null; then set -- setpriv --pdeathsig TERM "$@"; fi # the build ends with the script
  NINJA_STATUS='[%f/%t, %e s] ' exec "$@"
)

# build_targets TARGET...: prepares the toolchain, and builds the targets in build/. The program is daemon/hogwild.
# A lock serialises concurrent builds in one checkout.
build_targets() {
  mkdir -p "$build" || die 1 "cannot write to $build; set BINARY=FILE to use an existing program"
  exec 9>"$build/run.lock"
  if ! flock -n 9; then
    say 'Waiting for another build in this checkout'
    flock 9
  fi
  prepare_toolchain
  if ! is_configured "$build"; then
    static=false
    if can_link_statically; then static=true; fi
    configure_build "$build" "-Dprefer_static=$static" || exit
  fi
  [ -x "$build/daemon/hogwild" ] || say 'Compiling; this takes about three minutes on two cores'
  compile "$build" "$@" || die 1 'the build failed'
  exec 9>&-
}
