"""A job means the same to `train`, to one node and to `local`."""

import json
import math
import random

import pytest

from support import REPOSITORY, clean_environment, hogwild, trained

PENGUINS = REPOSITORY / "docs/examples/penguins.csv"
OVERFITS = "--solver sgd --loss squared-hinge --lambda 1e-6"


def make_noisy_rows(seed):
    """Yields 2,500 svmlight rows with 16 of 2,400 features. 15 % of the labels are wrong."""
    rng = random.Random(seed)
    for _ in range(2500):
        features = [150 * group + rng.randint(1, 150) for group in range(16)]
        is_positive = (sum(math.sin(j * j) for j in features) > 0) != (rng.random() < 0.15)
        yield f"{1 if is_positive else -1} " + " ".join(f"{j}:0.25" for j in features) + "\n"


def sparse(swarm):
    return ["--train", swarm.write("a.svm", make_noisy_rows(1)), "--test", swarm.write("t.svm", make_noisy_rows(2))]


def table(_):
    return ["--train", PENGUINS, "--test", "20%"]


def run_by_every_route(swarm, arguments, *node_arguments):
    """Returns the reports of `train`, of one node, and of `local` with one node."""
    arguments = [*arguments, "--seed", 3, "--threads", 1]
    node = swarm.launch("alone", *arguments, *node_arguments)
    out = swarm.directory / "local"
    environment = clean_environment(TMPDIR=str(swarm.directory), HOGWILD_CLUSTER="")
    hogwild("local", "async", 1, *arguments, *node_arguments, "--out", out, env=environment)
    node.assert_ends()
    return trained(*arguments), node.report(), json.loads((out / "node-1/report.json").read_text())


@pytest.mark.parametrize(
    ("data", "options", "tolerance", "advice"),
    [
        (table, "--label species --lambda 0.01 --class-weight Adelie=2", 1e-3, ""),
        (table, "--label species --loss squared-hinge --probabilities", 0.01, ""),
        (table, "--label body_mass_g", 1e-3, ""),
        (sparse, "--loss logistic --l1 1e-4 --updates 100000", 0.01, ""),
        (sparse, f"{OVERFITS} --epochs 50", 0.01, "was lowest after epoch"),
        (sparse, "--solver sgd --min-loss 1e-9", 0.01, "was not reached"),
    ],
)
def test_every_route_gives_the_same_settings_and_result(swarm, data, options, tolerance, advice):
    expected, *others = run_by_every_route(swarm, [*data(swarm), *options.split()])
    for report in [expected, *others]:
        assert report.keys() == expected.keys()
        assert report["result"].keys() == expected["result"].keys()
        assert report["settings"] == pytest.approx(expected["settings"], rel=tolerance)
        for key in ["stop_reason", "objective", "test_loss"]:
            assert report["result"][key] == pytest.approx(expected["result"][key], rel=tolerance), key
    # A node evaluates while it trains, so on a busy machine its advice may rest on fewer points.
    assert advice in (expected["result"]["advice"] or "")
    assert "Adelie" not in json.dumps(others)


@pytest.mark.parametrize(
    ("option", "reason"), [("--early-stopping=2", "early_stopping"), ("--min-loss=10", "min_loss")]
)
def test_the_test_loss_can_stop_every_route(swarm, option, reason):
    reports = run_by_every_route(swarm, [*sparse(swarm), *OVERFITS.split(), option], "--rate", 50_000)
    assert [report["result"]["stop_reason"] for report in reports] == [reason] * 3


def test_a_time_limit_that_is_reached_gives_the_model_so_far_and_says_so(swarm):
    for report in run_by_every_route(swarm, [*sparse(swarm), "--epochs", 10**6, "--max-time", "20ms"]):
        result = report["result"]
        assert (result["outcome"], result["stop_reason"], result["exact_passes"]) == ("complete", "max_time", 0)
        assert "--max-time cut training short" in result["advice"]
