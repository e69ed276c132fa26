"""The explanations of a model agree with the formula that generated its data."""

import json
import math
import random
import re

import pytest

from support import hogwild


def generate_table(header, make_row, rows=3000):
    """Returns the lines of a table. `make_row` gets a function that draws normal numbers."""
    gauss = random.Random(1).gauss
    return [header + "\n", *(",".join(map(str, make_row(gauss))) + "\n" for _ in range(rows))]


def read_names(page):
    return json.loads(re.search('id="content" type="application/json">(.*?)<', page.read_text())[1])["data"]


def explain(swarm, lines, *arguments):
    page = swarm.directory / "report.html"
    hogwild("train", swarm.write("table.csv", lines), "--report", page, "--seed", 1, *arguments)
    return read_names(page)


def get_effects(names, label=""):
    return {each["name"]: each["effect"] for each in names["effects"] if each["label"] == label}


@pytest.mark.parametrize("arguments", [[], ["--log-level", 0]])
def test_columns_that_cancel_hide_no_other(swarm, arguments):
    def make_row(gauss):
        price, discount, age = gauss(400, 100), gauss(10, 2), gauss(45, 10)
        return price, price - discount, age, discount - 0.6 * age + gauss(0, 0.2)

    names = explain(swarm, generate_table("list,paid,age,label", make_row), *arguments)
    assert get_effects(names) == pytest.approx({"age": 36 / 44, "list": 4 / 44, "paid": 4 / 44}, abs=0.02)
    assert get_effects(names, "less")["higher age"] == pytest.approx(6, rel=0.05)


@pytest.mark.parametrize("slope", [1, -0.7])
def test_a_share_is_the_cost_of_leaving_the_column_out(swarm, slope):
    def make_row(gauss):
        a, c = gauss(0, 1), gauss(0, 1)
        b = 0.8 * a + gauss(0, 0.6)
        return a, b, c, a + slope * b - 1.2 * c + gauss(0, 0.1)

    shares = get_effects(explain(swarm, generate_table("a,b,c,label", make_row)))
    costs = {"a": 0.36, "b": 0.36 * slope**2, "c": 1.44}
    assert shares == pytest.approx({name: cost / sum(costs.values()) for name, cost in costs.items()}, abs=0.03)


@pytest.mark.parametrize(
    ("noise", "slope", "expected"),
    [(0, 0, {"ad": 4 / 6, "b": 1 / 6}), (0.1, 0, {"ad": 4 / 6, "b": 1 / 6}), (0, 1, {"abd": 5 / 6})],
    ids=["copy", "noisy copy", "total"],
)
def test_columns_that_replace_each_other_get_one_share(swarm, noise, slope, expected):
    def make_row(gauss):
        a, b, c = gauss(0, 1), gauss(0, 1), gauss(0, 1)
        return a, b, c, a + slope * b + gauss(0, noise), 2 * a + b + c + gauss(0, 0.1)

    shares = get_effects(explain(swarm, generate_table("a,b,c,d,label", make_row)))
    groups = {"".join(sorted(name.split(" and "))): share for name, share in shares.items()}
    assert groups == pytest.approx(expected | {"c": 1 / 6}, abs=0.03)


def make_row_with_long_tail(gauss):
    """The size decides most rows. 3 % of the rows have a cost, which always means damage."""
    size = round(gauss(0, 100)) % 3
    cost = round(math.exp(gauss(9, 1.5))) if gauss(0, 1) > 1.9 else 0
    return f"size{size}", cost, int(cost > 0 or gauss(0, 1) < 1.3 * size - 1.6)


def make_row_with_rare_classes(gauss):
    """The plan decides between two common classes. Six rare classes occur only in the first or the last years."""
    plan, year = round(gauss(0, 100)) % 8, 1950 + gauss(0, 1000) % 70
    if abs(year - 1985) > 29 and gauss(0, 1) > 1.2:
        return f"plan{plan}", year, f"{'early' if year < 1985 else 'late'}{round(gauss(0, 100)) % 3}"
    return f"plan{plan}", year, "stays" if gauss(plan % 2, 0.4) > 0.5 else "leaves"


def make_row_with_late_rare_classes(gauss):
    """Three rare classes occur only in the last years, so both common classes get the same large weight for the year."""
    plan, year = round(gauss(0, 100)) % 8, 1950 + gauss(0, 1000) % 70
    if year > 2014 and gauss(0, 1) > 1.2:
        return f"plan{plan}", year, f"late{round(gauss(0, 100)) % 3}"
    return f"plan{plan}", year, "stays" if gauss(plan % 2, 0.4) > 0.5 else "leaves"


def make_row_with_certain_label(gauss):
    """Two of three kinds decide the label with certainty, so the loss of their rows has no curvature."""
    kind, x = round(gauss(0, 100)) % 3, gauss(0, 1)
    return f"kind{kind}", x, int(30 * (kind - 1) + x + gauss(0, 1.7) > 0)


@pytest.mark.parametrize("options", [[], ["--loss", "hinge"]], ids=str)
@pytest.mark.parametrize(
    "make_row",
    [make_row_with_long_tail, make_row_with_rare_classes, make_row_with_late_rare_classes, make_row_with_certain_label],
)
def test_a_classifier_relies_on_the_column_that_decides_most_rows(swarm, make_row, options):
    assert get_effects(explain(swarm, generate_table("main,other,label", make_row), *options))["main"] > 0.7


def test_class_weights_that_only_shift_the_scores_keep_the_shares(swarm):
    lines = generate_table("size,cost,label", make_row_with_long_tail)
    weighted = get_effects(explain(swarm, lines, "--class-weight", "0=10"))
    assert weighted == pytest.approx(get_effects(explain(swarm, lines)), abs=0.05)


def test_a_poisson_model_relies_little_on_differences_between_tiny_rates(swarm):
    def make_row(gauss):
        x, outage = gauss(0, 1), gauss(15, 5) if gauss(0, 1) > 1.9 else 0
        return x, outage, math.exp(3 + 0.7 * x - outage + gauss(0, 0.1))

    assert get_effects(explain(swarm, generate_table("x,outage,label", make_row), "--loss", "poisson"))["x"] > 0.8


@pytest.mark.parametrize("route", ["--split", "--shard"])
def test_divided_rows_give_a_classifier_the_shares_of_one_machine(swarm, route):
    header, *rows = generate_table("plan,year,label", make_row_with_rare_classes)
    expected = get_effects(explain(swarm, [header, *rows]))
    rows.sort()
    parts = [swarm.write("part-0.csv", [header, *rows[:1000]]), swarm.write("part-1.csv", [header, *rows[1000:]])]
    sources = parts if route == "--shard" else [swarm.directory / "part-*.csv"] * 2
    for node in swarm.start_together(*(["--train", source, route] for source in sources)):
        node.assert_ends()
        assert get_effects(read_names(node.out / "report.html")) == pytest.approx(expected, abs=0.03)


def test_a_heavy_row_counts_in_the_shares_like_many_rows(swarm):
    lines = generate_table("a,b,n,label", lambda gauss: (a := gauss(0, 1), 0, 1, a + gauss(0, 0.1)), 100_000)
    names = explain(swarm, [*lines, "0,1,50000,2\n", "0,-1,50000,-2\n"], "--columns", "n=weight")
    assert get_effects(names) == pytest.approx({"a": 0.2, "b": 0.8}, abs=0.03)


@pytest.mark.extended
@pytest.mark.parametrize("values", [("plain", "vip"), (1.5, 2.5)])
def test_a_rare_value_with_a_large_effect_gets_its_share(swarm, values):
    numbers = iter(range(200_000))

    def make_row(gauss):
        is_rare, x = next(numbers) % 50_000 == 0, gauss(0, 1)
        return values[is_rare], x, 500 * is_rare + x + gauss(0, 0.1)

    shares = get_effects(explain(swarm, generate_table("kind,x,label", make_row, 200_000)))
    assert shares == pytest.approx({"kind": 5 / 6, "x": 1 / 6}, abs=0.02)


def test_words_count_for_their_column_when_the_rows_are_divided(swarm):
    def make_row(gauss):
        is_good, x = gauss(0, 1) > 0, gauss(0, 1)
        return "very good" if is_good else "very bad", x, 4 * is_good + x + gauss(0, 0.1)

    table = swarm.write("table.csv", generate_table("review,x,label", make_row))
    node = swarm.launch("node", "--split", "--train", table, "--columns", "review=text")
    node.assert_ends()
    assert get_effects(read_names(node.out / "report.html")) == pytest.approx({"review": 0.8, "x": 0.2}, abs=0.03)


def test_a_low_number_can_be_the_strongest_sign_of_a_class(swarm):
    def make_row(gauss):
        size, age = gauss(0, 1), gauss(0, 1)
        scores = {"small": -2 * size, "old": size + 3 * age, "young": size - 3 * age}
        return size, age, max(scores, key=lambda name: scores[name] + gauss(0, 1))

    names = explain(swarm, generate_table("size,age,label", make_row))
    strongest = [next(iter(get_effects(names, label))) for label in ["small", "old", "young"]]
    assert strongest == ["lower size", "higher age", "lower age"]


def test_train_and_predict_plot_the_true_values_of_a_regression(swarm):
    lines = generate_table("x,price", lambda gauss: (x := gauss(0, 1), 1e9 + 50 * x + gauss(0, 1)))
    model, page = swarm.directory / "m.bin", swarm.directory / "predicted.html"
    trained = explain(swarm, lines, "--label", "price", "--test", "50%", "--model", model)
    hogwild("predict", model, swarm.directory / "table.csv", "--report", page)
    for names in [trained, read_names(page)]:
        assert names["label"] == "price"
        assert 400 < len(names["predictions"]) <= 1000
        assert all(abs(each["x"] - 1e9) < 300 and abs(each["y"] - each["x"]) < 6 for each in names["predictions"])
    assert hogwild("predict", model, swarm.write("new.csv", "x\n1\n"), "--report", page, code=3).stdout


def test_a_column_that_is_constant_within_each_shard_gets_its_share(swarm):
    def make_row(gauss):
        is_north, x = gauss(0, 1) > 0, gauss(0, 1)
        return "north" if is_north else "south", x, 4 * is_north + x + gauss(0, 0.1)

    header, *rows = generate_table("region,x,label", make_row)
    recipe = swarm.directory / "recipe.model"
    hogwild("data", "convert", swarm.write("all.csv", [header, *rows]), swarm.directory / "all.svm", "--model", recipe)
    shards = [
        swarm.write(f"{name}.csv", [header, *(row for row in rows if name in row)]) for name in ["north", "south"]
    ]
    options = ["--shard", "--recipe", recipe, "--loss", "squared", "--test", "10%"]
    for node in swarm.start_together(*(["--train", path, *options] for path in shards)):
        node.assert_ends()
        names = read_names(node.out / "report.html")
        assert get_effects(names) == pytest.approx({"region": 0.8, "x": 0.2}, abs=0.03)
        assert names["predictions"] == [], "private labels were sent"


def test_a_curve_is_drawn_in_the_units_of_its_column_and_the_label(swarm):
    def make_row(gauss):
        age, x = gauss(40, 10), gauss(0, 1)
        return age, x, abs(age - 40) + 2 * x + gauss(0, 0.1)

    names = explain(swarm, generate_table("age,x,label", make_row), "--splines")
    (axis,), (series,) = names["charts"][0]["axes"], names["charts"][0]["series"]
    offsets = [score - abs(level["position"] - 40) for level, score in zip(axis["levels"], series["scores"])]
    assert max(offsets) - min(offsets) < 1
    assert get_effects(names) == pytest.approx({"age": 0.9, "x": 0.1}, abs=0.02)


@pytest.mark.parametrize("name", ["review:text", "review=text", "review*review"])
def test_words_count_for_their_own_column_whatever_its_name(swarm, name):
    def make_row(gauss):
        score = gauss(0, 1)
        words = " ".join(f"w{round(gauss(0, 30))}" for _ in range(6))
        return gauss(0, 1), f"{'great' if score > 0 else 'awful'} {words}", int(score + gauss(0, 0.5) > 0)

    assert get_effects(explain(swarm, generate_table(f"review,{name},label", make_row)))[name] > 0.9


@pytest.mark.parametrize(("patients", "genes"), [(80, 2000), (60, 100), (300, 1000)])
def test_a_wide_table_names_the_columns_that_matter_whichever_row_is_left_out(swarm, patients, genes):
    def make_row(gauss):
        families, label = [gauss(0, 1) for _ in range(20)], int(gauss(0, 1) > 0)
        values = (families[j % 20] + gauss(0, 1) + 4 * label * (j in (7, 23, 41)) for j in range(genes))
        return *(round(value, 3) for value in values), label

    header, *rows = generate_table(",".join([*(f"g{j}" for j in range(genes)), "label"]), make_row, patients)
    first, second = (get_effects(explain(swarm, [header, *part])) for part in (rows[1:], rows[:-1]))
    assert set(list(first)[:3]) == set(list(second)[:3]) == {"g7", "g23", "g41"}
    assert first["g7"] > 0.05
    assert len(set(first) & set(second)) >= 0.7 * len(first)


def test_a_share_is_relative_to_all_columns_even_if_only_the_strongest_are_measured(swarm):
    def make_row(gauss):
        values = [round(gauss(0, 1), 2) for _ in range(400)]
        return *values, 5 * values[0] + sum(values)

    lines = generate_table(",".join([*(f"c{j}" for j in range(400)), "label"]), make_row, 1500)
    assert get_effects(explain(swarm, lines))["c0"] == pytest.approx(36 / (36 + 399), rel=0.3)
