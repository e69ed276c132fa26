"""Each file decides whether its dates start with the day or the month, and common timestamps are dates."""

import json
import re
from datetime import date, datetime, timedelta

import pytest

from support import hogwild
from support.model_file import read_model

ISO, BRITISH, AMERICAN = "%Y-%m-%d", "%d/%m/%Y", "%m/%d/%Y"
YEAR = [date(2024, month, day) for month in range(1, 13) for day in range(1, 29)]
EARLY = [date(2024, 3, 1), date(2024, 3, 2)]  # These dates are valid in both orders.
WHOLE = [*EARLY, date(2024, 9, 23)]
AMBIGUOUS = "the order of day and month is ambiguous"
JOB = ["--loss", "squared", "--threads", 1]


def format_table(days, form, padding=""):
    """Returns a CSV table whose label is about the month."""
    return "day,note,label\n" + "".join(f"{day:{form}},{padding},{day.month + day.day / 1000}\n" for day in days)


def train(swarm, form, *options, days=YEAR):
    model = swarm.directory / "model"
    hogwild("train", swarm.write("train.csv", format_table(days, form)), *JOB, *options, "--model", model)
    return model


def predict_months(model, source, *options, **keywords):
    return [round(float(line)) for line in hogwild("predict", model, source, *options, **keywords).stdout.split()]


@pytest.mark.parametrize("options", [[], ["--columns", "day=date"]], ids=["inferred", "declared"])
@pytest.mark.parametrize("training_form", [ISO, BRITISH, AMERICAN])
def test_a_file_that_shows_its_order_is_read_in_that_order(swarm, training_form, options):
    model = train(swarm, training_form, *options)
    for form in BRITISH, AMERICAN, "%d-%m-%y", "%d.%m.%Y":
        assert predict_months(model, swarm.write("new.csv", format_table(WHOLE, form))) == [3, 3, 9], form


@pytest.mark.parametrize(
    ("training_form", "options", "form"),
    [
        (BRITISH, [], BRITISH),
        (AMERICAN, [], AMERICAN),
        (ISO, ["--columns", "day=date:dmy"], BRITISH),
        (ISO, [], "%d.%m.%Y"),
    ],
)
def test_an_ambiguous_file_has_the_order_of_training_or_of_its_dots(swarm, training_form, options, form):
    model = train(swarm, training_form, *options)
    assert predict_months(model, swarm.write("new.csv", format_table(EARLY, form))) == [3, 3]


@pytest.mark.parametrize("options", [[], ["--columns", "day=date"]], ids=["inferred", "declared"])
def test_an_ambiguous_file_is_refused_if_training_has_shown_no_order(swarm, options):
    model = train(swarm, ISO, *options)
    early = swarm.write("early.csv", format_table(EARLY, BRITISH))
    for command in (
        ["predict", model, early],
        ["train", swarm.directory / "train.csv", *JOB, *options, "--test", early],
        ["train", early, "--init", model],
        ["train", early, *JOB, *options],
    ):
        message = hogwild(*command, code=3).stderr
        assert re.search(f"early.csv:2:1: .*{AMBIGUOUS}.*day=date:dmy", message)


def test_dates_that_are_the_same_in_both_orders_are_accepted(swarm):
    new = swarm.write("new.csv", format_table([date(2024, 3, 3), date(2024, 9, 9)], BRITISH))
    assert predict_months(train(swarm, ISO), new) == [3, 9]


def test_a_leading_year_of_two_digits_is_not_mistaken_for_the_day(swarm):
    new = swarm.write("new.csv", format_table(WHOLE, "%y-%m-%d"))
    assert "may start or end with its year" in hogwild("predict", train(swarm, ISO), new, code=3).stderr


@pytest.mark.parametrize("route", ["file", "pipe", "jsonl", pytest.param("parquet", marks=pytest.mark.extended)])
def test_a_date_in_a_later_chunk_decides_the_order_of_the_first(swarm, route):
    days, padding = EARLY * 1500 + WHOLE, "x" * 1000
    records = [{"day": f"{day:{BRITISH}}", "note": padding} for day in days]
    source, keywords = "-", {}
    if route == "pipe":
        keywords["input"] = format_table(days, BRITISH, padding)
    elif route == "file":
        source = swarm.write("new.csv", format_table(days, BRITISH, padding))
    elif route == "jsonl":
        source = swarm.write("new.jsonl", [json.dumps(record) + "\n" for record in records])
    else:
        source = swarm.directory / "new.parquet"
        table = pytest.importorskip("pyarrow").Table.from_pylist(records)
        pytest.importorskip("pyarrow.parquet").write_table(table, source, row_group_size=1000)

    model = train(swarm, AMERICAN)
    for threads in 1, 3:
        assert predict_months(model, source, "--threads", threads, **keywords) == [day.month for day in days]


def test_each_request_decides_its_own_order(swarm):
    server = swarm.serve(train(swarm, ISO))
    for form in BRITISH, AMERICAN:
        answer = server.predict([{"day": f"{day:{form}}"} for day in WHOLE])
        assert [round(row["label"]) for row in answer["predictions"]] == [3, 3, 9]
        lines = server.text("/v1/predict", "POST", format_table(WHOLE, form)).splitlines()[1:]
        assert [round(float(line.split(",")[-1])) for line in lines] == [3, 3, 9]

    assert AMBIGUOUS in str(server.predict([{"day": "01/03/2024"}], status=400))
    assert AMBIGUOUS in server.text("/v1/predict", "POST", format_table(EARLY, BRITISH), status=400)


def train_on_files(swarm, route, files):
    pattern, model = swarm.directory / "part-*.csv", swarm.directory / "model"
    if route == "train":
        hogwild("train", pattern, *JOB, "--model", model)
        return model

    sources = files if route == "--shard" else [pattern] * len(files)
    nodes = swarm.start_together(*([route, "--train", source, "--loss", "squared"] for source in sources))
    for node in nodes:
        node.assert_ends()
    return nodes[0].out / "model.bin"


@pytest.mark.parametrize("route", ["train", "--split", "--shard"])
def test_training_files_may_have_different_orders_and_then_show_none(swarm, route):
    files = [swarm.write(f"part-{i}.csv", format_table(YEAR, form)) for i, form in enumerate([BRITISH, AMERICAN])]
    model = train_on_files(swarm, route, files)
    assert predict_months(model, swarm.write("new.csv", format_table(WHOLE, ISO))) == [3, 3, 9]
    assert AMBIGUOUS in hogwild("predict", model, swarm.write("new.csv", format_table(EARLY, BRITISH)), code=3).stderr


@pytest.mark.parametrize("route", ["train", "--split", "--shard"])
def test_an_ambiguous_training_file_has_the_order_of_the_others(swarm, route):
    halves = [[day for day in YEAR if day.day <= 12 and day.month == 3], [day for day in YEAR if day.month != 3]]
    files = [swarm.write(f"part-{i}.csv", format_table(days * 9, BRITISH)) for i, days in enumerate(halves)]
    model = train_on_files(swarm, route, files)
    assert predict_months(model, swarm.write("new.csv", format_table(WHOLE, ISO))) == [3, 3, 9]


@pytest.mark.extended
def test_a_part_of_a_split_file_has_the_order_of_the_whole_file(swarm):
    recipe = train(swarm, AMERICAN).rename(swarm.directory / "recipe")
    days = [date(2024, 3, 1), date(2024, 1, 3)] * 10_000 + [date(2024, 9, 23)]
    table = swarm.write("large.csv", format_table(days, BRITISH, "x" * 1000))
    nodes = swarm.start_together(*[["--split", "--train", table, "--recipe", recipe, "--loss", "squared"]] * 2)
    for node in nodes:
        node.assert_ends()
    new = swarm.write("new.csv", format_table(days[:2], ISO))
    assert predict_months(nodes[0].out / "model.bin", new) == [3, 1]


def test_one_date_among_many_ambiguous_ones_shows_the_order_of_training(swarm):
    days = [day for day in YEAR if day.day <= 12] * 400
    model = train(swarm, BRITISH, days=[*days[:30_000], date(2024, 9, 23), *days[30_000:]])
    assert predict_months(model, swarm.write("new.csv", format_table(EARLY, BRITISH))) == [3, 3]


def test_common_spellings_of_timestamps_give_the_model_of_iso_times(swarm):
    times = [datetime(2024, 1, 1) + timedelta(hours=7 * i) for i in range(800)]

    def train_weights(form):
        rows = (f'"{time:{form}}",{10 * (time.weekday() > 4) + time.hour / 4}\n' for time in times)
        hogwild("train", swarm.write("t.csv", ["time,label\n", *rows]), *JOB, "--model", swarm.directory / "model")
        model = read_model(swarm.directory / "model")
        assert model["recipe"]["columns"][0]["kind"] == "date", form
        return model["weights"]

    expected = train_weights("%Y-%m-%d %H:%M:%S")
    for form in (
        "%-m/%-d/%Y, %-I:%M:%S %p",
        "%-m/%-d/%Y  %-I:%M:%S\u202f%p",
        "%d.%m.%Y, %H:%M",
        "%Y-%m-%d %H:%M:%S CET",
        "%a, %d %b %Y %H:%M:%S GMT",
        "%A, %B %-d, %Y %H:%M",
        "%a %b %e %H:%M:%S %Y",
    ):
        assert train_weights(form) == expected, form
