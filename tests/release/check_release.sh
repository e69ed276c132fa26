#!/bin/sh
# Installs all that daemon/packaging/release.sh made, each where nothing else is installed, and trains there.
#
#   sh tests/check_release.sh [DIRECTORY]      ./release by default; needs root, buildah and python3-venv; pip downloads scikit-learn
set -eu

tests=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
release=$(CDPATH='' cd -- "${1:-release}" && pwd)
work=$(mktemp -d "${TMPDIR:-/tmp}/hogwild-release.XXXXXX")
trap 'rm -rf -- "$work"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# trains NAME HOGWILD...: a program that was just installed has five seconds for a good model.
trains() {
  name=$1
  shift
  if timeout 5 "$@" train --train 'synth:rcv1?n=20000' --test 'synth:rcv1?n=2000&part=test' >"$work/output" 2>&1 &&
    grep -q 'test accuracy 9' "$work/output"; then
    echo "$name: installed, trains"
  else
    cat "$work/output"
    echo "$name: FAILED" >&2
    exit 1
  fi
}

(cd "$release" && sha256sum --quiet -c SHA256SUMS)

mkdir "$work/root"
cp "$release"/hogwild-*-linux-* "$work/root/hogwild"
trains 'program in an empty root' chroot "$work/root" /hogwild

printf '[storage]\ndriver = "vfs"\ngraphroot = "%s"\nrunroot = "%s"\n' "$work/images" "$work/run" >"$work/storage.conf"
export CONTAINERS_STORAGE_CONF="$work/storage.conf"
image=$(buildah from -q "docker-archive:$(echo "$release"/hogwild-*-image-*.tar)")
entry_point=$(buildah inspect --format '{{index .OCIv1.Config.Entrypoint 0}}' "$image")
trains 'image' buildah run --isolation chroot "$image" -- "$entry_point"

python3 -m venv "$work/python"
"$work/python/bin/pip" --disable-pip-version-check install -q --no-index "$release"/hogwild-*.whl
trains 'wheel' "$work/python/bin/hogwild"
"$work/python/bin/python" -c 'import hogwild'

# The end-to-end tests have Debian's scikit-learn 1.2. This is a recent one.
"$work/python/bin/pip" --disable-pip-version-check install -q --no-compile 'scikit-learn==1.9.*'
"$work/python/bin/python" -W ignore -c '
from hogwild import HogwildClassifier, HogwildClassifierCV, HogwildRegressor
from sklearn.utils.estimator_checks import check_estimator
for estimator in HogwildClassifier, HogwildClassifierCV, HogwildRegressor:
    check_estimator(estimator())'
echo 'wheel: the estimators pass the checks of scikit-learn 1.9'

sh "$tests/check_package.sh" "$(echo "$release"/hogwild_*.deb)"
