"""The estimate of the quality by --cv."""

import math
import random
import statistics

import pytest

from support import hogwild, trained


def generate_rows(count, seed):
    """Returns rows with 40 informative features, 20 % label noise, and 400 noise features that a small lambda overfits."""
    rng = random.Random(seed)
    lines = []
    for _ in range(count):
        label = rng.choice([-1, 1])
        ids = {1 + rng.randrange(20) + (20 if label > 0 else 0) for _ in range(2)} | {
            41 + rng.randrange(400) for _ in range(8)
        }
        noisy_label = label if rng.random() > 0.2 else -label
        lines.append(str(noisy_label) + "".join(f" {i}:0.3" for i in sorted(ids)) + "\n")
    return lines


@pytest.fixture
def train(swarm):
    return swarm.write("train.svm", generate_rows(1000, 1))


def fit(train, *arguments):
    return trained(train, "--seed", 1, "--threads", 1, *arguments)


def test_each_fold_is_evaluated_by_a_model_trained_on_the_other_folds(train):
    report = fit(train, "--cv", 5, "--lambda", 1e-6)
    accuracy = report["train"]["cross_validation"]["accuracy"]
    assert len(accuracy["folds"]) == 5
    assert accuracy["pooled"] == pytest.approx(statistics.mean(accuracy["folds"]))
    assert accuracy["stddev"] == pytest.approx(statistics.pstdev(accuracy["folds"]))
    # The model memorizes noise, so it would score much higher if it had been trained on the fold.
    assert report["result"]["train_accuracy"] > accuracy["pooled"] + 0.05
    assert report["result"]["digest"] == fit(train, "--lambda", 1e-6)["result"]["digest"]


def test_leaving_one_out_gives_the_error_of_least_squares(swarm):
    rng = random.Random(1)
    points = [(x, 2 * x + rng.gauss(0, 5)) for x in range(1, 21)]
    squares = []
    for x, y in points:
        slope, intercept = statistics.linear_regression(*zip(*(point for point in points if point[0] != x)))
        squares.append((slope * x + intercept - y) ** 2)
    rows = swarm.write("line.svm", [f"{y} 1:{x}\n" for x, y in points])
    rmse = fit(rows, "--cv", 20, "--lambda", 0)["train"]["cross_validation"]["rmse"]
    assert rmse["pooled"] == pytest.approx(math.sqrt(statistics.mean(squares)), rel=1e-3)


def test_folds_keep_the_task_that_all_rows_suggest(swarm):
    rows = swarm.write("classes.svm", [f"{1 + i // 10} {1 + i // 10}:1\n" for i in range(392)])
    report = fit(rows, "--cv", 2)  # in each half, the last label occurs once, as in a regression
    assert report["settings"]["loss"] == "logistic"
    assert report["train"]["cross_validation"]["accuracy"]["pooled"] > 0.99


def test_classes_that_alternate_reach_every_fold(swarm):
    table = swarm.write("table.csv", ["x,label\n", *(f"{i % 2},{'ab'[i % 2]}\n" for i in range(40))])
    assert "100.00 % on 2 folds" in hogwild("train", table, "--cv", 2).stdout


@pytest.mark.parametrize("l2", [1e-3, 1e-1])
def test_cross_validated_losses_match_scikit_learn(train, l2):
    pytest.importorskip("sklearn")
    from sklearn.datasets import load_svmlight_file
    from sklearn.linear_model import LogisticRegression
    from sklearn.model_selection import cross_val_score

    ours = fit(train, "--cv", 10, "--lambda", l2)["train"]["cross_validation"]["loss"]
    theirs = LogisticRegression(alpha=l2 * 900, tol=1e-8, max_iter=1000)
    losses = -cross_val_score(theirs, *load_svmlight_file(str(train)), cv=10, scoring="neg_log_loss")
    # scikit-learn uses different folds, so allow two standard errors of the difference.
    error = math.hypot(ours["stddev"], statistics.pstdev(losses)) / math.sqrt(10)
    assert ours["pooled"] == pytest.approx(statistics.mean(losses), abs=2 * error)
