"""TCP links between the driver and its tasks, for engines that have no built-in communication channel.

A frame is a length of 4 bytes, a random nonce, and a pickle that is encrypted with AES-GCM. The key is made for one
fit, and reaches the tasks together with their code. Nothing is unpickled before it has been authenticated.
"""

import contextlib
import os
import pickle
import queue
import select
import socket
import struct
import threading
from dataclasses import dataclass

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from .messages import Close, Command, Report

_POLL_INTERVAL_S = 0.1
_CONNECT_TIMEOUT_S = 30
_LENGTH = struct.Struct("<I")
_NONCE_BYTES = 12
# A task's first frame is a heartbeat. The limit keeps a stranger from making the driver allocate much memory.
_MAX_FIRST_FRAME_BYTES = 4096


@dataclass(frozen=True)
class Endpoint:
    """The address of the driver, and the key of its fit."""

    host: str
    port: int
    key: bytes


class _Connection:
    """Sends and receives encrypted objects. Any thread may send, and one thread may receive."""

    def __init__(self, stream: socket.socket, key: bytes) -> None:
        stream.settimeout(None)
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.stream = stream
        self._cipher = AESGCM(key)
        self._send_lock = threading.Lock()

    def send(self, message: object) -> None:
        """Send a message, or drop it if the connection is broken."""
        nonce = os.urandom(_NONCE_BYTES)
        frame = nonce + self._cipher.encrypt(nonce, pickle.dumps(message), None)
        with self._send_lock, contextlib.suppress(OSError):
            self.stream.sendall(_LENGTH.pack(len(frame)) + frame)

    def receive(self, max_bytes: int = 2**32) -> object | None:
        """Wait for the next message. Return None if the connection has ended, or the peer does not have the key."""
        try:
            (length,) = _LENGTH.unpack(self._read(_LENGTH.size))
            if not _NONCE_BYTES < length <= max_bytes:
                return None
            frame = self._read(length)
            content = self._cipher.decrypt(frame[:_NONCE_BYTES], frame[_NONCE_BYTES:], None)
        except OSError, InvalidTag:
            return None
        return pickle.loads(content)

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self.stream.shutdown(socket.SHUT_RDWR)  # wakes the threads that use the socket
        self.stream.close()

    def _read(self, count: int) -> bytes:
        content = bytearray()
        while len(content) < count:
            chunk = self.stream.recv(min(count - len(content), 1 << 20))
            if not chunk:
                raise ConnectionResetError
            content += chunk
        return bytes(content)


class SocketTaskLink:
    """A task's connection to a `SocketDriverLink`.

    Attributes
    ----------
    host : str
        The address of the network interface that leads to the driver.
    """

    def __init__(self, endpoint: Endpoint) -> None:
        try:
            stream = socket.create_connection((endpoint.host, endpoint.port), _CONNECT_TIMEOUT_S)
        except OSError as error:
            raise ConnectionError(
                f"cannot reach the driver at {endpoint.host}:{endpoint.port} ({error}); "
                "the workers must be able to connect to any port of the driver"
            ) from None
        self._connection = _Connection(stream, endpoint.key)
        self.host = stream.getsockname()[0]

    def send(self, report: Report) -> None:
        self._connection.send(report)

    def receive(self) -> list[Command]:
        poller = select.poll()
        poller.register(self._connection.stream, select.POLLIN)
        if not poller.poll(1000 * _POLL_INTERVAL_S):
            return []
        return [self._connection.receive() or Close()]

    def close(self) -> None:
        self._connection.close()


class SocketDriverLink:
    """Accepts the connections of tasks on a free port.

    Parameters
    ----------
    host : str
        The name or address by which the tasks reach this machine.
    bind_host : str
        The address to listen on.

    Attributes
    ----------
    endpoint : Endpoint
        What a task needs to connect.
    """

    def __init__(self, host: str, bind_host: str) -> None:
        family, *_, address = socket.getaddrinfo(bind_host, 0, type=socket.SOCK_STREAM)[0]
        self._listener = socket.create_server(address, family=family, backlog=socket.SOMAXCONN)
        self.endpoint = Endpoint(host, self._listener.getsockname()[1], AESGCM.generate_key(256))
        self._reports: queue.SimpleQueue[Report] = queue.SimpleQueue()
        self._connections: list[_Connection] = []
        self._outboxes: dict[str, queue.SimpleQueue[Command | None]] = {}
        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self._acceptor.start()

    def send(self, task: str, command: Command) -> None:
        self._outboxes[task].put(command)

    def receive(self) -> list[Report]:
        reports = []
        with contextlib.suppress(queue.Empty):
            reports.append(self._reports.get(timeout=_POLL_INTERVAL_S))
            while True:
                reports.append(self._reports.get_nowait())
        return reports

    def close(self) -> None:
        """Close all connections, which ends the tasks."""
        self._listener.shutdown(socket.SHUT_RDWR)
        self._acceptor.join()
        self._listener.close()
        for connection in self._connections:
            connection.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):  # close() ends the loop
            while True:
                connection = _Connection(self._listener.accept()[0], self.endpoint.key)
                self._connections.append(connection)
                threading.Thread(target=self._read_reports, args=[connection], daemon=True).start()

    def _read_reports(self, connection: _Connection) -> None:
        """Register the task behind a new connection, and queue its reports until the connection ends."""
        report = connection.receive(_MAX_FIRST_FRAME_BYTES)
        if not isinstance(report, Report) or report.task in self._outboxes:  # a stranger, or a replayed frame
            connection.close()
            return

        # A frozen worker blocks its socket, so each task gets a thread that writes to it.
        self._outboxes[report.task] = outbox = queue.SimpleQueue()
        threading.Thread(target=self._write_commands, args=[connection, outbox], daemon=True).start()

        while isinstance(report, Report):
            self._reports.put(report)
            report = connection.receive()
        outbox.put(None)  # ends the writer thread

    @staticmethod
    def _write_commands(connection: _Connection, outbox: queue.SimpleQueue) -> None:
        while (command := outbox.get()) is not None:
            connection.send(command)
