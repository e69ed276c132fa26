"""A diverged model is written and reported, and the exit code is 1.

tests/sgd/job/divergence_test.cpp tests the thresholds.
"""

import json
import random

import pytest

from support import ANY_PORTS, FILES, SGD, SIGTERM, hogwild, trained

MESSAGE = "training diverged"
# On rows with outliers, steps of the squared loss overshoot. After one epoch, the objective is about 15 times that of
# the zero model.
DIVERGING = ("--loss", "squared", *SGD, "--epochs", 1, "--seed", 1)


def random_rows(count, label, scale=lambda row, column: 1):
    """Returns lines of svmlight text whose labels do not depend on the ten columns."""
    rng = random.Random(1)
    return [
        f"{label(rng)} " + " ".join(f"{j}:{rng.gauss(0, 1) * scale(row, j):.4g}" for j in range(1, 11)) + "\n"
        for row in range(count)
    ]


def random_target(rng):
    return round(rng.gauss(100, 1), 3)


def outlier_scale(row, column):
    return 1000 if row % 301 == 0 and (row + column) % 3 == 0 else 1


@pytest.fixture(scope="module")
def outliers(tmp_path_factory):
    """Returns the path of a file on which training with the options DIVERGING diverges."""
    path = tmp_path_factory.mktemp("divergence") / "rows.svm"
    path.write_text("".join(random_rows(12000, random_target, outlier_scale)))
    return path


def test_train_writes_its_files_and_exits_with_1(swarm, outliers):
    model, report = swarm.directory / "model", swarm.directory / "report.json"
    completed = hogwild("train", outliers, *DIVERGING, "--model", model, "--report", report, code=1)
    assert (completed.stdout + completed.stderr).count(MESSAGE) == 1
    assert json.loads(report.read_text())["result"]["diverged"]
    hogwild("predict", "--model", model, "--data", outliers)
    assert MESSAGE in hogwild("train", outliers, *DIVERGING, "--report", "-", code=1).stderr


def test_a_run_that_starts_from_a_bad_model_has_not_diverged(swarm, outliers):
    model = swarm.directory / "model"
    hogwild("train", outliers, *DIVERGING, "--model", model, code=1)
    report = trained(outliers, "--init", model, "--loss", "huber", "--epochs", 1, "--force")
    assert not report["result"]["diverged"]


def test_training_stops_if_the_sums_overflow(swarm):
    rows = swarm.write("huge.svm", random_rows(12000, random_target, lambda row, _: 1 if row % 301 else 3000))
    assert "values are too large" in hogwild("train", rows, *DIVERGING, "--bias=false", code=1).stderr


@pytest.mark.parametrize("scale", [3000, 1e9])
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_a_node_stops_if_the_sums_overflow(swarm, mode, scale):
    lines = random_rows(12000, random_target, lambda row, _: 1 if row % 301 else scale)
    rows = swarm.write("huge.svm", lines)
    node = swarm.launch(mode, "--train", rows, *DIVERGING, "--bias=false", "--mode", mode)
    node.assert_ends(1, "values are too large")
    assert not (node.out / "model.bin").exists()


def test_all_nodes_and_watch_report_it(swarm, outliers):
    serve = ("--on-finish", "serve")
    nodes = swarm.start_together(["--train", outliers, *DIVERGING, *serve], serve)
    for node in nodes:
        assert hogwild("watch", node.http, code=1).stdout.count(MESSAGE) == 1
        assert node.status()["result"]["diverged"]
    for node in nodes:
        node.signal(SIGTERM)
        node.assert_ends(1, "event=diverged")
        assert sorted(file.name for file in node.out.glob("[!.]*")) == FILES
        assert node.report()["result"]["diverged"]
        assert "<h1>Diverged" in (node.out / "report.html").read_text()
        assert MESSAGE in hogwild("report", node.out).stdout


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_local_reports_divergence_once(swarm, outliers, mode):
    completed = hogwild("local", mode, 3, "--train", outliers, *DIVERGING, "--out", swarm.directory / mode, code=1)
    assert (completed.stdout + completed.stderr).count(MESSAGE) == 1, completed.stdout + completed.stderr
    assert "without a result" not in completed.stdout


def test_shard_and_split_runs_also_report_divergence(swarm, outliers):
    lines = outliers.read_text().splitlines(keepends=True)
    shards = [swarm.write(f"part-{i}.svm", lines[i::2]) for i in range(2)]
    for node in swarm.start_together(*[["--shard", "--train", shard, *DIVERGING] for shard in shards]):
        node.assert_ends(1, "event=diverged")
    for node in swarm.start_swarm(2, "--split", "--train", swarm.directory / "part-*.svm", *DIVERGING, data=()):
        node.assert_ends(1, "event=diverged")


def test_short_runs_exit_with_0_however_bad_their_model_is(swarm):
    rows = swarm.write("rows.svm", random_rows(3000, random_target, outlier_scale))
    for limit in [("--updates", 1), ("--updates", 100), ("--epochs", 0.01), ("--max-time", "1ms")]:
        assert not trained(rows, "--loss", "squared", *limit)["result"]["diverged"]
    short = ("--loss", "squared", *SGD, "--epochs", 0.9, "--seed", 1)
    assert trained(rows, *short)["result"]["objective"] > 2 * 0.5
    hogwild("node", "--train", rows, *short, *ANY_PORTS, "--out", swarm.directory / "out")


@pytest.mark.parametrize(
    ("label", "losses"),
    [
        (lambda rng: rng.choice([-1, 1]), ["hinge", "logistic", "squared-hinge"]),
        (lambda rng: rng.randrange(5), ["hinge", "logistic", "squared-hinge"]),
        (random_target, ["squared", "huber"]),
    ],
    ids=["binary", "multiclass", "regression"],
)
def test_badly_scaled_data_without_signal_exit_with_0(swarm, label, losses):
    rows = swarm.write("rows.svm", random_rows(2000, label, lambda row, column: 10.0 ** (column - 6)))
    for loss in losses:
        for strength in [0, 1e-4, 1000]:
            hogwild("train", rows, "--loss", loss, "--lambda", strength, *SGD, "--epochs", 2, "--seed", 1)


@pytest.mark.parametrize("loss", ["hinge", "squared-hinge"])
def test_a_hinge_of_many_overlapping_classes_has_not_diverged(swarm, loss):
    # With groups, validation rows choose λ, and the refinement then leaves the corners of the loss wide.
    rng = random.Random(1)
    rows = [f"{i % 20 / 7 + rng.gauss(0, 0.5):.3f},{i // 10},c{i % 20}\n" for i in range(400)]
    table = swarm.write("grades.csv", ["x,school,label\n", *rows])

    result = trained(table, "--columns", "school=group", "--loss", loss)["result"]
    assert result["train_accuracy"] > 2 / 20
