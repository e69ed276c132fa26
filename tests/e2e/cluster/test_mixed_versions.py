"""Nodes that report different versions: another release number is accepted, and another protocol version is refused.

The second binary is the same source with another version number. These tests therefore cover the rolling upgrade steps,
but cannot show that messages and checkpoints are compatible with an earlier release.
"""

import pytest

from support import DATA, ENDLESS, HOGWILD, IDLE, SIGTERM

OTHER = HOGWILD.with_name("hogwild-other-version")  # 9.9.9

pytestmark = pytest.mark.skipif(not OTHER.exists(), reason="hogwild-other-version is not built")


def versions(node):
    return {
        member["name"]: member["version"]
        for member in node.json("/v1/members")["members"]
        if member["state"] == "alive"
    }


def test_a_run_continues_through_a_rolling_upgrade(swarm):
    train = [*DATA, *ENDLESS, "--log-level", 2]
    states = [["--state", swarm.directory / f"state-{number}"] for number in range(2)]
    nodes = swarm.start_together(*([*train, *state] for state in states))
    run_id = nodes[0].await_training()["run"]["id"]
    nodes[1].await_updates(2000)
    old = versions(nodes[0])["node-1"]
    assert old != "9.9.9"
    for index, expected in enumerate([{"node-1": "9.9.9", "node-2": old}, {"node-1": "9.9.9", "node-2": "9.9.9"}]):
        nodes[index].signal(SIGTERM)
        nodes[index].assert_ends(143)
        nodes[index] = swarm.start(
            nodes[index].name, *train, *states[index], "--join", nodes[1 - index].gossip, program=[OTHER]
        )
        assert nodes[index].await_own_updates()["run"]["id"] == run_id
        assert versions(nodes[1 - index]) == expected
    nodes[0].stop_run()
    swarm.assert_same_result(nodes, accuracy=0.5)


def test_another_protocol_version_is_refused_and_both_sides_log_it(swarm):
    node = swarm.start("node", *IDLE)
    other = swarm.start("other", *IDLE, "--join", node.gossip, program=[OTHER], env={"E2E_PROTOCOL": "99"})
    other.await_log(r"event=join_failed .*uses protocol version \d+, but this node uses version 99")
    node.await_log("event=traffic_refused .*other_version")
    assert node.status()["cluster"]["members"]["alive"] == 1
    # A separate node, because on a busy machine the timeout may pass before the refusal arrives.
    impatient = [*IDLE, "--join", node.gossip, "--join-timeout", "2s"]
    swarm.launch("impatient", *impatient, program=[OTHER], env={"E2E_PROTOCOL": "99"}).assert_ends(4)


@pytest.mark.parametrize("direction", ["refuses", "is refused"])
def test_a_node_that_met_another_protocol_version_warns_before_it_starts_a_run(swarm, direction):
    train = [*DATA, "--expect", 2, "--epochs", 1]
    protocol = {"program": [OTHER], "env": {"E2E_PROTOCOL": "99"}}
    if direction == "refuses":
        first = swarm.start("first", *train)
        swarm.start("other", *IDLE, "--join", first.gossip, **protocol)
    else:
        seeds = swarm.start("other", *IDLE, **protocol), swarm.start("seed", *IDLE)
        first = swarm.start("first", *train, "--join", ",".join(seed.gossip for seed in seeds))
    first.await_log("event=(traffic_refused|refused_by_peer)")
    swarm.launch("second", "--join", first.gossip)
    first.assert_ends(0, "event=run_restarted .*--state")
