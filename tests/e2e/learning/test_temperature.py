"""Temperature scaling gives texts with many classes a confident model in few passes."""

import json
import random
import re
import signal
import statistics
from collections import Counter

import pytest

from support import hogwild, trained

ONE_THREAD = ("--threads", 1)


@pytest.fixture(scope="module")
def texts(tmp_path_factory):
    """Returns a directory of short texts in 120 classes. A class shares some of its keywords with its neighbours."""
    rng, directory = random.Random(1), tmp_path_factory.mktemp("texts")

    def draw_rank(limit):
        return int(limit ** rng.random())

    def draw_line():
        label = rng.randrange(120)
        words = [f"key{label // rng.choice([1, 1, 4])}x{draw_rank(40)}" for _ in range(rng.randint(2, 5))]
        words += [f"word{draw_rank(5000)}" for _ in range(6)]
        return f"c{label},{' '.join(words)}\n"

    for name, rows in {"train": 6000, "test": 4000, "few": 20, "more": 3000}.items():
        (directory / f"{name}.csv").write_text("label,text\n" + "".join(draw_line() for _ in range(rows)))
    return directory


def train(texts, name, *options):
    return trained(texts / f"{name}.csv", "--test", texts / "test.csv", *ONE_THREAD, *options)["result"]


def predict_mean_probability(texts, model):
    """Returns the mean probability of the class c0 on the test rows."""
    predictions = hogwild("predict", model, texts / "test.csv", "--probabilities").stdout
    return statistics.mean(map(float, re.findall(r"\bc0:(\S+)", predictions)))


@pytest.fixture(scope="module")
def first(texts):
    """Trains first.model with the defaults, and returns the result."""
    return train(texts, "train", "--model", texts / "first.model")


def test_many_classes_need_few_passes(first):
    assert first["exact_passes"] < 30  # 110 without scaling
    assert first["test_loss"] < 0.83
    assert first["test_accuracy"] > 0.8


def test_the_report_and_the_model_show_the_factor(texts, first):
    factor, model = first["score_factor"], texts / "first.model"
    assert json.loads(hogwild("info", model, "--json").stdout)["objective"]["score_factor"] == factor > 1.5
    assert f"score factor {factor:.3g}" in hogwild("info", model).stdout
    assert f"score factor {factor:.3g}" in first["convergence"]


def test_a_given_lambda_is_not_scaled(texts, first):
    model = texts / "first.model"
    chosen = json.loads(hogwild("info", model, "--json").stdout)["objective"]["lambda"]
    given = train(texts, "train", "--lambda", chosen)
    assert given["score_factor"] == 1
    assert train(texts, "few", "--init", model, "--lambda", chosen)["score_factor"] == 1

    # The penalty refers to the unscaled weights, so both models have about the same penalty.
    assert first["objective"] - first["train_loss"] == pytest.approx(given["objective"] - given["train_loss"], rel=0.1)


def test_uneven_class_weights_are_not_scaled(texts):
    assert train(texts, "train", "--class-weight", "c0=20")["score_factor"] == 1


def test_scaling_does_not_penalize_rare_classes(texts):
    # Every tenth class keeps two training rows, but is as common as any other class in the test rows.
    header, *lines = (texts / "train.csv").read_text().splitlines()
    counts, kept = Counter(), [header]
    for line in lines:
        label = line.split(",")[0]
        counts[label] += 1
        if not label.endswith("0") or counts[label] <= 2:
            kept.append(line)
    (texts / "skewed.csv").write_text("\n".join(kept))

    scaled = train(texts, "skewed", "--model", texts / "skewed.model")
    assert scaled["score_factor"] > 1.5
    assert scaled["test_loss"] < 1.45  # 1.50 without scaling, and 1.76 if the class priors are scaled too

    # An update must undo the scaling with the same class priors, also if the model has no summary of its rows.
    hogwild("export", texts / "skewed.model", texts / "skewed-export.model")
    (texts / "one.csv").write_text("\n".join(kept[:2]))
    for model in "skewed.model", "skewed-export.model":
        updated = train(texts, "one", "--init", texts / model)
        assert updated["test_loss"] == pytest.approx(scaled["test_loss"], rel=0.02)


def test_updates_keep_the_confidence(texts, first):
    second = train(texts, "few", "--init", texts / "first.model", "--model", texts / "second.model")
    assert second["test_loss"] == pytest.approx(first["test_loss"], rel=0.02)

    third = train(texts, "more", "--init", texts / "second.model")
    assert 1.5 < third["score_factor"] < second["score_factor"]
    assert third["test_loss"] < 0.9 * first["test_loss"]


def test_a_class_weight_in_an_update_favours_its_class(texts, first):
    def predict_after_update(rows, weight):
        updated = texts / "weighted.model"
        train(texts, rows, "--init", texts / "first.model", "--class-weight", f"c0={weight}", "--model", updated)
        return predict_mean_probability(texts, updated)

    lighter, even, heavier = (predict_after_update("more", weight) for weight in (0.1, 1, 10))
    assert lighter < even < heavier

    # The weight applies only to the new rows, and these have no row of the class.
    assert "\nc0," not in (texts / "few.csv").read_text()
    assert predict_after_update("few", 10) == pytest.approx(predict_after_update("few", 1), rel=0.02)


def train_weighted(source, directory, c0_weight, other_weight, *options):
    """Trains on `source` with sample weights for c0 and for the other classes, and returns the path of the model."""
    header, *lines = source.read_text().splitlines()
    weighted = [f"{line},{c0_weight if line.startswith('c0,') else other_weight}" for line in lines]
    rows, model = directory / source.name, directory / f"{source.stem}.model"
    rows.write_text("\n".join([f"{header},w", *weighted]))

    report = trained(rows, "--columns", "w=weight", "--model", model, *ONE_THREAD, *options)
    assert report["result"]["score_factor"] > 1.5
    return model


@pytest.mark.extended
@pytest.mark.parametrize("is_update", [False, True])
def test_sample_weights_favour_their_class(texts, tmp_path, is_update):
    rows, options = texts / "train.csv", []
    if is_update:
        rows, options = texts / "more.csv", ["--init", train_weighted(rows, tmp_path, 1, 1)]

    lighter, even, heavier = (
        predict_mean_probability(texts, train_weighted(rows, tmp_path, weight, 1, *options)) for weight in (0.3, 1, 3)
    )
    assert lighter < even < heavier


@pytest.mark.extended
def test_an_update_with_negligible_sample_weights_keeps_the_predictions(texts, tmp_path):
    model = train_weighted(texts / "train.csv", tmp_path, 1, 1)
    updated = train_weighted(texts / "more.csv", tmp_path, 1e-6, 0, "--init", model)
    assert predict_mean_probability(texts, updated) == pytest.approx(predict_mean_probability(texts, model), rel=0.002)


def test_a_few_wrong_labels_do_not_remove_the_factor(texts, first):
    lines = (texts / "more.csv").read_text().splitlines()[1:61]
    wrong = [f"c{i},{line.split(',')[1]}" for i, line in enumerate(lines[:30])]
    (texts / "noisy.csv").write_text("\n".join(["label,text", *wrong, *lines[30:]]))
    updated = train(texts, "noisy", "--init", texts / "first.model")
    assert updated["score_factor"] == pytest.approx(first["score_factor"], rel=0.03)


def test_an_update_of_an_exported_model_keeps_the_confidence(texts, first):
    hogwild("export", texts / "first.model", texts / "exported.model")
    updated = train(texts, "few", "--init", texts / "exported.model")
    assert updated["test_loss"] == pytest.approx(first["test_loss"], rel=0.05)


@pytest.mark.extended
@pytest.mark.parametrize("fatal_pass", [None, 6, 11])
def test_nodes_scale_their_model_even_if_the_coordinator_dies(swarm, texts, first, fatal_pass):
    options = ["--split", "--train", texts / "train.csv", "--test", texts / "test.csv", "--log-level", 2]
    nodes = swarm.start_together(*[options] * 3)
    if fatal_pass:
        nodes[0].await_log(rf"event=exact_pass pass={fatal_pass}\b|event=result ")
        nodes.pop(0).signal(signal.SIGKILL)

    for node in nodes:
        node.assert_ends()
    assert len({node.digest() for node in nodes}) == 1
    result = nodes[0].report()["result"]
    assert result["score_factor"] > 1
    assert result["test_loss"] == pytest.approx(first["test_loss"], rel=0.05)
