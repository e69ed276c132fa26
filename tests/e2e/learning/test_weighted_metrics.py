"""On every route, the metrics of weighted rows are those that scikit-learn computes for repeated rows."""

import csv
import json
import re
import warnings

import pytest

from support import hogwild, trained

np = pytest.importorskip("numpy")
special = pytest.importorskip("scipy.special")
metrics = pytest.importorskip("sklearn.metrics")
package = pytest.importorskip("hogwild")

TASKS = ["rare first", "rare second", "multiclass", "multilabel", "regression"]


def make_rows(task, seed, count=600):
    """Returns features, labels and weights. The weights include 0, and make the larger of two classes the rare one."""
    rng = np.random.default_rng(seed)
    X = rng.normal(size=(count, 3)).round(3)
    noisy = X + rng.normal(size=X.shape)
    is_light = noisy[:, 0] > -0.5
    labels = [1 - is_light, 1 * is_light, noisy.argmax(axis=1), 1 * (noisy > 0), noisy[:, 0].round(3)]
    return X, labels[TASKS.index(task)], rng.integers(0, 3, count) * np.where(is_light, 1, 7)


def write_svmlight(swarm, name, X, y, weights=None):
    if weights is not None:
        swarm.write(f"{name}.weight", [f"{weight}\n" for weight in weights])
    labels = y if y.ndim == 1 else [",".join(map(str, np.flatnonzero(row))) for row in y]
    return swarm.write(name, [f"{label} 1:{a} 2:{b} 3:{c}\n" for label, (a, b, c) in zip(labels, X)])


def predict(swarm, model, path, *arguments):
    """Returns the lines and the report of `hogwild predict`."""
    report = swarm.directory / "predicted.json"
    lines = hogwild("predict", model, path, "--report", report, *arguments).stdout.splitlines()
    return lines, json.loads(report.read_text())


def measure_binary(y, probability, reported):
    rare = np.bincount(y).argmin()
    is_rare = y == rare

    def measure_at(threshold):
        predicted = probability[:, rare] > threshold
        hits = (predicted & is_rare).sum()
        return [threshold, predicted.sum(), hits / predicted.sum(), hits / is_rare.sum()]

    scores = metrics.precision_recall_fscore_support(y, probability.argmax(axis=1), pos_label=rare, average="binary")
    ends = np.cumsum([point["rows"] for point in reported["calibration"]], dtype=int)
    groups = np.split(probability[:, rare].argsort(), ends[:-1])
    return dict(zip(["precision", "recall", "f1"], scores)) | {
        "positive": rare,
        "roc_auc": metrics.roc_auc_score(is_rare, probability[:, rare]),
        "average_precision": metrics.average_precision_score(is_rare, probability[:, rare]),
        "thresholds": [measure_at(row["threshold"]) for row in reported["thresholds"]],
        "calibration": [[len(rows), probability[rows, rare].mean(), is_rare[rows].mean()] for rows in groups],
    }


def measure(swarm, model, X, y, weights, reported=None):
    """Returns scikit-learn's metrics for `model`, with each row repeated by its weight."""
    X, y = X.repeat(weights, axis=0), y.repeat(weights, axis=0)
    path = write_svmlight(swarm, "repeated.svm", X, y)
    if y.dtype == float:
        values = np.array(predict(swarm, model, path)[0], float)
        return {
            "rmse": metrics.mean_squared_error(y, values) ** 0.5,
            "mae": metrics.mean_absolute_error(y, values),
            "r2": metrics.r2_score(y, values),
            "null_rmse": y.std(),
        }
    lines, _ = predict(swarm, model, path, "--probabilities")
    probability = np.array([[p for _, p in sorted(re.findall(r"(\d):(\S+)", line))] for line in lines], float)
    predicted = probability.argmax(axis=1) if y.ndim == 1 else probability > 0.5
    macro = metrics.precision_recall_fscore_support(y, predicted, average="macro")
    expected = dict(zip(["macro_precision", "macro_recall", "macro_f1"], macro)) | {
        "accuracy": metrics.accuracy_score(y, predicted),
        "micro_f1": metrics.f1_score(y, predicted, average="micro"),
    }
    if y.ndim == 2:
        return expected | {"log_loss": metrics.log_loss(y.ravel(), probability.ravel())}
    expected |= {
        "log_loss": metrics.log_loss(y, probability / probability.sum(axis=1, keepdims=True)),
        "balanced_accuracy": metrics.balanced_accuracy_score(y, predicted),
        "majority_accuracy": np.bincount(y).max() / len(y),
        "confusion": metrics.confusion_matrix(y, predicted),
    }
    return expected | (measure_binary(y, probability, reported) if reported and y.max() == 1 else {})


@pytest.mark.extended(except_for=["rare second-train", "multiclass---shard", "multilabel-train", "regression---split"])
@pytest.mark.parametrize("route", ["train", "--split", "--shard"])
@pytest.mark.parametrize("task", TASKS)
def test_a_row_of_weight_three_is_three_rows(swarm, task, route):
    train, (X, y, weights) = make_rows(task, 1), make_rows(task, 2)
    test = write_svmlight(swarm, "test.svm", X, y, weights)
    options = ["--test", test, "--seed", 1, *([] if task == "regression" else ["--class-weight", "1=2"])]
    options += ["--positive", 0] if task == "rare first" else []
    files = [write_svmlight(swarm, "train.svm", *train)] * 2
    if route == "--shard":
        files = [write_svmlight(swarm, f"{i}.svm", *(array[i::2] for array in train)) for i in range(2)]
    if route == "train":
        model = swarm.directory / "model.bin"
        result = trained(files[0], *options, "--model", model)["result"]
    else:
        nodes = swarm.start_together(*([route, "--train", file, *options] for file in files))
        result, model = swarm.assert_same_result(nodes, accuracy=None)["result"], nodes[0].out / "model.bin"
    expected = measure(swarm, model, X, y, weights, result["metrics"])
    reports = [predict(swarm, model, path)[1] for path in [test, swarm.directory / "repeated.svm"]]
    for report in [result | {"accuracy": result["test_accuracy"]}, *reports]:
        for name, value in (expected | {"weight": weights.sum()}).items():
            found = (report | report["metrics"])[name]
            if name in ["thresholds", "calibration"]:
                found = [list(row.values()) for row in found]
            np.testing.assert_allclose(found, value, rtol=1e-5, err_msg=name)
    name = "rmse" if task == "regression" else "accuracy"
    assert result[f"train_{name}"] == pytest.approx(measure(swarm, model, *train)[name], rel=1e-5)


def write_clicks(swarm, name, count):
    """Writes a table in which x predicts half of the lines, but 90 % of their weight."""
    return swarm.write(name, "x,y,n\n" + "a,no,18\na,yes,2\nb,no,1\nb,yes,9\n" * count)


def test_a_weight_column_counts_in_predict_in_folds_and_in_private_test_rows(swarm):
    options, model = ["--label", "y", "--columns", "n=weight", "--seed", 1], swarm.directory / "model.bin"
    files = [write_clicks(swarm, f"{count}.csv", count) for count in [3000, 4000]]
    report = trained(files[0], *options, "--cv", 3, "--model", model)
    assert report["train"]["cross_validation"]["accuracy"]["pooled"] == pytest.approx(0.9)
    expected = predict(swarm, model, files[1])[1]["metrics"]
    assert (expected["precision"], expected["recall"]) == pytest.approx((0.9, 9 / 11))
    recipe = swarm.directory / "recipe.model"
    hogwild("data", "convert", files[0], swarm.directory / "all.hwd", "--model", recipe, *options[:-2])
    options = ["--recipe", recipe, "--seed", 1]
    nodes = swarm.start_together(*(["--shard", "--train", file, "--test", "40%", *options] for file in files))
    found = swarm.assert_same_result(nodes)["result"]["metrics"]
    progress = list(csv.DictReader((nodes[0].out / "train_stats.csv").read_text().splitlines()))
    assert float(progress[-1]["accuracy"]) > 0.8
    for name in ["precision", "recall", "roc_auc", "average_precision", "log_loss"]:
        assert found[name] == pytest.approx(expected[name], abs=0.02), name
    error = hogwild("predict", model, swarm.write("bad.csv", "x,y,n\na,no,-1\n"), code=3).stderr
    assert "bad.csv:2" in error
    assert "weight -1" in error


def write_frauds(swarm, common):
    rng = np.random.default_rng(1)
    x = rng.normal(size=5000)
    y = np.where(rng.random(5000) < special.expit(0.8 * x - 3.8), "fraud", common)
    return swarm.write("frauds.csv", ["x,y\n", *(f"{value:.3f},{label}\n" for value, label in zip(x, y))])


@pytest.mark.parametrize("common", ["clean", "ok"])
def test_the_rare_class_is_named_and_the_advised_threshold_finds_it(swarm, common):
    path, model = write_frauds(swarm, common), swarm.directory / "model.bin"
    result = trained(path, "--label", "y", "--test", path, "--model", model)["result"]
    before = result["metrics"]
    threshold = re.search(r"--threshold \S+", result["advice"])[0].split()
    after = predict(swarm, model, path, *threshold, "--positive", "fraud")[1]["metrics"]
    assert before["positive_class"] == after["positive_class"] == "fraud"
    assert before["average_precision"] < 0.2
    assert before["recall"] == 0
    assert after["recall"] > 0.5
    assert after["balanced_accuracy"] > 0.6


@pytest.mark.parametrize(("weights", "warns"), [("balanced", True), ("fraud=9", True), ("fraud=1", False)])
def test_probabilities_that_class_weights_shift_come_with_a_warning(swarm, weights, warns):
    path, model = write_frauds(swarm, "ok"), swarm.directory / "model.bin"
    trained(path, "--label", "y", "--class-weight", weights, "--model", model)
    printed = hogwild("predict", model, path, "--probabilities").stderr
    server = swarm.serve(model)
    served = server.predict([{"x": 1}])
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        package.HogwildClassifier.load(model).predict_proba(pytest.importorskip("pandas").DataFrame({"x": [1.0]}))
    for text in [printed, served, server.log, [each.message for each in caught]]:
        assert ("inflates" in str(text)) == warns
    assert "inflates" not in hogwild("predict", model, path).stderr


def test_a_node_logs_that_it_serves_shifted_probabilities(swarm):
    path = write_svmlight(swarm, "train.svm", *make_rows("rare first", 1))
    node = swarm.start("node", "--train", path, "--class-weight", "balanced", "--on-finish", "serve")
    node.await_finished()
    node.text("/v1/predict?probabilities", "POST", "1:1\n")
    node.await_log("event=probabilities_shifted")


def test_held_out_rows_without_any_weight_are_refused(tmp_path):
    (tmp_path / "rows").write_text("0 1:1\n1 2:1\n" * 10)
    (tmp_path / "rows.weight").write_text("1\n" * 2 + "0\n" * 18)
    assert "all rows have weight 0" in hogwild("train", tmp_path / "rows", "--test", "10%", code=3).stderr
