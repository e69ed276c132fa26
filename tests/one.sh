#!/bin/sh
# Runs the tests of one file against build/edit, which recompiles quickly and has line numbers for a debugger.
#
#   sh tests/one.sh FILE [PATTERN]
#
# FILE is a C++ or Python test, a script in tests/sim/traces, or a transcript in tests/e2e/cli/transcripts.
# PATTERN selects the cases whose names contain it. A file of tests/sim/traces always runs as a whole.
set -eu

case ${1:--h} in -h | --help) exec sed -n '2,/^set/s/^# \{0,1\}//p' "$0" ;; esac
repository=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)
# shellcheck source=daemon/packaging/toolchain.sh
. "$repository/daemon/packaging/toolchain.sh"
# shellcheck source=tests/support/steps.sh
. "$repository/tests/support/steps.sh"
edit=$build/edit

prepare_build() {
  prepare_toolchain
  # Small units keep a rebuild short. -Og is GCC's level for debugging, and compiles faster than -O2.
  configure_build "$edit" -Dunity_size=8 -Doptimization=g -Dcpp_args=-g1
}

# build_programs TARGET...: compiles the targets, and says so first if that takes long.
build_programs() {
  units=$(ninja -C "$edit" -n "$@" | grep -c Compiling) || :
  if [ "$units" -ge 10 ]; then
    explain "Compiling $units units, which takes a few minutes. After an edit, only the affected units are compiled again."
  fi
  compile "$edit" "$@"
}

# run_cases SOURCE FILTER: builds the program that contains the file SOURCE, and runs the cases that FILTER selects.
run_cases() {
  prepare_build
  compile "$edit" build.ninja # A new file may have been added to a program.

  # The units of the program NAME_test are in the directory NAME_test.p, and include their sources.
  unit=$(grep -lF "/$1" "$edit"/tests/*_test.p/*-unity*.cpp | head -n 1)
  [ -n "$unit" ] || die 2 "$1 belongs to no test program; add it to the meson.build of its folder"
  program=${unit%.p/*}
  build_programs "${program#"$edit"/}"

  say "Running $program '--run_test=$2'"
  HOGWILD_SIM_SEEDS=${HOGWILD_SIM_SEEDS:-3} exec "$program" "--run_test=$2"
}

run_python_tests() {
  prepare_build
  build_programs daemon/hogwild daemon/hogwild-other-version
  install_end_to_end_tools
  prepare_pytest tests/requirements.txt
  PATH=$build/servers/usr/bin:$build/servers/usr/sbin:$PATH # unpacked by the tier `system`
  E2E_HOGWILD=$edit/daemon/hogwild exec "$venv/bin/python" -m pytest "$@"
}

# Prints the names of the Boost.Test suites in a source file, separated by commas.
list_suites() {
  sed -n 's/.*BOOST_[A-Z_]*TEST_SUITE("\{0,1\}\([a-z][a-z_0-9]*\).*/\1/p' "$1" | paste -s -d ,
}

[ -f "$1" ] || die 2 "$1: no such file"
file=$(realpath --relative-to="$repository" -- "$1")
pattern=${2:-}
cd "$repository"

case $file in
  tests/*_test.cpp) run_cases "$file" "$(list_suites "$file")${pattern:+/*$pattern*}" ;;
  tests/sim/traces/*.txt) run_cases tests/sim/script/traces_test.cpp "traces/$(basename "$file" .txt)*" ;;
  tests/*/test_*.py) run_python_tests "$file" -k "$pattern" ;;
  tests/e2e/cli/transcripts/*.txt)
    run_python_tests tests/e2e/cli/test_transcripts.py -k "${file##*/}${pattern:+ and $pattern}"
    ;;
  *) die 2 "$file is not a test file; see sh tests/one.sh --help" ;;
esac
