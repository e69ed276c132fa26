"""Multiclass and multilabel classification, with `hogwild train` and on a cluster."""

import random
import re

import pytest

from support import SGD, hogwild, trained

LABELS = [3, 17, 4, 100000, 9]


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
    assert len(lines) == 1000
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


def test_labels_that_only_the_test_rows_have_are_counted_and_not_learned(swarm):
    train = swarm.write("train.svm", generate_rows(200, 1, is_multilabel=True))
    test = swarm.write("test.svm", "3,17 101:1\n3,55 101:1\n66,77 1:1\n")
    report = trained(train, "--test", test)
    assert (report["run"]["labels"], report["train"]["unknown_test_labels"]) == (5, 3)


def test_a_multilabel_svm_reaches_the_objective_of_one_liblinear_model_per_label(swarm):
    np, datasets, svm = map(pytest.importorskip, ["numpy", "sklearn.datasets", "sklearn.svm"])
    rows, l2 = 1000, 1e-2
    # Columns of 0 and 1 are not rescaled, so both programs penalize the same weights.
    train = swarm.write("train.svm", generate_rows(rows, 1, is_multilabel=True).replace(":0.3", ":1"))
    x, label_sets = datasets.load_svmlight_file(str(train), multilabel=True)

    # The objective is the sum over the labels of l2/2 * |w|^2 + the mean hinge loss.
    optimum = 0
    for label in LABELS:
        y = np.array([1 if label in labels else -1 for labels in label_sets])
        peer = svm.LinearSVC(loss="hinge", dual=True, C=1 / (l2 * rows), fit_intercept=False, tol=0.01, random_state=1)
        weights = peer.fit(x.toarray(), y).coef_[0]
        optimum += l2 / 2 * weights @ weights + np.maximum(0, 1 - y * (x @ weights)).mean()

    report = trained(train, "--loss", "hinge", "--lambda", l2, "--bias=false", *SGD, "--epochs", 50, "--threads", 1)
    assert report["result"]["objective"] == pytest.approx(optimum, rel=0.03)
