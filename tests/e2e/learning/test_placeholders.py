"""A repeated value far from all others, such as −999, gets a weight of its own instead of counting as a number."""

import csv

import pytest

from support import hogwild, trained
from support.model_file import read_model
from support.routes import ROUTES, predict_numbers, train_by_route
from support.sizes import small_sizes

np = pytest.importorskip("numpy")
pd = pytest.importorskip("pandas")
pytestmark = pytest.mark.filterwarnings("ignore:the labels are predicted almost perfectly")

NOTE = "these values are read as placeholders"
AGES = list(range(18, 81)) * 8


def make_people(unknown=-999, seed=4, rows=2000):
    """Returns rows whose label is the age plus noise with the deviation 10. In 3 % of them, the age is `unknown`."""
    rng = np.random.default_rng(seed)
    ages = rng.integers(18, 81, rows)
    return pd.DataFrame({"age": np.where(rng.random(rows) < 0.03, unknown, ages), "label": rng.normal(ages, 10)})


def write(swarm, rows, name="rows.csv"):
    return swarm.write(name, rows.to_csv(index=False))


def read_placeholders(model):
    return list(read_model(model)["recipe"]["columns"][0].get("placeholders", []))


@pytest.mark.parametrize("options", [[], ["--splines"], ["--auto-features"]], ids=str)
def test_a_placeholder_gives_the_result_of_an_empty_field(swarm, options):
    filled, blank = (trained(write(swarm, make_people(each)), "--test", "25%", *options) for each in (-999, np.nan))
    assert filled["result"]["test_rmse"] == pytest.approx(blank["result"]["test_rmse"], rel=1e-6)
    (note,) = filled["train"]["data_warnings"]
    assert NOTE in note
    assert """-999 in column "age"; use --columns 'age=numeric'""" in note


@pytest.mark.filterwarnings(f"ignore:.*{NOTE}")
@pytest.mark.parametrize("route", ROUTES)
def test_every_route_finds_a_placeholder_that_repeats_only_across_the_parts(swarm, route):
    parts = [make_people(50, seed, rows=200) for seed in (1, 2)]
    for part in parts:
        part.loc[0, "age"] = -999
    model = train_by_route(swarm, route, parts, "squared")
    assert read_placeholders(model) == [-999]

    new = pd.DataFrame({"age": [20, 80, -999], "other": 0})
    predicted = predict_numbers(swarm, model, new)
    blank = train_by_route(swarm, "train", [part.replace(-999, np.nan) for part in parts], "squared")
    assert predicted == pytest.approx(predict_numbers(swarm, blank, new.replace(-999, np.nan)), rel=1e-3)


COLUMNS = {
    "codes at both ends": ([*AGES, *[-999, 998, 999] * 2], [-999, 998, 999]),
    "a code in most rows": ([*AGES, *[9999] * 900], [9999]),
    "a code with a fraction": ([*AGES, *[-999.9] * 2], [-999.9]),
    "a code beside empty fields": ([*AGES, *[999, np.nan] * 9], [999]),
    "a negative code near a long tail": ([*AGES, 5000, *[-99] * 9], [-99]),
    "a code among ratings": ([*[1, 2, 3, 4, 5] * 90, *[99] * 4], [99]),
    "zeros among years": ([*(1940 + age for age in AGES), *[0] * 50], [0]),
    "zeros and empty fields among years": ([*(1940 + age for age in AGES), *[0, np.nan] * 50], [0]),
    "mostly zeros beside large values": ([*(1940 + age for age in AGES), *[0] * 900], []),
    "a large value among mostly zeros": ([*AGES, *[0] * 900, *[700] * 9], []),
    "a top code near the largest values": ([*(500 * age for age in AGES), *[0] * 900, *[99999] * 9], []),
    "two codes among ratings": ([*[1, 2, 3, 4, 5] * 90, *[98, 99] * 4], [98, 99]),
    "prices with nines": ([9, 29, 99, 999] * 100, [99, 999]),
    "a price beside empty fields": ([5, 10, 20, 99, np.nan] * 100, [99]),
    "two values": ([0, 1000] * 200, []),
    "a code and one other value": ([1, -999] * 200, []),
    "three levels": ([212, 215, 215, 718] * 100, []),
    "a rare large count": ([*[0, 1, 2, 3] * 90, *[9] * 5], []),
    "a scale from -1": ([-1, 0, 1] * 100, []),
    "a scale from -1 to 1 without 0": ([-1, 0.5, 1] * 100, []),
    "a scale from -2 to 2 without 0": ([-2, -1, 1, 2] * 100, []),
    "integers from -1": (list(range(-1, 30)) * 10, []),
    "-1 among positive values": ([*AGES, *[-1] * 9], [-1]),
    "a far value that is no code": ([*AGES, *[500] * 9], [500]),
    "far values at both ends": ([*(1940 + age for age in AGES), *[0, 3000] * 9], [0, 3000]),
    "a code and a single outlier": ([*AGES, *[999] * 9, 5000], [999]),
    "an indicator with empty fields": ([*[0, 1, 1] * 200, *[np.nan] * 3], []),
    "a second cluster": ([*AGES, *[1000, 1001, 1002] * 9], []),
    "a single outlier": ([*AGES, 99999], []),
    "an outlier in a duplicated row": ([*AGES, 12345, 12345], []),
}


@pytest.mark.parametrize("name", COLUMNS)
def test_tables_and_numeric_rows_agree_on_the_repeated_and_isolated_values(swarm, name):
    values, expected = COLUMNS[name]
    rng, model = np.random.default_rng(1), swarm.directory / "model"
    rows = pd.DataFrame({"x": rng.permutation(values), "label": rng.normal(size=len(values))})
    completed = hogwild("train", write(swarm, rows), "--model", model)
    assert read_placeholders(model) == expected
    assert (NOTE in completed.stdout) == bool(expected)
    assert "but are used unchanged" not in completed.stdout
    assert "is far from all" not in completed.stderr

    # Numeric rows get a warning instead. A few huge values have a warning of their own.
    lines = (f"{label} 1:{x}\n" for x, label in rows.dropna().to_numpy())
    warning = hogwild("train", swarm.write("rows.svm", lines)).stderr
    if "much larger than the rest" not in warning:
        assert ("is far from all other values" in warning) == bool(expected)


def make_fees(plans, empty_share=0.0, rows=1500):
    """Returns small prices, and a tenth of `plans`. The label is 15 % of the price, which is 12 if it is empty."""
    rng = np.random.default_rng(1)
    prices = np.where(rng.random(rows) < 0.1, rng.choice(plans, rows), rng.integers(1, 25, rows) + 0.99)
    prices[rng.random(rows) < empty_share] = np.nan
    return pd.DataFrame({"price": prices, "label": rng.normal(0.15 * np.nan_to_num(prices, nan=12), 1)})


@pytest.mark.filterwarnings(f"ignore:.*{NOTE}")
@pytest.mark.parametrize("route", ROUTES)
def test_each_genuine_far_value_and_the_empty_fields_keep_their_own_effects(swarm, route):
    rows = make_fees([99.99, 999.99], empty_share=0.06)
    model = train_by_route(swarm, route, [rows[:700], rows[700:]], "squared")
    new = pd.DataFrame({"price": [20, 99.99, 999.99, np.nan], "other": 0})
    assert predict_numbers(swarm, model, new) == pytest.approx([3, 15, 150, 1.8], abs=0.5)


@pytest.mark.parametrize("options", [[], ["--splines"], ["--auto-features"]], ids=str)
def test_a_first_empty_field_counts_as_typical_and_is_reported(swarm, options):
    model = swarm.directory / "model"
    hogwild("train", write(swarm, make_fees([999])), *options, "--model", model)
    completed = hogwild("predict", model, swarm.write("new.csv", "price,other\n,0\n999,0\n"))
    assert list(map(float, completed.stdout.split())) == pytest.approx([2, 150], abs=0.5)
    assert '"price": 1 of 2 values are missing' in completed.stderr


def test_a_placeholder_has_its_own_level_among_bins(swarm):
    effects, model = {(-999, "a"): 10, (-999, "b"): -10, (None, "a"): -5, (None, "b"): 5}, swarm.directory / "model"
    rows = [(age, shop, effects.get((age, shop), 0)) for age in [*range(20, 40), *[-999, None] * 3] for shop in "ab"]
    table = write(swarm, pd.DataFrame(rows * 20, columns=["age", "shop", "label"]))
    hogwild("train", table, "--loss=squared", "--cross=age@4:shop", "--model", model)

    new = pd.DataFrame(list(effects), columns=["age", "shop"])
    assert predict_numbers(swarm, model, new) == pytest.approx(list(effects.values()), abs=0.1)
    hogwild("predict", model, write(swarm, new), "--contributions", "--output", parts := swarm.directory / "parts.csv")
    shop = (3 * 10 - 3 * 5) / 26  # The average effect of a shop is no part of the pair.
    expected = [10 - shop, shop - 10, -5 - shop, 5 + shop]
    assert pd.read_csv(parts).filter(like="age@4:shop").squeeze().tolist() == pytest.approx(expected, abs=0.01)


@pytest.mark.parametrize("route", ["train", "--shard"])
def test_a_placeholder_that_the_sample_misses_is_found_in_all_rows(swarm, route):
    rows = make_people(50, rows=40_000).round(1)
    rows.loc[13_300:13_304, "age"] = -9999
    with small_sizes():
        model = train_by_route(swarm, route, [rows[:30_000], rows[30_000:]], "squared")
    assert read_placeholders(model) == [-9999]
    new = pd.DataFrame({"age": [20, 80, np.nan], "other": 0})
    assert predict_numbers(swarm, model, new) == pytest.approx([20, 80, 49], abs=2)


def test_a_value_that_stands_apart_only_in_the_sample_stays_a_number(swarm):
    rows = make_people(999, rows=40_000).round(1)
    rows.loc[13_300:13_304, "age"] = [500, 600, 700, 800, 900]
    with small_sizes():
        assert read_placeholders(train_by_route(swarm, "train", [rows], "squared")) == []


@pytest.mark.parametrize("source", ["file", "pipe"])
def test_a_code_that_first_appears_in_an_update_gets_its_own_weight(swarm, source):
    first, model = swarm.directory / "first", swarm.directory / "model"
    shops = {
        "shop": lambda rows: np.where(rows.index % 2, "a", "b"),
        "label": lambda rows: rows.label + rows.index % 2 * 30,
    }
    hogwild("train", write(swarm, make_people(999).assign(**shops)), "--model", first)

    table = write(swarm, make_people(-9999, seed=5).assign(**shops))
    arguments, text = (["-", "--from", "csv"], table.read_text()) if source == "pipe" else ([table], None)
    assert (
        'from all others: -9999 in column "age"'
        in hogwild("train", *arguments, "--init", first, "--model", model, input=text).stdout
    )
    assert read_placeholders(model) == [999, -9999]
    new = pd.DataFrame({"age": [20, 80, 999, -9999, 20], "shop": list("bbbba")})
    assert predict_numbers(swarm, model, new) == pytest.approx([20, 80, 49, 49, 50], rel=0.1)


def test_a_value_within_the_earlier_range_is_no_placeholder_of_an_update(swarm):
    first, model = swarm.directory / "first", swarm.directory / "model"
    hogwild("train", write(swarm, make_people(50).replace({"age": {80: 120}})), "--model", first)
    young = make_people(99).query("age < 25 or age == 99")
    assert "far from all" not in hogwild("train", write(swarm, young), "--init", first, "--model", model).stdout
    assert read_placeholders(model) == []


def test_a_top_code_keeps_its_own_effect(swarm):
    rows, model = make_people(999), swarm.directory / "model"
    rows.loc[rows.age == 999, "label"] += 100
    hogwild("train", write(swarm, rows), "--model", model)
    new = pd.DataFrame({"age": [20, 80, 999]})
    assert predict_numbers(swarm, model, new) == pytest.approx([20, 80, rows.label[rows.age == 999].mean()], abs=2)


def test_a_far_value_keeps_its_interaction_in_a_cross(swarm):
    doses, model = [1, 2, 3, 4, 5, 50], swarm.directory / "model"
    rows = [
        (dose, drug, dose * slope + i % 3 / 10)
        for i in range(50)
        for dose in doses
        for drug, slope in (("a", 1), ("b", 3))
    ]
    hogwild(
        "train",
        write(swarm, pd.DataFrame(rows, columns=["dose", "drug", "label"])),
        "--cross=dose:drug",
        "--model",
        model,
    )
    assert predict_numbers(swarm, model, pd.DataFrame({"dose": 50, "drug": ["a", "b"]})) == pytest.approx(
        [50, 150], abs=2
    )


def test_the_negative_end_of_a_scale_without_0_keeps_its_products_in_a_cross(swarm):
    rows = [(level, dose, level * dose + i % 3 / 10) for i in range(9) for level in (-1, 1, 2, 3) for dose in range(10)]
    table, model = write(swarm, pd.DataFrame(rows, columns=["level", "dose", "label"])), swarm.directory / "model"
    hogwild("train", table, "--cross=level:dose", "--model", model)
    new_rows = pd.DataFrame({"level": -1, "dose": [0, 9]})
    assert predict_numbers(swarm, model, new_rows) == pytest.approx([0, -9], abs=0.3)


def test_a_declared_column_keeps_its_values(swarm):
    table, model = write(swarm, make_people()), swarm.directory / "model"
    notes = hogwild("train", table, "--columns", "age=numeric", "--model", model).stdout
    assert NOTE not in notes
    assert 'used unchanged and can distort the model: -999 in column "age"' in notes
    assert read_model(model)["recipe"]["columns"][0]["range"]["min"] == "-999"

    hogwild("train", table, "--model", model)
    assert "different --columns" in hogwild("train", table, "--init", model, "--columns=age=numeric", code=2).stderr


def test_rows_of_weight_zero_show_no_placeholder(swarm):
    rows, model = make_people().assign(weight=lambda rows: (rows.age > 0).astype(int)), swarm.directory / "model"
    hogwild("train", write(swarm, rows), "--columns", "weight=weight", "--model", model)
    assert read_placeholders(model) == []


def test_test_files_and_updates_read_the_placeholder_like_training(swarm):
    def update(unknown):
        first, new, test = (write(swarm, make_people(unknown, seed), f"{seed}.csv") for seed in (1, 2, 3))
        hogwild("train", first, "--model", swarm.directory / "first")
        return trained(new, "--init", swarm.directory / "first", "--test", test)

    filled, blank = update(-999), update(np.nan)
    assert filled["result"]["test_rmse"] == pytest.approx(blank["result"]["test_rmse"], rel=1e-6)
    assert filled["train"]["data_warnings"] == []


def test_a_column_that_an_update_takes_up_has_placeholders(swarm):
    rows, first, model = make_people().assign(x=range(0, 6000, 3)), swarm.directory / "first", swarm.directory / "model"
    rows = rows.sample(frac=1, random_state=1)
    hogwild("train", write(swarm, rows.assign(age=np.nan)), "--model", first)
    assert NOTE in hogwild("train", write(swarm, rows), "--init", first, "--model", model).stdout
    assert read_placeholders(model) == [-999]


@pytest.mark.parametrize("options", [[], ["--l1=1"]], ids=["weighted", "unweighted"])
def test_the_server_and_the_weight_table_know_the_placeholder(swarm, options):
    model, weights = swarm.directory / "model", swarm.directory / "weights.csv"
    hogwild("train", write(swarm, make_people()), *options, "--model", model, "--weights-csv", weights)
    number, text = swarm.serve(model).predict([{"age": -999}, {"age": "-999.0"}])["predictions"]
    assert number == text

    lines = {line["name"]: float(line["weight"]) for line in csv.DictReader(weights.read_text().splitlines())}
    assert lines[""] + lines["age=-999"] == pytest.approx(number["label"])


def test_python_warns_and_can_keep_the_value():
    package, rows = pytest.importorskip("hogwild"), make_people()
    with pytest.warns(UserWarning, match=f"{NOTE}.*column_kinds"):
        model = package.HogwildRegressor().fit(rows[["age"]], rows.label)
    assert model.get_weights()["age"] == pytest.approx(1, abs=0.05)
    assert "age=-999" in model.get_weights()
    assert model.predict(pd.DataFrame({"age": [-999]})) == pytest.approx(rows.label[rows.age < 0].mean(), abs=1)

    with pytest.warns(UserWarning, match="used unchanged"):
        kept = package.HogwildRegressor(column_kinds={"age": "numeric"}).fit(rows[["age"]], rows.label)
    assert kept.get_weights()["age"] < 0.1


def test_a_placeholder_among_dates_leaves_their_trend(swarm):
    days, model = [1 + 7 * i % 29 if i % 10 else None for i in range(400)], swarm.directory / "model"
    ends = [f"2024-03-{day:02}" if day else "9999-12-31" for day in days]
    rows = pd.DataFrame({"end": ends, "label": [(day or 100) + i % 3 / 10 for i, day in enumerate(days)]})
    assert '9999-12-31 in column "end"' in hogwild("train", write(swarm, rows), "--model", model).stdout
    new = pd.DataFrame({"end": ["2024-03-02", "2024-03-23", "9999-12-31"]})
    assert predict_numbers(swarm, model, new) == pytest.approx([2, 23, 100], abs=1)
