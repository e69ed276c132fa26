"""The option that stops a run by its test loss."""

import csv

import pytest

from support import SGD, hogwild, make_row_file

TRAIN = make_row_file("synth:rcv1?n=2000&part=train", "few.hwd")
TEST = make_row_file("synth:rcv1?n=1000&part=test", "few-test.hwd")
DATA = ["--train", TRAIN, "--test", TEST]


def test_a_run_stops_when_its_test_loss_is_low_enough(swarm):
    nodes = swarm.start_swarm(2, *SGD, "--epochs", "300", "--rate", "20000", "--min-loss", 0.45, data=DATA)
    report = swarm.assert_same_result(nodes, accuracy=0.8)
    assert report["result"]["stop_reason"] == "min_loss"
    assert report["result"]["epochs"] < 100
    # The exported model must match the last evaluation. Check the second node, which did not run it.
    node = nodes[1]
    rows = list(csv.DictReader((node.out / "val_stats.csv").read_text().splitlines()))
    assert float(rows[-1]["loss"]) == pytest.approx(report["result"]["test_loss"], abs=5e-7)
    predicted = hogwild("predict", "--model", node.out / "model.bin", "--data", TEST)
    assert f"accuracy  {100 * report['result']['test_accuracy']:.2f} %" in predicted.stderr
