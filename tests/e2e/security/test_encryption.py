"""Encrypted clusters: joining with the right or wrong key, and key rotation during a run."""

import os
import re
import struct

import pytest

from support import ENDLESS, IDLE, SIGHUP, SwarmTest, connect, hogwild, wait_until


def new_key():
    """Generates a key, and returns (the line for the key file, the key id)."""
    return re.fullmatch(r"# .*key ([0-9a-f]{4}).*\n([A-Za-z0-9+/]{43}=)\n", hogwild("keygen").stdout).group(2, 1)


class Encryption(SwarmTest):
    def key_file(self, name, *keys):
        return self.write(f"{name}.key", "# a cluster's key\n" + "\n".join(keys) + "\n")

    def start_two(self, key):
        """Starts two idle members, each with its own file that contains `key`."""
        nodes = self.start_together(*([*IDLE, "--key-file", self.key_file(name, key)] for name in ["first", "second"]))
        for node in nodes:
            node.await_alive(2)
        return nodes

    def keys_seen(self, node):
        """Returns {name: key ids} of the live members, as `node` sees them."""
        return {member["name"]: member["keys"] for member in node.json("/v1/members?state=alive")["members"]}

    def test_an_encrypted_run_on_a_lossy_network_ends_with_the_same_model(self):
        key, key_id = new_key()
        nodes = self.start_swarm(
            4, "--key-file", self.key_file("all", key), *ENDLESS, "--fault", "drop=0.3,dup=0.1,reorder=0.1,seed=5"
        )
        nodes[0].await_log(f"sealed_with={key_id}")
        nodes[3].await_alive(4)
        self.assertEqual(self.keys_seen(nodes[3]), {f"node-{i}": [key_id] for i in range(1, 5)})
        nodes[0].await_status(lambda s: s["network"]["datagrams_rejected_total"] > 0, "duplicates are dropped")
        nodes[0].await_status(lambda s: s["network"]["datagrams_repaired_total"] > 0, "a lost datagram is repaired")
        self.assertIn('hogwild_messages_refused_total{reason="forged"} 0\n', nodes[0].request("/metrics")[2])
        nodes[0].await_status(lambda s: (s["training"]["epoch"] or 0) > 1, "an epoch is done")
        nodes[0].stop_run()
        self.assert_same_result(nodes)

    @pytest.mark.timing
    def test_keys_rotate_during_a_run_without_any_member_being_suspected(self):
        old, old_id = new_key()
        file = self.key_file("all", old)
        nodes = self.start_swarm(3, *ENDLESS, "--log-level", 2, "--key-file", file)
        nodes[0].await_training()
        # The first key in the list encrypts. Nodes also notice a changed file without a signal.
        for step, is_old, signalled in [
            ("--add-to", [True, False], []),
            ("--promote-in", [False, True], nodes),
            ("--retire-in", [False], nodes),
        ]:
            ids = re.search(r"decrypts with (.*)", hogwild("keygen", step, file).stdout)[1].split(", ")
            self.assertEqual([each == old_id for each in ids], is_old)
            for node in signalled:
                node.signal(SIGHUP)
            expected = {node.name: ids for node in nodes}
            wait_until(
                lambda wanted=expected: all(self.keys_seen(node) == wanted for node in nodes), f"all see {ids}", 20
            )
        # This node has no data, and joins through a node other than the first.
        nodes.append(self.start("late", "--key-file", file, "--join", nodes[1].gossip))
        nodes[-1].await_own_updates()
        nodes[-1].stop_run()
        self.assert_same_result(nodes, accuracy=0.5)
        self.assertNotRegex("".join(node.log for node in nodes), "event=(member_suspect|traffic_refused)")

    @pytest.mark.timing
    def test_a_key_file_replaced_by_a_pipe_is_ignored(self):
        key, key_id = new_key()
        first, second = self.start_two(key)
        (self.directory / "second.key").unlink()
        os.mkfifo(self.directory / "second.key", 0o600)
        second.signal(SIGHUP)
        second.await_log("event=keys_kept .*pipe", limit=2)
        self.assertEqual(self.keys_seen(first), {"node-1": [key_id], "node-2": [key_id]})

    def test_refused_nodes_exit_with_4_and_log_why_and_members_count_the_refusals(self):
        key, other = (["--key-file", self.key_file(name, new_key()[0])] for name in ["all", "other"])
        encrypted, plaintext = self.start_idle(2, *key), self.start_idle(2)
        cases = [
            (encrypted, other, "other_key", "does not have the key"),
            (encrypted, [], "not_sealed", "this node has none"),
            (plaintext, other, "sealed", "has no key"),
            (encrypted, [*key, "--cluster", "other"], "other_cluster", "another cluster, so set --cluster"),
        ]
        outsiders = [
            self.start(reason, *IDLE, *flags, "--join", members[0].gossip, "--join-timeout", "5s")
            for members, flags, reason, _ in cases
        ]
        refusals = wait_until(lambda: outsiders[0].json("/v1/members")["refused_by"], "the refusal is reported")
        self.assertEqual([refusals[0]["gossip"], refusals[0]["reason"]], [encrypted[0].gossip, "other_key"])
        self.assertIn("refuse messages from this one", outsiders[0].text("/v1/members?format=text"))
        metrics = outsiders[0].text("/metrics")
        self.assertRegex(metrics, r'hogwild_messages_refused_by_peers_total\{reason="other_key"\} [1-9]')
        self.assertIn("\nhogwild_messages_unsealable_total 0\n", metrics)
        for outsider, (members, _, reason, message) in zip(outsiders, cases):
            outsider.assert_ends(4, f"event=refused_by_peer .*reason={reason}", limit=20)
            outsider.await_log(f"event=join_fails .*{message}")
            members[0].await_log(f"reason={reason}")
            self.assertRegex(members[0].text("/metrics"), rf'hogwild_messages_refused_total{{reason="{reason}"}} [1-9]')
        for member in encrypted + plaintext:
            member.await_members(alive=2, suspect=0, dead=0, left=0, limit=0)

    def test_hints_about_another_protocol_version_are_rate_limited(self):
        node = self.start("node", *IDLE)
        responses = []
        message = b"hw\x63\x01" + bytes(4) + struct.pack("<Q", 77) + bytes(60)
        for _ in range(60):
            with connect(node.gossip) as connection:
                connection.sendall(struct.pack("<I", len(message)) + message)
                responses.append(connection.recv(64))
        hint = responses[0]
        self.assertEqual(set(responses), {hint, b""})
        self.assertEqual(
            (hint[:6], hint[7:]),
            (struct.pack("<I", 16) + b"hw", b"\x03" + struct.pack("<I", 2) + struct.pack("<Q", 77)),
        )

    def test_a_member_that_missed_a_key_rotation_reports_it_and_recovers(self):
        (old, _), (new, _) = new_key(), new_key()
        first, second = self.start_two(old)
        self.key_file("first", new)
        first.signal(SIGHUP)
        wait_until(lambda: second.json("/v1/members")["refused_by"], "the second node is refused", limit=15)
        self.key_file("second", new, old)
        second.signal(SIGHUP)
        wait_until(lambda: not second.json("/v1/members")["refused_by"], "the second node is accepted again", limit=30)
        second.await_alive(2)
        first.await_alive(2)
