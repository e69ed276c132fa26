"""Introduces the nodes of a Vowpal Wabbit cluster to each other.

The Python package has the cluster mode, but not the program `spanning_tree`. That program only tells each node its
place in a binary tree. The weights then travel directly between the nodes, so this substitute does not affect the time.
"""

import contextlib
import socket
import struct
import threading
from collections.abc import Iterator

ADDRESS = "127.0.0.1"
GREETING = struct.Struct("NNN")  # the id of the job, the number of nodes, and the sender's index
ACCEPTED = struct.pack("i", 1)
NO_PARENT = b"\xff" * 6  # in place of an IPv4 address and a port


def introduce(listener: socket.socket, count: int) -> None:
    """Accept `count` nodes, and arrange them like a binary heap. Give up if the nodes or the listener go away."""
    with contextlib.suppress(OSError, struct.error), contextlib.ExitStack() as connections:
        nodes = {}
        for _ in range(count):
            node = connections.enter_context(listener.accept()[0])
            node.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            _, _, index = GREETING.unpack(node.recv(GREETING.size, socket.MSG_WAITALL))
            children = sum(child < count for child in (2 * index + 1, 2 * index + 2))
            node.sendall(ACCEPTED + struct.pack("H", children))
            nodes[index] = node
        ports = {index: node.recv(2, socket.MSG_WAITALL) for index, node in nodes.items()}
        for index, node in nodes.items():
            node.sendall(socket.inet_aton(ADDRESS) + ports[(index - 1) // 2] if index else NO_PARENT)


@contextlib.contextmanager
def serve_spanning_tree(count: int) -> Iterator[list]:
    """Serve one job of `count` nodes. Yield the options that each node needs besides --node."""
    with socket.create_server((ADDRESS, 0)) as listener:
        threading.Thread(target=introduce, args=(listener, count), daemon=True).start()
        port = listener.getsockname()[1]
        try:
            yield ["--span_server", ADDRESS, "--span_server_port", port, "--unique_id", 1, "--total", count]
        finally:
            listener.shutdown(socket.SHUT_RDWR)  # interrupts accept()
