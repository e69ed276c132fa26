"""Replay attacks: an attacker without the key records encrypted traffic and resends it from any source address."""

import re
import socket
import struct
import threading
import time

import pytest

from support import IDLE, SIGKILL, connect, hogwild, own_network, wait_until

PORT = 22400
VICTIM = ("127.0.0.9", 22499)


class Recorder(threading.Thread):
    """Captures loopback traffic: all UDP datagrams, and the first payload of each TCP connection in each direction."""

    def __init__(self):
        super().__init__(daemon=True)
        self.datagrams = []  # (source port, destination port, payload)
        self.requests = {}  # payload by (source port, destination port)
        self._socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x0800))
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 << 20)
        self._socket.settimeout(0.2)
        self._is_running = True
        self.start()

    def run(self):
        while self._is_running:
            try:
                packet, (_, _, kind, *_) = self._socket.recvfrom(1 << 16)
            except TimeoutError:
                continue
            if kind == socket.PACKET_OUTGOING:
                continue  # loopback delivers the same packet again as incoming
            inner = packet[(packet[0] & 15) * 4 :]
            ports = struct.unpack("!HH", inner[:4])
            if packet[9] == socket.IPPROTO_UDP:
                self.datagrams.append((*ports, inner[8:]))
            elif packet[9] == socket.IPPROTO_TCP and (payload := inner[(inner[12] >> 4) * 4 :]):
                self.requests.setdefault(ports, payload)

    def stop(self):
        self._is_running = False
        self.join()
        self._socket.close()


def send_spoofed(source, port, payload):
    """Sends a UDP datagram to a loopback `port`, with the spoofed (address, port) `source`."""
    udp = struct.pack("!HHHH", source[1], port, 8 + len(payload), 0) + payload
    ip_header = struct.pack(
        "!BBHHHBBH4s4s",
        0x45,
        0,
        20 + len(udp),
        0,
        0,
        64,
        socket.IPPROTO_UDP,
        0,
        socket.inet_aton(source[0]),
        socket.inet_aton("127.0.0.1"),
    )
    with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW) as raw_socket:
        raw_socket.sendto(ip_header + udp, ("127.0.0.1", 0))


def send_request(request, port):
    """Sends `request` over TCP, and returns the complete response."""
    with connect(f"127.0.0.1:{port}") as connection:
        connection.sendall(request)
        connection.shutdown(socket.SHUT_WR)
        return connection.makefile("rb").read()


@pytest.fixture
def recorder(swarm):
    """Yields a Recorder in a network of its own, so that it sees no other traffic."""
    swarm.enter(own_network())
    recorder = Recorder()
    yield recorder
    recorder.stop()


def start_with_key(swarm, name, port, *arguments):
    key = swarm.directory / "key"
    if not key.exists():
        hogwild("keygen", "--add-to", key)
    return swarm.start(name, *IDLE, "--gossip", f"127.0.0.1:{port}", "--key-file", key, *arguments)


def start_encrypted_cluster(swarm, count=3):
    first = start_with_key(swarm, "n0", PORT)
    nodes = [first, *(start_with_key(swarm, f"n{i}", PORT + i, "--join", first.gossip) for i in range(1, count))]
    for node in nodes:
        node.await_alive(count)
    return nodes


def recorded_gossip(recorder):
    """Returns the recorded datagrams between members, as (source port, destination port, payload)."""
    return [datagram for datagram in recorder.datagrams if {*datagram[:2]} <= {PORT, PORT + 1, PORT + 2}]


def await_gossip(recorder):
    wait_until(lambda: len(recorded_gossip(recorder)) >= 16, "several probes and their responses are recorded")


def test_no_member_responds_to_a_replayed_datagram(swarm, recorder):
    start_encrypted_cluster(swarm)
    await_gossip(recorder)
    recorded = recorded_gossip(recorder)
    assert len(recorded) > 3
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as victim:
        victim.bind(VICTIM)
        victim.settimeout(0.5)
        for source, _, payload in recorded:
            for other in {PORT, PORT + 1, PORT + 2} - {source}:
                send_spoofed(VICTIM, other, payload)
        with pytest.raises(TimeoutError):
            victim.recv(2048)


def test_the_response_to_a_replayed_request_is_no_longer_than_the_request(swarm, recorder):
    start_encrypted_cluster(swarm)
    members = [PORT, PORT + 1, PORT + 2]
    recorded = [request for (_, port), request in list(recorder.requests.items()) if port in members]
    assert len(recorded) > 3
    for request in recorded:
        for port in members:
            assert len(send_request(request, port)) <= len(request), request


def test_replayed_messages_do_not_keep_a_restarted_node_from_joining(swarm, recorder):
    old = start_encrypted_cluster(swarm, 2)[1]
    await_gossip(recorder)
    old.signal(SIGKILL)
    old.end()
    recorded = [payload for source, _, payload in recorded_gossip(recorder) if source == PORT + 1]
    assert len(recorded) > 3
    # Hold the old address without responding, so that only replayed messages come from it.
    with socket.socket() as stream, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as datagrams:
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        stream.bind(("127.0.0.1", PORT + 1))
        stream.listen(50)
        datagrams.bind(("127.0.0.1", PORT + 1))
        is_over = threading.Event()

        def replay():
            while not is_over.is_set():
                for payload in recorded:
                    send_spoofed(("127.0.0.1", PORT + 1), PORT + 9, payload)
                time.sleep(0.002)

        attacker = threading.Thread(target=replay)
        attacker.start()
        try:
            new = start_with_key(swarm, "n1", PORT + 9, "--join", f"127.0.0.1:{PORT}")
            new.await_alive(2)
            time.sleep(2)
        finally:
            is_over.set()
            attacker.join()
    assert new.status()["cluster"]["members"]["alive"] == 2, new.log


def test_replayed_messages_of_earlier_processes_cause_no_false_failures(swarm, recorder):
    start_encrypted_cluster(swarm)
    await_gossip(recorder)
    swarm.kill_nodes()
    recorded = recorded_gossip(recorder)
    assert len(recorded) > 3
    nodes = start_encrypted_cluster(swarm)
    for source, _, payload in recorded:
        for other in {PORT, PORT + 1, PORT + 2} - {source}:
            send_spoofed(("127.0.0.1", source), other, payload)
        time.sleep(0.02)
    time.sleep(1)
    for node in nodes:
        assert node.status()["cluster"]["members"]["alive"] == 3
        assert not re.search("event=member_(failed|suspect)", node.log)
