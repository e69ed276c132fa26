"""Early stopping, and exporting the best model instead of the last."""

import csv
import json

import pytest

from support import cache, hogwild, run

TRAIN = cache("synth:rcv1?n=2000&part=train", "few.hwd")
TEST = cache("synth:rcv1?n=1000&part=test", "few-test.hwd")
# With so few rows and so little regularisation, the test loss soon rises.
WEAK_LAMBDA = ["--lambda", "1e-7"]
OVERFITS = ["--train", TRAIN, "--test", TEST, *WEAK_LAMBDA]


def test_a_run_stops_when_it_no_longer_improves(swarm):
    nodes = swarm.start_swarm(2, "--epochs", "300", "--rate", "20000", "--early-stopping", "5", data=OVERFITS)
    report = swarm.assert_same_result(nodes, accuracy=0.8)
    assert report["result"]["stop_reason"] == "early_stopping"
    assert report["result"]["epochs"] < 100
    # The exported model must match the best evaluation, which the report names. Check the second node, which did
    # not run the evaluations.
    node = nodes[1]
    rows = list(csv.DictReader((node.out / "val_stats.csv").read_text().splitlines()))
    losses = [float(row["loss"]) for row in rows if int(row["updates"]) >= 2000]
    best = float(rows[report["result"]["best_row"]]["loss"])
    assert best <= min(losses) * 1.0002
    assert best == pytest.approx(report["result"]["test_loss"], abs=5e-7)
    predicted = hogwild("predict", "--model", node.out / "model.liblinear", "--data", TEST)
    assert f"accuracy {100 * report['result']['test_accuracy']:.4f}%" in predicted.stderr


@pytest.mark.slow
def test_train_keeps_a_clearly_better_model_unless_it_has_a_limit(swarm):
    # With 1,000 test rows, the rise of the test loss is within its standard error.
    many = cache("synth:rcv1?n=10000&part=test", "many-test.hwd")
    for test, limit, keeps_best in [(many, [], True), (many, ["--epochs", "329"], False), (TEST, [], False)]:
        report = swarm.directory / "report.json"
        arguments = ["--train", TRAIN, "--test", test, *WEAK_LAMBDA, "--loss", "logistic", "--seed", "1", *limit]
        table = run("train", *arguments, "--report", report).stdout
        losses = [float(line.split()[-2]) for line in table.splitlines() if line.endswith("%")]
        assert min(losses) < losses[-1]
        assert json.loads(report.read_text())["test_loss"] == pytest.approx(
            min(losses) if keeps_best else losses[-1], abs=5e-5
        )
