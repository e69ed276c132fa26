"""Multiclass and multilabel classification, with `hogwild train` and on a cluster."""

import random
import re

import pytest

from support import REAL_DATA, SGD, hogwild, trained

LABELS = [3, 17, 4, 100000, 9]
REUTERS = [REAL_DATA / f"reuters21578.ml.{part}.svm.gz" for part in ["train", "test"]]


def generate_rows(count, seed, is_multilabel):
    """Returns svmlight text with 20 informative features per label, 100 noise features, and 10 % label noise."""
    rng = random.Random(seed)
    lines = []
    for _ in range(count):
        max_labels = 3 if is_multilabel else 1
        chosen = rng.sample(LABELS, rng.randint(0 if is_multilabel else 1, max_labels))
        ids = {101 + 20 * LABELS.index(label) + rng.randrange(20) for label in chosen for _ in range(4)}
        ids |= {1 + rng.randrange(100) for _ in range(8)}
        if chosen and rng.random() < 0.1:
            chosen[0] = rng.choice([label for label in LABELS if label not in chosen])
        lines.append(",".join(map(str, chosen)) + "".join(f" {i}:0.3" for i in sorted(ids)) + "\n")
    return "".join(lines)


def write_data(swarm, is_multilabel):
    test = swarm.write("test.svm", generate_rows(1000, 2, is_multilabel))
    return ["--train", swarm.write("train.svm", generate_rows(4000, 1, is_multilabel)), "--test", test]


def train_and_predict(swarm, is_multilabel, *arguments):
    """Returns the report, the predictions and the stderr of `predict`. The name of the model must not matter."""
    data, predicted = write_data(swarm, is_multilabel), set()
    for model in [swarm.directory / "m", swarm.directory / "m.bin"]:
        report = trained(*data, "--seed", 1, "--threads", 1, "--model", model)
        completed = hogwild("predict", "--model", model, "--data", swarm.directory / "test.svm", *arguments)
        predicted.add((completed.stdout, completed.stderr))
    ((lines, stderr),) = predicted
    assert (report["run"]["labels"], report["run"]["multilabel"]) == (5, is_multilabel)
    return report, lines.splitlines(), stderr


def train_together(swarm, count, is_multilabel, accuracy):
    """Trains on a cluster, and returns the result and the stderr of `predict` for its model."""
    nodes = swarm.start_swarm(count, *SGD, "--epochs", 5, data=write_data(swarm, is_multilabel))
    report = swarm.assert_same_result(nodes, accuracy)
    assert (report["run"]["labels"], report["run"]["multilabel"]) == (5, is_multilabel)
    return report["result"], hogwild(
        "predict", "--model", nodes[0].out / "model.bin", "--data", swarm.directory / "test.svm"
    ).stderr


def test_a_model_of_five_classes_is_trained_and_used(swarm):
    report, lines, stderr = train_and_predict(swarm, False, "--scores")
    assert report["result"]["test_accuracy"] > 0.85
    assert "micro_f1" not in report
    assert float(re.search(r"(?m)^accuracy +([\d.]+) %", stderr).group(1)) / 100 == pytest.approx(
        report["result"]["test_accuracy"], abs=5e-5
    )
    for line in lines:
        label, *scores = line.split()
        scores = dict(score.split(":") for score in scores)
        assert list(scores) == sorted(map(str, LABELS), key=int)
        assert label == max(scores, key=lambda key: float(scores[key]))


def test_nodes_end_with_the_same_model_of_five_classes(swarm):
    result, stderr = train_together(swarm, 2, False, accuracy=0.85)
    assert "micro_f1" not in result
    assert f"accuracy  {100 * result['test_accuracy']:.2f} %" in stderr
    rows = swarm.nodes[0].export("weights.csv").read_text().splitlines()
    assert rows[0] == "id,weight,label"
    assert {row.split(",")[2] for row in rows[1:]} == set(map(str, LABELS))


def test_a_multilabel_model_is_trained_and_used(swarm):
    report, lines, stderr = train_and_predict(swarm, True)
    assert report["train"]["unknown_test_labels"] == 0
    assert min(report["result"]["micro_f1"], report["result"]["macro_f1"]) > 0.85
    exact_matches = sum(
        set(line.split(",")) == set(row.split(" ")[0].split(","))
        for line, row in zip(lines, (swarm.directory / "test.svm").read_text().splitlines(), strict=True)
    )
    assert report["result"]["test_accuracy"] == pytest.approx(exact_matches / 1000, abs=5e-13)
    assert f"micro-F1 {report['result']['micro_f1']:.4f}, macro-F1 {report['result']['macro_f1']:.4f}" in stderr


def test_nodes_end_with_the_same_multilabel_model_and_report_f1_scores(swarm):
    result, stderr = train_together(swarm, 3, True, accuracy=0.5)
    assert result["macro_f1"] > 0.85
    assert f"micro-F1 {result['micro_f1']:.4f}, macro-F1 {result['macro_f1']:.4f}" in stderr


@pytest.mark.real_data
def test_reuters_topics():
    # LIBLINEAR with one model per topic (hinge loss, equal lambda, regularised bias) gets micro-F1 0.8518, macro-F1
    # 0.3027, subset accuracy 80.4 % and objective 0.5165.
    report = trained(
        REUTERS[0], "--test", REUTERS[1], "--lambda", "1e-4", "--bias", *SGD, "--epochs", "20", "--seed", "1"
    )
    assert (report["run"]["labels"], report["train"]["unknown_test_labels"]) == (115, 3)
    assert report["result"]["micro_f1"] > 0.845
    assert report["result"]["macro_f1"] > 0.285
    assert report["result"]["test_accuracy"] > 0.795
    assert report["result"]["objective"] < 0.54
