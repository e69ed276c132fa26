#!/bin/sh
# Makes what people install without a compiler: a static program, a Debian package, an image and a Python wheel.
#
#   sh daemon/packaging/release.sh [DIRECTORY]      ./release by default
#
# All four hold the same program, which is built once, in BUILD (build-static by default). A BUILD that exists keeps its
# options. The same commit gives the same bytes. The script needs the packages that run.sh installs, and buildah,
# ca-certificates and python3-venv; pip downloads hatchling.
set -eu

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
repository=$here/../..
build=${BUILD:-$repository/build-static}
mkdir -p "${1:-release}"
release=$(CDPATH='' cd -- "${1:-release}" && pwd)
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$repository" log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH

work=$(mktemp -d "${TMPDIR:-/tmp}/hogwild-release.XXXXXX")
trap 'rm -rf -- "$work"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

if ! [ -f "$build/build.ninja" ]; then
  meson setup --unity=on -Dprefer_static=true "$build" "$repository"
fi
ninja -C "$build" daemon/hogwild daemon/hogwild.1 daemon/hogwild.bash daemon/_hogwild
version=$("$build/daemon/hogwild" --version | cut -d ' ' -f 2)
if [ -f "$release/SHA256SUMS" ]; then (cd "$release" && cut -c 67- SHA256SUMS | xargs rm -f --); fi # an earlier release

program=$release/hogwild-$version-linux-$(uname -m)
strip -o "$program" "$build/daemon/hogwild"

# The terms of all that is linked into the program. Those of Boost and of GCC's libraries ask for no notice in programs.
cp "$here/copyright" "$work/copyright"
for package in libbz2-dev libc6-dev libeigen3-dev libfmt-dev libspdlog-dev libssl-dev libtomlplusplus-dev \
  libzstd-dev zlib1g-dev libjs-chart.js; do
  printf '\n==== %s ====\n\n' "$package"
  cat "/usr/share/doc/$package/copyright"
done >>"$work/copyright"
cp "$work/copyright" "$release/hogwild-$version-copyright"

sh "$here/build-deb.sh" "$program" "$build/daemon" "$work/copyright" "$version" "$release"

# The image: the program, roots for uploads over https, and a directory that the program may write to.
mkdir -p "$work/image/etc/ssl/certs" "$work/image/usr/share/doc/hogwild" "$work/empty"
cp "$program" "$work/image/hogwild"
cat /usr/share/ca-certificates/mozilla/*.crt >"$work/image/etc/ssl/certs/ca-certificates.crt"
cp "$work/copyright" "$work/image/usr/share/doc/hogwild/"
printf '[storage]\ndriver = "vfs"\ngraphroot = "%s"\nrunroot = "%s"\n' "$work/images" "$work/run" >"$work/storage.conf"
export CONTAINERS_STORAGE_CONF="$work/storage.conf"
image=$(buildah from scratch)
buildah copy -q "$image" "$work/image" / >/dev/null
buildah copy -q --chown 65532:65532 "$image" "$work/empty" /var/lib/hogwild >/dev/null
buildah config --user 65532:65532 --workingdir /var/lib/hogwild --entrypoint '["/hogwild"]' --cmd node \
  --port 7420/udp --port 7420/tcp --port 7421/tcp "$image"
buildah commit -q --timestamp "$SOURCE_DATE_EPOCH" "$image" "docker-archive:$release/hogwild-$version-image-$(uname -m).tar:hogwild:$version" >/dev/null

python3 -m venv "$work/python"
HOGWILD_PROGRAM=$program HOGWILD_COPYRIGHT=$work/copyright \
  "$work/python/bin/pip" --disable-pip-version-check wheel -q --no-deps -w "$release" "$repository/python"

cd "$release"
sha256sum hogwild[-_]"$version"* >SHA256SUMS
ls -l
