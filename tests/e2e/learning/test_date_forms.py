"""Dates without the usual separators are dates, and numbers that merely resemble them are not."""

import json
from datetime import date, timedelta

import pytest

from support import hogwild
from support.model_file import read_model
from support.routes import ROUTES, predict_numbers, train_by_route

pd = pytest.importorskip("pandas")
pytestmark = pytest.mark.filterwarnings("ignore:the labels are predicted almost perfectly")

DAYS = [date(2023, 1, 1) + timedelta(37 * i % 700) for i in range(400)]
SALES = [day.month + 10 * (day.weekday() > 4) + i % 3 / 10 for i, day in enumerate(DAYS)]
KEYS = [int(f"{day:%Y%m%d}") for day in DAYS]
NEW_DAYS, NEW_SALES = pd.DataFrame({"day": ["2024-03-01", "2024-03-02", "2024-11-04"]}), [3.1, 13.1, 11.1]


def make_rows(days):
    return pd.DataFrame({"day": days, "label": SALES})


@pytest.mark.parametrize(
    "form",
    [
        "{0:%Y%m%d}",
        "{0:%Y%m%d}.0",
        "{0.year}年{0.month}月{0.day}日",
        "{0.year}년 {0.month}월 {0.day}일",
        "{0.year}. {0.month}. {0.day}.",
        "{0:%Y. %m. %d.} 00:00",
        "{0.day}. {0.month}. {0.year}.",
    ],
)
def test_each_form_gives_the_model_of_iso_dates(swarm, form):
    expected = predict_numbers(swarm, train_by_route(swarm, "train", [make_rows(DAYS)], "squared"), NEW_DAYS)
    model = train_by_route(swarm, "train", [make_rows([form.format(day) for day in DAYS])], "squared")
    assert predict_numbers(swarm, model, NEW_DAYS) == expected == pytest.approx(NEW_SALES, abs=0.1)


@pytest.mark.parametrize("route", ROUTES)
def test_every_route_reads_integer_keys_as_dates(swarm, route):
    rows = make_rows(KEYS)
    model = train_by_route(swarm, route, [rows[:200], rows[200:]], "squared")
    assert predict_numbers(swarm, model, NEW_DAYS) == pytest.approx(NEW_SALES, abs=0.1)


@pytest.mark.parametrize("suffix", ["jsonl", "parquet"])
@pytest.mark.parametrize("dtype", [int, float, str])
def test_typed_formats_read_keys_as_dates(swarm, suffix, dtype):
    rows, path, model = make_rows(list(map(dtype, KEYS))), swarm.directory / f"a.{suffix}", swarm.directory / "model"
    if suffix == "jsonl":
        path.write_text("".join(json.dumps(row) + "\n" for row in rows.to_dict("records")))
    else:
        pytest.importorskip("pyarrow")
        rows.to_parquet(path)
    hogwild("train", path, "--loss=squared", "--model", model)
    assert list(map(float, hogwild("predict", model, path).stdout.split())) == pytest.approx(SALES, abs=0.2)


COLUMNS = {
    "keys with an open end": ([99991231 if i % 5 == 0 else key for i, key in enumerate(KEYS)], "date"),
    "keys with 0 for unknown": ([0 if i % 20 == 0 else key for i, key in enumerate(KEYS)], "date"),
    "amounts": ([19_000_000 + 7919 * i % 2_000_000 for i in range(400)], "numeric"),
    "round amounts": ([20_000_000 + 10_000 * (i % 50) for i in range(400)], "numeric"),
    "a year and a serial number": ([20240101 + 37 * i % 1000 for i in range(400)], "numeric"),
    "dates in the year 3024": ([key + 10_000_000 for key in KEYS], "numeric"),
}


@pytest.mark.parametrize("name", COLUMNS)
def test_eight_digits_are_a_date_only_if_nearly_all_are_valid(swarm, name):
    values, kind = COLUMNS[name]
    model = train_by_route(swarm, "train", [make_rows(values)], "squared")
    assert read_model(model)["recipe"]["columns"][0]["kind"] == kind


def test_ids_that_resemble_dates_are_dates_only_if_their_name_says_so(swarm):
    ids = [20190000 + 100 * (i % 6 + 1) + i % 11 + 1 for i in range(400)]
    columns = {"student_id": ids, "CandidateID": ids, "date_id": KEYS, "OrderDayId": KEYS, "paid": KEYS}
    model = train_by_route(swarm, "train", [pd.DataFrame(columns | {"label": SALES})], "squared")
    assert [column["kind"] for column in read_model(model)["recipe"]["columns"]] == ["categorical"] * 2 + ["date"] * 3
