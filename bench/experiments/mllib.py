"""Measures the time that Spark MLlib needs to reach a test loss, with one executor per machine or real core.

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
from pyspark.ml import PipelineModel
from pyspark.ml.classification import LogisticRegression, LogisticRegressionModel
from pyspark.ml.evaluation import MulticlassClassificationEvaluator
from pyspark.ml.feature import HashingTF, Normalizer, RegexTokenizer
from pyspark.sql import DataFrame, SparkSession

from bench.data.tables import CATEGORIES, COUNTS
from bench.harness import RunError, scratch_directory
from bench.harness.limits import limit_running_process
from bench.peers.spark import make_click_features, start_spark

from .data import WORD, Data, divide, load_into_page_cache, prepare_data
from .plan import LOSS_TOLERANCE, MACHINES, Run
from .store import Series

MAX_RATIO = 4  # to hogwild's time
ITERATIONS = 10, 20, 40, 80, 160
TOTAL_MIB = 12_288
MIN_EXECUTOR_MIB = 512


def read_rows(spark: SparkSession, name: str, files: list[Path]) -> DataFrame:
    """Return the columns `label` and `features` of files with the clicks or the paths."""
    if name == "clicks":
        columns = [f"{column} int" for column in COUNTS] + [f"{column} string" for column in CATEGORIES]
        features = make_click_features()
    else:
        columns = ["path string"]
        words = RegexTokenizer(inputCol="path", outputCol="words", pattern=WORD, gaps=False)
        counts = HashingTF(inputCol="words", outputCol="counts")
        features = PipelineModel([words, counts, Normalizer(inputCol="counts", outputCol="features")])
    rows = spark.read.csv(list(map(str, files)), ", ".join(["label int", *columns]), header=True, escape='"')
    return features.transform(rows).select("label", "features")


def fit(rows: DataFrame, penalty: float, iterations: int) -> LogisticRegressionModel:
    """Read the rows and train. Like hogwild, it does not standardize words or categories."""
    learner = LogisticRegression(regParam=penalty, standardization=False, maxIter=iterations)
    rows.cache()  # fit() reads the rows twice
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


def train_to_loss(spark: SparkSession, data: Data, baseline: dict, cores: float) -> dict:
    """Return the result of the first model that reaches the loss of `baseline`, or else that of the last model."""
    run, parts = baseline["run"], divide(data)
    test = read_rows(spark, run.data, [data.test])
    target, max_seconds = baseline["test_loss"] * (1 + LOSS_TOLERANCE), MAX_RATIO * baseline["seconds"]
    fit(test, baseline["lambda"], iterations=1)  # the warm-up
    load_into_page_cache(parts)
    result = {"reached": False, "passes": None, "test_loss": None}
    for iterations in ITERATIONS:
        try:
            with contextlib.nullcontext() if run.threads else limit_executors(cores), cancel_after(spark, max_seconds):
                begin = time.monotonic()
                model = fit(read_rows(spark, run.data, parts), baseline["lambda"], iterations)
                seconds = time.monotonic() - begin
        except TimeoutError:
            return result | {"seconds": max_seconds}
        loss = MulticlassClassificationEvaluator(metricName="logLoss").evaluate(model.transform(test))
        result = {"seconds": seconds, "reached": loss <= target, "passes": iterations, "test_loss": loss}
        if result["reached"]:
            break
    return result


def measure(run: Run, series: Series, options: Namespace) -> dict:
    """Return the result of `run`, whose baseline must be in `series`."""
    data, baseline = prepare_data(options.hogwild, run.data, options.scale), series[run.baseline]
    executors = run.threads or run.machines
    with scratch_directory(), start_spark(executors, max(MIN_EXECUTOR_MIB, TOTAL_MIB // executors)) as spark:
        spark.sparkContext.setLogLevel("OFF")  # cancelled jobs log long traces
        spark.conf.set("spark.sql.files.openCostInBytes", 500_000)  # so that all executors share the warm-up
        return {"run": run, "version": spark.version, **train_to_loss(spark, data, baseline, options.cores)}
