"""The static program resolves host names on a system with another glibc and with name service modules.

Static glibc crashes if it loads such a module; see use_builtin_resolver() in http/resolver.cpp.
"""

import re
import shutil

import pytest
from release_support import check_output, run

from support import IDLE, REPOSITORY, Node
from support.upload_server import Target

DEBIAN_13 = REPOSITORY / "build" / "debian-13"  # made by setup.sh
HOSTS_LINES = {
    "mdns4_minimal": "files mdns4_minimal [NOTFOUND=return] dns",  # Debian and Ubuntu desktops
    "myhostname": "myhostname files dns",  # also loaded for names in /etc/hosts
}
NODE = ["node", "--gossip", "127.0.0.1:0", "--http", "127.0.0.1:0", "--out", "/out", "--threads", "1"]
TRAIN = ["--train", "synth:rcv1?n=2000", "--epochs", "1"]


@pytest.fixture(params=HOSTS_LINES)
def root(request, program, tmp_path):
    """A Debian 13 root with the program, where /etc/hosts knows `somehost` and no DNS server answers."""
    if not DEBIAN_13.is_dir():
        pytest.skip("build/debian-13 is missing; sh tests/run.sh release creates it")
    root = tmp_path / "root"
    check_output("cp", "-a", DEBIAN_13, root)
    shutil.copy(program, root / "hogwild")
    (root / "etc/nsswitch.conf").write_text(f"hosts: {HOSTS_LINES[request.param]}\n")
    (root / "etc/hosts").write_text("127.0.0.1 somehost\n")
    (root / "etc/resolv.conf").write_text("nameserver 127.0.0.153\noptions timeout:1 attempts:1\n")
    # The root's own glibc does load the module, or else these tests would prove nothing.
    loaded = run("chroot", root, "/usr/bin/getent", "ahostsv4", "otherhost", LD_DEBUG="files").stdout
    assert re.search(rf"calling init: \S*/libnss_{request.param}\.so", loaded), loaded
    return root


@pytest.fixture
def peer(tmp_path):
    """An idle node outside the root. It has no key, because the root has another user key."""
    node = Node("peer", tmp_path / "peer", [*IDLE, "--insecure"])
    try:
        yield node.await_started()
    finally:
        node.process.kill()
        node.process.wait()


def test_a_node_joins_by_a_name_in_etc_hosts(root, peer, tmp_path):
    join = ["--join", peer.gossip.replace("127.0.0.1", "somehost"), "--insecure"]
    node = Node("joiner", tmp_path / "joiner", [*IDLE, *join], program=["chroot", root, "/hogwild"])
    try:
        node.await_started().await_status(lambda status: status["cluster"]["members"]["alive"] == 2, "two members")
    finally:
        node.process.kill()
        node.process.wait()


def test_joining_by_an_unknown_name_is_an_error(root):
    result = run("chroot", root, "/hogwild", *NODE, "--mode", "idle", "--join", "otherhost", "--join-timeout", "1s")
    assert result.returncode == 4, result.stdout
    assert "otherhost" in result.stdout


def test_a_node_uploads_to_a_name_in_etc_hosts(root):
    with Target() as server:
        check_output("chroot", root, "/hogwild", *NODE, *TRAIN, "--upload", server.url.replace("127.0.0.1", "somehost"))
    assert "report.json" in server.stored


def test_an_upload_to_an_unknown_name_fails_and_keeps_the_results(root):
    result = run("chroot", root, "/hogwild", *NODE, *TRAIN, "--upload", "http://otherhost")
    assert result.returncode == 0, result.stdout
    assert re.search("otherhost.*name resolution", result.stdout), result.stdout
    assert (root / "out/report.json").is_file()
