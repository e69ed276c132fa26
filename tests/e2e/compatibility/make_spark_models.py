"""Saves Spark estimators and models. This needs PySpark and Java."""

import pathlib
import tempfile

from saved_spark_models import SETTINGS, describe, load_frame
from stored_files import write_json

from support.spark import start_spark


def make_spark_models(folder):
    """Adds the directories that `folder` lacks."""
    with tempfile.TemporaryDirectory() as directory, start_spark(pathlib.Path(directory), SETTINGS) as spark:
        from hogwild.spark import SparkHogwildClassifier, SparkHogwildRegressor

        table = {"featuresCols": ["size", "city", "note"], "column_kinds": {"note": "text"}}
        estimators = {
            "classifier": SparkHogwildClassifier(labelCol="grade", **table),
            "regressor": SparkHogwildRegressor(labelCol="amount", predictionCol="estimate", alpha=0.01),
            "unfitted": SparkHogwildClassifier(labelCol="grade", class_weight={"low": 2.0}, **table),
        }
        for name, estimator in estimators.items():
            path = folder / f"{name}.json"
            if not path.exists():
                stage = estimator if name == "unfitted" else estimator.fit(load_frame(spark, "train-1"))
                stage.save(str(folder / name))
                write_json(path, describe(spark, stage))
