#!/bin/sh
# Runs unit tests in a build for editing, whose small units recompile quickly.
#
#   sh tests/unit.sh PROGRAM [FILTER]
#
# PROGRAM is learning, run, cluster or daemon. FILTER selects suites or cases, as in: sh tests/unit.sh run 'job_stages/*'
set -eu

repository=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd) && cd "$repository"
. daemon/packaging/toolchain.sh

case ${1:--h} in -h | --help) exec sed -n '2,/^set/s/^# \{0,1\}//p' tests/unit.sh ;; esac
prepare_toolchain
configure_build "$build/edit" -Dunity_size=8 -Doptimization=g
compile "$build/edit" "tests/$1_test"
HOGWILD_SIM_SEEDS=${HOGWILD_SIM_SEEDS:-3} exec "$build/edit/tests/$1_test" "--run_test=${2:-*}"
