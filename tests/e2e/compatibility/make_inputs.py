"""Generates the rows in inputs/, which the stored checkpoints, row files, reports and pickles were made from."""

import json
import random

from make_models import make_row, write_rows

# Some categories differ only in case or in the encoding of an accent, and some occur only once or twice.
CITIES = ["Oslo", "oslo", "OSLO", "São Paulo", "Sa\u0303o Paulo", "ZÜRICH", "Zürich", "東京", "17", "True", "NA"]
RARE_CITIES = [f"Bad Königshofen {number}" for number in range(12)]
COLUMNS = ["size", "price", "wait", "rooms", "time", "born", "city", "note", "count", "grade", "amount"]
ROW_COUNTS = {"train-1": 400, "train-2": 300, "later": 200, "test": 200}


def format_sparse_line(rng, row):
    """Returns a row in svmlight's format, with dense features and with rare ones."""
    features = dict(enumerate(row["vector"] or [], start=1)) | {10 + int(rng.expovariate(0.15)): 1 for _ in range(3)}
    pairs = (f"{feature}:{value}" for feature, value in sorted(features.items()))
    return " ".join(["1" if row["sold"] == "yes" else "-1", *pairs]) + "\n"


def make_inputs(folder):
    """Writes each part of ROW_COUNTS as a table, as text and in svmlight's format."""
    rng = random.Random(1)
    for name, count in ROW_COUNTS.items():
        rows = [make_row(rng, RARE_CITIES if rng.random() < 0.02 else CITIES) for _ in range(count)]
        write_rows(folder / f"{name}.csv", rows, COLUMNS, "sold")
        write_rows(folder / f"{name}.txt", rows, [], "grade")
        (folder / f"{name}.svm").write_text("".join(format_sparse_line(rng, row) for row in rows))


def make_class_inputs(folder):
    """Writes each part of ROW_COUNTS with 200 classes, and with so many rare features that most pairs never occur."""
    rng = random.Random(1)
    for name, count in ROW_COUNTS.items():
        rows = ([1 + row % 200, *sorted(rng.sample(range(201, 100_000), 8))] for row in range(count))
        lines = (f"{row[0]} {' '.join(f'{feature}:1' for feature in row)}\n" for row in rows)
        (folder / f"{name}.libsvm").write_text("".join(lines))


def make_tag_inputs(folder):
    """Writes each part of ROW_COUNTS as JSON Lines, in which a row has up to two tags."""
    rng = random.Random(1)
    for name, count in ROW_COUNTS.items():
        rows = (make_row(rng, CITIES) for _ in range(count))
        records = ({key: row[key] for key in ["size", "note"]} | {"label": list_tags(row)} for row in rows)
        (folder / f"{name}.jsonl").write_text("".join(json.dumps(record) + "\n" for record in records))


def list_tags(row):
    """Returns the tags of a row of make_row(): its grade if it was sold, and "often" if its count is high."""
    return [row["grade"]] * (row["sold"] == "yes") + ["often"] * (row["count"] > 1)
