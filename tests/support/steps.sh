# shellcheck shell=sh
# Functions for tests/run.sh, which sources daemon/packaging/toolchain.sh first.
#
# A tier is a sequence of steps. Each step leaves its name, its exit status and any JUnit reports in a directory of its
# own below build/test-results. summarize.py adds them up.

: "${repository:?}" "${build:?}"
results=$build/test-results
venv=$build/venv

# Lets all clones share one compiler cache, if ccache is installed.
export CCACHE_BASEDIR="$repository" CCACHE_NOHASHDIR=1

# ---- Results --------------------------------------------------------------------------------------------------------

clear_results() {
  rm -rf -- "$results"
  mkdir -p "$results" || die 1 "cannot write to $results"
}

# record NAME STATUS: stores the exit status of a step.
record() {
  mkdir -p "$results/$1" && say "$2" >"$results/$1/status"
}

# step NAME COMMAND...: runs the command and records its exit status. The command may write JUnit reports to $reports.
step() {
  step_name=$1 reports=$results/$1 started=$(date +%s) status=0
  shift
  mkdir -p "$reports"
  say "== $step_name"
  ("$@") || status=$?
  record "$step_name" "$status"
  say "== $step_name: exit status $status after $(($(date +%s) - started)) s"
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

# Creates build/venv unless it works, and puts it on PATH. It also sees the system's Python packages.
prepare_python() {
  if ! "$venv/bin/python" -m pip --version >/dev/null 2>&1; then
    try_install_packages ca-certificates python3-venv
    create_venv /usr/bin/python3 || create_venv python3 || die 1 'the tests need Python 3.11 or newer, with venv'
  fi
  export PATH="$venv/bin:$PATH"
}

create_venv() {
  "$1" -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null &&
    "$1" -m venv --clear --system-site-packages "$venv"
}

# pip_install REQUIREMENTS_FILE
pip_install() {
  say "Installing the missing packages of $1 into $venv"
  "$venv/bin/python" -m pip install --quiet --disable-pip-version-check --no-compile --retries 1 --requirement "$1"
}

# prepare_pytest [REQUIREMENTS_FILE]: provides pytest, and the packages in the file if PyPI can be reached.
prepare_pytest() {
  try_install_packages python3-pytest python3-pytest-xdist python3-venv ca-certificates
  prepare_python
  python -c 'import xdist' 2>/dev/null || python -m pip install --quiet pytest pytest-xdist ||
    die 1 'the tests need pytest and pytest-xdist'
  if [ $# -gt 0 ]; then pip_install "$1" || say "Could not install all of $1"; fi
}

# ---- Steps ----------------------------------------------------------------------------------------------------------

# for_sources PATTERN COMMAND...: runs the command on the source files whose paths match. Needs no git.
for_sources() {
  pattern=$1
  shift
  find .ci run.sh bench daemon http manifests membership python sgd tests -type f | grep -E "$pattern" | xargs "$@"
}

# meson_test DIRECTORY [MESON_TEST_OPTION...]: runs unit tests, and collects Boost.Test's report of each program.
meson_test() {
  rm -f -- "$1"/meson-logs/*.boost.xml
  meson_status=0
  meson test --print-errorlogs -C "$@" || meson_status=$?
  mv -- "$1"/meson-logs/*.boost.xml "$reports" && return "$meson_status"
}

run_unit_tests() {
  compile "$build" unit_tests && meson_test "$build" --no-rebuild --no-suite fuzz
}

# sanitize NAME SANITIZERS [MESON_TEST_OPTION...]: builds unit tests in build/NAME, and runs them.
sanitize() {
  directory=$build/$1
  configure_build "$directory" -Doptimization=1 "-Db_sanitize=$2" -Db_lundef=false || return
  shift 2
  meson_test "$directory" "$@"
}

run_pytest() {
  "$venv/bin/python" -m pytest "--junitxml=$reports/pytest.xml" "$@"
}

# Runs pytest so that tests can create network namespaces. Users other than root need a user namespace for that.
run_pytest_with_namespaces() {
  # shellcheck disable=SC2016 # the inner shell expands it
  loopback_up='PATH=$PATH:/usr/sbin:/sbin ip link set lo up'
  if [ "$(id -u)" -ne 0 ] && unshare --map-root-user --net --mount sh -c "$loopback_up" 2>/dev/null; then
    # By default pytest would use /tmp/pytest-of-root, which may belong to the real root.
    unshare --map-root-user --net --mount sh -c "$loopback_up"' && exec "$@"' sh \
      "$venv/bin/python" -m pytest "--basetemp=$build/pytest-tmp" "--junitxml=$reports/pytest.xml" "$@"
  else
    run_pytest "$@"
  fi
}

# run_end_to_end TIER [PYTEST_ARGUMENT...]: runs the timing tests of a tier one at a time, then the others in parallel.
run_end_to_end() {
  tier=$1
  shift
  if [ $# -gt 0 ]; then
    step "$tier end-to-end tests" run_pytest_with_namespaces -m "$tier" "$@"
    return
  fi
  step "$tier timing tests" run_pytest_with_namespaces -m "$tier and timing"
  # More workers than CPUs, because most tests wait for nodes most of the time.
  step "$tier end-to-end tests" run_pytest_with_namespaces -m "$tier and not timing" \
    --numprocesses $((3 * $(nproc))) --maxprocesses 16
}
