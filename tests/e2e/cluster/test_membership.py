"""What people do about members, and how soon the others notice what happens to one."""

import pytest

from support import IDLE, SIGKILL, SwarmTest, hogwild, wait_until


class Membership(SwarmTest):
    @pytest.mark.timing
    def test_a_killed_member_is_soon_dead_by_its_refused_port_and_only_then_can_be_removed(self):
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
    def test_running_nodes_are_told_to_join_and_to_leave(self):
        first, second = self.start("first", *IDLE), self.start("second", *IDLE)
        second.text(f"/v1/join?address={first.gossip}", "POST", status=202)
        for node in [first, second]:
            node.await_alive(2)
        second.text("/v1/leave", "POST", status=202)
        second.assert_ends()
        first.await_members(alive=1, suspect=0, dead=0, left=1, limit=5)
        first.await_log("event=member_left name=second .*evidence=")
        self.assertNotIn("member_suspect", first.log)

    def test_members_read_well(self):
        lines = hogwild("members", self.start_idle(3)[1].http).stdout.splitlines()
        self.assertEqual(
            lines[0].split(), ["name", "state", "for", "note", "rtt_ms", "gossip", "http", "version", "keys", "id"]
        )
        self.assertRegex(lines[1], r"^node-1 +alive +\d+s +[-\d.]+ +127\.0\.0\.1:\d+ +:\d+ ")
        self.assertRegex(lines[2], r"^node-2 +alive +\d+s +this node ")
        self.assertRegex(lines[3], r"^node-3 ")
        self.assertEqual(lines[5], "3 members: 3 alive, 0 suspect, 0 dead, 0 left")

    def test_a_node_that_starts_again_finds_its_cluster_by_itself_and_survives_a_broken_file(self):
        state = self.directory / "state"
        state.mkdir()
        peers = self.write("state/peers", "nonsense\n")
        seed, _ = self.start_idle(2)
        lonely = self.start("lonely", *IDLE, "--state", state, "--join", seed.gossip)
        lonely.await_log("event=peers_forgotten.*line 1")
        wait_until(lambda: peers.read_text().count("node-") == 2, "both are remembered")
        for node in [lonely, seed]:
            node.signal(SIGKILL)
            node.end()
        again = self.start("lonely", *IDLE, "--state", state)
        again.await_status(lambda s: s["cluster"]["members"]["alive"] >= 2, "found the other", limit=10)
