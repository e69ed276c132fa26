"""Starts Spark, and prepares the clicks for MLlib."""

import contextlib
import os
import sys
from collections.abc import Iterator

from pyspark.ml import PipelineModel
from pyspark.ml.feature import FeatureHasher, SQLTransformer
from pyspark.sql import SparkSession

from bench.data.tables import CATEGORIES, COUNTS

HASH_BITS = 18  # the default of FeatureHasher


@contextlib.contextmanager
def start_spark(executors: int, memory_mib: int = 4096) -> Iterator[SparkSession]:
    """Start a local cluster with one core per executor."""
    os.environ["PYSPARK_PYTHON"] = sys.executable
    os.environ["SPARK_LOCAL_IP"] = "127.0.0.1"
    settings = {
        "spark.master": f"local-cluster[{executors},1,{memory_mib}]",
        "spark.executor.memory": f"{memory_mib}m",
        "spark.driver.memory": "2g",
        "spark.cores.max": executors,
        "spark.scheduler.minRegisteredResourcesRatio": 1,
        "spark.scheduler.maxRegisteredResourcesWaitingTime": "10min",
        "spark.log.level": "ERROR",
        "spark.ui.enabled": False,
        "spark.ui.showConsoleProgress": False,
    }
    with SparkSession.builder.config(map=settings).getOrCreate() as session:
        yield session


def make_click_features() -> PipelineModel:
    """Return a transformer that hashes the categories and the logarithms of the counts."""
    logarithms = ", ".join(f"log1p({name}) as {name}" for name in COUNTS)
    return PipelineModel(
        [
            SQLTransformer(statement=f"select label, {logarithms}, {', '.join(CATEGORIES)} from __THIS__"),
            FeatureHasher(inputCols=COUNTS + CATEGORIES, outputCol="features", numFeatures=2**HASH_BITS),
        ]
    )
