"""Membership commands, and how quickly members detect failures."""

import pytest

from support import IDLE, SIGKILL, SwarmTest, hogwild, wait_until


class Membership(SwarmTest):
    @pytest.mark.timing
    def test_a_killed_member_is_quickly_declared_dead_and_only_then_can_be_removed(self):
        first, second, victim = self.start_idle(3)
        full_id = victim.status()["node"]["id"]
        self.assertIn("node-3 is alive", first.text(f"/v1/members/{full_id}", "DELETE", status=409))
        victim.signal(SIGKILL)
        for node in [first, second]:
            node.await_members(dead=1, limit=5)
        self.assertRegex(
            first.log + second.log, "event=member_(suspect|failed) name=node-3 .*(refused|nobody listens|reset)"
        )
        first.text(f"/v1/members/{full_id[:7]}", "DELETE", status=404)  # too few digits
        first.text(f"/v1/members/{full_id[:8]}", "DELETE")
        for node in [first, second]:
            node.await_members(alive=2, suspect=0, dead=0, left=1, limit=5)
        first.await_log("event=member_left name=node-3 .*removed by hand")
        first.text(f"/v1/members/{full_id}", "DELETE", status=409)
        first.text(f"/v1/members/{'0' * 32}", "DELETE", status=404)

    @pytest.mark.timing
    def test_running_nodes_join_and_leave_on_request(self):
        first, second = self.start("first", *IDLE), self.start("second", *IDLE)
        second.text(f"/v1/join?address={first.gossip}", "POST", status=202)
        for node in [first, second]:
            node.await_alive(2)
        second.text("/v1/leave", "POST", status=202)
        second.assert_ends()
        first.await_members(alive=1, suspect=0, dead=0, left=1, limit=5)
        first.await_log("event=member_left name=second .*evidence=")
        self.assertNotIn("member_suspect", first.log)

    def test_the_members_command_prints_a_table(self):
        lines = hogwild("members", self.start_idle(3)[1].http).stdout.splitlines()
        self.assertEqual(lines[0].split(), ["name", "state", "for", "note", "rtt_ms", "gossip", "http", "id"])
        self.assertRegex(lines[1], r"^node-1 +alive +\d+s +[-\d.]+ +127\.0\.0\.1:\d+ +:\d+ ")
        self.assertRegex(lines[2], r"^node-2 +alive +\d+s +this node ")
        self.assertRegex(lines[3], r"^node-3 ")
        self.assertEqual(lines[5], "3 members: 3 alive, 0 suspect, 0 dead, 0 left")
        self.assertRegex(lines[6], r"^version of all members: \d")
        self.assertLessEqual(max(map(len, lines)), 80)

    def test_a_restarted_node_rejoins_from_its_peers_file_and_a_corrupt_file_is_ignored(self):
        state = self.directory / "state"
        state.mkdir()
        peers = self.write("state/peers", "nonsense\n")
        seed, _ = self.start_idle(2)
        joiner = self.start("lonely", *IDLE, "--state", state, "--join", seed.gossip)
        joiner.await_log("event=peers_forgotten.*line 1")
        wait_until(lambda: peers.read_text().count("node-") == 2, "both peers are saved")
        for node in [joiner, seed]:
            node.signal(SIGKILL)
            node.end()
        restarted = self.start("lonely", *IDLE, "--state", state)
        restarted.await_status(lambda s: s["cluster"]["members"]["alive"] >= 2, "the node has rejoined", limit=10)
