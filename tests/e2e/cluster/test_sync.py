"""Synchronous runs end with the same model on all nodes, even if the coordinator dies."""

import re
import time

import pytest

from support import DATA, ENDLESS, SGD, SIGKILL, THREADED_DATA, trained, wait_until


def start_sync(swarm, count, *arguments, data=DATA):
    return swarm.start_swarm(count, "--mode", "sync", *arguments, data=data)


def await_round(node, number):
    # Rounds are also counted during bootstrap, but those rounds have no contributors.
    return node.await_status(
        lambda s: (
            (s["training"]["round"] or 0) >= number and s["cluster"]["coordinator"] and s["rounds"]["contributors"]
        ),
        f"round {number}",
    )


def test_status_members_logs_and_metrics_show_the_rounds_and_their_coordinator(swarm):
    nodes = start_sync(swarm, 4, *ENDLESS)
    await_round(nodes[1], 5)
    status = nodes[1].await_status(
        lambda s: s["rounds"]["members"] == 4 and s["rounds"]["waiting"] is None, "all nodes take part in the rounds"
    )
    assert status["cluster"]["mode"] == "sync"
    assert status["cluster"]["coordinator"]["since"]
    assert "coordinator" in nodes[1].request("/v1/status?format=text")[2]
    coordinators = [each["name"] for each in nodes[1].json("/v1/members")["members"] if "coordinator" in each["roles"]]
    assert coordinators == [status["cluster"]["coordinator"]["name"]]
    lines = nodes[1].json("/v1/logs?level=3&limit=10000")["lines"]
    assert {(line["level"], line["verbosity"]) for line in lines if " event=round " in line["text"]} == {("debug", 3)}
    metrics = [node.request("/metrics")[2] for node in nodes]
    assert sum("hogwild_coordinator 1\n" in text for text in metrics) == 1
    assert 'hogwild_sync_rounds_total{outcome="complete"}' in metrics[0]


@pytest.mark.extended
def test_four_nodes_with_several_threads_agree_and_match_the_accuracy_of_a_single_process(swarm):
    nodes = start_sync(swarm, 4, *SGD, "--epochs", 5, "--threads", 3, data=THREADED_DATA)
    accuracy = swarm.assert_same_result(nodes)["result"]["test_accuracy"]
    for node in nodes:
        assert "event=coordinator " in (node.out / "all_logs.txt").read_text()
    assert accuracy == pytest.approx(
        trained(*THREADED_DATA, *SGD, "--epochs", 5, "--threads", 1)["result"]["test_accuracy"], abs=0.01
    )


def test_log_level_3_shows_who_sends_what_to_whom_in_a_round(swarm):
    nodes = start_sync(swarm, 2, *ENDLESS, "--log-level", 3)
    name = await_round(nodes[0], 5)["cluster"]["coordinator"]["name"]
    member, coordinator = sorted(nodes, key=lambda node: node.name == name)
    member.await_log(f"event=sent kind=delta peer={coordinator.name} ")
    coordinator.await_log(f"event=received kind=delta peer={member.name} ")
    steps = [
        (member, rf"event=sent kind=report peer={coordinator.name} round=(\d+) "),
        (coordinator, rf"event=received kind=report peer={member.name} round=(\d+) "),
        (coordinator, rf"event=sent kind=commit peer={member.name} round=(\d+) "),
        (member, rf"event=received kind=commit peer={coordinator.name} round=(\d+) "),
        (member, r"event=round number=(\d+) contributors=2"),
    ]
    wait_until(
        lambda: set.intersection(*(set(re.findall(step, node.log)) for node, step in steps)),
        "all steps of one round are logged",
    )
    assert "kind=unknown" not in member.log


def test_equal_seeds_give_identical_models(swarm):
    options = ["--seed", 7, "--broadcast-interval", "700i", *SGD, "--epochs", 2]
    first, second = start_sync(swarm, 3, *options), start_sync(swarm, 3, *options)
    swarm.assert_same_result(first)
    swarm.assert_same_result(second)
    assert first[0].digest() == second[0].digest()
    assert (first[0].out / "model.bin").read_bytes() == (second[0].out / "model.bin").read_bytes()


def test_a_run_survives_two_coordinator_failures_and_admits_a_joiner_without_data(swarm):
    nodes = start_sync(swarm, 4, *ENDLESS, "--threads", 3, data=THREADED_DATA)
    for node in nodes:
        node.await_own_updates()
    status = await_round(nodes[0], 20)
    for _ in range(2):
        killed = status["cluster"]["coordinator"]
        (coordinator,) = (node for node in nodes if node.name == killed["name"])
        coordinator.signal(SIGKILL)
        nodes.remove(coordinator)
        status = nodes[0].await_status(
            lambda s, term=killed["term"]: (s["cluster"]["coordinator"] or killed)["term"] > term, "a new term"
        )
        status = await_round(nodes[0], status["training"]["round"] + 1)
    nodes.append(swarm.start("late", "--join", nodes[0].gossip))
    nodes[-1].await_status(
        lambda s: s["rounds"] and s["rounds"]["member"] and s["training"]["epoch"] > 1,
        "the joiner is in the roster",
    )
    nodes[-1].stop_run()
    swarm.assert_same_result(nodes)


@pytest.mark.extended
def test_a_finished_node_does_not_wait_for_nodes_that_have_exited(swarm):
    sync = [*DATA, "--mode", "sync", *SGD, "--epochs", 1]
    nodes = swarm.start_together([*sync, "--on-finish", "serve"], sync, sync)
    swarm.assert_same_result(nodes[1:])
    time.sleep(2)  # longer than the round timeout
    assert nodes[0].await_finished()["node"]["waiting_for"] is None
