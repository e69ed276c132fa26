"""Connected nodes end with one model, and a node warns if the majority may have another model.

tests/sim/agreement_sim_test.cpp covers more splits. These cases add real sockets, signals, logs and exit codes.
"""

import os
from signal import SIGCONT, SIGSTOP

import pytest

from support import SGD, hogwild, synthetic_file, synthetic_rows

WARNING = "its model may differ"


def slow_job(epochs):
    """Returns the options of a job in which one node needs two seconds for each epoch."""
    return ["--train", synthetic_file(2000), *SGD, "--epochs", epochs, "--rate", 1000]


def assert_warnings(majority, others):
    """Checks that only the `others` warn, and that the log, the report and the summary agree."""
    for node in majority + others:
        views = [WARNING in node.log, node.report()["result"]["may_differ"]]
        views.append(WARNING in hogwild("report", node.out).stdout)
        assert views == [node in others] * 3, node.name


def test_nodes_that_sleep_through_the_end_warn(swarm):
    nodes = swarm.start_swarm(5, *slow_job(epochs=12), data=())
    awake, asleep = nodes[:3], nodes[3:]
    for node in asleep:
        node.await_own_updates()
    for node in asleep:
        node.signal(SIGSTOP)
    assert swarm.assert_same_result(awake, accuracy=None)["result"]["lost"] == ["node-4", "node-5"]

    # The sleepers find the ports of the other nodes closed, exactly as if those had crashed.
    for node in asleep:
        node.signal(SIGCONT)
    assert swarm.assert_same_result(asleep, accuracy=None)["result"]["lost"] == ["node-1", "node-2", "node-3"]
    assert asleep[0].digest() != awake[0].digest()
    assert_warnings(awake, asleep)


@pytest.mark.parametrize("action", ["DROP", "REJECT"])
def test_a_split_during_loading_is_reported_on_both_sides(swarm, lab, action):
    lab.run("up 3")
    pipes = []
    for host in [1, 2, 3]:
        path = swarm.directory / f"rows-{host}.svm"
        os.mkfifo(path)
        pipes.append(swarm.enter(open(os.open(path, os.O_RDWR), "w")))  # noqa: SIM115
        lab.start(host, "--train", path, *SGD, "--epochs", 2, "--expect", 3)
    for host in [1, 2, 3]:
        with lab.on(host) as node:
            node.await_alive(3)

    for chain in ["INPUT --in-interface", "OUTPUT --out-interface"]:
        lab.run(f"exec 3 iptables --wait --append {chain} eth0 --jump {action}")
    for pipe in pipes:
        pipe.writelines(synthetic_rows(2000))
        pipe.close()

    *majority, alone = lab.nodes.values()
    assert swarm.assert_same_result(majority, accuracy=None)["result"]["lost"] == ["h3"]
    assert swarm.assert_same_result([alone], accuracy=None)["result"]["lost"] == ["h1", "h2"]
    assert_warnings(majority, [alone])


def test_a_node_that_returns_from_an_outage_accepts_the_finished_result(swarm, lab):
    lab.run("up 3")
    job = ["--train", synthetic_file(2000), *SGD, "--epochs", 20, "--expect", 3, "--on-finish", "serve"]
    nodes = [lab.start(host, *job, "--rate", 1000 if host == 3 else 1500) for host in [1, 2, 3]]
    nodes[2].await_log("training_started")
    lab.run("partition 1,2 3")
    for node in nodes[:2]:
        node.await_log("event=result ")

    # Hold back the result, which needs TCP, until the node has merged the work of both sides.
    rule = "INPUT -p tcp --source-port 7420 -m length --length 700:65535 --jump DROP"
    lab.run(f"exec 3 iptables --wait --append {rule}")
    lab.run("heal")
    with lab.on(3) as node:
        node.await_updates(1.3 * 20 * 2000)
    lab.run(f"exec 3 iptables --wait --delete {rule}")

    digests = set()
    for host in [1, 2, 3]:
        with lab.on(host) as node:
            digests.add(node.await_finished()["result"]["digest"])
    assert len(digests) == 1
    assert WARNING not in nodes[2].log


def test_a_node_with_a_fraction_of_the_updates_reports_an_incomplete_result(swarm, lab):
    lab.run("up 4")
    *others, victim = [lab.start(host, *slow_job(epochs=10), "--expect", 4) for host in [1, 2, 3, 4]]
    victim.await_log("training_started")
    # Heartbeats still arrive, but most deltas and all snapshots are too large.
    lab.run("exec 4 iptables --wait --append INPUT --in-interface eth0 -m length --length 1001:65535 --jump DROP")

    assert swarm.assert_same_result(others, accuracy=None)["result"]["outcome"] == "complete"
    victim.assert_ends(5, "event=result_incomplete")
    result = victim.report()["result"]
    assert (result["outcome"], result["outcome_reason"]) == ("incomplete", "updates_missing")
    assert result["epochs"] < 9
    assert_warnings(others, [victim])
