"""From a Spark DataFrame to the model, beside MLlib.

The clicks are those of `tables`: 13 counts and 26 categories. Spark runs a local cluster with one core per executor,
and has cached the DataFrame. Both learners fit a small part of it first, so the start of Python workers and the JVM's
compiler do not count. Then they take turns, and a time is the median of `fit`. The log loss is that of a test file.

Both minimize the logistic loss with the same L2 penalty. MLlib gets the logarithms of the counts, a FeatureHasher, and
each given number of L-BFGS iterations. Compare hogwild with the first row of MLlib that reaches its log loss.

Needs Java, and: pip install numpy polars scikit-learn pandas pyarrow cryptography pyspark
"""

import statistics
from pathlib import Path

import polars as pl
from pyspark.ml import Estimator, Pipeline
from pyspark.ml.classification import LogisticRegression
from pyspark.ml.evaluation import MulticlassClassificationEvaluator
from pyspark.sql import DataFrame

from bench.data.tables import CATEGORIES, COUNTS, click_files
from bench.harness import (
    cached_file,
    make_parser,
    parse_counts,
    print_header,
    print_row,
    scratch_directory,
    take_turns,
    time_call,
    use_python_package,
)
from bench.peers.spark import HASH_BITS, make_click_features, start_spark

PENALTY = 1e-4
EPOCHS = 5
WARM_UP_ROWS = 20_000


def convert_to_parquet(table: Path) -> Path:
    """Return a cached Parquet file with the rows of a CSV file of clicks."""
    types = dict.fromkeys(["label", *COUNTS], pl.Int32) | dict.fromkeys(CATEGORIES, pl.String)
    rows = pl.scan_csv(table, schema=types)
    return cached_file(f"{table.stem}.parquet", lambda path: rows.sink_parquet(path, row_group_size=50_000))


def make_hogwild() -> Estimator:
    """Return hogwild's estimator, which takes the columns as they are."""
    from hogwild.spark import SparkHogwildClassifier  # use_python_package() has set the path

    return SparkHogwildClassifier(
        featuresCols=COUNTS + CATEGORIES, alpha=PENALTY, solver="sgd", max_iter=EPOCHS, hash_bits=HASH_BITS
    )


def make_mllib(iterations: int) -> Estimator:
    """Return MLlib's pipeline. With standardization, the penalty would spare rare categories, and overfit them."""
    learner = LogisticRegression(regParam=PENALTY, standardization=False, maxIter=iterations)
    return Pipeline(stages=[make_click_features(), learner])


def compare(estimators: dict[str, Estimator], train: DataFrame, test: DataFrame, runs: int) -> None:
    """Print the time and the log loss of each estimator. The first one is hogwild's."""
    for estimator in list(estimators.values())[:2]:
        estimator.fit(train.sample(min(1.0, WARM_UP_ROWS / train.count())))
    turns = take_turns(lambda estimator: time_call(estimator.fit, train), list(estimators.values()), runs)
    medians = [statistics.median(timing.seconds for timing, _ in fits) for fits in turns]
    evaluator = MulticlassClassificationEvaluator(metricName="logLoss")
    print_header("", "s", "test log loss", "hogwild's share of the time")
    for name, seconds, fits in zip(estimators, medians, turns):
        _, model = fits[-1]
        loss = evaluator.evaluate(model.transform(test))
        print_row(name, f"{seconds:.1f}", f"{loss:.4f}", f"{medians[0] / seconds:.2f}")


def main() -> None:
    parser = make_parser(__doc__, runs=3)
    parser.add_argument("--rows", type=int, default=2_000_000)
    parser.add_argument("--executors", type=int, default=2)
    parser.add_argument("--iterations", type=parse_counts, default="10,20", help="the values of MLlib's maxIter")
    options = parser.parse_args()
    paths = [convert_to_parquet(table) for table in click_files(options.rows)]
    with scratch_directory(), use_python_package(options.hogwild), start_spark(options.executors) as spark:
        train, test = (spark.read.parquet(str(path)).cache() for path in paths)
        estimators = {f"hogwild, {EPOCHS} epochs": make_hogwild()}
        for iterations in options.iterations:
            estimators[f"MLlib, {iterations} iterations"] = make_mllib(iterations)
        compare(estimators, train, test, options.runs)
