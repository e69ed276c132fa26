"""With default options, hogwild is as good as scikit-learn's linear models on the data sets in data/sets.py.

CI trains on a few splits of each set. After changing the learner, run all splits (ten minutes):

    sh tests/run.sh long -- -k against_sklearn
"""

import functools
import json
import re
import sys
from statistics import mean

import pytest

from support import REPOSITORY, SGD, hogwild, run, trained

sys.path.insert(0, str(REPOSITORY / "tests/e2e/learning/data"))
import sets  # noqa: E402

PEERS = json.loads((REPOSITORY / "tests/e2e/learning/data" / "peers.json").read_text(encoding="ascii"))
LOSSES = ["hinge", "logistic"]
GENERATORS = sets.CLASSIFICATION_SETS | {f"{name}, numbers": make for name, make in sets.REGRESSION_SETS.items()}
ALL_SPLITS = range(sets.SPLITS)
# In percentage points of accuracy. With few splits, one misclassified row can move the mean by over one point.
TOLERANCE_FOR_FEW_SPLITS, TOLERANCE_FOR_ALL_SPLITS = 2.0, 1.0


@functools.cache
def load_data_set(name):
    return GENERATORS[name]()


def write_split(swarm, name, seed):
    """Writes one split of a data set, and returns the paths of the training file and the test file."""
    x, y = load_data_set(name)
    files = [swarm.directory / f"{name}-{seed}.{part}.svm" for part in ("train", "test")]
    for file, rows in zip(files, sets.split(len(x), seed)):
        if not file.exists():
            sets.write(file, x, y, rows)
    return files


def score(swarm, name, seed, loss, node_count):
    """Trains on `node_count` nodes, and returns the accuracy in percent, or the RMSE, on held-out rows."""
    train, test = write_split(swarm, name, seed)
    if loss == "huber":
        rows = [line.partition(" ") for line in train.read_text().splitlines()]
        train = swarm.write(
            "wrong.svm", [f"{float(y) * (1 if i % 20 else 10)} {x}\n" for i, (y, _, x) in enumerate(rows)]
        )
    model = swarm.directory / "model"
    if node_count == 1:
        hogwild("train", train, "--loss", loss, "--seed", seed + 1, "--model", model)
    else:
        nodes = swarm.start_swarm(node_count, "--loss", loss, data=("--train", train))
        swarm.assert_same_result(nodes, accuracy=None)
        model = nodes[0].out / "model.bin"
    return float(
        re.search(r"(?m)^(?:accuracy|RMSE) +([\d.e+-]+)", hogwild("predict", "--model", model, "--data", test).stderr)[
            1
        ]
    )


def compare_accuracy(swarm, name, loss, splits, node_count, tolerance):
    ours = mean(score(swarm, name, seed, loss, node_count) for seed in splits)
    # In "wide", the unit of a column gives away its importance, but units must not affect the model.
    peers = [PEERS[name][loss]["scaled"]] if name == "wide" else PEERS[name][loss].values()
    theirs = max(100 * mean(each[seed] for seed in splits) for each in peers)
    print(f"{name:15}{loss:10}{node_count} nodes: {ours:6.1f} %, scikit-learn {theirs:5.1f} %", file=sys.stderr)
    assert ours >= theirs - tolerance, f"{name}, {loss}"


def compare_rmse(swarm, name, loss, splits, node_count, factor):
    ours = mean(score(swarm, f"{name}, numbers", seed, loss, node_count) for seed in splits)
    theirs = mean(PEERS[f"{name}, numbers"]["rmse"][seed] for seed in splits)
    print(f"{name:15}{loss:10}{node_count} nodes: RMSE {ours:.5g}, least squares {theirs:.5g}", file=sys.stderr)
    assert ours < factor * theirs, f"{name}, {node_count} nodes"


@pytest.mark.parametrize("name", GENERATORS)
def test_the_stored_scores_match_the_current_data_sets(name):
    assert sets.fingerprint(*load_data_set(name)) == PEERS[name]["fingerprint"], (
        f"{name}: see tests/e2e/learning/data/peers.py"
    )


@pytest.mark.parametrize("name", ["years", "scales"])
def test_a_warm_start_preserves_the_loss_on_unscaled_data(swarm, name):
    """A model stores weights for the raw features, whereas training continues on centred and scaled features."""
    train, model = write_split(swarm, name, 0)[0], swarm.directory / "model"
    first, more = (
        trained(train, "--seed", 1, *flags) for flags in [["--model", model], ["--init", model, "--updates", 1]]
    )
    assert more["result"]["train_loss"] / first["result"]["train_loss"] == pytest.approx(1, abs=0.05), name


@pytest.mark.parametrize(("value", "is_reported"), [(30, False), (99999, True)])
def test_a_value_that_dwarfs_its_column_is_reported(swarm, value, is_reported):
    rows = swarm.write("rows.svm", "".join(f"{i % 2} 1:{i % 7} 4:{i % 5}\n" for i in range(300)) + f"1 4:{value}\n")
    stderr = run("train", rows, *SGD, "--epochs", 1).stderr
    assert ("feature 4 has a few values that are much larger" in stderr) == is_reported, stderr


@pytest.mark.extended(except_for=["logistic-iris", "logistic-scales", "logistic-census", "logistic-rare class"])
@pytest.mark.parametrize("name", sets.CLASSIFICATION_SETS)
@pytest.mark.parametrize("loss", ["logistic", pytest.param("hinge", marks=pytest.mark.slow)])
def test_one_node_matches_the_accuracy_of_scikit_learn(swarm, name, loss):
    compare_accuracy(swarm, name, loss, range(6), 1, TOLERANCE_FOR_FEW_SPLITS)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "loss"), [("durations", "hinge"), ("years", "logistic"), ("census", "hinge"), ("blobs", "logistic")]
)
def test_four_nodes_match_the_accuracy_of_scikit_learn(swarm, name, loss):
    compare_accuracy(swarm, name, loss, range(3), 4, TOLERANCE_FOR_FEW_SPLITS)


@pytest.mark.long
@pytest.mark.parametrize("name", sets.CLASSIFICATION_SETS)
@pytest.mark.parametrize("loss", LOSSES)
@pytest.mark.parametrize("node_count", [1, 4])
def test_all_splits_match_the_accuracy_of_scikit_learn(swarm, name, loss, node_count):
    compare_accuracy(swarm, name, loss, ALL_SPLITS, node_count, TOLERANCE_FOR_ALL_SPLITS)


@pytest.mark.slow
@pytest.mark.parametrize("name", sets.REGRESSION_SETS)
def test_one_node_matches_the_rmse_of_least_squares(swarm, name):
    compare_rmse(swarm, name, "squared", range(6), 1, factor=1.01)


@pytest.mark.slow
@pytest.mark.parametrize("name", list(sets.REGRESSION_SETS)[1::3])
def test_four_nodes_match_the_rmse_of_least_squares(swarm, name):
    compare_rmse(swarm, name, "squared", range(3), 4, factor=1.01)


@pytest.mark.long
@pytest.mark.parametrize("name", sets.REGRESSION_SETS)
@pytest.mark.parametrize("node_count", [1, 4])
def test_all_splits_match_the_rmse_of_least_squares(swarm, name, node_count):
    compare_rmse(swarm, name, "squared", ALL_SPLITS, node_count, factor=1.01)


@pytest.mark.parametrize(
    ("name", "node_count", "split_count"),
    [("prices", 1, 2), ("precise", 1, 2), ("far from 0", 1, 2), ("precise", 4, 1)],
)
@pytest.mark.parametrize("uses_all_splits", [False, pytest.param(True, marks=pytest.mark.long)])
def test_wrong_labels_do_little_harm_with_the_huber_loss(swarm, name, node_count, split_count, uses_all_splits):
    """Every twentieth training label is ten times too large. The least squares baseline has the correct labels."""
    compare_rmse(swarm, name, "huber", ALL_SPLITS if uses_all_splits else range(split_count), node_count, factor=1.1)
