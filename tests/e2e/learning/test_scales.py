"""The numbers decide the task and the scales of the columns, whatever their format."""

import numpy as np
import pytest

from support import hogwild, trained
from support.model_file import read_model


def write_formats(swarm, X, y, weights=None):
    """Returns the arguments that name the rows as CSV, svmlight, arrays and a row file."""
    weights = np.ones(len(y)) if weights is None else weights
    table, row_file = swarm.directory / "rows.csv", swarm.directory / "rows.hwd"
    header = ",".join([*(f"x{j}" for j in range(X.shape[1])), "weight", "label"])
    np.savetxt(table, np.c_[X, weights, y], "%.15g", ",", header=header, comments="")
    entries = (" ".join(f"{j + 1}:{x[j]}" for j in np.flatnonzero(x)) for x in X)
    text = swarm.write("rows.svm", (f"{label} {line}\n" for label, line in zip(y, entries)))
    np.savetxt(f"{text}.weight", weights)
    paths = [str(swarm.directory / f"{name}.npy") for name in "Xyw"]
    for path, array in zip(paths, (X, y, weights)):
        np.save(path, array)
    hogwild("data", "convert", text, row_file)
    return [[table, "--columns", "weight=weight"], [text], [",".join(paths)], [row_file]]


def wide(rng):
    X = rng.normal(3, 1, (40, 60)) * rng.uniform(0.2, 5, 60)
    return X, (X[:, 0] > X[:, 0].mean()).astype(int)


def rare_counts(rng):
    X = rng.integers(1, 4, (1000, 300)) * (rng.random((1000, 300)) < 0.2 / np.arange(1, 301))
    return X, (X[:, :20].sum(axis=1) + rng.normal(size=1000) > 1).astype(int)


def word_counts(rng):
    X = rng.integers(1, 4, (100, 5000)) * (rng.random((100, 5000)) < 0.03)
    return X, (X[:, :30].sum(axis=1) > 1).astype(int)


def scores(rng):
    X = rng.normal(size=(2000, 3))
    return X, np.clip(np.round(50 + 30 * X[:, 0] + rng.normal(size=2000)), 0, 100)


def times(rng):
    X = rng.normal(size=(500, 3))
    return X, 1.8e9 + 10 * X[:, 0] + rng.normal(size=500)


def train_objective(source, *options):
    report = trained("--train", *source, "--lambda", 0.01, "--threads", 1, *options)
    return report["settings"]["loss"], report["result"]["objective"]


@pytest.mark.parametrize(
    ("make_rows", "bias", "loss"),
    [
        (wide, "true", "logistic"),
        (wide, "false", "logistic"),
        (rare_counts, "true", "logistic"),
        (word_counts, "true", "logistic"),
        (scores, "true", "squared"),
        (times, "true", "squared"),
    ],
)
def test_every_format_gives_the_same_task_and_objective(swarm, make_rows, bias, loss):
    sources = write_formats(swarm, *make_rows(np.random.default_rng(1)))
    results = [train_objective(source, f"--bias={bias}") for source in sources]
    assert results == [(loss, pytest.approx(results[0][1], rel=1e-3))] * len(sources)


def test_rows_of_weight_zero_do_not_change_the_objective(swarm):
    X, y = times(np.random.default_rng(2))
    _, expected = train_objective(write_formats(swarm, X[50:], y[50:])[0])
    assert expected == pytest.approx(1, abs=0.1)  # half of the noise, and half of 0.01·10²
    X[:50], y[:50] = 1e9, 0
    for source in write_formats(swarm, X, y, (y > 0).astype(float)):
        assert train_objective(source)[1] == pytest.approx(expected, rel=1e-3)


def test_a_placeholder_and_counts_as_classes_are_reported_in_every_format(swarm):
    X = np.random.default_rng(3).uniform(0, 30, (400, 2))
    X[::10, 1] = -999
    # Only a table can have missing values.
    messages = ['-999 in column "x1"', *["the value -999 of feature 2 is far from all"] * 3]
    for source, message in zip(write_formats(swarm, X, X[:, 0] // 2), messages):
        result = hogwild("train", *source)
        assert message in result.stdout + result.stderr
        assert "15 distinct numeric values, and each is treated as a class; use --loss squared" in result.stdout


def test_the_ids_of_sparse_columns_do_not_change_their_scales(swarm):
    X, y = rare_counts(np.random.default_rng(1))
    objectives = []
    for first_id in 1, 5000:
        entries = (" ".join(f"{first_id + j}:{x[j]}" for j in np.flatnonzero(x)) for x in X)
        source = swarm.write("rows.svm", (f"{label} {line}\n" for label, line in zip(y, entries)))
        objectives.append(train_objective([source])[1])
    assert objectives[1] == pytest.approx(objectives[0], rel=1e-3)


@pytest.mark.parametrize(("zeros", "is_reported"), [(40, True), (360, False)])
def test_zeros_among_years_are_a_placeholder_unless_the_column_is_sparse(swarm, zeros, is_reported):
    X = np.random.default_rng(3).normal(2000, 10, (400, 2))
    X[:zeros, 1] = 0
    for source, message in zip(write_formats(swarm, X, X[:, 0]), ["0 in column", *["the value 0 of feature"] * 3]):
        result = hogwild("train", *source)
        assert (message in result.stdout + result.stderr) == is_reported


def test_a_column_that_floats_blur_is_reported(swarm):
    seconds = np.random.default_rng(3).uniform(0, 300, 400)
    sources = write_formats(swarm, 1.8e9 + seconds[:, None], seconds)
    warnings = ["lost in single precision" in hogwild("train", *source).stderr for source in sources]
    assert warnings == [False, True, True, True]  # A table subtracts the mean before it rounds.


@pytest.mark.parametrize("bias", ["true", "false"])
def test_a_new_missing_number_is_reported_with_its_substitute(swarm, bias):
    X, model = np.random.default_rng(3).normal(100, 5, (100, 2)), swarm.directory / "model"
    hogwild("train", *write_formats(swarm, X, X[:, 0])[0], f"--bias={bias}", "--model", model)
    notes = hogwild("predict", model, swarm.write("new.csv", ["x0,x1\n,100\n"])).stderr
    assert float(notes.partition("they count as")[2]) == pytest.approx(
        0 if bias == "false" else X[:, 0].mean(), abs=1e-3
    )


def test_data_info_tells_large_labels_apart(swarm):
    source = swarm.write("rows.svm", [f"{1_800_000_000 + i} 1:1\n" for i in range(30)])
    assert "\nlabels 30\n" in hogwild("data", "info", source).stdout


def test_a_placeholder_among_dates_is_reported_as_a_date(swarm):
    days = [f"2024-03-{1 + 7 * i % 29:02}" if i % 10 else "9999-12-31" for i in range(200)]
    table = swarm.write("rows.csv", ["end,label\n", *(f"{day},{i % 2}\n" for i, day in enumerate(days))])
    assert 'model: 9999-12-31 in column "end"' in hogwild("train", table, "--columns", "end=date").stdout


def test_init_keeps_the_lack_of_an_intercept(swarm):
    source, model = write_formats(swarm, *wide(np.random.default_rng(4)))[1], swarm.directory / "model"
    hogwild("train", *source, "--bias=false", "--model", model)
    hogwild("train", *source, "--init", model.rename(swarm.directory / "old.model"), "--model", model)
    assert not read_model(model)["intercepts"]


def test_init_keeps_the_precision_of_large_labels(swarm):
    model = swarm.directory / "model"
    for source in write_formats(swarm, *times(np.random.default_rng(5))):
        hogwild("train", *source, "--model", model)
        report = trained("--train", *source, "--test", source[0], "--init", model)
        assert report["result"]["metrics"]["rmse"] == pytest.approx(1, abs=0.1)
