"""Asynchronous runs end with the same model on all nodes, with and without failures."""

import gzip
import json
import os
import pathlib
import re

import pytest

from support import (
    DATA,
    ENDLESS,
    FILES,
    IDLE,
    SGD,
    SIGINT,
    SIGKILL,
    SIGTERM,
    TEST,
    THREADED_DATA,
    TRAIN,
    synthetic_rows,
)

EPOCH = 20000  # the number of rows in TRAIN


@pytest.mark.parametrize(
    "arguments", [(*SGD, "--epochs", 100), (*SGD, "--epochs", 1, "--rate", 20000)], ids=["free", "limited"]
)
def test_workers_get_rows_without_waiting_for_the_next_broadcast(swarm, arguments):
    # Workers finish their queued rows within a millisecond. If only a broadcast refilled the queue, this took days.
    swarm.assert_same_result([swarm.start("node", *DATA, "--broadcast-interval", "1h", *arguments)])


def test_four_nodes_with_several_threads_end_with_the_same_model_and_each_writes_all_files(swarm):
    nodes = swarm.start_swarm(4, *SGD, "--loss", "hinge", "--epochs", 5, "--threads", 3, data=THREADED_DATA)
    report = swarm.assert_same_result(nodes)
    assert report["result"]["updates"] >= 5 * 64000
    assert report["result"]["stop_reason"] == "epochs"
    assert {node["name"] for node in report["nodes"]} == {node.name for node in nodes}
    assert [report["settings"][name] for name in ["epochs", "max-time", "bias", "lambda"]] == [5, None, True, 1.56e-5]
    assert re.search("event=training_started threads=2 ", (nodes[0].out / "all_logs.txt").read_text())
    for node in nodes:
        assert sorted(os.listdir(node.out)) == FILES
        validation, training = (
            (node.out / f"{name}.csv").read_text().splitlines() for name in ["val_stats", "train_stats"]
        )
        assert [validation[0], training[0]] == [
            "t_seconds,updates,loss,accuracy,exact_passes",
            "t_seconds,updates,loss,accuracy,batch,exact_passes",
        ]
        assert {"run", "settings", "result", "nodes", "members", "links"} <= set(node.report())
        result = node.report()["result"]
        last_accuracy = float(validation[-1].split(",")[3])
        assert last_accuracy == pytest.approx(result["test_accuracy"], abs=5e-7)
        assert not re.search(b"[\r\x1b]", pathlib.Path(f"{node.out}.log").read_bytes()), (
            "the log file contains terminal control codes"
        )
        assert node.digest() in (node.out / "report.html").read_text()


def test_a_tiny_time_limit_still_trains_and_an_unknown_rmse_is_not_logged_as_zero(swarm):
    node = swarm.start("node-1", "--train", TRAIN, "--loss", "squared", *SGD, "--max-time", "1ms", "--rate", 1000)
    node.assert_ends(0, "event=result train_rmse=")
    assert "test_rmse" not in node.log
    assert node.report()["result"]["updates"] > 0


def test_an_idle_member_trains_nothing_and_writes_nothing(swarm):
    trainer, idle = swarm.start_together([*DATA, *SGD, "--epochs", 3], IDLE)
    swarm.assert_same_result([trainer])
    idle.assert_ends()
    assert not idle.out.exists()


def test_the_update_limit_stops_a_run_whose_broadcast_interval_exceeds_the_look_ahead(swarm):
    nodes = swarm.start_swarm(2, *SGD, "--updates", 60000, "--broadcast-interval", "100000i")
    result = swarm.assert_same_result(nodes)["result"]
    assert result["stop_reason"] == "updates"
    assert result["updates"] >= 60000


def test_nodes_with_text_compressed_text_and_a_row_file_train_together(swarm):
    plain = swarm.write("t.svm", synthetic_rows(2000, "test"))
    compressed = swarm.write("t.svm.gz", gzip.compress(plain.read_bytes()))
    formats = [(plain, compressed), (compressed, TEST), (TEST, plain)]
    swarm.assert_same_result(
        swarm.start_together(*(["--train", train, "--test", test, *SGD, "--epochs", 3] for train, test in formats))
    )


def test_every_node_logs_joins_departures_and_deaths_at_the_default_level(swarm):
    *survivors, victim = swarm.start_swarm(3, *ENDLESS)
    victim.await_training()
    visitor = swarm.start("visitor", "--join", victim.gossip)
    for node in survivors:
        node.await_alive(4)

    visitor.process.terminate()
    for node in survivors:
        node.await_members(left=1)
    victim.signal(SIGKILL)
    for node in survivors:
        node.await_members(dead=1)
    survivors[0].stop_run()

    for node in survivors:
        node.assert_ends()
        log = (node.out / "filtered_logs.txt").read_text()
        assert "level=info event=member_joined name=visitor" in log
        assert "level=warn event=member_failed name=node-3" in log
        assert re.findall(r"level=info event=member_left name=(\S+)", log) == ["visitor"]


def test_the_filtered_log_follows_the_log_level_and_the_full_log_has_everything(swarm):
    nodes = swarm.start_swarm(2, *SGD, "--loss", "hinge", "--epochs", 2, "--log-level", 0)
    swarm.assert_same_result(nodes)
    assert "event=evaluation" not in (nodes[0].out / "filtered_logs.txt").read_text()
    full_log = (nodes[0].out / "all_logs.txt").read_text()
    assert "event=evaluation" in full_log
    assert "event=member_joined" in full_log
    # Each evaluation reports the update rate since the previous evaluation.
    points = [
        [float(re.search(rf" {name}=(\S+)", line)[1]) for name in ["t_seconds", "updates", "updates_per_second"]]
        for line in full_log.splitlines()
        if "event=evaluation" in line
    ]
    for (t, updates, _), (next_t, next_updates, rate) in zip([[0, 0, 0], *points], points):
        assert rate * (next_t - t) == pytest.approx(next_updates - updates, abs=1)
    metrics = re.search("event=result_metrics .*", full_log)[0]
    assert "roc_auc=0." in metrics
    assert "log_loss" not in metrics  # a hinge model has no probabilities


def test_each_json_log_line_is_an_object(swarm):
    node = swarm.launch("node", "--train", TRAIN, *SGD, "--epochs", 1, "--log-format", "json", "--log-level", 3)
    node.assert_ends()
    assert "result" in [json.loads(line)["event"] for line in node.log.splitlines()]


def test_a_run_survives_the_loss_of_half_its_nodes_including_the_first(swarm):
    first, *survivors, last = swarm.start_swarm(4, *ENDLESS, "--threads", 3, data=THREADED_DATA)
    for node in swarm.nodes:
        node.await_alive(4)
        node.await_own_updates()
    for node in [first, last]:
        node.signal(SIGKILL)
    for node in survivors:
        node.await_members(alive=2, dead=2)
    survivors[0].await_updates(EPOCH)
    survivors[0].stop_run()
    report = swarm.assert_same_result(survivors)
    assert report["result"]["outcome"] == "complete"
    states = {node["name"]: node["state"] for node in report["nodes"]}
    assert [states["node-1"], states["node-4"]] == ["dead", "dead"]


@pytest.mark.extended
def test_signalled_nodes_leave_without_a_model_and_the_others_end_with_the_same_model(swarm):
    nodes = swarm.start_swarm(4, *ENDLESS, "--threads", 3, data=THREADED_DATA)
    for node in nodes:
        node.await_alive(4)
        node.await_own_updates()
    for node, number in zip(nodes[2:], [SIGTERM, SIGINT]):
        node.signal(number)
        node.assert_ends(128 + number)
        assert node.report()["node"]["state"] == "left"
        assert not (node.out / "model.bin").exists()
    for node in nodes[:2]:
        node.await_members(left=2)
    nodes[0].await_updates(EPOCH)
    nodes[0].stop_run()
    swarm.assert_same_result(nodes[:2])


def test_a_joiner_with_conflicting_options_a_duplicate_name_or_another_cluster_name_is_refused(swarm):
    first = swarm.start("first", *DATA, *ENDLESS, "--lambda", 1e-4)
    first.await_training()
    swarm.launch("other", "--join", first.gossip, "--lambda", 0.25).assert_ends(4, "0.25 here and 1e-04")
    swarm.launch("first", "--join", first.gossip).assert_ends(4)
    for seed in [first.gossip, "127.0.0.1:9"]:
        swarm.launch(
            "stranger", "--train", TRAIN, "--cluster", "other", "--join", seed, "--join-timeout", "1s"
        ).assert_ends(4)
    first.await_updates(EPOCH // 2)
    first.stop_run()
    swarm.assert_same_result([first])
