"""Neither the number of threads nor the model that SGD leaves behind decides the quality of the result."""

import json

import pytest

from support import SGD, hogwild, trained

np = pytest.importorskip("numpy")

ROWS = 10_000
NODES = 4


@pytest.fixture(scope="module")
def images(tmp_path_factory):
    """Maps "train", "test" and each shard number to a DATA argument.

    Like pixels, the columns are highly correlated, and some are nearly always 0. The ten classes form three groups.
    """
    random = np.random.default_rng(1)
    rows, columns, factors = ROWS + 5000, 400, 8
    y = random.integers(10, size=rows)
    centres = 2 * random.normal(size=(3, factors))[np.arange(10) % 3] + random.normal(size=(10, factors))
    hidden = (centres[y] + random.normal(size=(rows, factors))) / np.arange(1, factors + 1)
    x = hidden @ random.normal(size=(factors, columns))
    x = (x - x.mean(axis=0)) / x.std(axis=0) + 0.1 * random.normal(size=x.shape)
    x = np.maximum(x - np.linspace(-1, 2, columns), 0).astype("f4")

    def save(part):
        directory = tmp_path_factory.mktemp("images")
        np.save(directory / "x.npy", x[part])
        np.save(directory / "y.npy", y[part])
        return f"{directory}/x.npy,{directory}/y.npy"

    shards = {shard: save(np.s_[shard:ROWS:NODES]) for shard in range(NODES)}
    return {"train": save(np.s_[:ROWS]), "test": save(np.s_[ROWS:]), **shards}


def train(images, *options, threads=1):
    return trained(images["train"], "--test", images["test"], "--seed", 1, "--threads", threads, *options)["result"]


def test_sgd_is_as_good_with_64_threads_as_with_one(images):
    one, many = (train(images, *SGD, threads=threads) for threads in [1, 64])
    assert many["test_loss"] < 1.03 * one["test_loss"]


@pytest.mark.extended(except_for=["split-async"])
@pytest.mark.parametrize("mode", ["async", "sync"])
@pytest.mark.parametrize("division", [(), ("--split",), ("--shard",)], ids=["replicated", "split", "shard"])
def test_sgd_is_as_good_on_four_nodes_of_16_threads_as_with_one_thread(swarm, images, mode, division):
    options = (*SGD, *division, "--test", images["test"], "--mode", mode, "--threads", 16)
    parts = range(NODES) if "--shard" in division else ["train"] * NODES
    nodes = swarm.start_together(*[["--train", images[part], *options] for part in parts])
    assert swarm.assert_same_result(nodes)["result"]["test_loss"] < 1.03 * train(images, *SGD)["test_loss"]


@pytest.mark.extended
def test_the_refinement_gets_as_far_from_a_bad_start_as_from_a_good_one(images):
    good, bad = (train(images, "--lambda", 1e-4, *start) for start in [("--epochs", 20), ("--updates", 1)])
    assert bad["objective"] < 1.01 * good["objective"]
    assert not bad["far_from_optimum"]


def test_an_optimality_gap_is_reported_only_if_it_is_tight(images):
    assert train(images, "--lambda", 0.001)["optimality_gap"] is None
    assert trained("synth:rcv1?n=500", "--lambda", 0.001)["result"]["optimality_gap"] <= 0.01


# The rows are enough for three stable workers, but their work is too little to keep two busy.
SMALL_JOB = ["synth:rcv1?n=10000", "--loss", "hinge", *SGD, "--epochs", 1]


@pytest.mark.parametrize(("options", "workers"), [([], 1), (["--threads", 2], 2), (["--threads", 10], 3)])
def test_given_threads_train_up_to_the_limit_and_the_report_has_their_number(swarm, options, workers):
    report = swarm.directory / "report.json"
    assert f", {workers} thread" in hogwild("train", *SMALL_JOB, *options, "--report", report).stdout
    assert json.loads(report.read_text())["train"]["threads"] == workers


def test_a_node_trains_on_given_threads_and_reports_their_number(swarm):
    node = swarm.start("node", *SMALL_JOB, "--threads", 10, "--log-level", 2)
    node.assert_ends(0, "event=training_started threads=3 ")
    assert node.report()["node"]["threads"] == 3
