#!/bin/sh
# Builds the release files: a static program, a Debian package, a container image and a Python wheel.
#
#   sh daemon/packaging/release.sh [DIRECTORY]      ./release by default
#
# All four hold the same program, which is built once, in build-release. The same commit, tools and Debian packages
# give the same bytes. The script runs on Debian and installs the libraries, as run.sh does. pip downloads Meson.
set -eu

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
repository=$(cd "$here/../.." && pwd)
# shellcheck source=daemon/packaging/toolchain.sh
. "$here/toolchain.sh"

release_build=$repository/build-release
mkdir -p "${1:-release}"
release=$(CDPATH='' cd -- "${1:-release}" && pwd)
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$repository" log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH

install_packages buildah ca-certificates || die 1 "a release needs Debian's packages buildah and ca-certificates"
prepare_toolchain
can_link_statically || die 1 "a release needs Debian's static libraries; the conda-forge environment in build/conda has none"
[ -f "$chart_js" ] || die 1 "a release needs Debian's package libjs-chart.js"

work=$(mktemp -d "${TMPDIR:-/tmp}/hogwild-release.XXXXXX")
trap 'rm -rf -- "$work"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# The image gets the current certificate authorities and time zones, because the installed ones may be out of date.
unpack_packages "$work/current" ca-certificates tzdata || die 1 "cannot download Debian's packages ca-certificates and tzdata"

# Build as `pip install .` does, but keep the build directory. Debian 12's Meson is too old for meson-python.
create_venv "$work/python" || die 1 'a release needs Python 3.14 or newer, with venv'
python=$work/python/bin/python
export PATH="$work/python/bin:$PATH" PIP_DISABLE_PIP_VERSION_CHECK=1
"$python" -m pip install --quiet --no-compile meson meson-python wheel build
werror=false
if [ "${CI:-}" = true ]; then werror=true; fi
"$python" -m build --wheel --no-isolation --skip-dependency-check --outdir "$work" \
  "-Cbuild-dir=$release_build" "-Csetup-args=-Dwerror=$werror" "$repository"
compile "$release_build" daemon/hogwild.1 daemon/hogwild.bash daemon/_hogwild

# Delete the files of an earlier release. In SHA256SUMS, each name follows 64 hex digits and two spaces.
if [ -f "$release/SHA256SUMS" ]; then (cd "$release" && cut -c 67- SHA256SUMS | xargs rm -f --); fi

version=$("$release_build/daemon/hogwild" --version | cut -d ' ' -f 2)
program=$release/hogwild-$version-linux-$(uname -m)
install -m 755 "$release_build/daemon/hogwild" "$program"

sh "$here/licenses.sh" "${chart_js%"$debian_chart_js"}" >"$work/copyright"
cp "$work/copyright" "$release/hogwild-$version-copyright"

sh "$here/build-deb.sh" "$program" "$release_build/daemon" "$work/copyright" "$version" "$release"

# The image. These files replace the stage `files` of the Containerfile, so that nothing is compiled or downloaded again.
mkdir -p "$work/files/empty"
cp "$program" "$work/files/hogwild"
cp "$work/copyright" "$work/files/"
cat "$work"/current/usr/share/ca-certificates/mozilla/*.crt >"$work/files/ca-certificates.crt"
cp "$work/current/usr/share/zoneinfo/tzdata.zi" "$work/files/"

# A temporary image store leaves the machine's own images alone.
printf '[storage]\ndriver = "vfs"\ngraphroot = "%s"\nrunroot = "%s"\n' "$work/images" "$work/run" >"$work/storage.conf"
CONTAINERS_STORAGE_CONF="$work/storage.conf" buildah build --quiet --format docker --timestamp "$SOURCE_DATE_EPOCH" \
  --build-context "files=$work/files" --file "$repository/manifests/Containerfile" \
  --tag "docker-archive:$release/hogwild-$version-image-$(uname -m).tar:hogwild:$version" "$work/files/empty" >/dev/null

# The wheel gets the licence notices, and the tags of a static program: it runs with any Python and C library.
"$python" -m wheel unpack --dest "$work/wheel" "$work"/*.whl >/dev/null
metadata=$(echo "$work"/wheel/*/*.dist-info)
cp "$work/copyright" "$metadata/licenses/"
sed -i '/^License-File: LICENSE$/a License-File: copyright' "$metadata/METADATA"
sed -i 's/^Tag: .*-linux_\(.*\)/Tag: py3-none-manylinux_2_17_\1\nTag: py3-none-musllinux_1_1_\1/' "$metadata/WHEEL"
"$python" -m wheel pack --dest-dir "$release" "${metadata%/*}" >/dev/null

cd "$release"
sha256sum hogwild[-_]"$version"* >SHA256SUMS
ls -l
