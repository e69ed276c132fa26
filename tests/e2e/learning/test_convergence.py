"""Convergence of the learner on one machine and on a cluster, with class weights and with initial models."""

import pathlib

import pytest

from support import (
    DATA,
    SGD,
    TEST,
    TRAIN,
    hogwild,
    make_row_file,
    synthetic_rows,
    trained,
)

REPEATABLE = ["--seed", 1, "--threads", 1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bias", "objectives"), [("--bias", [0.2615, 0.2602, 0.2600]), ("--bias=false", [0.2618, 0.2605, 0.2603])]
)
@pytest.mark.parametrize(("threads", "tries", "margin"), [(1, 1, 1), (2, 3, 1.0005)])
def test_objective_and_error_are_near_the_optimum_on_the_built_in_data(bias, objectives, threads, tries, margin):
    # At lambda 1e-4 the optimum is 0.25955 with an intercept and 0.25986 without (LIBLINEAR -s 3, -B 1 and -B -1).
    data = [
        "--train",
        make_row_file("synth:rcv1?part=train", "rcv1.hwd"),
        "--test",
        make_row_file("synth:rcv1?part=test", "rcv1.test.hwd"),
        "--loss",
        "hinge",
    ]
    # On a busy machine, two workers see each other's updates later, so they get three attempts.
    for epochs, objective in enumerate(objectives, start=1):
        for _ in range(tries):
            report = trained(*data, "--lambda", 1e-4, bias, *SGD, "--epochs", epochs, "--threads", threads, "--seed", 1)
            if report["result"]["objective"] <= margin * objective:
                break
        assert report["result"]["updates"] == epochs * 200_000
        assert report["result"]["objective"] <= margin * objective
        assert 1 - report["result"]["test_accuracy"] <= 0.0566


def test_the_report_has_the_documented_fields_and_predict_reproduces_its_accuracy(swarm):
    model = swarm.directory / "m"
    report = trained(TRAIN, "--test", "synth:rcv1", *SGD, "--epochs", 3, "--threads", 1, "--model", model)
    assert {"nonzeros", "threads"} < set(report["train"])
    assert {"reading_seconds", "elapsed_seconds", "test_loss", "objective", "epochs"} < set(report["result"])
    assert report["result"]["updates"] == 60000
    assert report["result"]["test_accuracy"] > 0.9
    predicted = hogwild("predict", "--model", model, "--data", "synth:rcv1")
    assert predicted.stdout.count("\n") == 23149
    assert f"accuracy  {100 * report['result']['test_accuracy']:.2f} %" in predicted.stderr


def test_every_instruction_set_reaches_the_same_objective():
    if not {"avx2", "fma"} <= set(pathlib.Path("/proc/cpuinfo").read_text().split()):
        pytest.skip("this CPU has only the portable instruction set")
    objectives = []
    for path in ["portable", "avx2"]:
        report = trained(TRAIN, *SGD, "--epochs", 3, *REPEATABLE, "--instructions", path)
        assert report["train"]["instructions"] == path
        objectives.append(report["result"]["objective"])
    assert max(objectives) - min(objectives) < 1e-5


def test_a_file_sorted_by_label_trains_as_well_as_a_shuffled_file(swarm):
    rows = synthetic_rows(20000)
    mixed, by_label = (
        trained(swarm.write("rows.svm", lines), "--test", TEST, *SGD, "--epochs", 1, *REPEATABLE)
        for lines in [rows, sorted(rows, key=lambda line: line[0])]
    )
    assert by_label["result"]["objective"] < 1.01 * mixed["result"]["objective"]
    assert by_label["result"]["test_accuracy"] > mixed["result"]["test_accuracy"] - 0.003


@pytest.mark.parametrize(
    ("mode", "flags"),
    [
        ("sync", ["--loss", "squared-hinge", "--class-weight", "-1=3", "--lambda", 1e-3]),
        ("async", ["--loss", "logistic", "--class-weight", "balanced", "--lambda", 0, "--l1", 3e-4]),
    ],
)
def test_two_nodes_reach_the_same_objective_as_one(swarm, mode, flags):
    alone = trained(*DATA, *SGD, "--epochs", 4, *REPEATABLE, *flags)
    nodes = swarm.start_swarm(2, *SGD, "--epochs", 4, "--mode", mode, *flags)
    result = swarm.assert_same_result(nodes)["result"]
    assert result["objective"] / alone["result"]["objective"] == pytest.approx(1, abs=0.05)
    # Subtract the header line and the intercept.
    assert result["nonzero_weights"] == len(nodes[0].export("weights.csv").read_text().splitlines()) - 2
    if "--l1" in flags:
        assert result["nonzero_weights"] < alone["run"]["features"] // 2


def test_class_weights_move_errors_to_the_other_class():
    def positives(*weights):
        return sum(
            row[1]
            for row in trained(*DATA, *SGD, "--epochs", 2, "--seed", 1, *weights)["result"]["metrics"]["confusion"]
        )

    assert positives("--class-weight", "1=5") > 1.05 * positives()


def test_a_fractional_epoch_does_not_overflow_the_queue_of_rows(swarm):
    rows = swarm.write("rows.svm", "1 1:1\n0 2:1\n" * 500_000)
    assert trained(rows, "--solver", "sgd", "--epochs", 1.5)["result"]["updates"] == 1_500_000
