"""--auto-features finds the terms that a table needs and no others, on every route. --cross takes them again."""

import gzip
import json
import re
import shlex
import signal
from typing import NamedTuple

import numpy as np
import pytest

from support import HOGWILD, hogwild
from support.terminal import Terminal

pd = pytest.importorskip("pandas")

AUTO = "--auto-features"
RUSH_HOURS = "hour@24:workday"


class Fit(NamedTuple):
    options: list  # those that the run has chosen
    metrics: dict

    @property
    def crosses(self):
        return [value for option, value in zip(self.options, self.options[1:]) if option == "--cross"]


def write(swarm, table, name="rows.csv"):
    return swarm.write(name, table.to_csv(index=False))


def fit(swarm, rows, *options):
    """Trains on a DataFrame or a file."""
    report = swarm.directory / "report.json"
    run = hogwild("train", write(swarm, rows) if isinstance(rows, pd.DataFrame) else rows, *options, "--report", report)
    chosen = re.search(r"chosen features: (.*)", run.stdout + run.stderr)
    return Fit(shlex.split(chosen[1]) if chosen else [], json.loads(report.read_text())["result"]["metrics"])


def predict(swarm, model, table):
    return np.array(hogwild("predict", model, write(swarm, table, "new.csv")).stdout.split(), float)


def make_rides(rows=4000, seed=1):
    """Returns a table whose busy hours depend on the day. Its noise is 10."""
    rng = np.random.default_rng(seed)
    hour, workday, celsius = rng.integers(24, size=rows), rng.random(rows) < 0.7, rng.integers(35, size=rows)
    is_busy = np.where(workday, np.isin(hour, [7, 8, 17, 18]), (hour >= 11) & (hour <= 15))
    label = (200 * is_busy + 120 - (celsius - 22) ** 2 / 8 + rng.normal(0, 10, rows)).round(1)
    return pd.DataFrame({"hour": hour, "workday": np.where(workday, "yes", "no"), "celsius": celsius, "label": label})


def make_noise(rows=2000, seed=1):
    rng = np.random.default_rng(seed)
    table = pd.DataFrame(rng.normal(size=(rows, 5)).round(3), columns=["a", "b", "c", "d", "label"])
    return table.assign(code=rng.integers(60, size=rows), kind=rng.choice(list("pqrstu"), rows))


# ── What is found ──


def test_the_rush_hours_are_found_and_the_printed_options_give_the_same_model(swarm):
    rides = make_rides().rename(columns={"workday": "work, or: 'not'@home"})
    found = fit(swarm, rides, AUTO, "--test", "20%")
    assert found.options == ["--splines", "--cross", "hour@24:work\\, or: 'not'@home"]
    assert found.metrics["rmse"] < 10.5
    assert fit(swarm, rides, *found.options, "--test", "20%").metrics["rmse"] == pytest.approx(found.metrics["rmse"])


@pytest.mark.parametrize(
    ("loss", "classes"),
    [("huber", 0), ("poisson", 0), ("logistic", 2), ("logistic", 20), ("hinge", 2), ("squared-hinge", 3)],
)
def test_every_loss_finds_the_pair(swarm, loss, classes):
    rides = make_rides()
    if classes:
        rides["label"] = pd.cut(rides["label"], classes, labels=False)
    if loss == "huber":
        rides.loc[::25, "label"] = 1e9
    assert fit(swarm, rides, AUTO, "--loss", loss).crosses[0] == RUSH_HOURS


def test_the_parts_of_one_date_are_paired(swarm):
    times = pd.date_range("2025-01-01", periods=4000, freq="h")
    label = 5 * (times.hour == np.where(times.day_of_week < 5, 8, 12)) + make_noise(4000)["label"]
    assert fit(swarm, pd.DataFrame({"at": times, "label": label}), AUTO).crosses == ["at@hour:at@weekday"]


def test_numbers_that_are_codes_get_a_weight_each(swarm):
    table = make_noise()
    table["label"] += 3 * np.sin(table["code"] ** 2)
    found = fit(swarm, table, AUTO, "--test", "20%")
    assert found.crosses == ["code@values"]
    assert found.metrics["rmse"] < 1.1


def test_a_pair_without_noise_is_found_although_all_its_rows_repeat(swarm):
    table = make_noise()[["code", "kind"]]
    table["label"] = (table["code"] < 30) ^ (table["kind"] < "s")
    assert [re.sub(r"@\d+", "", cross) for cross in fit(swarm, table, AUTO).crosses] == ["code:kind"]


def test_a_tariff_is_found_beside_a_redundant_column(swarm):
    product, region = np.random.default_rng(1).integers(6, size=(2, 3000))
    table = pd.DataFrame({"size": product % 3, "product": product, "region": region})
    assert fit(swarm, table.assign(label=np.sin(product * region)), AUTO, "--loss", "squared").crosses


def test_a_table_of_frequencies_gets_its_pair(swarm):
    rows = [(a, b, y, 80 if (a == b) == y else 20) for a in "pq" for b in "pq" for y in (0, 1)]
    table = pd.DataFrame(rows, columns=["a", "b", "label", "n"])
    assert fit(swarm, table, AUTO, "--columns", "n=weight").crosses == ["a:b"]


def test_pieces_of_words_recognize_new_forms(swarm):
    rng = np.random.default_rng(1)
    lines = [f"{stem}\t{stem}{rng.integers(10**9)} news\n" for stem in ["play", "vote"] * 200]
    job = swarm.write("lines.txt", lines), "--from", "text", "--test", "20%"
    assert fit(swarm, *job).metrics["log_loss"] > 0.6
    for option in AUTO, "--char-ngrams":
        assert fit(swarm, *job, option).metrics["log_loss"] < 0.1


# ── What is not found ──


@pytest.mark.parametrize("kind", ["normal", "outliers", "classes", "counts", "copies", "weights", "groups"])
def test_noise_gets_no_term(swarm, kind):
    table, options = make_noise(), []
    if kind == "outliers":
        table.loc[:2, ["label", "code", "kind"]] = 100, 7, "p"
    elif kind == "classes":
        table["label"] = pd.qcut(table["label"], 3, labels=False)
    elif kind == "counts":
        table["label"], options = np.exp(4 + table["label"]).round(), ["--loss", "poisson"]
    elif kind == "copies":
        table = pd.concat([table] * 3)
    elif kind == "weights":
        table["d"], options = 1000 * np.exp(2 * table["d"]), ["--columns", "d=weight"]
    elif kind == "groups":
        table = pd.concat([table[:400].reset_index(names="person")] * 5).assign(a=table["a"].to_numpy())
        assert fit(swarm, table, AUTO, "--columns", "person=ignored").crosses
        options = ["--columns", "person=group"]
    assert fit(swarm, table, AUTO, *options).options == ["--splines"]


def test_additive_effects_get_no_pair(swarm):
    table = make_noise()
    table["label"] += 5 * table["b"] + np.abs(table["c"]) + (table["kind"] == "p")
    table["b"] = table["a"] + table["b"] / 10
    assert fit(swarm, table, AUTO).options == ["--splines"]


def test_few_rows_of_many_numbers_get_no_curves(swarm):
    table = pd.DataFrame(np.random.default_rng(1).normal(size=(100, 41))).add_prefix("x")
    assert fit(swarm, table, AUTO, "--label", "x0").options == ["none"]
    assert fit(swarm, table, AUTO, "--label", "x0", "--splines").options == ["--splines"]


def test_the_weights_decide_which_pair_counts(swarm):
    table = make_noise()
    is_first = table.index % 2 == 0
    table["label"] += 3 * np.sign(np.where(is_first, table["a"] * table["b"], table["c"] * table["d"]))
    for is_heavy, expected in (is_first, "a:b"), (~is_first, "c:d"):
        found = fit(swarm, table.assign(w=np.where(is_heavy, 1, 1e-4)), AUTO, "--columns", "w=weight")
        assert [re.sub(r"@\d+", "", cross) for cross in found.crosses] == [expected]


def find_test_rows(swarm, count):
    """Returns which of `count` rows --test 50% holds out: their own features get no weight."""
    weights = swarm.directory / "weights.csv"
    rows = swarm.write("own.svm", [f"{row % 2} {row + 1}:1\n" for row in range(count)])
    hogwild("train", rows, "--test", "50%", "--lambda", 1e-3, "--weights-csv", weights)
    return ~np.isin(np.arange(count) + 1, pd.read_csv(weights)["id"])


@pytest.mark.parametrize("padding", [0, 5000], ids=["whole", "sampled"])
def test_the_test_rows_stay_out_of_the_search(swarm, padding):
    table = make_noise(4000).assign(padding="x" * padding)
    is_test = find_test_rows(swarm, len(table))
    table["label"] += 3 * np.sign(np.where(is_test, table["a"] * table["b"], table["c"] * table["d"]))
    found = fit(swarm, table, AUTO, "--test", "50%", "--columns", "padding=ignored")
    assert [re.sub(r"@\d+", "", cross) for cross in found.crosses] == ["c:d"]


# ── Given crosses ──


def test_a_cross_has_bins_only_if_it_asks_for_them(swarm):
    slope, bins = (
        fit(swarm, make_rides(), "--splines", "--cross", cross, "--test", "20%")
        for cross in ["hour:workday", RUSH_HOURS]
    )
    assert bins.metrics["rmse"] < 10.5 < 50 < slope.metrics["rmse"]


def test_values_that_training_lacked_fall_back_on_their_neighbours_or_their_columns(swarm):
    model, rides = swarm.directory / "m.bin", make_rides()
    rides.loc[:199, ["hour", "workday", "celsius", "label"]] = np.nan, "no", 22, 500
    fit(swarm, rides, "--splines", "--cross", RUSH_HOURS, "--cross", "celsius@values", "--model", model)
    new = [(8.4, "yes", 22), (24, "yes", 22), (8, "yes", 22.5), (np.nan, "no", 22), (8, "strike", 22)]
    *known, unknown = predict(swarm, model, pd.DataFrame(new, columns=rides.columns[:3]))
    assert known == pytest.approx([320, 120, 320, 500], abs=6)
    assert 120 < unknown < 320


def test_a_cross_leaves_the_effect_of_a_column_to_that_column(swarm):
    rng, model = np.random.default_rng(1), swarm.directory / "m.bin"
    shop, is_card = rng.integers(300, size=12_000), rng.integers(2, size=12_000)
    effect = rng.normal(0, 10, 300)[shop]
    table = pd.DataFrame({"shop": [f"s{i}" for i in shop], "paid": np.where(is_card, "card", "cash")})
    table["label"] = effect + rng.normal(size=(300, 2))[shop, is_card] + rng.normal(size=12_000)
    fit(swarm, table, "--cross", "shop:paid", "--model", model)
    assert np.polyfit(effect, predict(swarm, model, table.assign(paid="voucher")), 1)[0] > 0.85


def test_an_update_learns_new_codes(swarm):
    first, model = make_noise(), swarm.directory / "m.bin"
    second = first.assign(code=first["code"] + 60)
    for table in first, second:
        table["label"] += 3 * np.sin(table["code"] ** 2)
    fit(swarm, first, "--cross", "code@values", "--model", model)
    assert fit(swarm, second, "--init", model, "--test", "20%").metrics["rmse"] < 1.1


@pytest.mark.parametrize(
    ("cross", "message"),
    [
        ("hour@1:workday", "@N for 2 to 256 bins"),
        ("hour@day:workday", "@values, @hour, @weekday or @month"),
        ("hour:workday@4", 'column "workday" is categorical; expected numeric or date'),
        ("hour@month:workday", 'column "hour" is numeric; expected date'),
    ],
)
def test_a_view_must_suit_its_column(swarm, cross, message):
    assert message in hogwild("train", write(swarm, make_rides(100)), "--cross", cross, code=3).stderr


# ── Routes ──


@pytest.mark.extended
def test_formats_and_threads_do_not_change_the_choice(swarm):
    table = make_noise(6000)
    table["label"] += table["a"] * table["b"] + np.sin(table["code"] ** 2) + table["c"] * (table["kind"] == "p")
    expected = fit(swarm, table, AUTO, "--threads", 1)
    assert len(expected.crosses) == 3
    table.to_parquet(swarm.directory / "rows.parquet", row_group_size=1000)
    compressed = swarm.write("rows.csv.gz", gzip.compress(table.to_csv(index=False).encode()))
    for rows in compressed, swarm.directory / "rows.parquet":
        assert fit(swarm, rows, AUTO, "--threads", 3, "--instructions", "portable").options == expected.options
    converted = hogwild("data", "convert", compressed, swarm.directory / "rows.hwd", AUTO)
    assert shlex.join(expected.options) in converted.stderr


def test_an_update_keeps_the_terms(swarm):
    first, second = swarm.directory / "first.bin", swarm.directory / "second.bin"
    fit(swarm, make_rides(), AUTO, "--model", first)
    new = make_rides(seed=3)
    for options in [], [AUTO], ["--cross", RUSH_HOURS]:
        fit(swarm, make_rides(30, seed=2), "--init", first, "--model", second, *options)
        assert (predict(swarm, second, new) - new["label"]).std() < 10.5
    assert f"--cross {RUSH_HOURS}" in hogwild("info", second).stdout


@pytest.mark.extended
@pytest.mark.parametrize("options", [[], ["--split"]], ids=["whole", "split"])
def test_three_nodes_with_one_death_reach_the_loss_of_one_machine(swarm, options):
    rows = write(swarm, make_rides())
    expected = fit(swarm, rows, AUTO, "--test", "20%").metrics["rmse"]
    first, *others = swarm.start_swarm(3, AUTO, "--rate", 2000, *options, data=("--train", rows, "--test", "20%"))
    for node in others:
        node.await_training()
    first.signal(signal.SIGKILL)
    result = swarm.assert_same_result(others, accuracy=None)["result"]
    assert result["metrics"]["rmse"] == pytest.approx(expected, rel=0.002)


def test_shards_refuse_the_search_but_agree_on_bins(swarm):
    rides = make_rides()
    shards = [write(swarm, part, f"{is_late}.csv") for is_late, part in rides.groupby(rides["hour"] > 9)]
    swarm.launch("alone", "--shard", "--expect=1", "--train", shards[0], AUTO).assert_ends(
        3, "the options that it prints"
    )
    options = "--splines", "--cross", RUSH_HOURS, "--cross", "celsius@values"
    nodes = swarm.start_together(*[["--shard", "--train", shard, *options] for shard in shards])
    swarm.assert_same_result(nodes, accuracy=None)
    fit(swarm, rides, *options, "--model", swarm.directory / "m.bin")
    expected = predict(swarm, swarm.directory / "m.bin", rides)
    assert predict(swarm, nodes[0].out / "model.bin", rides) == pytest.approx(expected, abs=2)


def test_a_narrow_terminal_does_not_break_the_options(swarm):
    model = swarm.directory / "m.bin"
    for command in ("train", write(swarm, make_rides()), AUTO, "--model", model), ("info", model):
        with Terminal([HOGWILD, *command], columns=30) as terminal:
            assert terminal.end() == 0
            assert f"--splines --cross {RUSH_HOURS}" in terminal.read()


def test_only_a_default_run_names_the_option(swarm):
    rows = write(swarm, make_rides(100))
    outputs = [hogwild("train", rows, *options) for options in ([], [AUTO], ["--splines"])]
    assert [AUTO in run.stdout + run.stderr for run in outputs] == [True, False, False]


# ── Rows in time order ──

NEIGHBOURS_WARNING = "neighbouring rows are similar"


def make_readings(years):
    """Returns a reading for every third hour, with a daily cycle, a season, and slow noise that no column predicts."""
    times = pd.date_range("2021-01-01", periods=years * 365 * 8, freq="3h")
    noise = np.convolve(np.random.default_rng(1).normal(0, 3.4, len(times)), 0.94 ** np.arange(100), "same")
    label = 50 + 8 * np.sin(times.hour / 3.82) + 8 * np.cos(times.month / 1.91) + noise
    return pd.DataFrame(
        {"year": times.year, "month": times.month, "day": times.day, "hour": times.hour, "label": label}
    )


def warns_of_neighbours(swarm, table, *options):
    run = hogwild("train", write(swarm, table), AUTO, *options)
    return NEIGHBOURS_WARNING in run.stdout + run.stderr


@pytest.mark.parametrize("classes", [None, 2, 3])
def test_rows_in_time_order_get_a_warning(swarm, classes):
    table = make_readings(years=2)
    if classes:
        table["label"] = pd.qcut(table.label, classes, labels=list("abc"[:classes]))
    assert warns_of_neighbours(swarm, table, "--test", "20%")


def test_blocks_of_rows_end_the_warning_and_predict_later_rows_better(swarm):
    table = make_readings(years=3)
    earlier, later = table[table.year < 2023], write(swarm, table[table.year == 2023], "later.csv")
    blocks = earlier.assign(block=earlier.index * 50 // len(earlier))
    assert not warns_of_neighbours(swarm, blocks, "--columns", "block=group")

    grouped = fit(swarm, blocks, AUTO, "--columns", "block=group", "--test", later)
    assert grouped.metrics["rmse"] < 0.95 * fit(swarm, earlier, AUTO, "--test", later).metrics["rmse"]


@pytest.mark.parametrize("order", [[], ["label"], ["hour"], ["workday", "hour", "celsius"]], ids=str)
def test_sorting_independent_rows_causes_no_warning(swarm, order):
    assert not warns_of_neighbours(swarm, make_rides().sort_values(order))


@pytest.mark.parametrize("route", [[], ["--split"]], ids=str)
def test_nodes_warn_of_rows_in_time_order(swarm, route):
    job = ["--train", write(swarm, make_readings(years=2)), AUTO, *route]
    nodes = swarm.start_together(job, job)
    for node in nodes:
        node.assert_ends()
    assert any(NEIGHBOURS_WARNING in node.log for node in nodes)
