"""A column has its whole average effect, a pair has only the rest, and each has the mean 0 on the training rows."""

import csv
import itertools
import json
import math
import random
import statistics
from collections import defaultdict

import pytest

from support import REPOSITORY, hogwild, trained

REGIONS = {"city": 0.8, **{f"village {letter}": 0.05 for letter in "ABCD"}}
CROSSES = ["--cross", "offer:region,age@4:region,age:offer,age@8"]


def make_customers(count, seed=1, regions=REGIONS):
    """Returns rows in which an offer adds 20 in the city and takes 20 elsewhere. Villagers are older."""
    rng = random.Random(seed)
    rows = []
    drawn = rng.choices(list(regions), list(regions.values()), k=count // 2)
    for region, has_offer in itertools.product(drawn, [False, True]):
        is_city = region == "city"
        age = rng.randrange(20, 60) + (0 if is_city else 15)
        label = 100 + has_offer * (20 if is_city else -20) + age / 2 + rng.gauss(0, 2)
        rows.append({"offer": "sent" if has_offer else "kept", "region": region, "age": age, "label": label})
    return rows


def write(swarm, rows, name="rows.csv"):
    return swarm.write(name, [",".join(map(str, fields)) + "\n" for fields in [rows[0], *map(dict.values, rows)]])


def fit(swarm, rows, *arguments):
    """Returns the path of a model of `rows`, and its report."""
    model = swarm.directory / "rows.model"
    return model, trained(write(swarm, rows), "--model", model, "--seed", 1, *arguments)


def explain(swarm, model, rows):
    """Returns the contributions to each of `rows`, by their names."""
    output = swarm.directory / "explained.csv"
    hogwild("predict", model, write(swarm, rows, "new.csv"), "--contributions", "--output", output)
    prefix = "contribution_"
    lines = list(csv.DictReader(output.read_text().splitlines()))
    assert len(lines) == len(rows)
    return [{name.removeprefix(prefix): float(line[name]) for name in line if prefix in name} for line in lines]


def predict(swarm, model, rows):
    return list(map(float, hogwild("predict", model, write(swarm, rows, "new.csv")).stdout.split()))


def read_levels(report, term):
    """Returns the scores in the only chart of `term`, by the names of their levels."""
    (chart,) = [chart for chart in report["data"]["charts"] if chart["term"] == term]
    return dict(zip([level["name"] for level in chart["axes"][0]["levels"]], chart["series"][0]["scores"]))


def assert_rule_holds(swarm, model, rows):
    """Checks that each term has the mean 0, and each pair also within each category of its columns."""
    groups = defaultdict(list)
    for row, parts in zip(rows, explain(swarm, model, rows)):
        for name, part in parts.items():
            categories = [row[column] for column in ["offer", "region"] if ":" in name and column in name]
            for category in [] if "intercept" in name else ["all", *categories]:
                groups[name, category].append((part, row.get("weight", 1)))

    means = {key: statistics.fmean(*zip(*weighted)) for key, weighted in groups.items()}
    assert len(means) > 15
    assert means == pytest.approx(dict.fromkeys(means, 0), abs=2e-3)


# ── The rule ──


@pytest.mark.parametrize("arguments", [["--auto-features"], ["--cross", "offer:region"]], ids=["found", "given"])
def test_charts_and_contributions_show_the_true_effects(swarm, arguments):
    rows = make_customers(8000)
    model, report = fit(swarm, rows, *arguments)

    assert read_levels(report, "offer") == pytest.approx({"sent": 6, "kept": -6}, abs=0.4)
    assert read_levels(report, "region") == pytest.approx(dict.fromkeys(REGIONS, -16) | {"city": 4}, abs=1.5)
    for row, parts in zip(rows[:200], explain(swarm, model, rows[:200])):
        sign, is_city = 1 if row["offer"] == "sent" else -1, row["region"] == "city"
        region = 4 if is_city else -16
        truth = {"offer": 6 * sign, "region": region, "age": (row["age"] - 42.5) / 2, "offer:region": sign * region}
        assert parts == pytest.approx(truth | {"intercept": 127.25}, abs=1.5)

    # The offer has the variance 6², and the pair 0.8·4² + 0.2·16².
    shares = {each["name"]: each["effect"] for each in report["data"]["effects"] if not each["label"]}
    assert shares["offer"] / shares["offer:region"] == pytest.approx(36 / 64, rel=0.15)


@pytest.mark.parametrize(
    ("make_label", "arguments"),
    [
        pytest.param(float, ["--splines"], id="curves"),
        pytest.param(float, ["--loss", "huber", "--l1", 0.01], id="sparse weights"),
        pytest.param(float, ["--solver", "sgd"], id="no refinement"),
        pytest.param(float, ["--bias=false"], id="no intercept"),
        pytest.param(round, ["--loss", "poisson"], id="counts"),
        pytest.param(lambda y: "ab"[y > 120], ["--positive", "a"], id="first class"),
        pytest.param(lambda y: "abc"[(y > 120) + (y > 140)], [], id="three classes"),
    ],
)
def test_the_rule_holds_for_each_loss_with_row_weights(swarm, make_label, arguments):
    rows = [row | {"label": make_label(row["label"]), "weight": row["age"] // 10 - 2} for row in make_customers(1500)]
    model, _ = fit(swarm, rows, "--columns", "weight=weight", *CROSSES, *arguments)
    assert_rule_holds(swarm, model, rows)


def test_the_rule_holds_for_all_rows_of_an_update_and_survives_an_export(swarm):
    first, later = make_customers(1500), make_customers(700, 2, dict.fromkeys(REGIONS, 1))
    model, _ = fit(swarm, first, *CROSSES)
    fit(swarm, later, "--init", model.rename(swarm.directory / "first.model"))
    exported = swarm.directory / "exported.model"
    hogwild("export", model, exported)

    assert_rule_holds(swarm, exported, first + later)
    assert b'"moments"' in model.read_bytes()
    assert b'"moments"' not in exported.read_bytes()


def test_the_rule_holds_for_the_rows_of_unlike_shards(swarm):
    shards = [make_customers(1500), make_customers(700, 2, dict.fromkeys(REGIONS, 1))]
    models = [swarm.directory / f"{i}.model" for i in range(2)]
    jobs = [["--shard", "--train", write(swarm, shards[i], f"{i}.csv"), "--model", models[i], *CROSSES] for i in [0, 1]]
    for node in swarm.start_together(*jobs):
        node.assert_ends()

    assert models[0].read_bytes() == models[1].read_bytes()
    assert_rule_holds(swarm, models[0], shards[0] + shards[1])


def test_a_step_of_one_number_is_one_chart_and_one_contribution(swarm):
    rows = [{"age": 20 + i % 70, "label": 30 * (i % 70 >= 45) + i % 11 / 10} for i in range(3850)]
    model, report = fit(swarm, rows, "--splines", "--cross", "age@values,age@4")

    truth = {str(age): 30 * ((age >= 65) - 25 / 70) for age in range(20, 90)}
    assert read_levels(report, "age") == pytest.approx(truth, abs=0.3)
    assert list(explain(swarm, model, rows[:1])[0]) == ["age", "intercept"]


def test_a_pair_does_not_tell_the_number_of_a_single_row(swarm):
    single = {"offer": "sent", "region": "lighthouse", "age": 71, "label": 200}
    model, _ = fit(swarm, [*make_customers(500), single], "--cross", "age:region", "--lambda", 1e-3)

    # An exact fit of the region's effect would leave the pair its zero at the age of that row.
    assert abs(explain(swarm, model, [single])[0]["age:region"]) > 1


def test_a_chart_marks_the_combinations_that_no_row_had(swarm):
    rows = [row for row in make_customers(1000) if (row["offer"], row["region"]) != ("kept", "village B")]
    charts = fit(swarm, rows, "--cross", "offer:region")[1]["data"]["charts"]
    assert {chart["term"]: chart["unseen_cells"] for chart in charts if chart["unseen_cells"]} == {"offer:region": [2]}


def test_the_chart_of_the_hour_is_the_average_prediction_by_hour(swarm):
    rows = list(csv.DictReader((REPOSITORY / "docs/examples/bikes.csv").read_text().splitlines()))
    model, report = fit(swarm, rows, "--label", "rentals", "--auto-features")

    sample = random.Random(1).sample(rows, 1000)
    predictions = predict(swarm, model, [row | {"hour": hour} for hour in range(24) for row in sample])
    mean = statistics.fmean(predictions)
    averages = {str(hour): statistics.fmean(predictions[1000 * hour :][:1000]) - mean for hour in range(24)}
    height = max(averages.values()) - min(averages.values())
    assert read_levels(report, "hour") == pytest.approx(averages, abs=0.1 * height)


# ── Values that training has not seen ──


@pytest.mark.parametrize("region", ["", "moon"])
def test_a_new_category_counts_as_the_average_one(swarm, region):
    model, _ = fit(swarm, make_customers(8000), "--cross", "offer:region")
    rows = [{"offer": offer, "region": region, "age": 40} for offer in ["kept", "sent"]]

    assert predict(swarm, model, rows) == pytest.approx([120, 132], abs=0.6)
    for parts in explain(swarm, model, rows):
        assert [parts["region"], parts["offer:region"]] == pytest.approx([0, 0], abs=1e-9)


def test_a_category_from_an_update_is_known_and_others_stay_average(swarm):
    model, _ = fit(swarm, make_customers(4000))
    fit(
        swarm,
        make_customers(1000, 2, {"city": 1, "island": 1}),
        "--init",
        model.rename(swarm.directory / "first.model"),
    )
    rows = [{"offer": "kept", "region": region, "age": 40} for region in ["city", "island", "moon"]]
    city, island, moon = (parts["region"] for parts in explain(swarm, model, rows))

    assert city - island == pytest.approx(20, abs=3)
    assert moon == pytest.approx(0, abs=1e-9)


def test_a_new_value_among_many_rare_ones_counts_like_them(swarm):
    rng = random.Random(1)
    sellers = ["market" if i % 4 else f"seller {i // 12}" for i in range(12000)]
    rows = [{"seller": seller, "label": rng.gauss(50 if seller == "market" else 10, 1)} for seller in sellers]
    model, _ = fit(swarm, rows, "--columns", "seller=categorical")
    assert predict(swarm, model, [{"seller": "new"}]) == pytest.approx([10], abs=1)


@pytest.mark.parametrize("cross", ["bonus@values", "bonus@8:offer", "age:bonus@4"])
def test_a_new_missing_number_is_reported_and_crossed_as_its_substitute(swarm, cross):
    rows = make_customers(2000)
    for i, row in enumerate(rows):
        row["bonus"] = 0 if i % 5 else 1 + i % 13
        row["label"] -= row["age"] * (row["bonus"] > 0)
    model, _ = fit(swarm, rows, "--cross", cross)
    zeros, empty = ([row | {"bonus": bonus} for row in rows[:50]] for bonus in [0, ""])

    assert predict(swarm, model, empty) == pytest.approx(predict(swarm, model, zeros))
    assert 'column "bonus": 50 of 50 values are missing' in hogwild("predict", model, write(swarm, empty)).stderr


def test_a_new_missing_date_has_the_average_weekday(swarm):
    days = [5, 12, 19, 26] * 2 + [6, 20]  # Eight of these ten days are Mondays.
    rows = [{"day": f"2026-01-{day:02}", "x": i % 7, "label": 100 * (day % 7 == 5)} for i, day in enumerate(days * 70)]
    model, _ = fit(swarm, rows, "--loss", "squared", "--columns", "day=date")
    assert predict(swarm, model, [{"day": "", "x": 3}]) == pytest.approx([80], abs=1)


def test_categories_that_min_count_drops_are_predicted_as_they_were_trained(swarm):
    rows = [{"seller": "market" if i % 5 else f"s{i // 20}", "label": 100 * (i % 5 > 0)} for i in range(2000)]
    model, _ = fit(swarm, rows, "--loss", "squared", "--min-count", 5)
    assert predict(swarm, model, [{"seller": "s1"}, {"seller": "new"}]) == pytest.approx([0, 0], abs=1)


def test_a_curve_ends_half_a_width_beyond_the_training_range_and_a_line_goes_on(swarm):
    rows = [{"rain": i / 10, "label": 100 - (i / 10 - 70) ** 2 / 50} for i in range(1001)]
    new = [{"rain": rain} for rain in [-50, 0, 100, 300]]

    below, first, last, above = predict(swarm, fit(swarm, rows, "--splines")[0], new)
    assert (below, first, last, above) == pytest.approx((-125.5, 2, 82, 34.5), abs=1)
    below, first, last, above = predict(swarm, fit(swarm, rows)[0], new)
    assert above - last == pytest.approx(2 * (last - first)) == 4 * (first - below)


def test_the_test_metrics_treat_new_values_as_prediction_does(swarm):
    changes = [{"region": "moon"}, {"age": ""}, {"age": 300}, {"offer": "", "region": ""}, {"age": "", "offer": ""}]
    test = [row | changes[i % 5] for i, row in enumerate(make_customers(500, 2))]
    model, report = fit(swarm, make_customers(2000), "--splines", *CROSSES, "--test", write(swarm, test, "test.csv"))

    error = math.dist(predict(swarm, model, test), [row["label"] for row in test]) / math.sqrt(len(test))
    assert report["result"]["test_rmse"] == pytest.approx(error, rel=1e-5)


# ── The choice of terms ──


@pytest.mark.parametrize("products_per_shop", [30, 6])
def test_additive_codes_get_no_pair(swarm, products_per_shop):
    rng = random.Random(1)
    effects = [rng.gauss(0, 10) for _ in range(60)]
    codes = [(shop, 30 + (shop + rng.randrange(products_per_shop)) % 30) for shop in rng.choices(range(30), k=10000)]
    rows = [{"shop": a, "product": b, "label": effects[a] + effects[b] + rng.gauss(0, 5)} for a, b in codes]
    model, _ = fit(swarm, rows, "--auto-features")

    crosses = json.loads(model.read_bytes().split(b"\n")[1])["recipe"]["crosses"]
    assert [len(cross["factors"]) for cross in crosses] == [1, 1]


def compare_auto_features(swarm, seed, count, columns, effect):
    """Returns the test error with --auto-features over that without, for `count` rows of normal numbers."""
    rng = random.Random(seed)
    numbers = [[rng.gauss(0, 1) for _ in range(columns)] for _ in range(count + 500)]
    rows = [{f"x{j}": each for j, each in enumerate(x)} | {"label": effect(x) + rng.gauss(0, 0.5)} for x in numbers]
    test = ["--test", write(swarm, rows[count:], "test.csv")]
    plain, automatic = (fit(swarm, rows[:count], *test, *more)[1]["result"] for more in [[], ["--auto-features"]])
    return automatic["test_rmse"] / plain["test_rmse"]


@pytest.mark.extended
@pytest.mark.parametrize(("count", "columns"), [(60, 5), (140, 18), (400, 18)])
def test_few_rows_of_straight_effects_lose_little(swarm, count, columns):
    assert statistics.median(compare_auto_features(swarm, seed, count, columns, sum) for seed in range(3)) < 1.05


def test_few_rows_keep_the_curves_that_they_need(swarm):
    assert compare_auto_features(swarm, 1, 200, 8, lambda x: sum(x) + 2 * abs(x[0]) + 2 * abs(x[1])) < 0.5
