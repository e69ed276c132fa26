"""Weights that make up for dropped rows of the frequent class must not mislead the choice of lambda."""

import numpy as np
import pytest

from support import trained

FACTOR = 100  # One in this many rows of class 0 is kept.
MAX_RATIO = 1.04
COLUMNS = "--columns=w=weight"


def draw_clicks(seed, count, classes=2):
    """Returns features, labels and weights. Each class but 0 has a fifth of the rows."""
    labels = np.arange(count) % 5
    labels[labels >= classes] = 0
    means = np.array([[0] * 8, [0.4] * 8, [0.4, -0.4] * 4])
    return np.random.RandomState(seed).normal(means[labels]), labels, np.where(labels == 0, FACTOR, 1)


def write_table(swarm, name, features, labels, weights):
    rows = ["".join(f"{value:.3f}," for value in x) + f"{w},{y}\n" for x, y, w in zip(features, labels, weights)]
    return swarm.write(f"{name}.csv", ["a,b,c,d,e,f,g,h,w,label\n", *rows])


def write_svmlight(swarm, name, features, labels, weights):
    swarm.write(f"{name}.svm.weight", [f"{weight}\n" for weight in weights])
    rows = [" ".join(f"{j}:{value:.3f}" for j, value in enumerate(x, 1)) for x in features]
    return swarm.write(f"{name}.svm", [f"{label} {row}\n" for label, row in zip(labels, rows)])


def measure_log_loss(*arguments):
    return trained(*arguments)["result"]["metrics"]["log_loss"]


def find_best_log_loss(*arguments):
    return min(measure_log_loss(*arguments, "--lambda", given) for given in (1e-5, 1e-4, 1e-3))


@pytest.mark.parametrize("classes", [2, 3])
@pytest.mark.parametrize("form", ["column", "uneven", "fractions", "class-weight"])
def test_downsampled_rows_get_a_good_lambda(swarm, form, classes):
    features, labels, weights = draw_clicks(1, 1500, classes)
    options = [COLUMNS, "--test", write_table(swarm, "test", *draw_clicks(2, 5000, classes))]
    best = find_best_log_loss(write_table(swarm, "train", features, labels, weights), *options)

    if form == "uneven":
        weights = weights * (2 + np.arange(len(labels)) % 2)
    elif form == "fractions":
        weights = weights / FACTOR
    elif form == "class-weight":
        weights = np.ones(len(labels))
        options.append(f"--class-weight=0={FACTOR}")
    assert measure_log_loss(write_table(swarm, "train", features, labels, weights), *options) <= MAX_RATIO * best


@pytest.mark.parametrize("division", ["--split", "--shard"])
def test_nodes_recognize_downsampling_although_each_file_has_one_class(swarm, division):
    rows = draw_clicks(1, 1500)
    parts = [write_svmlight(swarm, f"part-{y}", *(each[rows[1] == y] for each in rows)) for y in (0, 1)]
    pattern, test = swarm.directory / "part-*.svm", write_svmlight(swarm, "test", *draw_clicks(2, 5000))

    sources = parts if division == "--shard" else [pattern] * 2
    nodes = swarm.start_together(*([division, "--train", source, "--test", test] for source in sources))
    for node in nodes:
        node.assert_ends()
    assert nodes[0].report()["result"]["metrics"]["log_loss"] <= MAX_RATIO * find_best_log_loss(pattern, "--test", test)


def test_updates_keep_a_good_lambda_even_on_a_day_without_clicks(swarm):
    options = COLUMNS, "--test", write_table(swarm, "test", *draw_clicks(9, 5000))
    init = []
    for day, (count, classes) in enumerate([(700, 2), (700, 2), (100, 1)]):
        rows = write_table(swarm, f"day-{day}", *draw_clicks(day, count, classes))
        model = rows.with_suffix(".model")
        loss = measure_log_loss(rows, *options, *init, "--model", model)
        init = ["--init", model]
    assert loss <= MAX_RATIO * find_best_log_loss(swarm.directory / "day-*.csv", *options)


@pytest.mark.parametrize("options", [[], ["--class-weight=balanced"], ["--loss=squared-hinge"]], ids=str)
def test_counted_rows_get_the_model_of_single_rows(swarm, options):
    rng = np.random.RandomState(1)
    clicks = rng.binomial(200, 0.03 * rng.lognormal(sigma=0.7, size=60))
    cells = [(f"s{site},{y}", count if y else 200 - count) for site, count in enumerate(clicks) for y in (0, 1)]
    counted = swarm.write("counted.csv", ["site,label,w\n", *(f"{cell},{count}\n" for cell, count in cells)])
    single = swarm.write("single.csv", ["site,label,w\n", *(f"{cell},1\n" * count for cell, count in cells)])

    actual, expected = (trained(rows, f"{COLUMNS},site=categorical", *options) for rows in (counted, single))
    # The iterations start at different values, and each ends at a step of under 10 %.
    assert actual["settings"]["lambda"] == pytest.approx(expected["settings"]["lambda"], rel=0.25)


def test_one_heavy_row_is_not_mistaken_for_downsampling(swarm):
    rows = [f"{i / 200 + (i % 5 == 4)},{1 if i else 1000},{int(i % 5 == 4)}\n" for i in range(200)]
    table = swarm.write("rows.csv", ["x,w,label\n", *rows])

    # SGD alone takes λ from a formula, which depends on the weights only after downsampling.
    weighted, plain = (
        trained(table, "--solver=sgd", "--epochs=1", f"--columns=w={kind}")["settings"]["lambda"]
        for kind in ("weight", "ignored")
    )
    assert weighted == pytest.approx(plain, rel=0.1)
