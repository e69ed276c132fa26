"""A table gives the same predictions however it was saved, both as training data and as new rows.

To test another way, add it to EDITS, which change the values or the names, or to FORMATS, which write the file.
Each way is tried alone, and in a few seeded combinations.
"""

import csv
import dataclasses
import datetime
import functools
import io
import json
import random
import unicodedata

import pytest

from support import hogwild


@dataclasses.dataclass(frozen=True)
class Table:
    names: list
    rows: list  # of lists of strings

    def rename(self, change):
        return Table(list(map(change, self.names)), self.rows)

    def convert(self, position, change):
        """Returns the table with `change` applied to the values that are present in one column."""
        rows = [
            [change(value) if value and i == position else value for i, value in enumerate(row)] for row in self.rows
        ]
        return Table(self.names, rows)


DAY, PRICE, CITY, NOTE, LABEL = range(5)


def generate_table(seed, count):
    """Returns a table in which every column matters."""
    rng = random.Random(seed)
    cities = {"Zürich": 1, "São Paulo": -1, "Oslo": 0}
    words = {"très": 1, "réussi": 1, "déçu": -1, "broken,": -1, 'a 5" pipe': 0, "again": 0, "today": 0}
    rows = []
    for _ in range(count):
        month, price, city = rng.randint(1, 12), rng.gauss(50, 10), rng.choice(list(cities))
        note = rng.choices(list(words), k=5)
        score = month / 6 - 1 + (price - 50) / 10 + cities[city] + sum(map(words.get, note)) + rng.gauss(0, 1)
        day = f"2025-{month:02}-{rng.randint(1, 28):02}"
        rows.append(
            [day, f"{price:.2f}" if rng.random() < 0.9 else "", city, " ".join(note), "yes" if score > 0 else "no"]
        )
    return Table(["day", "price", "région", "note", "label"], rows)


def write_csv(table, above="", below="", delimiter=",", lineterminator="\n", **dialect):
    text = io.StringIO()
    csv.writer(text, delimiter=delimiter, lineterminator=lineterminator, **dialect).writerows(
        [table.names, *table.rows]
    )
    return above + text.getvalue() + below


def write_aligned(table, align):
    cells = [
        ['"' + value.replace('"', '""') + '"' if " " in value or not value else value for value in row]
        for row in [table.names, *table.rows]
    ]
    widths = [max(map(len, column)) for column in zip(*cells)]
    return "".join("  ".join(map(align, row, widths)) + "\n" for row in cells)


def write_like_r(table, delimiter):
    """Writes what write.table() does: the rows have labels, but the header has no field for them."""
    rows = [[str(number), *row] for number, row in enumerate(table.rows, 1)]
    return write_csv(Table(table.names, rows), delimiter=delimiter, quoting=csv.QUOTE_ALL)


def write_json_lines(table, **options):
    return "".join(json.dumps(dict(zip(table.names, row)), **options) + "\n" for row in table.rows)


def csv_with(**options):
    return functools.partial(write_csv, **options)


def decompose(text):
    return unicodedata.normalize("NFD", text)


def dates_like(pattern):
    def rewrite(day):
        try:
            return datetime.date.fromisoformat(day).strftime(pattern)
        except ValueError:  # Another edit has come first.
            return day

    return lambda table: table.convert(DAY, rewrite)


EDITS = {
    "names in upper case": lambda table: table.rename(str.upper),
    "names in title case": lambda table: table.rename(str.title),
    "names with decomposed accents": lambda table: table.rename(decompose),
    "padded names": lambda table: table.rename(lambda name: f" {name} "),
    "padded labels": lambda table: table.convert(LABEL, lambda label: f"{label} "),
    "labels in title case": lambda table: table.convert(LABEL, str.title),
    "categories in upper case": lambda table: table.convert(CITY, str.upper),
    "categories with decomposed accents": lambda table: table.convert(CITY, decompose),
    "words in upper case": lambda table: table.convert(NOTE, str.upper),
    "words with decomposed accents": lambda table: table.convert(NOTE, decompose),
    "day first": dates_like("%d/%m/%Y"),
    "month first": dates_like("%m/%d/%Y"),
    "dates of a browser": dates_like("%m/%d/%Y, %I:%M:%S %p"),
    "dates with weekdays": dates_like("%a, %d %b %Y %H:%M:%S"),
}

FORMATS = {
    "plain": write_csv,
    "Windows": csv_with(above="\ufeff", lineterminator="\r\n"),
    "old Mac": csv_with(lineterminator="\r"),
    "semicolons": csv_with(delimiter=";"),
    "tabs": csv_with(delimiter="\t"),
    "all quoted": csv_with(quoting=csv.QUOTE_ALL),
    "Spark": csv_with(quoting=csv.QUOTE_ALL, doublequote=False, escapechar="\\"),
    "lines of spaces": csv_with(above="  \n", below=" \n\t\n"),
    "title": csv_with(above="Customer survey\n\n"),
    "title of a sheet": csv_with(above="Price,,,,\nExported:,2026-01-05,,,\n,,,,\n"),
    "title with a comma": csv_with(above="Survey, all cities\n", delimiter=";"),
    "titles that name columns": csv_with(above="Price, by day\nThe label and the price of each day in a year\n"),
    "empty rows": csv_with(above="\t\t\t\t\n\t\t\t\t\n", delimiter="\t"),
    "comments": csv_with(above='# rows: 300\n# "source": the survey\n'),
    "spaces": csv_with(delimiter=" "),
    "left-aligned": functools.partial(write_aligned, align=str.ljust),
    "right-aligned": functools.partial(write_aligned, align=str.rjust),
    "R": functools.partial(write_like_r, delimiter=" "),
    "R with tabs": functools.partial(write_like_r, delimiter="\t"),
    "JSON Lines": functools.partial(write_json_lines, ensure_ascii=False),
    "JSON Lines with escapes": write_json_lines,
}


def draw_way(seed):
    rng = random.Random(seed)
    return (*rng.sample(list(EDITS), 2), rng.choice(list(FORMATS)))


WAYS = [*((name,) for name in FORMATS), *((name, "plain") for name in EDITS), *map(draw_way, range(10))]
TRAINING_ROWS, NEW_ROWS = generate_table(seed=1, count=300), generate_table(seed=2, count=40)


def save(table, way, path):
    *edits, format_ = way
    for edit in edits:
        table = EDITS[edit](table)
    path.write_bytes(FORMATS[format_](table).encode())
    return path


def train(data, model):
    hogwild("train", data, "--from", "csv", "--threads", 1, "--lambda", 0.01, "--model", model)
    return model


def predict(model, data):
    return [float(line.split()[-1]) for line in hogwild("predict", model, data, "--scores").stdout.splitlines()]


@pytest.fixture(scope="module")
def clean(tmp_path_factory):
    """Returns the model of the plain file, the plain new rows, and their scores."""
    directory = tmp_path_factory.mktemp("clean")
    model = train(save(TRAINING_ROWS, ["plain"], directory / "train"), directory / "model")
    new_rows = save(NEW_ROWS, ["plain"], directory / "new")
    scores = predict(model, new_rows)
    assert len(set(scores)) == len(NEW_ROWS.rows)
    return model, new_rows, scores


@pytest.mark.parametrize("way", WAYS, ids=", ".join)
def test_new_rows_get_the_same_scores(clean, tmp_path, way):
    model, _, scores = clean
    assert predict(model, save(NEW_ROWS, way, tmp_path / "new")) == scores


@pytest.mark.parametrize("way", WAYS, ids=", ".join)
def test_training_gives_the_same_model(clean, tmp_path, way):
    _, new_rows, scores = clean
    model = train(save(TRAINING_ROWS, way, tmp_path / "train"), tmp_path / "model")
    assert predict(model, new_rows) == pytest.approx(scores, abs=1e-3)
