"""Evaluation metrics and probabilities, with `hogwild train` and on a cluster."""

import json
import math
import random
import re

import pytest

from support import SIGTERM, hogwild, trained


def generate_rows(count, seed, positive_rate):
    """Returns svmlight text with two imbalanced classes. 20 of the 120 features are noisy predictors of the class."""
    rng = random.Random(seed)
    lines = []
    for _ in range(count):
        is_positive = rng.random() < positive_rate
        ids = {
            rng.randrange(1, 11) + (10 if rng.random() < 0.3 else 0)
            if is_positive and rng.random() < 0.8
            else rng.randrange(11, 31)
            for _ in range(4)
        }
        ids |= {31 + rng.randrange(90) for _ in range(6)}
        lines.append(("1" if is_positive else "-1") + "".join(f" {i}:0.35" for i in sorted(ids)) + "\n")
    return "".join(lines)


@pytest.fixture
def held_out(swarm):
    return swarm.write("test.svm", generate_rows(2000, 2, 0.05))


@pytest.fixture
def data(swarm, held_out):
    return ["--train", swarm.write("train.svm", generate_rows(8000, 1, 0.05)), "--test", held_out]


@pytest.fixture
def labels(held_out):
    return [int(line.split()[0]) for line in held_out.read_text().splitlines()]


def fit(swarm, data, *arguments, model="m"):
    return trained(*data, "--seed", 1, "--threads", 1, "--model", swarm.directory / model, *arguments)


def predict(swarm, held_out, output_flag, model="m"):
    """Returns the predicted labels, the positive class's score or probability for each row, and the metrics."""
    report = swarm.directory / "predicted.json"
    lines = hogwild(
        "predict", "--model", swarm.directory / model, "--data", held_out, "--report", report, output_flag
    ).stdout.splitlines()
    labels, values = zip(*((int(fields[0]), float(fields[1].removeprefix("1:"))) for fields in map(str.split, lines)))
    return labels, values, json.loads(report.read_text())["metrics"]


def up_to_rounding(metrics):
    """Returns what `predict` must report, which reads the values unscaled and so rounds them differently."""
    calibration = [pytest.approx(point, rel=1e-6) for point in metrics["calibration"]]
    return metrics | {"log_loss": pytest.approx(metrics["log_loss"], rel=1e-6), "calibration": calibration}


def test_a_logistic_model_has_probabilities_and_its_metrics_match_scikit_learn(swarm, data, held_out, labels):
    report = fit(swarm, data, "--loss", "logistic")
    _, scores, _ = predict(swarm, held_out, "--scores")
    predictions, probabilities, reported = predict(swarm, held_out, "--probabilities")
    assert report["result"]["metrics"] == up_to_rounding(reported)
    assert reported["log_loss"] == pytest.approx(report["result"]["test_loss"], abs=5e-7)
    for probability, score in zip(probabilities, scores):
        assert probability == pytest.approx(1 / (1 + math.exp(-score)), abs=5e-8)
    metrics = pytest.importorskip("sklearn.metrics")
    assert reported["confusion"] == metrics.confusion_matrix(labels, predictions).tolist()
    assert reported["recall"] > 0
    for name, value in [
        ("precision", metrics.precision_score(labels, predictions)),
        ("recall", metrics.recall_score(labels, predictions)),
        ("f1", metrics.f1_score(labels, predictions)),
        ("macro_f1", metrics.f1_score(labels, predictions, average="macro")),
        ("balanced_accuracy", metrics.balanced_accuracy_score(labels, predictions)),
        ("majority_accuracy", labels.count(-1) / 2000),
        ("roc_auc", metrics.roc_auc_score(labels, scores)),
        ("average_precision", metrics.average_precision_score(labels, scores)),
        ("log_loss", metrics.log_loss(labels, probabilities)),
    ]:
        assert reported[name] == pytest.approx(value, abs=5e-8), name
    assert reported["thresholds"]
    for row in reported["thresholds"]:
        above = [label for label, probability in zip(labels, probabilities) if probability > row["threshold"]]
        assert (row["precision"], row["recall"]) == (above.count(1) / len(above), above.count(1) / labels.count(1))
    ranked = sorted(zip(probabilities, labels))
    for point in reported["calibration"]:
        group, ranked = ranked[: int(point["rows"])], ranked[int(point["rows"]) :]
        is_one_bin = group[-1][0] <= 0.001 or group[0][0] > 0.999  # These probabilities are not told apart.
        assert len(group) < 400 or is_one_bin
        assert point["probability"] == pytest.approx(sum(probability for probability, _ in group) / len(group))
        assert point["observed"] == pytest.approx(sum(label == 1 for _, label in group) / len(group))
    assert ranked == []


@pytest.mark.parametrize("model", ["m.model", "m.bin"])
def test_a_threshold_decides_in_train_predict_and_serve(swarm, data, held_out, model):
    result = fit(swarm, data, "--threshold", 0.1, model=model)["result"]
    predictions, probabilities, reported = predict(swarm, held_out, "--probabilities", model)
    assert any(0.1 < each < 0.3 for each in probabilities)
    assert list(predictions) == [1 if each > 0.1 else -1 for each in probabilities]
    assert result["metrics"]["confusion"] == reported["confusion"]
    assert result["test_accuracy"] == (reported["confusion"][0][0] + reported["confusion"][1][1]) / 2000
    server = swarm.serve(swarm.directory / model)
    assert server.json("/v1/model")["threshold"] == 0.1
    lines = server.text("/v1/predict", "POST", held_out.read_text()).splitlines()
    assert tuple(int(line.split()[0]) for line in lines) == predictions
    hogwild("export", swarm.directory / model, swarm.directory / "m", "--threshold", 0.9)
    assert list(predict(swarm, held_out, "--scores")[0]) == [1 if each > 0.9 else -1 for each in probabilities]
    assert trained(held_out, "--init", swarm.directory / model, "--epochs", 1)["settings"]["threshold"] == 0.1


def test_a_node_that_joins_gets_the_threshold(swarm, data, held_out):
    first = swarm.start("node-1", *data, "--expect", 2, "--threshold", 0.1)
    second = swarm.start("node-2", "--join", first.gossip)
    metrics = swarm.assert_same_result([second, first])["result"]["metrics"]
    predictions, probabilities, _ = predict(swarm, held_out, "--probabilities", second.out / "model.bin")
    assert metrics["labels"][1]["predicted"] == predictions.count(1) == sum(each > 0.1 for each in probabilities)


def test_a_threshold_needs_two_classes_and_probabilities(swarm, held_out):
    for arguments in [[held_out, "--loss", "hinge"], [swarm.write("three.svm", "1 1:1\n2 2:1\n3 3:1\n")]]:
        assert "trained with --loss logistic" in hogwild("train", *arguments, "--threshold", 0.2, code=3).stderr


def test_all_nodes_end_with_the_same_probabilities(swarm, data, held_out):
    arguments = [*data, "--epochs", 5, "--on-finish", "serve"]
    nodes = swarm.start_together(arguments, arguments)
    result, _ = (node.await_finished()["result"] for node in nodes)
    (response,) = {node.text("/v1/predict?probabilities", "POST", generate_rows(50, 3, 0.5)) for node in nodes}
    assert re.search(r"\A(-?1 1:[\d.e-]+ -1:[\d.e-]+\n){50}\Z", response)
    for node in nodes:
        node.signal(SIGTERM)
    reported = swarm.assert_same_result(nodes, accuracy=0.9)["result"]["metrics"]
    assert [reported, reported["rows"]] == [nodes[1].report()["result"]["metrics"], 2000]
    for key in ["majority_accuracy", "balanced_accuracy", "f1", "roc_auc", "log_loss"]:
        assert result["metrics"][key] == reported[key]
    assert predict(swarm, held_out, "--probabilities", "node-1/model.bin")[2] == up_to_rounding(reported)
