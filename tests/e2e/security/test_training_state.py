"""No single row can be computed from the training state of a model.

The attacker of these tests has all rows, and so knows each combination of features that is nonzero only in the secret
row. An unpooled Hessian times such a combination is a multiple of that row.
"""

import csv
import random

import pytest

from support import hogwild, trained
from support.model_file import read_model

np = pytest.importorskip("numpy")
datasets = pytest.importorskip("sklearn.datasets")

SECRET = 17  # the index of the row to attack
SECRET_NUMBERS = {"age": 83, "salary": 141_500}
JOBS = ["nurse", "clerk", "driver", "teacher"]
LABELS = ["sick", "grade", "days"]


def make_people(count=800, seed=2, **secret):
    """Returns rows in which only the `secret` values of one row are rare."""
    rng, rows = random.Random(seed), []
    for index in range(count):
        row = {"age": rng.randint(18, 90), "salary": rng.randint(20_000, 150_000), "job": rng.choice(JOBS)}
        row |= {"plan": rng.choice(["basic", "pro"]), "height": rng.randint(150, 200), "flag": 0}
        row["note"] = " ".join(rng.sample(["red", "green", "blue", "old", "new", "big"], 3))
        if index == SECRET and secret:
            row |= SECRET_NUMBERS | secret
        days = row["age"] / 10 + JOBS.count(row["job"]) * len(row["job"]) / 3 + rng.gauss(0, 3)
        rows.append(row | {"days": round(days, 2), "sick": days > 7, "grade": "abc"[(days > 5) + (days > 9)]})
    return rows


def write(path, rows, label="sick"):
    """Writes `rows` as CSV, without the labels other than `label`."""
    with open(path, "w", newline="") as file:
        names = [name for name in rows[0] if name == label or name not in LABELS]
        writer = csv.DictWriter(file, names, extrasaction="ignore")
        writer.writeheader()
        writer.writerows(rows)
    return path


def read_hessian(model):
    """Returns the feature ids of the head, and the head for uncentred features, summed over the outputs."""
    state = read_model(model)["state"]
    size, outputs = state["expansion"]["head_size"], len(read_model(model)["intercepts"])
    head = np.zeros((size, size))
    head[np.tril_indices(size)] = state["expansion"]["head"]
    head += np.tril(head, -1).T
    assert np.linalg.eigvalsh(head).min() > -1e-9 * head.trace()

    jacobian = np.eye(size // outputs)
    jacobian[0] += state["expansion"]["centres"][:size:outputs]
    gram = sum(head[c::outputs, c::outputs] for c in range(outputs))
    return list(state["features"][: len(gram) - 1]), jacobian.T @ gram @ jacobian


def read_features(model, data, features):
    """Returns the rows of `data` as the model sees them, with the intercept first."""
    if data.suffix == ".csv":
        hogwild("data", "convert", data, data.with_suffix(".svm"), "--recipe", model)
    X, _ = datasets.load_svmlight_file(str(data.with_suffix(".svm")), n_features=2**19, zero_based=False)
    return np.column_stack([np.ones(X.shape[0]), X[:, features].toarray()])


def assert_row_is_hidden(model, data, attacks):
    """Attacks the secret row with all features, and without its rare ones. At least `attacks` of the two must exist."""
    features, hessian = read_hessian(model)
    X = read_features(model, data, features)
    numbers = [1 + features.index(feature) for feature in (0, 1)]  # age and salary
    target = np.arange(len(X)) == SECRET
    others = np.delete(X, SECRET, axis=0)
    is_own = np.ptp(others, axis=0) == 0
    is_own[0] = False

    errors = []
    for is_used in [np.ones(len(is_own), bool), ~is_own]:
        factors = is_used / np.maximum(1, np.abs(X).max(axis=0))
        combination = np.linalg.lstsq(X * factors, target, rcond=1e-6)[0] * factors
        if np.allclose(X @ combination, target, atol=1e-4):
            line = hessian @ combination
            errors.append(np.abs(line[numbers] / line[0] - X[SECRET, numbers]) / X[:, numbers].std(axis=0))
    assert len(errors) >= attacks
    # Both secret numbers are 1.4 deviations from their means. A failed attack gives noise, which may be near one.
    assert np.max(errors, axis=1).min() > 0.3
    assert np.min(errors) > 0.01


# Each case has the secret values, the label, the options and the number of attacks.
CASES = {
    "category": ({"job": "mayor"}, "sick", "", 2),
    "regression": ({"job": "mayor"}, "days", "", 2),
    "classes": ({"job": "mayor"}, "grade", "", 2),
    "hinge": ({"job": "mayor"}, "sick", "--loss squared-hinge --l1 0.0001", 2),
    "word": ({"note": "red zebra"}, "sick", "", 1),
    "words": ({"note": "zebra quagga okapi"}, "days", "", 1),
    "missing": ({"height": ""}, "sick", "", 1),
    "flag": ({"flag": 1}, "days", "--columns flag=numeric", 1),
    "slope": ({"job": "mayor"}, "days", "--cross height:job", 2),
    "cells": ({"job": "mayor"}, "sick", "--cross plan:job", 2),
}


@pytest.mark.extended(except_for=["category", "word"])
@pytest.mark.parametrize("case", CASES)
def test_a_feature_that_occurs_once_does_not_reveal_its_row(tmp_path, case):
    secret, label, options, attacks = CASES[case]
    data, model = write(tmp_path / "people.csv", make_people(**secret), label), tmp_path / "model"
    hogwild("train", data, "--label", label, "--columns", "note=text", *options.split(), "--model", model)
    assert_row_is_hidden(model, data, attacks)


def make_single_cell():
    """No category is rare, but only one clerk has the plan `pro`."""
    rows = [row | {"plan": "basic"} if row["job"] == "clerk" else row for row in make_people()]
    rows[SECRET] |= SECRET_NUMBERS | {"job": "clerk", "plan": "pro"}
    return rows, "--cross plan:job", 2


def make_nested_columns():
    """No feature is rare, but the plan `staff` belongs to all nurses and to one other row."""
    rows = [row | {"plan": "staff"} if row["job"] == "nurse" else row for row in make_people()]
    rows[SECRET] |= SECRET_NUMBERS | {"job": "clerk", "plan": "staff"}
    return rows, "", 2


def make_wide_model():
    """The rare category is outside the dense part of the Hessian, and the other categories are inside."""
    rows = make_people(job="mayor")
    return [row | {"note": f"w{index % 150} v{index % 397} u{index % 389}"} for index, row in enumerate(rows)], "", 2


@pytest.mark.extended
@pytest.mark.parametrize("make", [make_single_cell, make_nested_columns, make_wide_model])
def test_a_difference_of_frequent_features_does_not_reveal_a_row(tmp_path, make):
    rows, options, attacks = make()
    data, model = write(tmp_path / "people.csv", rows), tmp_path / "model"
    hogwild("train", data, "--label", "sick", "--columns", "note=text", *options.split(), "--model", model)
    assert_row_is_hidden(model, data, attacks)


def add_bills(rows, relation, error=40, secret=SECRET):
    """Adds the columns `billed` and `paid`, which obey the `relation` in all rows but the `secret` one."""
    rng = random.Random(len(rows))
    for index, row in enumerate(rows):
        row["billed"] = rng.randint(50, 5000)
        row["paid"] = relation(row) - (error if index == secret else 0)
    return rows


def assert_relation_is_hidden(model, data, secret=SECRET):
    """Attacks with the combination of features that is nonzero only in the `secret` row."""
    features, hessian = read_hessian(model)
    X = read_features(model, data, features)
    target = np.arange(len(X)) == secret
    combination = np.linalg.lstsq(X, target, rcond=1e-6)[0]
    assert np.allclose(X @ combination, target, atol=0.02)

    line = hessian @ combination
    numbers = [1 + features.index(feature) for feature in (0, 1)]  # age and salary
    assert (np.abs(line[numbers] / line[0] - X[secret, numbers]) / X[:, numbers].std(axis=0)).min() > 0.7


# Each case has the relation, the error of the secret row, its other rare values, and the label.
RELATIONS = {
    "equal": (lambda row: row["billed"], 40, {}, "sick"),
    "sum": (lambda row: row["billed"] + row["height"] + 6, 4, {}, "days"),
    "rounded": (lambda row: round(1.197 * row["billed"], 2), 40, {}, "grade"),
    "large": (lambda row: row["billed"], 20_000, {}, "days"),
    "category": (lambda row: row["billed"], 40, {"job": "mayor"}, "days"),
    "price list": (lambda row: row["billed"] + 100 * len(row["job"]), 40, {}, "days"),
}


@pytest.mark.extended(except_for=["equal"])
@pytest.mark.parametrize("case", RELATIONS)
def test_a_row_that_alone_breaks_a_relation_is_hidden(tmp_path, case):
    relation, error, secret, label = RELATIONS[case]
    rows = add_bills(make_people(plan="pro", **secret), relation, error)
    data, model = write(tmp_path / "people.csv", rows, label), tmp_path / "model"
    for seed in range(3):  # The seed decides in which half of the shuffled rows the secret row is.
        hogwild("train", data, "--label", label, "--columns", "note=ignored", "--seed", seed, "--model", model)
        assert_relation_is_hidden(model, data)


@pytest.mark.extended
@pytest.mark.parametrize("earlier_secret", [None, 3], ids=["first", "second"])
def test_a_row_of_an_update_that_breaks_a_relation_is_hidden(tmp_path, earlier_secret):
    equal, model = RELATIONS["equal"][0], tmp_path / "model"
    earlier = add_bills(make_people(400, seed=3), equal, secret=earlier_secret)
    new = add_bills(make_people(25, plan="pro"), equal)
    options = ["--label", "days", "--columns", "note=ignored", "--model", tmp_path / "earlier"]
    hogwild("train", write(tmp_path / "earlier.csv", earlier, "days"), *options)
    hogwild("train", write(tmp_path / "new.csv", new, "days"), "--init", tmp_path / "earlier", "--model", model)
    assert_relation_is_hidden(model, write(tmp_path / "both.csv", new + earlier[4:], "days"))


@pytest.mark.extended
def test_shards_hide_a_row_that_breaks_a_relation(swarm):
    rows = add_bills(make_people(plan="pro"), RELATIONS["equal"][0])
    files = [write(swarm.directory / "a.csv", rows[:500]), write(swarm.directory / "b.csv", rows[500:])]
    options = ["--label", "sick", "--columns", "note=ignored", "--shard"]
    nodes = swarm.start_together(*(["--train", file, *options] for file in files))
    swarm.assert_same_result(nodes, accuracy=None)
    assert_relation_is_hidden(nodes[0].out / "model.bin", write(swarm.directory / "people.csv", rows))


@pytest.mark.extended
@pytest.mark.parametrize("share", [1, 0.05], ids=["all rows", "some rows"])
def test_a_small_difference_in_many_rows_stays_exact(tmp_path, share):
    rng = random.Random(1)
    rows = add_bills(make_people(), lambda row: row["billed"] - rng.randint(1, 9) * (rng.random() < share), error=0)
    data, model = write(tmp_path / "people.csv", rows, "days"), tmp_path / "model"
    hogwild("train", data, "--label", "days", "--columns", "note=ignored", "--model", model)

    features, hessian = read_hessian(model)
    X = read_features(model, data, features)
    assert np.allclose(hessian, X.T @ X / len(X), rtol=0, atol=2e-7)


def test_a_relation_between_columns_with_curves_does_not_distort_the_hessian(tmp_path):
    """The features of a curve nearly depend on each other, which magnifies their rounding errors."""
    rng, data, model = random.Random(1), tmp_path / "rows.csv", tmp_path / "model"
    rows = [{name: rng.randrange(100) for name in "abcdefgh"} for _ in range(700)]
    for index, row in enumerate(rows):
        row |= {"total": row["a"] + row["b"] + 10 * (index == SECRET), "days": round(rng.gauss(row["c"] / 10, 1), 2)}
    write(data, rows, "days")

    for seed in range(4):
        hogwild("train", data, "--label", "days", "--splines", "--seed", seed, "--model", model)
        features, hessian = read_hessian(model)
        X = read_features(model, data, features)
        assert hessian.trace() == pytest.approx((X**2).sum() / len(X), rel=0.01)


@pytest.mark.extended
def test_a_heavy_row_and_a_row_of_an_array_are_hidden(tmp_path):
    lines = []
    for row in make_people(job="mayor"):
        job = 3 + [*JOBS, "mayor"].index(row["job"])
        lines.append(f"{row['days']} 1:{row['age']} 2:{row['salary']} {job}:1\n")
    data, model = tmp_path / "people.svm", tmp_path / "model"
    data.write_text("".join(lines))
    X, y = datasets.load_svmlight_file(str(data))
    weights = np.where(np.arange(len(y)) == SECRET, 20.0, 1.0)
    for name, array in {"X": X.toarray(), "y": y, "w": weights}.items():
        np.save(tmp_path / name, array)

    for source in [data, "X.npy,y.npy,w.npy"]:
        hogwild("train", source, "--model", model, cwd=tmp_path)
        assert_row_is_hidden(model, data, attacks=2)


@pytest.mark.extended
@pytest.mark.parametrize("secret_part", [0, 1], ids=["earlier", "new"])
def test_an_update_does_not_reveal_a_row(tmp_path, secret_part):
    parts, model = [make_people(400, seed=3), make_people(400, seed=4)], tmp_path / "model"
    parts[secret_part] = make_people(400, plan="basic", height="")
    first, second = (write(tmp_path / f"{number}.csv", part, "days") for number, part in enumerate(parts))
    hogwild("train", first, "--label", "days", "--columns", "note=text", "--model", tmp_path / "earlier")
    hogwild("train", second, "--init", tmp_path / "earlier", "--model", model)
    both = write(tmp_path / "both.csv", parts[secret_part] + parts[1 - secret_part], "days")
    assert_row_is_hidden(model, both, attacks=1)


@pytest.mark.extended
@pytest.mark.parametrize("division", ["whole", "--split", "--shard"])
def test_all_nodes_write_the_same_model_without_the_row(swarm, division):
    rows = make_people(job="mayor")
    whole = write(swarm.directory / "people.csv", rows)
    files = [whole, whole]
    if division == "--shard":
        files = [write(swarm.directory / "a.csv", rows[:500]), write(swarm.directory / "b.csv", rows[500:])]

    options = ["--label", "sick", "--columns", "note=text", "--cross", "height:job"]
    options += [division] if division != "whole" else []
    nodes = swarm.start_together(*(["--train", file, *options] for file in files))
    swarm.assert_same_result(nodes, accuracy=None)
    assert_row_is_hidden(nodes[0].out / "model.bin", whole, attacks=2)


@pytest.mark.extended(except_for=["small"])
@pytest.mark.parametrize("size", ["small", "wide"])
def test_no_statistic_of_a_cross_has_the_number_of_a_single_row(tmp_path, size):
    rows = make_people(job="mayor") if size == "small" else make_wide_model()[0]
    data, model = write(tmp_path / "people.csv", rows, "days"), tmp_path / "model"
    hogwild("train", data, "--label", "days", "--columns", "note=text", "--cross", "salary:job", "--model", model)

    # The cell of the mayor is the feature that is nonzero only in the secret row, and is not 1 there.
    state = read_model(model)["state"]
    X = read_features(model, data, list(state["features"]))[:, 1:]
    (cell,) = np.flatnonzero((np.count_nonzero(X, axis=0) == 1) & (X[SECRET] > 1.1))
    value, count = X[SECRET, cell], len(rows)

    expansion, moments, sizes = state["expansion"], state["moments"], state["profile"]["sizes"]
    sketch = state["profile"]["values"][sum(sizes[:cell]) :][: sizes[cell]]
    means = np.array([*moments["pairs"], moments["features"][cell], expansion["centres"][cell + 1]])
    squares = np.array([*moments["pairs"], expansion["spreads"][cell + 1] ** 2, *expansion["head"]])
    assert not np.isclose([*sketch, *(count * means)], value, rtol=1e-4).any()
    assert not np.isclose(count * squares, value**2, rtol=1e-4).any()


@pytest.mark.extended
@pytest.mark.parametrize("secret", [{}, {"job": "mayor"}], ids=["no-rare-row", "rare-row"])
def test_pooling_leaves_the_other_entries_exact_and_an_update_as_good_as_training_at_once(tmp_path, secret):
    first, later = make_people(**secret), make_people(seed=3)
    data, model = write(tmp_path / "first.csv", first, "days"), tmp_path / "model"
    options = ["--label", "days", "--test", write(tmp_path / "test.csv", make_people(seed=4), "days")]
    hogwild("train", data, *options, "--columns", "note=ignored", "--model", model)

    features, hessian = read_hessian(model)
    X = read_features(model, data, features)
    is_exact = np.isclose(hessian, X.T @ X / len(X), atol=1e-5)
    changed_columns = np.count_nonzero((~is_exact).sum(axis=0) > 2)
    assert changed_columns == (2 if secret else 0)

    updated = trained(write(tmp_path / "later.csv", later, "days"), *options, "--init", model)
    at_once = trained(write(tmp_path / "all.csv", first + later, "days"), *options, "--columns", "note=ignored")
    assert updated["result"]["test_loss"] == pytest.approx(at_once["result"]["test_loss"], rel=0.003)
