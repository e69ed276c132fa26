# shellcheck shell=sh
# Functions for tests/run.sh, which sources daemon/packaging/toolchain.sh first.
#
# A tier is a sequence of steps. Each step leaves its name, its exit status and any JUnit reports in a directory of its
# own below build/test-results. summarize.py adds them up.

: "${repository:?}" "${build:?}"
results=$build/test-results
venv=$build/venv
fail_fast=false

# Lets all clones share one compiler cache, if ccache is installed. Builds inside of tests have their own locale.
export CCACHE_BASEDIR="$repository" CCACHE_NOHASHDIR=1 CCACHE_SLOPPINESS=locale
# Many container images set this. Each Python process of the tests would then compile scikit-learn again.
unset PYTHONDONTWRITEBYTECODE

# ---- Results --------------------------------------------------------------------------------------------------------

clear_results() {
  rm -rf -- "$results"
  mkdir -p "$results" || die 1 "cannot write to $results"
}

# record NAME STATUS: stores the exit status of a step.
record() {
  mkdir -p "$results/$1" && say "$2" >"$results/$1/status"
}

# Succeeds if a step has failed under --fail-fast.
must_stop() {
  "$fail_fast" && grep -qsvx 0 "$results"/*/status
}

# step NAME COMMAND...: runs the command and records its exit status. The command may write JUnit reports to $reports.
step() {
  case $1 in */*) die 2 "the step name '$1' must not contain a slash, because it is used as a directory name" ;; esac
  step_name=$1 reports=$results/$1 started=$(date +%s) status=0
  shift
  mkdir -p "$reports"

  say "== $step_name"
  ("$@") || status=$?
  record "$step_name" "$status"
  say "== $step_name: exit status $status after $(($(date +%s) - started)) s"

  if must_stop; then exit 0; fi # leaves the subshell of run_tier
}

# run_tier NAME [PYTEST_ARGUMENT...]: runs a tier. If its set-up fails, that counts as one failed test.
run_tier() {
  (
    set -e
    tier_function=tier_$1
    shift
    "$tier_function" "$@"
  )
  status=$?
  [ "$status" -eq 0 ] || record "set-up of $1" "$status"
}

summarize() {
  PATH=$PATH:$build/conda/bin python3 tests/support/summarize.py "$results"
}

# ---- Set-up ---------------------------------------------------------------------------------------------------------

# try_install_packages PACKAGE...: installs Debian packages if possible. Tests whose tools are still missing are skipped.
try_install_packages() {
  install_packages "$@" || say "Could not install all of: $*"
}

# Creates build/venv unless it works, and puts it on PATH.
prepare_python() {
  if ! is_usable_python "$venv/bin/python" || ! "$venv/bin/python" -m pip --version >/dev/null 2>&1; then
    try_install_packages ca-certificates
    create_venv "$venv" || die 1 'the tests need Python 3.14 or newer, with venv; TOOLCHAIN=conda takes it from conda-forge'
  fi
  export PATH="$venv/bin:$PATH"
}

# pip_install REQUIREMENTS_FILE
pip_install() {
  say "Installing the missing packages of $1 into $venv"
  "$venv/bin/python" -m pip install --quiet --disable-pip-version-check --no-compile --retries 1 --requirement "$1"
}

# try_pip_install REQUIREMENTS_FILE: tests whose packages are still missing are skipped.
try_pip_install() {
  pip_install "$1" || say "Could not install all of $1"
}

# prepare_pytest [REQUIREMENTS_FILE]: provides pytest, and the packages in the file if PyPI can be reached.
prepare_pytest() {
  try_install_packages ca-certificates tzdata
  prepare_python
  python -c 'import pytest_timeout, xdist' 2>/dev/null || python -m pip install --quiet pytest pytest-timeout pytest-xdist ||
    die 1 'the tests need pytest, pytest-timeout and pytest-xdist'
  if [ $# -gt 0 ]; then try_pip_install "$1"; fi
}

# Prints the option that gives Clang the C++ library of the project's compiler. Debian's own g++ may be older.
print_gcc_option_for_clang() {
  say "--gcc-install-dir=$(dirname -- "$(${CXX:-c++} -print-libgcc-file-name)")"
}

install_end_to_end_tools() {
  # netbase creates /etc/hosts.
  try_install_packages curl iproute2 liblinear-tools netbase openssl
  [ -d /usr/share/wordnet ] || unpack_packages "$build/wordnet" wordnet-base || say 'WordNet is not available.'
}

# Unpacks the programs of tests/clusterlab, because installing them would enable their services. Their dependencies
# differ in each Debian, so apt lists those that are missing.
unpack_cluster_tools() {
  [ ! -d "$build/cluster-tools" ] || return 0
  as_root apt-get update -qq || say 'apt-get update failed; using the existing package lists.'

  # Debian 14 has no rclone.
  tools="fuse3 munge openssh-client openssh-server slurmctld slurmd $(apt-cache pkgnames rclone | sed -n '/^rclone$/p')"
  # shellcheck disable=SC2086 # a list of packages
  missing=$(apt-get install --simulate --no-install-recommends $tools | awk '$1 == "Inst" { print $2 }')
  # shellcheck disable=SC2086 # lists of packages
  unpack_packages "$build/cluster-tools" $tools $missing
}

# ---- Steps ----------------------------------------------------------------------------------------------------------

# for_sources PATTERN COMMAND...: runs the command on the source files whose paths match. Needs no git.
for_sources() {
  pattern=$1
  shift
  find .ci run.sh bench daemon http manifests membership python sgd tests -type f | grep -E "$pattern" | xargs "$@"
}

# in_test_environment COMMAND...: runs the command with the assignments in $E2E_ENVIRONMENT.
# Fails if the command leaves a process behind.
in_test_environment() {
  # shellcheck disable=SC2086 # each word is an assignment
  python3 tests/support/check_orphans.py env ${E2E_ENVIRONMENT:-} "$@"
}

# meson_test DIRECTORY [MESON_TEST_OPTION...]: runs unit tests, and collects Boost.Test's report of each program.
meson_test() {
  rm -f -- "$1"/meson-logs/*.boost.xml
  meson_status=0
  in_test_environment meson test --print-errorlogs -C "$@" || meson_status=$?
  mv -- "$1"/meson-logs/*.boost.xml "$reports" && return "$meson_status"
}

# run_unit_tests MESON_TEST_OPTION...: builds the unit tests, and runs those that the options select.
run_unit_tests() {
  compile "$build" unit_tests && meson_test "$build" --no-rebuild "$@"
}

# sanitize NAME SANITIZERS [MESON_TEST_OPTION...]: builds unit tests in build/NAME, and runs them.
sanitize() {
  directory=$build/$1
  configure_build "$directory" -Doptimization=1 "-Db_sanitize=$2" -Db_lundef=false || return
  shift 2
  meson_test "$directory" "$@"
}

# compile_separately TARGET...: builds the targets in build/separate, where each file is a unit and warnings are errors.
compile_separately() {
  prepare_toolchain
  configure_build "$build/separate" --unity=off --werror -Doptimization=0 || return
  # Meson looks for new headers only when it configures.
  meson setup --reconfigure "$build/separate" "$repository" >"$build/separate/setup.log" 2>&1 ||
    die 1 "meson setup failed; see $build/separate/setup.log"
  compile "$build/separate" -k 0 "$@"
}

run_pytest() {
  in_test_environment "$venv/bin/python" -m pytest "--junitxml=$reports/pytest.xml" "$@"
}

# Runs pytest as the user $E2E_USER, who then can neither write to the checkout nor create a user namespace. Needs root.
#
# The kernel refuses user namespaces in a chroot. The checkout appears there as /mnt, because the user may not be
# allowed to enter its parent directories.
run_pytest_unprivileged() {
  new_root=$(mktemp -d) && home=$(mktemp -d) && chown "$E2E_USER" "$home" || return

  # Each line passes control to the next: enter the chroot, become the user, set the environment, and run pytest.
  pytest_status=0
  # shellcheck disable=SC2016 # the inner shell expands it
  in_test_environment \
    unshare --mount sh -c 'mount --rbind / "$0" && mount --bind -o ro . "$0/mnt" && exec chroot "$0" "$@"' "$new_root" \
    setpriv --reuid "$E2E_USER" --regid "$(id -g "$E2E_USER")" --clear-groups \
    env --chdir=/mnt HOME="$home" USER="$E2E_USER" LOGNAME="$E2E_USER" PYTHONPYCACHEPREFIX="$home/bytecode" \
    PATH=/mnt/build/venv/bin:/usr/local/bin:/usr/bin:/bin \
    python -m pytest -o "cache_dir=$home/cache" "--junitxml=$home/pytest.xml" "$@" || pytest_status=$?

  cp "$home/pytest.xml" "$reports" || pytest_status=1
  rmdir "$new_root"
  rm -rf -- "$home"
  return "$pytest_status"
}

# run_loopback_tests TIER [PYTEST_ARGUMENT...]: runs end-to-end tests that need no privileges, as $E2E_USER if it is set.
run_loopback_tests() {
  pytest=run_pytest
  if [ -n "${E2E_USER:-}" ]; then pytest=run_pytest_unprivileged; fi

  if [ $# -gt 1 ]; then
    "$pytest" -m "$@"
  else
    # One worker runs all tests of a file, so their shared data and models are computed only once.
    in_parallel "$pytest" -m "$1" --dist loadfile --durations 10
  fi
}

# Imports the tests, so that Python compiles them and their packages once, instead of once in each worker.
compile_python_tests() {
  "$venv/bin/python" -m pytest --collect-only >/dev/null 2>&1 || true # The real run reports any error.
}

# in_parallel PYTEST_COMMAND...: runs the command with more workers than CPUs, because tests often wait for nodes.
in_parallel() {
  "$@" --numprocesses $((2 * $(nproc))) --maxprocesses 16
}
