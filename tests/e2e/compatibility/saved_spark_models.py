"""Gives the models of spark/ their rows, and describes them as NAME.json records it."""

import csv

from pickled_estimators import ATTRIBUTES, to_plain
from stored_files import INPUTS

SETTINGS = {"spark.master": "local[1]"}


def load_frame(spark, part):
    """Returns a part of inputs/ as a DataFrame. The column `features` has two of its numbers as an array."""
    with open(INPUTS / f"{part}.csv", encoding="utf-8", newline="") as file:
        records = list(csv.DictReader(file))

    rows = []
    for record in records:
        size = float(record["size"]) if record["size"] else None
        features = [size or 0.0, float(record["rooms"])]
        rows.append((size, record["city"] or None, record["note"], features, record["grade"], float(record["amount"])))
    schema = "size double, city string, note string, features array<double>, grade string, amount double"
    return spark.createDataFrame(rows, schema)


def describe(spark, stage):
    """Returns the parameters of an estimator or a model, and the attributes and the predictions of a model."""
    facts = {
        "class": type(stage).__name__,
        "params": {param.name: to_plain(value) for param, value in stage.extractParamMap().items()},
    }
    if hasattr(stage, "to_sklearn"):
        estimator, frame = stage.to_sklearn(), load_frame(spark, "test")
        facts["attributes"] = {
            name: to_plain(getattr(estimator, name)) for name in ATTRIBUTES if hasattr(estimator, name)
        }
        rows = stage.transform(frame).drop(*frame.columns).head(12)
        facts["predictions"] = [[list(value) if hasattr(value, "toArray") else value for value in row] for row in rows]
    return to_plain(facts)
