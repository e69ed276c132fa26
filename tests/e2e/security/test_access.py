"""What a node with a cluster key exposes to unauthenticated peers and to local users."""

import base64
import hmac
import os
import pathlib
import random
import re
import socket
import struct

import pytest

from support import (
    DATA,
    IDLE,
    NOBODY,
    REPOSITORY,
    SIGHUP,
    SIGTERM,
    clean_environment,
    connect,
    hogwild,
    needs_root,
    shell,
    wait_until,
)

VERSION = int(re.search(r"kProtocolVersion = (\d+)", (REPOSITORY / "daemon" / "os" / "version.hpp").read_text())[1])
HEADERS = [b"", b"hw\x63\x01", *(b"hw" + bytes([VERSION, channel]) for channel in [1, 2, 3, 0x81, 0x82])]


def list_bound_ports(pid):
    """Returns the set of (protocol, port) on which a process listens. Needs root if the process has a key."""
    inodes = re.findall(r"socket:\[(\d+)\]", shell(f"ls -l /proc/{pid}/fd || :"))
    bound = set()
    for protocol, listening in [("tcp", "0A"), ("tcp6", "0A"), ("udp", "07"), ("udp6", "07")]:
        for line in pathlib.Path(f"/proc/{pid}/net/{protocol}").read_text().splitlines()[1:]:
            fields = line.split()
            if fields[9] in inodes and fields[3] == listening:
                bound.add((protocol[:3], int(fields[1].rsplit(":", 1)[1], 16)))
    return bound


def derive_root_key(key):
    """Returns the root key that the program derives from a line of the key file."""
    return hmac.digest(b"hogwild cluster key", base64.b64decode(key), "sha256")


def derive_encryption_keys(key, members):
    """Returns the first encryption key of each member and socket. See daemon/core/secure_channel.hpp."""
    cluster = clean_environment()["HOGWILD_CLUSTER"].encode()
    return [
        hmac.digest(
            derive_root_key(key), struct.pack("<BBIQ", VERSION, socket_number, 0, member) + cluster + b"\x01", "sha256"
        )
        for socket_number in range(3)
        for member in members
    ]


def find_secrets_in_memory(pid, secrets):
    """Returns the `secrets` that occur in the writable memory of a process."""
    found = set()
    with open(f"/proc/{pid}/maps", encoding="ascii") as maps, open(f"/proc/{pid}/mem", "rb", 0) as memory:
        for line in maps:
            region, permissions, *_ = line.split()
            if not permissions.startswith("rw"):
                continue
            begin, end = (int(bound, 16) for bound in region.split("-"))
            memory.seek(begin)
            content = memory.read(end - begin)
            found |= {secret for secret in secrets if secret in content}
    return sorted(found)


def key_lines(swarm):
    return [line for line in (swarm.directory / "key").read_text().splitlines() if line and not line.startswith("#")]


def start_with_key(swarm, name, *arguments):
    key = swarm.directory / "key"
    if not key.exists():
        hogwild("keygen", "--add-to", key)
    return swarm.start(name, *arguments, "--key-file", key)


def test_no_response_to_an_unauthenticated_request_is_longer_than_the_request(swarm):
    node = start_with_key(swarm, "node", *IDLE)
    rng = random.Random(7)
    for size in [0, 1, 4, 15, 16, 17, 24, 40, 64, 1400]:
        for header in HEADERS:
            request = (header + rng.randbytes(size))[:size]
            with connect(node.gossip) as connection:
                connection.sendall(struct.pack("<I", size) + request)
                connection.shutdown(socket.SHUT_WR)
                assert len(connection.makefile("rb").read()) <= 4 + size, request


@pytest.mark.system
@needs_root
def test_an_unauthenticated_datagram_gets_no_response(swarm):
    node = start_with_key(swarm, "node", *IDLE)
    rng = random.Random(7)
    ports = [port for protocol, port in list_bound_ports(node.process.pid) if protocol == "udp"]
    assert len(ports) == 1
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.settimeout(0.3)
        for port in ports:
            for header in HEADERS:
                probe.sendto(header + rng.randbytes(100), ("127.0.0.1", port))
        with pytest.raises(TimeoutError):
            probe.recv(2048)


@pytest.mark.parametrize("has_key", [False, pytest.param(True, marks=[pytest.mark.system, needs_root])])
def test_only_the_documented_ports_are_open(swarm, has_key):
    node = start_with_key(swarm, "node", *IDLE) if has_key else swarm.start("node", *IDLE)
    ports = list_bound_ports(node.process.pid)
    gossip, http = (int(address.rsplit(":", 1)[1]) for address in [node.gossip, node.http])
    assert {("tcp", gossip), ("udp", gossip), ("tcp", http)} == ports


# Only root can read the environment of a process that has a key.
@pytest.mark.parametrize("proc_file", ["cmdline", pytest.param("environ", marks=[pytest.mark.system, needs_root])])
def test_secrets_appear_in_no_log_response_or_file(swarm, proc_file):
    token = swarm.write("token", "bWFueSBzZWNyZXRz\n")
    node = start_with_key(
        swarm, "node", *DATA, "--epochs", 1, "--http-token-file", token, "--log-level", 3, "--on-finish", "serve"
    )
    node.await_finished()
    key = key_lines(swarm)[0]
    places = {"log": node.log, "stdout": node.stdout}
    for path in [
        "/",
        "/v1/status",
        "/v1/members",
        "/v1/config",
        "/v1/logs?level=3",
        "/metrics",
        "/v1/report",
        "/v1/training/timeline",
    ]:
        places[path] = node.request(path)[2]
    places[proc_file] = pathlib.Path(f"/proc/{node.process.pid}/{proc_file}").read_text(errors="replace")
    wait_until(lambda: node.json("/v1/report")["complete"], "all files are written")
    for path in node.out.iterdir():
        places[path.name] = path.read_text(errors="replace")
    for place, text in places.items():
        for secret in [key, "bWFueSBzZWNyZXRz"]:
            assert secret not in text, place


@pytest.mark.system
@needs_root
def test_a_process_with_a_key_is_not_dumpable(swarm):
    # The kernel makes root the owner of /proc/PID/mem of a process that is not dumpable.
    key = swarm.write("nobody.key", hogwild("keygen").stdout)
    os.chown(key, NOBODY, NOBODY)
    program = swarm.as_nobody()
    nodes = [swarm.start("node", *IDLE, *more, program=program) for more in [["--key-file", key], []]]
    assert [os.stat(f"/proc/{node.process.pid}/mem").st_uid for node in nodes] == [0, NOBODY]


@pytest.mark.system
@needs_root
def test_retired_keys_are_erased_from_memory(swarm):
    first = start_with_key(swarm, "first", *IDLE)
    leaver = start_with_key(swarm, "gone", *IDLE, "--join", first.gossip)
    second = start_with_key(swarm, "second", *IDLE, "--join", first.gossip)
    second.await_alive(3)
    members = [int(member["id"][16:], 16) for member in first.json("/v1/members")["members"]]
    leaver.signal(SIGTERM)
    leaver.end()
    old = key_lines(swarm)[0]
    for count, step in enumerate(["--add-to", "--promote-in", "--retire-in"], 1):
        hogwild("keygen", step, swarm.directory / "key")
        for node in [first, second]:
            node.signal(SIGHUP)
            wait_until(
                lambda target=node, loaded=count: target.log.count("event=keys_loaded") >= loaded, "keys are loaded"
            )
    new = key_lines(swarm)[0]
    wait_until(
        lambda: find_secrets_in_memory(first.process.pid, derive_encryption_keys(new, members)),
        "the new key is in use",
    )
    retired = [old.encode(), base64.b64decode(old), derive_root_key(old), *derive_encryption_keys(old, members)]
    assert find_secrets_in_memory(first.process.pid, retired) == []
