"""The search for the best lambda, on test data and by cross-validation."""

import math
import random
import re
import statistics

import pytest

from support import hogwild, trained

LAMBDAS = [1e-6, 1e-3, 10]
ALL_LAMBDAS = ["--lambda", "1e-6,1e-3,10"]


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


@pytest.fixture
def held_out(swarm):
    return swarm.write("test.svm", generate_rows(500, 2))


def fit(train, *arguments):
    return trained(train, "--seed", 1, "--epochs", 20, *arguments)


def test_the_lambda_with_the_best_test_loss_is_selected(train, held_out):
    alone = [
        fit(train, "--test", held_out, "--threads", "1", "--lambda", value)["result"]["test_loss"] for value in LAMBDAS
    ]
    report = fit(train, "--test", held_out, "--threads", "1", *ALL_LAMBDAS)
    search = report["train"]["search"]
    assert [setting["losses"] for setting in search["settings"]] == [[loss] for loss in alone]
    assert min(alone) == alone[1]
    assert (report["settings"]["lambda"], search["best_lambda"], search["folds"]) == (0.001, 0.001, 0)
    assert report["result"]["test_loss"] == alone[1]
    assert re.findall(
        r"(?m)^ *(\S+) .*best$", hogwild("train", train, "--test", held_out, "--epochs", 20, *ALL_LAMBDAS).stdout
    ) == ["0.001"]


def test_each_fold_is_evaluated_by_a_model_trained_on_the_other_folds(train):
    report = fit(train, "--cv", "5", *ALL_LAMBDAS, "--threads", "2")
    settings = report["train"]["search"]["settings"]
    assert report["settings"]["lambda"] == 0.001
    for setting in settings:
        assert len(setting["losses"]) == 5
        assert setting["loss"] == pytest.approx(statistics.mean(setting["losses"]), abs=5e-8)
        assert setting["loss_spread"] == pytest.approx(statistics.stdev(setting["losses"]), abs=5e-8)
        assert setting["accuracy"] == pytest.approx(statistics.mean(setting["accuracies"]), abs=5e-8)
    # The model memorizes noise, so it would score much higher if it had been trained on the validation fold.
    overfitted = fit(train, "--lambda", "1e-6", "--threads", "1")
    assert overfitted["result"]["train_accuracy"] > settings[0]["accuracy"] + 0.05
    again = fit(train, "--cv", "5", *ALL_LAMBDAS, "--threads", "1")
    assert again["train"]["search"] == report["train"]["search"]  # independent of the thread count
    assert report["run"]["rows"] == 1000
    assert report["result"]["updates"] == 20_000  # the final model is trained on all rows


def test_one_lambda_can_be_cross_validated(train):
    report = fit(train, "--cv", "3", "--lambda", "1e-2")
    assert len(report["train"]["search"]["settings"][0]["losses"]) == 3
    assert math.isfinite(report["train"]["search"]["settings"][0]["accuracy_spread"])


def test_cross_validated_losses_match_scikit_learn(train):
    pytest.importorskip("sklearn")
    from sklearn.datasets import load_svmlight_file
    from sklearn.linear_model import LogisticRegression
    from sklearn.model_selection import cross_val_score

    report = fit(train, "--cv", "10", "--lambda", "1e-3,1e-2,1e-1", "--loss", "logistic", "--bias")
    rows, labels = load_svmlight_file(str(train))
    for setting in report["train"]["search"]["settings"]:
        theirs = LogisticRegression(C=1 / (setting["lambda"] * 900), tol=1e-8, max_iter=1000)
        losses = -cross_val_score(theirs, rows, labels, cv=10, scoring="neg_log_loss")
        # scikit-learn uses different folds, so allow two standard errors of the difference.
        error = math.hypot(setting["loss_spread"], statistics.stdev(losses)) / math.sqrt(10)
        assert setting["loss"] == pytest.approx(statistics.mean(losses), abs=2 * error)
