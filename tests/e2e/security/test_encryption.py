"""Encrypted clusters: joining with the right or wrong key, and key rotation during a run."""

import os
import re
import socket
import ssl
import struct
import subprocess

import pytest

from support import ENDLESS, IDLE, SIGHUP, connect, hogwild, wait_until


def new_key():
    """Generates a key, and returns (the line for the key file, the key id)."""
    return re.fullmatch(r"# .*key ([0-9a-f]{4}).*\n([A-Za-z0-9+/]{43}=)\n", hogwild("keygen").stdout).group(2, 1)


def key_file(swarm, name, *keys):
    return swarm.write(f"{name}.key", "# a cluster's key\n" + "\n".join(keys) + "\n")


def start_two(swarm, key):
    """Starts two idle members, each with its own file that contains `key`."""
    nodes = swarm.start_together(*([*IDLE, "--key-file", key_file(swarm, name, key)] for name in ["first", "second"]))
    for node in nodes:
        node.await_alive(2)
    return nodes


def keys_seen(node):
    """Returns {name: key ids} of the live members, as `node` sees them."""
    return {member["name"]: member["keys"] for member in node.json("/v1/members?state=alive")["members"]}


def test_an_encrypted_run_on_a_lossy_network_ends_with_the_same_model(swarm):
    key, key_id = new_key()
    nodes = swarm.start_swarm(
        4, "--key-file", key_file(swarm, "all", key), *ENDLESS, "--fault", "drop=0.3,dup=0.1,reorder=0.1,seed=5"
    )
    nodes[0].await_log(f"key_id={key_id}")
    expected = {node.name: [key_id] for node in nodes}
    wait_until(lambda: keys_seen(nodes[3]) == expected, "all members are alive and have the key")
    nodes[0].await_status(lambda s: s["network"]["datagrams_rejected_total"] > 0, "duplicates are dropped")
    nodes[0].await_status(lambda s: s["network"]["datagrams_repaired_total"] > 0, "a lost datagram is repaired")
    assert 'hogwild_messages_refused_total{reason="forged"} 0\n' in nodes[0].request("/metrics")[2]
    nodes[0].await_status(lambda s: (s["training"]["epoch"] or 0) > 1, "an epoch is done")
    nodes[0].stop_run()
    swarm.assert_same_result(nodes)


@pytest.mark.slow
def test_keys_rotate_during_a_run_without_any_member_being_suspected(swarm):
    old, old_id = new_key()
    file = key_file(swarm, "all", old)
    nodes = swarm.start_swarm(3, *ENDLESS, "--log-level", 2, "--key-file", file)
    nodes[0].await_training()
    # The first key in the list encrypts. Nodes also notice a changed file without a signal.
    for step, is_old, signalled in [
        ("--add-to", [True, False], []),
        ("--promote-in", [False, True], nodes),
        ("--retire-in", [False], nodes),
    ]:
        ids = re.search(r"decrypts with (.*)", hogwild("keygen", step, file).stdout)[1].split(", ")
        assert [each == old_id for each in ids] == is_old
        for node in signalled:
            node.signal(SIGHUP)
        expected = {node.name: ids for node in nodes}
        wait_until(lambda wanted=expected: all(keys_seen(node) == wanted for node in nodes), f"all see {ids}")
    # This node has no data, and joins through a node other than the first.
    nodes.append(swarm.start("late", "--key-file", file, "--join", nodes[1].gossip))
    nodes[-1].await_own_updates()
    nodes[-1].stop_run()
    swarm.assert_same_result(nodes, accuracy=0.5)
    assert not re.search("event=(member_suspect|traffic_refused)", "".join(node.log for node in nodes))


def test_a_key_file_replaced_by_a_pipe_is_ignored(swarm):
    key, key_id = new_key()
    first, second = start_two(swarm, key)
    (swarm.directory / "second.key").unlink()
    os.mkfifo(swarm.directory / "second.key", 0o600)
    second.signal(SIGHUP)
    second.await_log("event=keys_reload_failed .*pipe")
    assert keys_seen(first) == {"node-1": [key_id], "node-2": [key_id]}


def test_refused_nodes_exit_with_4_and_log_why_and_members_count_the_refusals(swarm):
    key, other = (["--key-file", key_file(swarm, name, new_key()[0])] for name in ["all", "other"])
    encrypted, plaintext = swarm.start_idle(2, *key), swarm.start_idle(2, "--insecure")
    cases = [
        (encrypted, other, "other_key", "does not have the key"),
        (encrypted, ["--insecure"], "not_encrypted", "this node has none"),
        (plaintext, other, "encrypted", "has no key"),
        (encrypted, [*key, "--cluster", "other"], "other_cluster", "another cluster; set --cluster"),
    ]
    outsiders = [swarm.start(reason, *IDLE, *flags, "--join", members[0].gossip) for members, flags, reason, _ in cases]
    impatient = [
        swarm.launch(f"impatient-{reason}", *IDLE, *flags, "--join", members[0].gossip, "--join-timeout", "1s")
        for members, flags, reason, _ in cases
    ]
    refusals = wait_until(lambda: outsiders[0].json("/v1/members")["refused_by"], "the refusal is reported")
    assert [refusals[0]["gossip"], refusals[0]["reason"]] == [encrypted[0].gossip, "other_key"]
    assert "refuse messages from this one" in outsiders[0].text("/v1/members?format=text")
    metrics = outsiders[0].text("/metrics")
    assert re.search(r'hogwild_messages_refused_by_peers_total\{reason="other_key"\} [1-9]', metrics)
    assert "\nhogwild_messages_encryption_failed_total 0\n" in metrics
    for outsider, (members, _, reason, message) in zip(outsiders, cases):
        outsider.await_log(f"event=refused_by_peer .*reason={reason}")
        outsider.await_log(f"event=join_failed .*{message}")
        members[0].await_log(f"reason={reason}")
        assert re.search(rf'hogwild_messages_refused_total{{reason="{reason}"}} [1-9]', members[0].text("/metrics"))
    for node in impatient:
        node.assert_ends(4)
    for member in encrypted + plaintext:
        member.await_members(alive=2, suspect=0, dead=0, left=0, limit=0)


def test_hints_about_another_protocol_version_are_rate_limited(swarm):
    node = swarm.start("node", *IDLE)
    responses = []
    message = b"hw\x63\x01" + bytes(4) + struct.pack("<Q", 77) + bytes(60)
    while b"" not in responses:
        assert len(responses) < 200, "every request got a hint"
        with connect(node.gossip) as connection:
            connection.sendall(struct.pack("<I", len(message)) + message)
            responses.append(connection.recv(64))
    hint = responses[0]
    assert set(responses) == {hint, b""}
    assert (hint[:6], hint[7:]) == (
        struct.pack("<I", 16) + b"hw",
        b"\x03" + struct.pack("<I", 2) + struct.pack("<Q", 77),
    )


def test_a_seed_with_a_certificate_in_place_of_the_key_is_not_trusted(swarm):
    pem = swarm.directory / "impostor.pem"
    request = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=hogwild".split()
    subprocess.run([*request, "-keyout", pem, "-out", pem], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(pem)
    with socket.create_server(("127.0.0.1", 0)) as seed:
        key = key_file(swarm, "node", new_key()[0])
        swarm.start("node", *IDLE, "--key-file", key, "--join", f"127.0.0.1:{seed.getsockname()[1]}")
        with seed.accept()[0] as connection:
            connection.recv(30, socket.MSG_WAITALL)  # the greeting
            connection.sendall(bytes(4))
            with pytest.raises(ssl.SSLError, match="UNKNOWN_CA"):
                tls.wrap_socket(connection, server_side=True)


def test_a_member_that_missed_a_key_rotation_reports_it_and_recovers(swarm):
    (old, _), (new, _) = new_key(), new_key()
    first, second = start_two(swarm, old)
    key_file(swarm, "first", new)
    first.signal(SIGHUP)
    wait_until(lambda: second.json("/v1/members")["refused_by"], "the second node is refused")
    key_file(swarm, "second", new, old)
    second.signal(SIGHUP)
    wait_until(lambda: not second.json("/v1/members")["refused_by"], "the second node is accepted again")
    second.await_alive(2)
    first.await_alive(2)
