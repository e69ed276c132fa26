"""Provides the cluster of the Kubernetes tests. See tests/kubelab/README.md."""

import contextlib
import dataclasses
import fcntl
import os
import shutil
import subprocess

import pytest

from support import HOGWILD, REPOSITORY
from support.environment import get_caller_setting, outside_access
from support.host import other_network

KUBELAB = REPOSITORY / "tests" / "kubelab" / "kubelab.sh"
KUBELAB_IMAGE = "hogwild:test"
KUBELAB_UNAVAILABLE = 77


@dataclasses.dataclass
class Cluster:
    """The settings that a test needs to use a Kubernetes cluster."""

    kubeconfig: str  # the text of a self-contained file
    path: str  # a PATH with kubectl
    image: str  # an image of the program under test
    network: str | None  # a network namespace that the pods can reach, if they cannot reach that of the tests

    def reachable_network(self):
        """Returns a context in which the test can open a socket for the pods to connect to."""
        return other_network(self.network) if self.network else contextlib.nullcontext()


def check_output(*command):
    """Runs a command, which must succeed, and returns its output. Skips the test if kubelab cannot run here."""
    result = subprocess.run(command, capture_output=True, text=True, check=False, timeout=600)
    if command[0] == KUBELAB and result.returncode == KUBELAB_UNAVAILABLE:
        pytest.skip(f"KUBECONFIG is not set, and kubelab cannot run: {result.stderr.strip()}")
    assert result.returncode == 0, f"{command}\n{result.stdout}{result.stderr}"
    return result.stdout


def connect(image, settings="", network=None):
    """Returns the cluster that kubectl uses after the shell commands `settings`."""
    script = f'{settings}\necho "$PATH"\nkubectl config view --flatten --minify'
    path, kubeconfig = check_output("sh", "-ec", script).split("\n", 1)
    return Cluster(kubeconfig, path, image, network)


@contextlib.contextmanager
def shared_kubelab():
    """Starts kubelab, and stops it when the last of the parallel test processes is done."""
    with KUBELAB.open() as lock:
        fcntl.flock(lock, fcntl.LOCK_SH)
        settings = check_output(KUBELAB, "up", "2")
        try:
            check_output(KUBELAB, "image", HOGWILD, KUBELAB_IMAGE)
            yield connect(KUBELAB_IMAGE, settings, check_output(KUBELAB, "network").strip())
        finally:
            fcntl.flock(lock, fcntl.LOCK_UN)
            with contextlib.suppress(BlockingIOError):
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                check_output(KUBELAB, "down")


@pytest.fixture(scope="session", autouse=True)
def _outside_access():
    with outside_access():
        yield


@pytest.fixture(scope="session")
def cluster():
    """Yields the cluster in KUBECONFIG, or kubelab if KUBECONFIG is not set."""
    if not os.environ.get("KUBECONFIG"):
        with shared_kubelab() as lab:
            yield lab
        return
    if not shutil.which("kubectl"):
        pytest.skip("kubectl is not installed")
    if not get_caller_setting("IMAGE"):
        pytest.skip("KUBECONFIG is set, but IMAGE is not; see tests/kubelab/README.md")
    yield connect(get_caller_setting("IMAGE"))
