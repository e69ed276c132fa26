"""The test loss of runs whose held-out rows are divided among the nodes."""

import csv
import math
import random

import pytest

from support import ANY_PORTS, SGD, hogwild

# The regions have different rates, and so different losses.
INTERCEPTS = [-4, -1.5, 0]
ROWS_PER_REGION = 3000


def write_regions(swarm):
    """Writes one file per region, and returns their paths."""
    rng = random.Random(1)
    paths = []
    for region, intercept in enumerate(INTERCEPTS):
        values = [rng.uniform(-1.5, 1.5) for _ in range(ROWS_PER_REGION)]
        lines = [f"r{region},{x:.3f},{int(rng.random() < 1 / (1 + math.exp(-intercept - x)))}\n" for x in values]
        paths.append(swarm.write(f"region-{region}.csv", ["region,x,y\n", *lines]))
    return paths


@pytest.mark.parametrize(
    ("division", "options"),
    [
        ("--split", ()),
        ("--shard", ("--mode", "sync")),
        # The last evaluation during SGD has the final state here, and must get the final test loss.
        ("--split", (*SGD, "--epochs", 5, "--mode", "sync", "--broadcast-interval", "500i", "--loss-interval", "1i")),
    ],
)
def test_the_only_test_loss_is_that_of_all_held_out_rows(swarm, division, options):
    paths = write_regions(swarm)
    inputs = paths if division == "--shard" else [swarm.directory / "region-*.csv"] * len(paths)
    job = [division, "--label", "y", "--test", "10%", "--on-finish", "serve", *options]
    for node in swarm.start_together(*[["--train", each, *job] for each in inputs]):
        status = node.await_finished()
        result = status["result"]
        assert result["metrics"]["rows"] == pytest.approx(0.1 * ROWS_PER_REGION * len(paths), rel=0.1)
        assert status["training"]["best_test_loss"] == result["test_loss"]

        *earlier, last = csv.DictReader(node.text("/v1/report/val_stats.csv").splitlines())
        assert {row["loss"] for row in earlier} == {""}
        assert float(last["loss"]) == pytest.approx(result["test_loss"], abs=1e-6)


def test_min_loss_stops_a_split_run_with_a_test_file(swarm):
    test = write_regions(swarm)[0]
    data = ["--train", swarm.directory / "region-*.csv", "--test", test, "--label", "y"]
    for node in swarm.start_swarm(2, "--split", *SGD, "--epochs", 1000, "--rate", 20000, "--min-loss", 0.3, data=data):
        node.assert_ends()
        assert node.report()["result"]["stop_reason"] == "min_loss"
        assert node.report()["result"]["test_loss"] <= 0.3


def test_a_node_without_a_checkpoint_rejects_min_loss_before_it_reads_its_rows(swarm):
    job = ["--train", swarm.write("rows.svm", "invalid"), "--split", "--test", "10%", "--min-loss", 0.4]
    files = ["--state", swarm.directory / "state", "--out", swarm.directory / "out"]
    assert "--min-loss requires a test file" in hogwild("node", *job, *files, *ANY_PORTS, code=2).stderr
