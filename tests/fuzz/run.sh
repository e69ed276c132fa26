#!/bin/sh
# Runs coverage-guided fuzzers on all input that an unauthenticated peer can send: sh tests/fuzz/run.sh [SECONDS]
# All targets run in parallel, for 60 seconds by default. A finding is printed with the file of its input, and the exit
# code is 1. After you fix it, add that file to tests/fuzz/corpus, which the sanitizers tier replays.
# Needs clang++ 22 with libFuzzer (Debian: clang-22 libclang-rt-22-dev); CXX names another one.
set -eu
cd "$(dirname -- "$0")/../.."
seconds=${1:-60}
build=${BUILD:-build/fuzz}
mkdir -p "$build"
targets='fuzz_encryption fuzz_http fuzz_node'
case $seconds in *[!0-9]* | '') echo "tests/fuzz/run.sh: $seconds: expected a number of seconds" >&2 && exit 2 ;; esac

CXX=${CXX:-clang++-22}
if ! command -v "$CXX" >/dev/null; then
  echo "tests/fuzz/run.sh: $CXX was not found; on Debian: apt-get install clang-22 libclang-rt-22-dev" >&2
  exit 77
fi
# Clang would take the C++ library of Debian's own g++, which may be older than the g++ on PATH.
CXX="$CXX --gcc-install-dir=$(dirname -- "$(g++ -print-libgcc-file-name)")"
if command -v ccache >/dev/null; then CXX="ccache $CXX"; fi

[ -f "$build/build.ninja" ] ||
  CXX=$CXX meson setup "$build" -Dbuildtype=plain -Doptimization=1 -Dwerror=false -Db_sanitize=address -Db_lundef=false \
    -Dcpp_args=-fsanitize=fuzzer-no-link >"$build.log" 2>&1 || { cat "$build.log" >&2 && exit 1; }
set --
for target in $targets; do set -- "$@" "tests/fuzz/$target"; done
ninja -C "$build" "$@" >"$build.log" 2>&1 || { tail -n 50 "$build.log" >&2 && exit 1; }

# fuzz TARGET: runs one fuzzer. Prints its statistics, or prints its finding and fails.
fuzz() {
  corpus=$build/corpus-$1
  mkdir -p "$corpus"
  log=$build/$1.log

  if "$build/tests/fuzz/$1" -max_total_time="$seconds" -timeout=10 -rss_limit_mb=2000 -len_control=0 -max_len=512 -print_final_stats=1 \
    -artifact_prefix="$build/$1-" "$corpus" "tests/fuzz/corpus/${1#fuzz_}" >"$log" 2>&1; then
    awk -v target="$1" '
      /number_of_executed_units/ { inputs = $2 }
      / cov: / { for (i = 1; i < NF; i++) if ($i == "cov:") edges = $(i + 1) }
      END { printf "%s: %d inputs, %d edges covered, nothing found\n", target, inputs, edges }' "$log"
  else
    echo "$1: found something:"
    grep -v '^#' "$log" | tail -n 60
    return 1
  fi
}

running=
for target in $targets; do
  fuzz "$target" &
  running="$running $!"
done
status=0
for process in $running; do wait "$process" || status=1; done
exit "$status"
