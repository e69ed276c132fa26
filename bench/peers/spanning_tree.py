"""Introduces the nodes of a Vowpal Wabbit cluster to each other.

The Python package has the cluster mode, but not the program `spanning_tree`. That program only tells each node its
place in a binary tree. The weights then travel directly between the nodes, so this substitute does not affect the time.
"""

import contextlib
import socket
import struct
import threading
from collections.abc import Iterator

LOOPBACK = "127.0.0.1"
GREETING = struct.Struct("NNN")  # the id of the job, the number of nodes, and the sender's index
ACCEPTED = struct.pack("i", 1)
NO_PARENT = b"\xff" * 6  # in place of an IPv4 address and a port


def introduce(listener: socket.socket, count: int) -> None:
    """Accept `count` nodes, and arrange them like a binary heap."""
    with contextlib.ExitStack() as connections:
        nodes, addresses = {}, {}
        for _ in range(count):
            node, (address, _) = listener.accept()
            connections.enter_context(node)
            node.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            _, _, index = GREETING.unpack(node.recv(GREETING.size, socket.MSG_WAITALL))
            children = sum(child < count for child in (2 * index + 1, 2 * index + 2))
            node.sendall(ACCEPTED + struct.pack("H", children))
            nodes[index], addresses[index] = node, socket.inet_aton(address)
        endpoints = {index: addresses[index] + node.recv(2, socket.MSG_WAITALL) for index, node in nodes.items()}
        for index, node in nodes.items():
            node.sendall(endpoints[(index - 1) // 2] if index else NO_PARENT)


def serve_jobs(listener: socket.socket, count: int) -> None:
    """Introduce the nodes of one job after another, until the nodes or the listener go away."""
    with contextlib.suppress(OSError, struct.error):
        while True:
            introduce(listener, count)


@contextlib.contextmanager
def serve_spanning_tree(count: int, listener: socket.socket | None = None) -> Iterator[list]:
    """Serve jobs of `count` nodes, by default on the loopback address. Yield the nodes' options, except --node."""
    with listener or socket.create_server((LOOPBACK, 0)) as server:
        threading.Thread(target=serve_jobs, args=(server, count), daemon=True).start()
        address, port = server.getsockname()
        try:
            yield ["--span_server", address, "--span_server_port", port, "--unique_id", 1, "--total", count]
        finally:
            server.shutdown(socket.SHUT_RDWR)  # interrupts accept()
