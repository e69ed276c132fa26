"""--shard: each node has its own private rows, and all nodes end with one model trained on all rows."""

import csv
import os
import shutil
import statistics

import pytest

from support import ENDLESS, SGD, SIGKILL, SIGTERM, TEST, synthetic_rows, trained


def shard_rows(number):
    """Returns one of the three shards of 3,000 rows."""
    return synthetic_rows(9000)[3000 * number : 3000 * (number + 1)]


def start_shards(swarm, shards, *arguments):
    """Starts one node for each list of rows in `shards`."""
    return swarm.start_together(
        *(
            ["--shard", "--train", swarm.write(f"part-{number}.svm", rows), "--log-level", 2, *arguments]
            for number, rows in enumerate(shards)
        )
    )


def start_thirds(swarm, count, *arguments):
    return start_shards(swarm, map(shard_rows, range(count)), "--test", TEST, *arguments)


def start_with_state(swarm, number, *arguments):
    """Starts the node of one shard, with a --state directory that a restart finds again."""
    data = ["--shard", "--train", swarm.write(f"part-{number}.svm", shard_rows(number)), "--test", TEST]
    return swarm.start(f"node-{number}", *data, *ENDLESS, "--state", swarm.directory / f"state-{number}", *arguments)


def await_all_shards(*nodes):
    """Waits until each node trains, and knows that all other shards are present."""
    for node in nodes:
        node.await_status(
            lambda s: s["training"]["node_updates_total"] and s["run"]["rows_missing"] == 0, "all shards are training"
        )


@pytest.mark.extended(except_for=["async"])
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_three_shards_train_as_well_as_the_full_data(swarm, mode):
    alone = trained(swarm.write("whole.svm", synthetic_rows(9000)), "--test", TEST, *SGD, "--epochs", 3, "--threads", 1)
    nodes = start_thirds(swarm, 3, *SGD, "--epochs", 3, "--rate", 5000, "--mode", mode)
    report = swarm.assert_same_result(nodes)
    assert [report["run"]["rows"], report["run"]["features"]] == [9000, alone["run"]["features"]]
    assert report["result"]["objective"] == pytest.approx(alone["result"]["objective"], rel=0.1)
    assert abs(report["result"]["test_accuracy"] - alone["result"]["test_accuracy"]) < 0.01
    assert report["result"]["test_loss"] < alone["result"]["test_loss"] * 1.1
    assert "fetching_data" not in "".join(node.log for node in nodes)


@pytest.mark.extended
def test_rows_have_equal_weight_regardless_of_shard_size_and_node_speed(swarm):
    # Each row has a unique feature, whose weight shows how much that row influenced the model.
    rows = [f"{1 if row % 2 else -1} {row + 1}:1\n" for row in range(3000)]
    common = ["--shard", "--loss", "logistic", "--lambda", 1e-7, *SGD, "--epochs", 5]
    nodes = swarm.start_together(
        [*common, "--train", swarm.write("large.svm", rows[:2500]), "--rate", 3000],
        [*common, "--train", swarm.write("small.svm", rows[2500:]), "--rate", 6000],
    )
    swarm.assert_same_result(nodes, accuracy=None)
    weight = dict(csv.reader(nodes[0].export("weights.csv").read_text().splitlines()))
    weights = [abs(float(weight.get(str(row + 1), 0))) for row in range(3000)]
    assert statistics.median(weights[2500:]) == pytest.approx(statistics.median(weights[:2500]), rel=0.1)


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_one_epoch_trains_on_every_row_of_unequal_shards(swarm, mode):
    rows = [f"{1 if row % 2 else -1} {row + 1}:1\n" for row in range(20_000)]
    nodes = start_shards(swarm, [rows[:18_000], rows[18_000:]], *SGD, "--epochs", 1, "--bias=false", "--mode", mode)
    result = swarm.assert_same_result(nodes, accuracy=None)["result"]
    assert result["updates"] == 20_000
    assert result["nonzero_weights"] == 20_000
    assert [shard["epochs"] for shard in result["shards"]] == [1, 1]


def test_a_run_pauses_for_a_lost_shard_and_its_result_names_it(swarm):
    nodes = start_thirds(swarm, 3, *ENDLESS)
    await_all_shards(*nodes)
    nodes.pop().signal(SIGKILL)
    for node in nodes:
        node.await_status(lambda s: s["node"]["waiting_for"] == "a node with the shard of node-3", "the run pauses")
    nodes[0].stop_run()
    result = swarm.assert_same_result(nodes, accuracy=None, code=5)["result"]
    assert [(shard["node"], shard["rows"], shard["absent"]) for shard in result["shards"]] == [
        ("node-1", 3000, False),
        ("node-2", 3000, False),
        ("node-3", 3000, True),
    ]
    assert (result["stop_reason"], result["rows_missing"]) == ("data_missing", 3000)
    assert "shard of node-3" in result["advice"]


def test_a_second_node_with_the_same_shard_is_refused(swarm):
    first, second = start_thirds(swarm, 2, *ENDLESS)
    await_all_shards(first, second)
    twin = swarm.launch("twin", "--shard", "--train", swarm.directory / "part-1.svm", "--join", first.gossip)
    twin.assert_ends(4, "the node node-2 has the same shard")


def test_shards_with_different_ids_may_have_the_same_rows(swarm):
    common = ["--shard", "--train", swarm.write("part.svm", shard_rows(0)), *SGD, "--epochs", 3]
    nodes = swarm.start_together([*common, "--shard-id", 1], [*common, "--shard-id", 2])
    report = swarm.assert_same_result(nodes, accuracy=None)
    assert [shard["rows"] for shard in report["result"]["shards"]] == [3000, 3000]


def test_shards_may_declare_labels(swarm):
    rows = [f"{1 + i % 2} {1 + i % 2}:1 {3 + i % 7}:0.5\n" for i in range(400)]
    nodes = start_shards(swarm, [rows], "--epochs", 1, "--labels", "1,2,3")
    report = swarm.assert_same_result(nodes, accuracy=None)
    assert report["run"]["labels"] == 3


@pytest.mark.parametrize(
    "loss",
    [["--loss", "squared-hinge", "--l1", 1e-5], ["--loss", "logistic", "--lambda", 1e-5]],
    ids=["squared-hinge", "logistic"],
)
def test_every_loss_works_with_shards(swarm, loss):
    report = swarm.assert_same_result(start_thirds(swarm, 2, *SGD, "--epochs", 3, "--rate", 10000, *loss), accuracy=0.9)
    assert report["run"]["rows"] == 6000


def test_a_lost_shard_is_reported_and_a_replacement_must_be_compatible(swarm):
    first, second, third = start_thirds(swarm, 3, *ENDLESS)
    await_all_shards(first, second, third)
    third.signal(SIGKILL)
    assert first.await_status(lambda s: s["run"]["rows_missing"] == 3000, "a shard is missing")["run"]["rows"] == 9000
    first.await_log("event=shard_lost")
    assert "hogwild_rows_missing 3000" in first.text("/metrics")

    # A replacement needs the same rows, and --shard.
    strange = swarm.write("strange.svm", "+1 999999:0.5\n-1 999999:1\n")
    incompatible = swarm.launch("strange", "--shard", "--train", strange, "--join", first.gossip)
    incompatible.assert_ends(4, "the run began without this shard")
    swarm.launch(
        "whole", "--train", swarm.write("whole.svm", synthetic_rows(9000)), "--join", first.gossip
    ).assert_ends(4, "--shard is false here and true in the run")

    again = swarm.start(
        "node-3", "--shard", "--train", swarm.directory / "part-2.svm", *ENDLESS, "--join", second.gossip
    )
    await_all_shards(first, second, again)
    for node in [first, second, again]:
        node.await_status(lambda s: (s["training"]["node_updates_total"] or 0) > 3000, "one pass over the shard")
    first.stop_run()
    result = swarm.assert_same_result([first, second, again])["result"]
    assert [shard["node"] for shard in result["shards"]] == ["node-1", "node-2", "node-3"]
    assert result["rows_missing"] == 0


@pytest.mark.slow
def test_a_resumed_run_waits_for_all_shards(swarm):
    def interrupt(*nodes):
        await_all_shards(*nodes)
        for node in nodes:
            node.signal(SIGTERM)
            node.end()

    first = start_with_state(swarm, 0, "--expect", 2)
    interrupt(first, start_with_state(swarm, 1, "--join", first.gossip))
    first = start_with_state(swarm, 0)
    first.await_log("event=data_missing .*the run is paused")
    interrupt(first, start_with_state(swarm, 1, "--join", first.gossip))

    alone = start_with_state(swarm, 0, "--join-timeout", "1s")
    alone.assert_ends(5)
    advice = alone.report()["result"]["advice"]
    assert "3000 of the 6000 training rows are missing" in advice


@pytest.mark.slow
def test_a_finished_run_returns_its_result_when_the_same_shards_are_back(swarm):
    first = start_with_state(swarm, 0, "--expect", 2)
    second = start_with_state(swarm, 1, "--join", first.gossip)
    await_all_shards(first, second)
    (first.out / "model.bin" / "obstacle").mkdir(parents=True)
    first.stop_run()
    second.assert_ends()
    first.assert_ends(1, "model.bin")
    shutil.rmtree(first.out)
    again = start_with_state(swarm, 0, "--expect", 2)
    start_with_state(swarm, 1, "--join", again.gossip).assert_ends()
    again.assert_ends()
    assert again.report()["result"]["state_digest"] == second.report()["result"]["state_digest"]
    assert "missing" not in (again.report()["result"]["advice"] or "")


def test_a_classification_shard_cannot_join_a_regression_run(swarm):
    (first,) = start_shards(swarm, [[f"{i % 50 / 7} 1:{i % 50}\n" for i in range(400)]], *ENDLESS, "--loss", "squared")
    first.await_training()
    later = swarm.launch(
        "later", "--shard", "--train", swarm.write("later.svm", "1 1:7\n2 1:14\n"), "--join", first.gossip
    )
    later.assert_ends(4, "the run began without this shard")


@pytest.mark.parametrize("has_state", [False, True])
def test_the_node_that_defines_the_job_must_state_the_number_of_shards(swarm, has_state):
    rows, model = swarm.write("part.svm", shard_rows(0)), swarm.directory / "live.bin"
    state = ["--state", swarm.directory / "state"] if has_state else []
    swarm.launch("first", "--shard", rows, "--model", model, *state).assert_ends(2, "--shard requires --expect")
    assert not model.exists()


def test_a_new_job_keeps_the_number_of_shards_of_the_checkpoint(swarm):
    state = ["--state", swarm.directory / "state"]
    shards = [["--shard", swarm.write(f"part-{number}.svm", shard_rows(number))] for number in range(2)]
    swarm.assert_same_result(swarm.start_together([*shards[0], *state], shards[1]), accuracy=None)
    again = swarm.start("again", *shards[0], *state, "--lambda", 0.01)
    again.await_status(lambda s: "1 of 2" in (s["node"]["waiting_for"] or ""), "it waits for the second shard")


def test_the_run_waits_for_a_shard_that_dies_while_it_loads(swarm):
    pipe = swarm.directory / "pipe.svm"
    os.mkfifo(pipe)
    swarm.defer(os.close, os.open(pipe, os.O_RDWR))  # a writer that never writes
    first = swarm.start("first", "--shard", swarm.write("part-0.svm", shard_rows(0)), "--expect", 2)
    dying = swarm.start("dying", "--shard", pipe, "--join", first.gossip)
    first.await_status(lambda s: "dying to" in (s["node"]["waiting_for"] or ""), "it waits for the rows")
    dying.signal(SIGKILL)
    first.await_status(lambda s: "1 of 2" in (s["node"]["waiting_for"] or ""), "it waits for another shard")
    second = swarm.start("second", "--shard", swarm.write("part-1.svm", shard_rows(1)), "--join", first.gossip)
    assert swarm.assert_same_result([first, second], accuracy=None)["run"]["rows"] == 6000
