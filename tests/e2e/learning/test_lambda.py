"""The lambda that a run chooses must be about as good as the best one, also on data that invite a wrong choice."""

import json
import math
import random

import pytest

from support import hogwild, trained

TEST_ROWS = 3000


def write_rows(swarm, name, rows):
    """Writes pairs of a label and a dictionary of features as svmlight text."""
    lines = (f"{label:.5g} " + " ".join(f"{j + 1}:{x[j]:.6g}" for j in sorted(x)) + "\n" for label, x in rows)
    return swarm.write(name, lines)


def draw_class(rng, log_odds):
    return int(rng.random() < 1 / (1 + math.exp(-log_odds)))


def baskets(count, items, size, deviation):
    """Returns rows with `size` of `items` indicators, whose effects on the log-odds have this deviation."""
    rng = random.Random(1)
    effects = [rng.gauss(0, deviation) for _ in range(items)]
    chosen = [rng.sample(range(items), size) for _ in range(count)]
    return [(draw_class(rng, sum(effects[j] for j in row)), dict.fromkeys(row, 1)) for row in chosen]


def measurements(count, columns):
    """Returns dense rows whose label is a little of the first column, plus noise with the deviation 1."""
    rng = random.Random(columns)
    rows = [{j: rng.random() for j in range(columns)} for _ in range(count)]
    return [(row[0] + rng.gauss(0, 1), row) for row in rows]


def measure_loss(train, test, *options):
    result = trained(train, "--test", test, "--seed", 1, *options)["result"]
    return result["test_loss"]


@pytest.mark.extended(except_for=["noisy", "one-category"])
@pytest.mark.parametrize(
    ("items", "size", "deviation", "copies"),
    [(2000, 16, 0.1, 1), (600, 16, 5, 1), (2000, 16, 0.1, 3), (400, 16, 0.1, 5), (700, 1, 0.4, 1)],
    ids=["noisy", "clean", "copies", "copies-small-model", "one-category"],
)
def test_the_chosen_lambda_is_as_good_as_the_best_of_a_grid(swarm, items, size, deviation, copies):
    rows = baskets(4000 + TEST_ROWS, items, size, deviation)
    train = write_rows(swarm, "train.svm", rows[TEST_ROWS:] * copies)
    test = write_rows(swarm, "test.svm", rows[:TEST_ROWS])
    best = min(measure_loss(train, test, "--lambda", 4.0**-k) for k in range(2, 10))
    assert measure_loss(train, test) <= best + 0.007


@pytest.mark.extended
@pytest.mark.parametrize("copies", [1, 2])
@pytest.mark.parametrize(("count", "columns"), [(60, 70), (60, 150), (400, 520)])
def test_more_columns_than_rows_do_not_make_the_model_fit_the_noise(swarm, count, columns, copies):
    rows = measurements(count + 400, columns)
    train, test = write_rows(swarm, "train.svm", rows[:count] * copies), write_rows(swarm, "test.svm", rows[count:])
    # On the first set, fitting the noise triples the loss, and RidgeCV of scikit-learn has the factor 1.21.
    assert measure_loss(train, test) <= 1.15 * measure_loss(train, test, "--lambda", 1000)


def topics(rng, count):
    """Returns rows with eight words that tell the label, which is wrong in 5 % of the rows, and eight rare words."""
    labels = [rng.randrange(2) for _ in range(count)]
    words = [rng.sample(range(10 * y, 10 * y + 10), 8) + rng.sample(range(20, 3000), 8) for y in labels]
    return [(y ^ (rng.random() < 0.05), dict.fromkeys(row, 1)) for y, row in zip(labels, words)]


def test_small_files_get_the_same_model_for_any_seed(swarm):
    rng = random.Random(1)
    train, test = (write_rows(swarm, name, topics(rng, 2000)) for name in ("train.svm", "test.svm"))
    losses = [trained(train, "--test", test, "--seed", seed)["result"]["test_loss"] for seed in range(1, 5)]
    assert losses == pytest.approx([losses[0]] * 4, rel=1e-6)


def test_few_validation_rows_without_errors_do_not_make_the_model_overconfident(swarm):
    rng = random.Random(1)
    test = write_rows(swarm, "test.svm", topics(rng, 2000))
    losses = [measure_loss(write_rows(swarm, "train.svm", topics(rng, 100)), test) for _ in range(6)]
    assert max(losses) < 0.24  # The best possible loss is 0.2. With one fold, two of these files have over 0.25.


def write_classes(swarm, name, counts, shops):
    """Writes `counts` rows of each class, with ten numbers whose means depend on the class, and a useless shop."""
    rng = random.Random(name)
    means = [0] * 10, [0.5] * 10, [0.5, -0.5] * 5
    lines = [
        "".join(f"{rng.gauss(mean, 1):.3f}," for mean in means[label]) + f"s{rng.randrange(shops)},{label}\n"
        for label, count in enumerate(counts)
        for _ in range(count)
    ]
    return swarm.write(f"{name}.csv", ["a,b,c,d,e,f,g,h,i,j,shop,label\n", *lines])


@pytest.mark.extended(except_for=["three-classes"])
@pytest.mark.parametrize(
    ("counts", "options", "files"),
    [
        ((4900, 100), ["--auto-features"], 1),
        ((2450, 50), ["--auto-features"], 2),
        ((4900, 100), ["--auto-features", "--loss=hinge"], 1),
        ((4900, 100), ["--auto-features", "--loss=squared-hinge"], 1),
        ((2000, 40, 40), ["--columns=shop=categorical"], 1),
    ],
    ids=["curves", "update", "hinge", "squared-hinge", "three-classes"],
)
def test_class_weights_add_no_evidence(swarm, counts, options, files):
    days = [write_classes(swarm, f"day-{day}", counts, shops=40) for day in range(files)]
    test = write_classes(swarm, "test", [5 * count for count in counts], shops=40)
    options = "--class-weight=balanced", *options
    all_days = swarm.directory / "day-*.csv"
    best = min(measure_loss(all_days, test, *options, "--lambda", given) for given in (0.03, 0.1, 0.3, 1))

    model, init = swarm.directory / "first.model", []
    if files > 1:
        hogwild("train", days[0], *options, "--model", model)
        init = ["--init", model]
    assert measure_loss(days[-1], test, *options, *init) <= 1.05 * best


@pytest.mark.parametrize("items", [100, 2000], ids=["small", "wide"])
def test_a_common_factor_of_the_class_weights_only_scales_lambda(swarm, items):
    train = write_rows(swarm, "train.svm", baskets(2000, items, 16, 0.5))
    plain, scaled = (trained(train, "--class-weight", each)["settings"]["lambda"] for each in ("1=5", "0=30,1=150"))
    assert scaled == pytest.approx(30 * plain, rel=0.03)


@pytest.mark.parametrize(("items", "deviation"), [(400, 0.1), (2000, 0.5), (600, 5)], ids=["small", "wide", "clean"])
def test_a_small_l1_penalty_keeps_the_chosen_lambda(swarm, items, deviation):
    rows = write_rows(swarm, "rows.svm", baskets(4000, items, 10, deviation))
    plain, sparse = (trained(rows, "--test", "25%", "--l1", l1) for l1 in (0, 1e-6))
    assert sparse["settings"]["lambda"] == pytest.approx(plain["settings"]["lambda"], rel=0.1)
    assert sparse["result"]["test_loss"] <= 1.03 * plain["result"]["test_loss"]


@pytest.mark.parametrize("shops", [40, 700], ids=["small", "wide"])
def test_the_l1_penalty_does_not_depend_on_the_l2_penalty_of_a_term(swarm, shops):
    # The gradient of each kind is about 0.1 at the weight 0, so a larger L1 penalty leaves no weight.
    rng = random.Random(1)
    rows = [f"k{i % 2},s{rng.randrange(shops)},{rng.gauss(0.4 * (i % 2), 0.1):.3f}\n" for i in range(4000)]
    table = swarm.write("rows.csv", ["kind,shop,label\n", *rows])
    below, above = (trained(table, "--l1", l1)["result"]["nonzero_weights"] for l1 in (0.09, 0.11))
    assert below > 0
    assert above == 0


def test_the_squared_hinge_gets_a_lambda_for_its_own_scale(swarm):
    rows = baskets(600 + TEST_ROWS, 300, 16, 0.5)
    files = write_rows(swarm, "train.svm", rows[TEST_ROWS:]), write_rows(swarm, "test.svm", rows[:TEST_ROWS])
    best = min(measure_loss(*files, "--loss=squared-hinge", "--lambda", 2.0**-k) for k in range(2, 8))
    assert measure_loss(*files, "--loss=squared-hinge") <= 1.03 * best


def test_a_small_model_with_groups_minimizes_the_sharp_hinge(swarm):
    job = write_classes(swarm, "train", (1900, 100), shops=200), "--loss=hinge", "--columns=shop=group"
    chosen = trained(*job)
    given = trained(*job, "--lambda", chosen["settings"]["lambda"])
    assert chosen["result"]["train_loss"] == pytest.approx(given["result"]["train_loss"], rel=0.01)


def test_neither_the_unit_of_the_weights_nor_rows_without_weight_change_lambda(swarm):
    rows = measurements(300, 60)

    def choose(unit, count):
        weights = [unit * (3 + i % 3) * (i < 150) for i in range(count)]
        lines = [["label", "mass", *(f"x{j}" for j in range(60))]]
        lines += [[label + 5 * x[1], weight, *x.values()] for (label, x), weight in zip(rows, weights)]
        path = swarm.write("rows.csv", (",".join(map(str, line)) + "\n" for line in lines))
        return trained(path, "--columns", "mass=weight")["settings"]["lambda"]

    assert [choose(100, 150), choose(0.001, 150), choose(0.25, 300)] == pytest.approx([choose(0.25, 150)] * 3, rel=0.03)


def write_visits(swarm, name, loss, shops, span):
    """Writes visits whose label depends on end − start, which is at most 10. The starts lie between 0 and `span`."""
    rng = random.Random(1)
    effects = [rng.gauss(0, 1) for _ in range(shops)]
    lines = ["start,end,z,shop,label\n"] if name.endswith(".csv") else []
    for _ in range(12_000):
        start, length, z, shop = span * rng.random(), rng.uniform(0, 10), rng.gauss(0, 1), rng.randrange(shops)
        score = length - 5 + 3 * z + effects[shop]
        label = draw_class(rng, score) if loss == "logistic" else score + rng.gauss(0, 1)
        if name.endswith(".csv"):
            lines.append(f"{start:.2f},{start + length:.2f},{z:.3f},s{shop},{label:.4g}\n")
        else:
            lines.append(f"{label:.4g} 1:{start:.2f} 2:{start + length:.2f} 3:{z:.3f} {4 + shop}:1\n")
    return swarm.write(name, lines)


@pytest.mark.parametrize(
    ("name", "loss", "shops", "options"),
    [
        ("visits.csv", "squared", 520, []),
        ("visits.csv", "logistic", 100, []),
        ("visits.csv", "logistic", 2000, []),
        ("visits.csv", "logistic", 100, ["--splines"]),
        ("visits.csv", "logistic", 100, ["--columns=shop=group"]),
        ("visits.svm", "squared", 520, []),
        ("visits.svm", "logistic", 30, []),
    ],
    ids=["wide", "small-classifier", "wide-classifier", "curves", "groups", "wide-svmlight", "small-svmlight"],
)
def test_a_signal_in_the_difference_of_two_columns_is_found(swarm, name, loss, shops, options):
    # With a short span, the same signal needs no large weights.
    plain, hidden = (
        measure_loss(write_visits(swarm, name, loss, shops, span), "20%", *options) for span in (10, 50_000)
    )
    assert hidden <= 1.05 * plain


@pytest.mark.parametrize("options", [[], ["--columns=shop=group"]], ids=["evidence", "validation"])
def test_a_rare_class_of_long_visits_is_found_although_a_newton_step_overshoots(swarm, options):
    rng = random.Random(1)
    lines = ["start,end,shop,label\n"]
    for row in range(12_000):
        start, length = rng.uniform(0, 50_000), rng.expovariate(0.5)
        lines.append(f"{start:.2f},{start + length:.2f},s{row % 50},{draw_class(rng, 2 * (length - 10))}\n")
    # A constant has a loss of about 0.04.
    assert measure_loss(swarm.write("visits.csv", lines), "20%", *options) < 0.015


def write_graded_visits(swarm, name, columns):
    """Writes the `columns` of visits whose ten grades depend only on end − start."""
    rng, lines = random.Random(1), [",".join([*columns, "label"]) + "\n"]
    for _ in range(3000):
        start, length = rng.uniform(0, 3000), rng.uniform(0, 20)
        row = {f"x{i}": f"{rng.gauss(0, 1):.2f}" for i in range(12)} | {"shop": f"s{rng.randrange(100)}"}
        row |= {"start": f"{start:.2f}", "end": f"{start + length:.2f}", "copy": row["x0"]}
        grade = min(9, max(0, int((length + rng.gauss(0, 1.4)) / 2)))
        lines.append(",".join(row[column] for column in columns) + f",g{grade}\n")
    return swarm.write(name, lines)


def test_the_order_of_the_columns_does_not_decide_whether_a_signal_is_found(swarm):
    others = ["copy", *(f"x{i}" for i in range(12)), "shop"]
    for columns in ["start", "end", *others], ["start", *others, "end"], [*others, "start", "end"]:
        visits = write_graded_visits(swarm, "visits.csv", columns)
        assert measure_loss(visits, "25%") < 1.2  # A constant has 2.3.

    out = swarm.directory / "out"
    hogwild("local", "sync", 2, "--train", visits, "--split", "--test=25%", "--out", out)
    assert json.loads((out / "node-1/report.json").read_text())["result"]["test_loss"] < 1.2


def test_nodes_with_divided_rows_find_a_signal_in_the_difference_of_two_columns(swarm):
    visits, out = write_visits(swarm, "visits.csv", "squared", 520, 50_000), swarm.directory / "out"
    hogwild("local", "sync", 2, "--train", visits, "--split", "--test=20%", "--out", out)
    # The noise is 1. Without the signal, the RMSE is 3.
    assert json.loads((out / "node-1/report.json").read_text())["result"]["metrics"]["rmse"] < 1.1


@pytest.mark.slow
@pytest.mark.parametrize(("is_regression", "max_loss"), [(True, 0.7), (False, 0.3)])
def test_a_signal_in_the_differences_of_many_columns_is_found(swarm, is_regression, max_loss):
    rng = random.Random(1)
    held, rows = [rng.gauss(0, 1) for _ in range(260)], []
    for _ in range(6000):
        opening, change = [rng.uniform(50, 150) for _ in held], [rng.uniform(-0.5, 0.5) for _ in held]
        gain = sum(a * b for a, b in zip(held, change)) + rng.gauss(0, 1)
        closing = [a + b for a, b in zip(opening, change)]
        rows.append((gain if is_regression else int(gain > 0), dict(enumerate(opening + closing))))
    # Without that signal, the losses are 11 and 0.69.
    assert measure_loss(write_rows(swarm, "prices.svm", rows), "10%") <= max_loss


def test_a_signal_in_a_difference_is_found_beside_more_frequent_words_in_few_rows(swarm):
    rng = random.Random(1)
    words = ["w" + "".join(chr(97 + int(digit)) for digit in str(number)) + "q" for number in range(155)]
    lines = []
    for _ in range(600):
        start, change = (rng.gauss(0, 30), rng.gauss(0, 1)) if rng.random() < 0.45 else (0, 0)
        text = [word for word in words[:45] if rng.random() < 0.6] + rng.sample(words[45:], 4)
        label = "up" if change > 0.1 else "down" if change < -0.1 else "flat"
        lines.append(f"{start:.3f},{start + change:.3f},{' '.join(text)},{label}\n")
    train = swarm.write("train.csv", ["start,end,text,label\n", *lines[:150]])
    test = swarm.write("test.csv", ["start,end,text,label\n", *lines[150:]])
    # Without the signal, the loss is about 1.
    assert measure_loss(train, test, "--columns", "text=text") <= 0.6


def test_a_run_without_validation_rows_says_that_lambda_is_a_default(swarm):
    row = " ".join(f"{j}:1" for j in range(1, 601))
    output = hogwild(
        "train", swarm.write("equal.svm", [f"{i % 2} {row}\n" for i in range(10)]), "--log-level", 2
    ).stdout
    assert "is the default" in output
    assert "was chosen" not in output
