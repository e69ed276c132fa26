"""Nodes that report different versions: another release number is accepted, and another protocol version is refused.

The second binary is the same source with another version number. These tests therefore cover the rolling upgrade steps,
but cannot show that messages and checkpoints are compatible with an earlier release.
"""

import unittest

from support import DATA, ENDLESS, HOGWILD, IDLE, SIGTERM, SwarmTest

OTHER = HOGWILD.with_name("hogwild-other-version")  # 9.9.9


@unittest.skipUnless(OTHER.exists(), "hogwild-other-version is not built")
class VersionNumbers(SwarmTest):
    def versions(self, node):
        return {
            member["name"]: member["version"]
            for member in node.json("/v1/members")["members"]
            if member["state"] == "alive"
        }

    def test_a_run_continues_through_a_rolling_upgrade(self):
        train = [*DATA, *ENDLESS, "--log-level", 2]
        states = [["--state", self.directory / f"state-{number}"] for number in range(2)]
        nodes = self.start_together(*([*train, *state] for state in states))
        run_id = nodes[0].await_training()["run"]["id"]
        old = self.versions(nodes[0])["node-1"]
        self.assertNotEqual(old, "9.9.9")
        for index, versions in enumerate([{"node-1": "9.9.9", "node-2": old}, {"node-1": "9.9.9", "node-2": "9.9.9"}]):
            nodes[index].signal(SIGTERM)
            nodes[index].assert_ends(143)
            nodes[index] = self.start(
                nodes[index].name, *train, *states[index], "--join", nodes[1 - index].gossip, program=[OTHER]
            )
            self.assertEqual(nodes[index].await_own_updates()["run"]["id"], run_id)
            self.assertEqual(self.versions(nodes[1 - index]), versions)
        nodes[0].stop_run()
        self.assert_same_result(nodes, accuracy=0.5)

    def test_another_protocol_version_is_refused_and_both_sides_log_it(self):
        node = self.start("node", *IDLE)
        other = self.start(
            "other", *IDLE, "--join", node.gossip, "--join-timeout", "2s", program=[OTHER], env={"E2E_PROTOCOL": "99"}
        )
        other.assert_ends(4, r"event=join_fails .*speaks version \d+ of the protocol, this node version 99", limit=20)
        node.await_log("event=traffic_refused .*other_version")
        self.assertEqual(node.status()["cluster"]["members"]["alive"], 1)

    def test_a_node_that_met_another_protocol_version_warns_before_it_starts_a_run(self):
        train = [*DATA, "--expect", 2, "--epochs", 1]
        for direction in ["refuses", "is refused"]:
            with self.subTest(direction):
                protocol = {"program": [OTHER], "env": {"E2E_PROTOCOL": "99"}}
                if direction == "refuses":
                    first = self.start("first", *train)
                    self.start("other", *IDLE, "--join", first.gossip, **protocol)
                else:
                    first = self.start("first", *train, "--join", self.start("other", *IDLE, **protocol).gossip)
                first.await_log("event=(traffic_refused|refused_by_peer)")
                self.start("second", "--join", first.gossip)
                first.assert_ends(0, "event=run_starts_over .*--state")
