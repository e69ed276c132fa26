"""Connects network namespaces like machines on one switch. Needs root and iproute2."""

import collections
import contextlib
import fcntl
import json
import os
import secrets
import select
import shutil
import socket
import struct
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from .processes import Command, RunError, run

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000  # from linux/if_tun.h
DESTINATION = slice(16, 20)  # the address in an IPv4 header
TUNNEL_MTU = 9000  # jumbo frames, because Python forwards each packet
TUNNEL_QUEUE_PACKETS = 20_000
IDLE_SECONDS = 0.1

# The token bucket of a limited link. Its burst holds one offloaded TCP segment of 64 KiB. A host makes its senders
# wait, which a long queue imitates, whereas a switch drops packets.
LINK_BURST, HOST_QUEUE, SWITCH_QUEUE = "80kb", 32 << 20, 2 << 20
MAX_QUEUE_SECONDS = 1.5  # shortens the queues of a very slow link

# A prefix that holds a command to the host's limit for socket buffers, which root could exceed with CAP_NET_ADMIN.
WITHOUT_NET_ADMIN = "setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin"


class Host(NamedTuple):
    """A network namespace with one link. It reaches only the other hosts of its switch."""

    namespace: str
    address: str
    switch: str | None = None  # the namespace of its bridge, whose port to this host is `port`
    port: str | None = None

    @property
    def prefix(self) -> Command:
        """The prefix that runs a command on this host. `ip netns exec` would hide the control groups."""
        return ["nsenter", f"--net=/run/netns/{self.namespace}"]

    def listen(self) -> socket.socket:
        """Return a TCP socket that listens on a free port of this host."""

        def create_server() -> socket.socket:
            with open(f"/run/netns/{self.namespace}") as namespace:
                os.setns(namespace, os.CLONE_NEWNET)
            return socket.create_server((self.address, 0))

        with ThreadPoolExecutor(1) as thread:  # Only this thread enters the namespace, and its socket stays there.
            return thread.submit(create_server).result()

    def count_bytes(self) -> int:
        """Return the sum of the bytes that the host has sent and received."""
        (link,) = json.loads(configure(self.namespace, "ip -json -stats link show eth0"))
        return link["stats64"]["tx"]["bytes"] + link["stats64"]["rx"]["bytes"]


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


def limit_link(host: Host, bits_per_second: float) -> None:
    """Limit both directions of the link between a host and its bridge."""
    bucket = f"root tbf rate {bits_per_second:.0f}bit burst {LINK_BURST}"
    queues = (min(limit, round(bits_per_second / 8 * MAX_QUEUE_SECONDS)) for limit in (HOST_QUEUE, SWITCH_QUEUE))
    for namespace, link, queue in zip((host.namespace, host.switch), ("eth0", host.port), queues):
        configure(namespace, f"tc qdisc replace dev {link} {bucket} limit {queue}")


@contextlib.contextmanager
def connect_by_bridge(hosts: list[Host], bits_per_second: float | None) -> Iterator[list[Host]]:
    """Give each host a link `eth0` to a bridge, with an optional limit. Yield the hosts with their ports."""
    with create_namespace() as switch:
        configure(switch, "ip link add bridge0 up type bridge")
        hosts = [host._replace(switch=switch, port=f"port{index}") for index, host in enumerate(hosts)]
        for host in hosts:
            link = f"{host.port} up master bridge0 type veth peer name eth0 netns {host.namespace}"
            configure(switch, f"ip link add {link}")
            if bits_per_second:
                limit_link(host, bits_per_second)
        yield hosts


@contextlib.contextmanager
def open_tunnel(host: Host) -> Iterator[int]:
    """Give a host a link `eth0`, and yield the file descriptor that reads and writes its IP packets."""
    with open("/dev/net/tun", "r+b", buffering=0) as device:
        name = f"hogwild{secrets.token_hex(4)}"
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
        limits = "mtu", TUNNEL_MTU, "txqueuelen", TUNNEL_QUEUE_PACKETS
        run(["ip", "link", "set", name, "netns", host.namespace, "name", "eth0", *limits])
        yield device.fileno()


def forward_packets(tunnels: dict[bytes, int], delay_seconds: float, stop: threading.Event) -> None:
    """Write each packet to the tunnel of its destination address, `delay_seconds` after it was sent."""
    pending = collections.deque()  # the due time, the tunnel and the packet
    while not stop.is_set():
        timeout = max(0, pending[0][0] - time.monotonic()) if pending else IDLE_SECONDS
        for source in select.select(tunnels.values(), [], [], timeout)[0]:
            packet = os.read(source, TUNNEL_MTU)
            if packet[DESTINATION] in tunnels:
                pending.append((time.monotonic() + delay_seconds, tunnels[packet[DESTINATION]], packet))
        while pending and pending[0][0] <= time.monotonic():
            os.write(*pending.popleft()[1:])


@contextlib.contextmanager
def connect_with_delay(hosts: list[Host], round_trip_ms: int) -> Iterator[None]:
    """Give each host a link `eth0` to a thread that delays its packets. Unlike tc-netem, this works on every kernel."""
    with contextlib.ExitStack() as resources:
        tunnels = {socket.inet_aton(host.address): resources.enter_context(open_tunnel(host)) for host in hosts}
        stop = threading.Event()
        forwarder = threading.Thread(target=forward_packets, args=(tunnels, round_trip_ms / 2000, stop))
        forwarder.start()
        resources.callback(forwarder.join)
        resources.callback(stop.set)
        yield


@contextlib.contextmanager
def create_hosts(count: int, round_trip_ms: int = 0, bits_per_second: float | None = None) -> Iterator[list[Host]]:
    """Yield hosts on a switch of their own, which can either delay each round trip or limit each link."""
    assert not (round_trip_ms and bits_per_second)
    with contextlib.ExitStack() as resources:
        hosts = [Host(resources.enter_context(create_namespace()), f"10.78.0.{index + 1}") for index in range(count)]
        if round_trip_ms:
            resources.enter_context(connect_with_delay(hosts, round_trip_ms))
        else:
            hosts = resources.enter_context(connect_by_bridge(hosts, bits_per_second))
        for host in hosts:
            configure(host.namespace, f"ip address add {host.address}/24 dev eth0")
            configure(host.namespace, "ip link set eth0 up")
            configure(host.namespace, "ip link set lo up")
        yield hosts
