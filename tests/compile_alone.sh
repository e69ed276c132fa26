#!/bin/sh
# Compiles C++ files one by one, which finds the missing includes and the warnings that a unity build hides.
#
#   sh tests/compile_alone.sh [FILE...]
#
# Without arguments, it takes the files that you have changed or added since origin/main, committed or not.
# It leaves out the files that only include a changed header. `sh tests/run.sh separate` compiles all files.
set -eu

case ${1:-} in -h | --help) exec sed -n '2,/^set/s/^# \{0,1\}//p' "$0" ;; esac
repository=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)
# shellcheck source=daemon/packaging/toolchain.sh
. "$repository/daemon/packaging/toolchain.sh"
# shellcheck source=tests/support/steps.sh
. "$repository/tests/support/steps.sh"

list_changed_files() {
  git -C "$repository" diff --name-only --diff-filter=d --merge-base origin/main -- '*.[ch]pp' &&
    git -C "$repository" ls-files --others --exclude-standard -- '*.[ch]pp'
}

if [ $# -gt 0 ]; then
  files=$(realpath --canonicalize-existing --relative-to="$repository" -- "$@")
else
  files=$(list_changed_files) || die 2 'cannot compare this checkout with origin/main; name the files instead'
fi

# For Ninja, SOURCE^ is the object file of SOURCE. tests/meson.build generates a source file for each header.
set --
for file in $files; do
  case $file in
    tests/*.hpp | daemon/packaging/static_fmt.cpp) say "Skipping $file, which this build does not compile alone" ;;
    *.cpp) set -- "$@" "../../$file^" ;;
    *.hpp) set -- "$@" "tests/libeach_header.a.p/${file%.hpp}.cpp^" ;;
    *) die 2 "$file: expected a .cpp or .hpp file" ;;
  esac
done
if [ $# -eq 0 ]; then say 'There are no C++ files to compile.'; else compile_separately "$@"; fi
