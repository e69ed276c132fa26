"""Nothing from outside a run changes or ends it: neither another run, nor a node with other options or data."""

import pytest

from support import DATA, ENDLESS, SGD, SIGKILL, synthetic_rows

JOIN_TIMEOUT_SECONDS = 10  # a node must join within this time, also on a busy machine
JOIN_TIMEOUT = ("--join-timeout", f"{JOIN_TIMEOUT_SECONDS}s")


@pytest.mark.extended
def test_an_unrelated_run_on_the_port_of_a_dead_member_does_not_end_the_run(swarm):
    survivor, dead = swarm.start_swarm(2, *ENDLESS)
    run = survivor.await_training()["run"]["id"]
    dead.signal(SIGKILL)
    dead.end()
    # The stranger trains much faster, so its run would win if the two were the same job.
    rows = swarm.write("other.svm", synthetic_rows(3000))
    stranger = swarm.start(
        "stranger", "--train", rows, *SGD, "--max-time", "10m", "--rate", 50000, "--gossip", dead.gossip
    )
    stranger.await_training()
    survivor.text("/v1/join", "POST", body=f'{{"address": "{stranger.gossip}"}}', status=202)
    for node in [survivor, stranger]:
        node.await_log("event=run_ignored")
    survivor.stop_run()
    assert swarm.assert_same_result([survivor], accuracy=None)["run"]["id"] == run
    assert stranger.status()["node"]["state"] == "training"


def test_the_options_of_a_refused_node_do_not_apply(swarm):
    first = swarm.start("first", *DATA, "--expect", 2, "--epochs", 2)
    refused = swarm.launch("refused", *DATA, "--epochs", 3, "--lambda", 0.5, "--join", first.gossip)
    refused.assert_ends(4, "--epochs is 3 here and 2 on first")
    second = swarm.start("second", *DATA, "--join", first.gossip)
    assert swarm.assert_same_result([first, second])["result"]["epochs"] < 2.5


@pytest.mark.slow
def test_the_join_timeout_does_not_end_the_survivor_of_a_run(swarm):
    first = swarm.start("first", *DATA, *ENDLESS)
    second = swarm.start("second", *DATA, "--join", first.gossip, *JOIN_TIMEOUT, "--rate", 2000)
    second.await_own_updates()
    first.signal(SIGKILL)
    alone_since = second.await_alive(1)["node"]["uptime_seconds"]
    end = max(alone_since, JOIN_TIMEOUT_SECONDS) + 2  # The node checks the timeout every second.
    second.await_status(lambda s: s["node"]["uptime_seconds"] > end, "the timeout has passed")


@pytest.mark.slow
def test_the_join_timeout_limits_the_wait_for_expected_nodes(swarm):
    first = swarm.start("first", *DATA, "--expect", 3)
    second = swarm.launch("second", *DATA, "--join", first.gossip, *JOIN_TIMEOUT)
    second.assert_ends(4, r"nodes_missing .*1 more node \(2 of 3")
