"""Each curve, each categorical column and each cross gets its own automatic penalty."""

import csv
import json

import numpy as np
import pytest

from support import hogwild, trained


def write_table(swarm, name, **columns):
    return swarm.write(name, [",".join(map(str, row)) + "\n" for row in [columns, *zip(*columns.values())]])


def write_line(swarm, name, rows, noise=5):
    rng = np.random.default_rng(rows)
    x = rng.uniform(0, 100, rows)
    return write_table(swarm, name, x=x, label=3 * x + rng.normal(0, noise, rows))


def write_shops(swarm, name, rows, classes):
    """Writes a table in which the shop matters and the colour does not. Without `classes`, the label is a number."""
    rng = np.random.default_rng(rows)
    shop, colour = rng.integers(30, size=(2, rows))
    scores = np.random.default_rng(0).normal(0, 2, (30, 3))[shop] + rng.gumbel(size=(rows, 3))
    label = scores[:, :classes].argmax(axis=1) if classes else scores[:, 0]
    return write_table(swarm, name, shop=[f"s{i}" for i in shop], colour=[f"c{i}" for i in colour], label=label)


def train(swarm, *options):
    model = swarm.directory / "m.bin"
    hogwild("train", *options, "--model", swarm.directory / "new.bin")
    return (swarm.directory / "new.bin").replace(model)


def predict_line(swarm, model):
    return list(map(float, hogwild("predict", model, write_table(swarm, "new.csv", x=[1, 50, 99])).stdout.split()))


def read_weights(model, column):
    hogwild("export", model, model.with_suffix(".csv"))
    with open(model.with_suffix(".csv"), newline="") as file:
        return np.array([float(row["weight"]) for row in csv.DictReader(file) if row["name"].startswith(column)])


@pytest.mark.parametrize("noise", [0, 0.01, 5])
@pytest.mark.parametrize("loss", ["squared", "huber"])
def test_a_needless_curve_is_a_straight_line_also_after_updates(swarm, loss, noise):
    model = train(swarm, write_line(swarm, "first.csv", 3000, noise), "--splines", "--loss", loss)
    assert predict_line(swarm, model) == pytest.approx([3, 150, 297], abs=0.75)
    for rows in 50, 2000:
        train(swarm, write_line(swarm, "next.csv", rows, noise), "--init", model)
        assert predict_line(swarm, model) == pytest.approx([3, 150, 297], abs=0.75)


@pytest.mark.extended(except_for=["logistic-2"])
@pytest.mark.parametrize(
    ("loss", "classes"), [("squared", 0), ("huber", 0), ("logistic", 2), ("logistic", 3), ("squared-hinge", 2)]
)
def test_a_useless_column_fades_unless_lambda_is_given(swarm, loss, classes):
    job = write_shops(swarm, "first.csv", 1500, classes), "--loss", loss
    chosen = json.loads(hogwild("train", *job, "--report", "-").stdout)["settings"]["lambda"]
    model = train(swarm, *job, "--lambda", chosen)
    signal, noise = (read_weights(model, column).std() for column in ("shop", "colour"))
    limit = 0.9 if loss == "squared-hinge" else 0.6  # It borrows the penalties of the flatter logistic loss.
    for options in job, (write_shops(swarm, "next.csv", 50, classes), "--init", model):
        train(swarm, *options)
        assert read_weights(model, "shop").std() == pytest.approx(signal, rel=0.1)
        assert read_weights(model, "colour").std() < limit * noise


def test_divided_rows_get_the_penalties_of_one_machine(swarm):
    rows = write_shops(swarm, "rows.csv", 1500, classes=3)
    expected = read_weights(train(swarm, rows), "colour")
    nodes = swarm.start_together(*[["--split", "--train", rows]] * 2)
    for node in nodes:
        node.assert_ends()
    assert read_weights(nodes[0].out / "model.bin", "colour") == pytest.approx(expected, abs=0.005)


def write_sales(swarm, name, rows):
    """Writes a table in which only the product matters. Two columns of ids take its model far over 512 weights."""
    rng = np.random.default_rng(rows)
    ids = {column: rng.integers(count, size=rows) for column, count in [("product", 300), ("user", 1500), ("ad", 800)]}
    label = np.random.default_rng(0).normal(0, 3, 300)[ids["product"]] + rng.normal(size=rows)
    return write_table(swarm, name, **{column: [f"x{i}" for i in each] for column, each in ids.items()}, label=label)


@pytest.mark.extended
@pytest.mark.parametrize("loss", ["squared", "huber"])
def test_useless_ids_do_not_harm_a_wide_table(swarm, loss):
    rows, test = write_sales(swarm, "rows.csv", 6000), write_sales(swarm, "test.csv", 5000)
    model = swarm.directory / "m.bin"

    def measure(*options):
        return trained(*options, "--test", test, "--loss", loss)["result"]["metrics"]["rmse"]

    limit = 1.02 * measure(rows, "--columns", "user=ignored,ad=ignored")
    assert measure(rows, "--model", model) < limit
    for count in 10, 3000:
        assert measure(write_sales(swarm, "next.csv", count), "--init", model) < limit
    nodes = swarm.start_together(*[["--split", "--train", rows, "--test", test, "--loss", loss]] * 2)
    assert swarm.assert_same_result(nodes, accuracy=None)["result"]["metrics"]["rmse"] < limit
