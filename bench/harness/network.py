"""Connects network namespaces by a bridge, like machines on one switch. Needs root and iproute2."""

import contextlib
import json
import re
import secrets
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from .processes import Command, RunError, run


class Host(NamedTuple):
    """A network namespace with one link. It reaches only the other hosts of its switch."""

    namespace: str
    address: str

    @property
    def prefix(self) -> Command:
        """The prefix that runs a command on this host. `ip netns exec` would hide the control groups."""
        return ["nsenter", f"--net=/run/netns/{self.namespace}"]

    def count_bytes(self) -> int:
        """Return the sum of the bytes that the host has sent and received."""
        (link,) = json.loads(configure(self.namespace, "ip -json -stats link show eth0"))
        return link["stats64"]["tx"]["bytes"] + link["stats64"]["rx"]["bytes"]


def count_received_bytes(pid: int) -> int | None:
    """Return the bytes that the host of a process has received, or None if the process is exiting. Cheap to poll."""
    try:
        match = re.search(r"\beth0: *(\d+)", Path(f"/proc/{pid}/net/dev").read_text())
    except OSError:
        return None
    return int(match[1]) if match else None


def configure(namespace: str, command: str) -> str:
    """Run a command of iproute2 in a namespace, and return its output."""
    tool, *arguments = command.split()
    return run([tool, "-netns", namespace, *arguments]).stdout


@contextlib.contextmanager
def create_namespace() -> Iterator[str]:
    if not shutil.which("ip"):
        raise RunError("ip is not installed; on Debian, run apt-get install iproute2")
    name = f"hogwild-bench-{secrets.token_hex(4)}"
    run(["ip", "netns", "add", name])
    try:
        yield name
    finally:
        run(["ip", "netns", "delete", name])


@contextlib.contextmanager
def create_hosts(count: int, megabits: int | None = None) -> Iterator[list[Host]]:
    """Yield hosts on a switch of their own. Each link carries at most `megabits` per second in each direction."""
    with contextlib.ExitStack() as namespaces:
        switch = namespaces.enter_context(create_namespace())
        configure(switch, "ip link add bridge0 up type bridge")
        hosts = [Host(namespaces.enter_context(create_namespace()), f"10.78.0.{index + 1}") for index in range(count)]
        for index, host in enumerate(hosts):
            port = f"port{index}"
            configure(switch, f"ip link add {port} up master bridge0 type veth peer name eth0 netns {host.namespace}")
            configure(host.namespace, f"ip address add {host.address}/24 dev eth0")
            configure(host.namespace, "ip link set eth0 up")
            configure(host.namespace, "ip link set lo up")
            if megabits:
                queue = f"root tbf rate {megabits}mbit burst 128kb latency 50ms"
                configure(host.namespace, f"tc qdisc add dev eth0 {queue}")
                configure(switch, f"tc qdisc add dev {port} {queue}")
        yield hosts
