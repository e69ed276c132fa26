"""Provides simulated hosts. See tests/netlab/netlab."""

import contextlib
import os
import subprocess

import pytest

from support import REPOSITORY, hogwild, shell
from support.host import named_network

NETLAB = REPOSITORY / "tests/netlab/netlab"
NETLAB_UNAVAILABLE = 77


class Lab:
    """Simulated hosts, numbered from 1, whose nodes share a cluster key. `nodes` maps each host to its latest node."""

    def __init__(self, swarm):
        self.nodes = {}
        self._swarm = swarm
        self._name = f"test{os.getpid()}"
        self._key = swarm.write("key", hogwild("keygen").stdout)

    def run(self, command):
        """Runs `netlab COMMAND`, and returns its output."""
        return shell(f"NETLAB_NAME={self._name} {NETLAB} {command}")

    def start(self, host, *arguments, address=None, seed="10.77.0.1"):
        """Starts a node on a host, and returns it. It joins through host 1, whose address is `seed`."""
        gossip = ["--gossip", f"{address or f'10.77.0.{host}'}:7420"]
        join = [] if host == 1 else ["--join", f"{seed}:7420"]
        with self.network(host):
            self.nodes[host] = self._swarm.start(
                f"h{host}", *gossip, *join, "--key-file", self._key, "--log-level", 2, *arguments
            )
        return self.nodes[host]

    @contextlib.contextmanager
    def on(self, host):
        """Moves the test to a host, from where it can send requests to that host's node. Yields the node."""
        with self.network(host):
            yield self.nodes[host]

    def network(self, host):
        """Returns a context that moves the test and the processes that it starts to a host."""
        return named_network(f"netlab-{self._name}-{host}")


@pytest.fixture
def lab(swarm):
    """Yields a Lab without hosts. `lab.run("up 2")` creates two."""
    checked = subprocess.run([NETLAB, "check"], capture_output=True, text=True, check=False)
    if checked.returncode == NETLAB_UNAVAILABLE:
        pytest.skip(checked.stderr.strip())
    lab = Lab(swarm)
    yield lab
    swarm.kill_nodes()
    lab.run("down")
