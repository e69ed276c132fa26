"""Writes a container image of one program and its shared libraries, as a Docker archive.

Usage: mkimage.py NAME:TAG OUTPUT.tar PROGRAM [ARGUMENT...]
"""

import hashlib
import io
import json
import pathlib
import platform
import subprocess
import sys
import tarfile


def make_tar(files):
    """Returns a tar archive of `files`, a dict from paths to contents."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for path, content in files.items():
            entry = tarfile.TarInfo(path.lstrip("/"))
            entry.mode, entry.size = 0o755, len(content)
            tar.addfile(entry, io.BytesIO(content))
    return archive.getvalue()


def main(name, output, program, *arguments):
    entry_point = "/" + pathlib.Path(program).name
    ldd = subprocess.run(["ldd", program], capture_output=True, text=True, check=False)  # may fail on a static program
    sources = {entry_point: program} | {path: path for path in ldd.stdout.split() if path.startswith("/")}
    layer = make_tar({path: pathlib.Path(source).read_bytes() for path, source in sources.items()})
    config = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "os": "linux",
        "config": {"User": "65532:65532", "Entrypoint": [entry_point], "Cmd": arguments},
        "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer).hexdigest()]},
    }
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]
    files = {
        "layer.tar": layer,
        "config.json": json.dumps(config).encode(),
        "manifest.json": json.dumps(manifest).encode(),
    }
    pathlib.Path(output).write_bytes(make_tar(files))


if __name__ == "__main__":
    main(*sys.argv[1:])
