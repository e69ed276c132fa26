#!/usr/bin/env python3
"""Time hogwild and MLlib on a Spark DataFrame of clicks, from the DataFrame to the model.

    python3 bench/against_mllib.py [--hogwild BIN] [--rows 2000000] [--executors 2] [--runs 3] [--iterations 10,20]

The clicks are those of tables.py: 13 counts and 26 categories. Spark runs a local cluster with one core per executor,
and has cached the DataFrame. Both learners fit a small part of it first, so the start of Python workers and the JVM's
compiler do not count. Then they take turns, and a time is the median of `fit`. The log loss is that of a test file.

Both minimize the logistic loss with the same L2 penalty. MLlib gets the logarithms of the counts, a FeatureHasher, and
each given number of L-BFGS iterations. Compare hogwild with the first row of MLlib that reaches its log loss.

Needs Java, and: pip install numpy polars scikit-learn pandas pyarrow cryptography pyspark
"""

import argparse
import contextlib
import os
import statistics
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import polars as pl
from pyspark.ml import Estimator, Pipeline
from pyspark.ml.classification import LogisticRegression
from pyspark.ml.evaluation import MulticlassClassificationEvaluator
from pyspark.ml.feature import FeatureHasher, SQLTransformer
from pyspark.sql import DataFrame, SparkSession
from tables import ClickGenerator, complete_file, generate, print_row

REPOSITORY = Path(__file__).resolve().parent.parent
COUNTS = [f"I{column}" for column in range(1, 14)]
CATEGORIES = [f"C{column}" for column in range(1, 27)]
PENALTY = 1e-4
EPOCHS = 5
HASH_BITS = 18  # the default of FeatureHasher
WARM_UP_ROWS = 20_000


def convert_to_parquet(table: Path) -> Path:
    """Write a CSV file of clicks as Parquet, unless that file exists, and return its path."""
    path = table.with_suffix(".parquet").resolve()
    if not path.exists():
        types = dict.fromkeys(["label", *COUNTS], pl.Int32) | dict.fromkeys(CATEGORIES, pl.String)
        with complete_file(path) as partial:
            pl.scan_csv(table, schema=types).sink_parquet(partial, row_group_size=50_000)
    return path


@contextlib.contextmanager
def start_spark(executors: int, program: Path) -> Iterator[SparkSession]:
    """Start a cluster whose processes use the Python package of this checkout, and `program`."""
    sys.path.insert(0, str(REPOSITORY / "python"))
    os.environ["PYTHONPATH"] = str(REPOSITORY / "python")
    os.environ["PATH"] = f"{program.parent}:{os.environ['PATH']}"
    os.environ["PYSPARK_PYTHON"] = sys.executable
    os.environ["SPARK_LOCAL_IP"] = "127.0.0.1"
    settings = {
        "spark.master": f"local-cluster[{executors},1,4096]",
        "spark.executor.memory": "4g",
        "spark.driver.memory": "2g",
        "spark.cores.max": executors,
        "spark.scheduler.minRegisteredResourcesRatio": 1,
        "spark.log.level": "ERROR",
        "spark.ui.enabled": False,
        "spark.ui.showConsoleProgress": False,
    }
    with SparkSession.builder.config(map=settings).getOrCreate() as session:
        yield session


def make_hogwild() -> Estimator:
    """Return hogwild's estimator, which takes the columns as they are."""
    from hogwild.spark import SparkHogwildClassifier  # start_spark() has set the path

    return SparkHogwildClassifier(alpha=PENALTY, max_iter=EPOCHS, hash_bits=HASH_BITS)


def make_mllib(iterations: int) -> Estimator:
    """Return MLlib's pipeline. With standardization, the penalty would spare rare categories, and overfit them."""
    logarithms = ", ".join(f"log1p({name}) as {name}" for name in COUNTS)
    return Pipeline(
        stages=[
            SQLTransformer(statement=f"select label, {logarithms}, {', '.join(CATEGORIES)} from __THIS__"),
            FeatureHasher(inputCols=COUNTS + CATEGORIES, outputCol="features", numFeatures=2**HASH_BITS),
            LogisticRegression(regParam=PENALTY, standardization=False, maxIter=iterations),
        ]
    )


def compare(estimators: dict[str, Estimator], train: DataFrame, test: DataFrame, runs: int) -> None:
    """Print the time and the log loss of each estimator. The first one is hogwild's."""
    for estimator in list(estimators.values())[:2]:
        estimator.fit(train.sample(min(1.0, WARM_UP_ROWS / train.count())))
    times, models = {name: [] for name in estimators}, {}
    for _ in range(runs):
        for name, estimator in estimators.items():
            start = time.perf_counter()
            models[name] = estimator.fit(train)
            times[name].append(time.perf_counter() - start)
            print(f"{name}: {times[name][-1]:.1f} s", file=sys.stderr, flush=True)

    medians = {name: statistics.median(seconds) for name, seconds in times.items()}
    evaluator = MulticlassClassificationEvaluator(metricName="logLoss")
    print_row("", "s", "test log loss", "hogwild's share of the time")
    print("|---|---|---|---|")
    for name, seconds in medians.items():
        loss = evaluator.evaluate(models[name].transform(test))
        print_row(name, f"{seconds:.1f}", f"{loss:.4f}", f"{next(iter(medians.values())) / seconds:.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hogwild", type=Path, default="build/daemon/hogwild", help="a file named hogwild")
    parser.add_argument("--rows", type=int, default=2_000_000)
    parser.add_argument("--executors", type=int, default=2)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--iterations", default="10,20", help="the values of MLlib's maxIter")
    parser.add_argument("--work", type=Path, default="bench.work", help="the directory for the data")
    arguments = parser.parse_args()
    program = arguments.hogwild.absolute()
    arguments.work.mkdir(parents=True, exist_ok=True)
    os.chdir(arguments.work)

    paths = [convert_to_parquet(table) for table in generate("clicks", ClickGenerator, arguments.rows)]
    with start_spark(arguments.executors, program) as spark:
        train, test = (spark.read.parquet(str(path)).cache() for path in paths)
        estimators = {f"hogwild, {EPOCHS} epochs": make_hogwild()}
        for iterations in map(int, arguments.iterations.split(",")):
            estimators[f"MLlib, {iterations} iterations"] = make_mllib(iterations)
        compare(estimators, train, test, arguments.runs)


if __name__ == "__main__":
    main()
