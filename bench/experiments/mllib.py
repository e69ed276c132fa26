"""Measures the time that Spark MLlib needs to reach a test loss, with one executor per machine.

The start of Spark and a warm-up do not count, and the driver has no quota. MLlib does not expose intermediate models,
so it trains from the files again and again, with twice as many iterations each time.
"""

import contextlib
import threading
import time
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path

import psutil
from py4j.protocol import Py4JJavaError
from pyspark.ml.classification import LogisticRegression, LogisticRegressionModel
from pyspark.ml.evaluation import MulticlassClassificationEvaluator
from pyspark.ml.functions import array_to_vector
from pyspark.sql import DataFrame, SparkSession

from bench.data.tables import CATEGORIES, COUNTS
from bench.harness import RunError, scratch_directory
from bench.harness.limits import limit_running_process
from bench.peers.spark import make_click_features, start_spark

from .data import Data, convert_for_spark, divide, load_into_page_cache, prepare_data
from .plan import LOSS_TOLERANCE, MACHINES

MAX_RATIO = 4  # to hogwild's time; the goal is 3
ITERATIONS = 10, 20, 40, 80, 160
EXECUTOR_MIB = 1536
ARTICLE_FEATURES = 47_236  # Spark would otherwise read the files once more, to count them


def read_rows(spark: SparkSession, paths: list[Path]) -> DataFrame:
    """Return the columns `label` and `features` of files."""
    names = list(map(str, paths))
    if paths[0].suffix == ".svm":
        rows = spark.read.load(names, "libsvm", numFeatures=ARTICLE_FEATURES)
        return rows.withColumn("label", (rows.label > 0).cast("double"))
    if paths[0].suffix == ".csv":
        columns = [f"{name} int" for name in ["label", *COUNTS]] + [f"{name} string" for name in CATEGORIES]
        rows = spark.read.csv(names, ", ".join(columns), header=True)
        return make_click_features().transform(rows).select("label", "features")
    return spark.read.parquet(*names).select("label", array_to_vector("pixels").alias("features"))


def fit(spark: SparkSession, paths: list[Path], penalty: float, iterations: int) -> LogisticRegressionModel:
    """Train on files. Like hogwild, it standardizes pixels, but not words or categories."""
    learner = LogisticRegression(regParam=penalty, standardization=paths[0].suffix == ".parquet", maxIter=iterations)
    rows = read_rows(spark, paths).cache()  # fit() reads the rows twice
    try:
        return learner.fit(rows)
    finally:
        rows.unpersist()


@contextlib.contextmanager
def limit_executors(cores: float) -> Iterator[None]:
    executors = []
    for child in psutil.Process().children(recursive=True):
        with contextlib.suppress(psutil.NoSuchProcess):
            if "--executor-id" in child.cmdline():
                executors.append(child.pid)
    if len(executors) != MACHINES:
        raise RunError(f"Spark has {len(executors)} executors instead of {MACHINES}")
    with contextlib.ExitStack() as limits:
        for pid in executors:
            limits.enter_context(limit_running_process(pid, cores))
        yield


@contextlib.contextmanager
def cancel_after(spark: SparkSession, seconds: float) -> Iterator[None]:
    """Cancel Spark's jobs after `seconds`, and then raise TimeoutError."""
    deadline, ended = time.monotonic() + seconds, threading.Event()

    def cancel() -> None:
        while not ended.wait(max(0.1, deadline - time.monotonic())):  # repeats, because a fit is a series of jobs
            spark.sparkContext.cancelAllJobs()

    canceller = threading.Thread(target=cancel)
    canceller.start()
    try:
        yield
    except Py4JJavaError:
        if time.monotonic() < deadline:
            raise
        raise TimeoutError from None
    finally:
        ended.set()
        canceller.join()


def train_to_loss(spark: SparkSession, data: Data, reference: dict, cores: float) -> dict:
    """Return the result of the first model that reaches the loss of `reference`, or else that of the last model."""
    parts, test = [convert_for_spark(part) for part in divide(data)], [convert_for_spark(data.test)]
    target, max_seconds = reference["test_loss"] * (1 + LOSS_TOLERANCE), MAX_RATIO * reference["seconds"]
    fit(spark, test, reference["lambda"], iterations=1)  # the warm-up
    load_into_page_cache(parts)
    result = {"reached": False, "passes": None, "test_loss": None}
    for iterations in ITERATIONS:
        try:
            with limit_executors(cores), cancel_after(spark, max_seconds):
                begin = time.monotonic()
                model = fit(spark, parts, reference["lambda"], iterations)
                seconds = time.monotonic() - begin
        except TimeoutError:
            return result | {"seconds": max_seconds}
        loss = MulticlassClassificationEvaluator(metricName="logLoss").evaluate(model.transform(read_rows(spark, test)))
        result = {"seconds": seconds, "reached": loss <= target, "passes": iterations, "test_loss": loss}
        if result["reached"]:
            break
    return result


def measure(references: list[dict], options: Namespace) -> Iterator[dict]:
    """Yield a result for each of hogwild's results."""
    with scratch_directory(), start_spark(MACHINES, EXECUTOR_MIB) as spark:
        spark.sparkContext.setLogLevel("OFF")  # cancelled jobs log long traces
        spark.conf.set("spark.sql.files.openCostInBytes", 500_000)  # so that all executors share the warm-up
        for reference in references:
            run = reference["run"]._replace(route="mllib")
            data = prepare_data(options.hogwild, run.data, options.scale)
            yield {"run": run, "version": spark.version, **train_to_loss(spark, data, reference, options.cores)}
