"""Membership commands, and the detection of failures. tests/membership/swim_sim_test.cpp checks how long it takes."""

import re

from support import IDLE, SIGKILL, hogwild, wait_until


def test_a_killed_member_is_declared_dead_and_only_then_can_be_removed(swarm):
    first, second, victim = swarm.start_idle(3)
    full_id = victim.status()["node"]["id"]
    assert "node-3 is alive" in first.text(f"/v1/members/{full_id}", "DELETE", status=409)
    victim.signal(SIGKILL)
    for node in [first, second]:
        node.await_members(dead=1)
    evidence = "event=member_(suspect|failed) name=node-3 .*(refused|nobody listens|reset)"
    wait_until(lambda: re.search(evidence, first.log + second.log), "the closed port is logged")
    first.text(f"/v1/members/{full_id[:7]}", "DELETE", status=404)  # too few digits
    first.text(f"/v1/members/{full_id[:8]}", "DELETE")
    for node in [first, second]:
        node.await_members(alive=2, suspect=0, dead=0, left=1)
    first.await_log("event=member_left name=node-3 .*removed by hand")
    first.text(f"/v1/members/{full_id}", "DELETE", status=409)
    first.text(f"/v1/members/{'0' * 32}", "DELETE", status=404)


def test_running_nodes_join_and_leave_on_request(swarm):
    first, second = swarm.start("first", *IDLE), swarm.start("second", *IDLE)
    second.text(f"/v1/join?address={first.gossip}", "POST", status=202)
    for node in [first, second]:
        node.await_alive(2)
    second.text("/v1/leave", "POST", status=202)
    second.assert_ends()
    first.await_members(alive=1, suspect=0, dead=0, left=1)
    first.await_log("event=member_left name=second .*reason=")
    assert "member_suspect" not in first.log


def test_the_members_command_prints_a_table(swarm):
    lines = hogwild("members", swarm.start_idle(3)[1].http).stdout.splitlines()
    assert lines[0].split() == ["name", "state", "for", "note", "rtt_ms", "gossip", "http", "id"]
    assert re.search(r"^node-1 +alive +\d+s +[-\d.]+ +127\.0\.0\.1:\d+ +:\d+ ", lines[1])
    assert re.search(r"^node-2 +alive +\d+s +this node ", lines[2])
    assert re.search(r"^node-3 ", lines[3])
    assert lines[5] == "3 members: 3 alive, 0 suspect, 0 dead, 0 left"
    assert re.search(r"^version of all members: \d", lines[6])
    assert max(map(len, lines)) <= 80


def test_a_restarted_node_rejoins_from_its_peers_file_and_a_corrupt_file_is_ignored(swarm):
    state = swarm.directory / "state"
    state.mkdir()
    peers = swarm.write("state/peers", "nonsense\n")
    seed, _ = swarm.start_idle(2)
    joiner = swarm.start("lonely", *IDLE, "--state", state, "--join", seed.gossip)
    joiner.await_log("event=peers_load_failed.*line 1")
    wait_until(lambda: peers.read_text().count("node-") == 2, "both peers are saved")
    for node in [joiner, seed]:
        node.signal(SIGKILL)
        node.end()
    restarted = swarm.start("lonely", *IDLE, "--state", state)
    restarted.await_status(lambda s: s["cluster"]["members"]["alive"] >= 2, "the node has rejoined")
