"""Logistic regression from a raw file with other libraries, without tuning. The times include the conversion."""

import os
import warnings
from pathlib import Path
from typing import NamedTuple

import numpy as np
import polars as pl
from sklearn.compose import make_column_transformer
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import log_loss
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler

from bench.experiments.data import Data, find_labels
from bench.harness import scratch_directory, time_call
from bench.peers.online import FastText, OnlinePeer, PinnedVowpalWabbit, VowpalWabbit, split_words

ONLINE_PEERS = {"Vowpal Wabbit": VowpalWabbit, "Vowpal Wabbit, pinned": PinnedVowpalWabbit, "fastText": FastText}
MIN_PROBABILITY = 1e-7  # The online peers print rounded probabilities, and a zero would have an infinite loss.


class Fit(NamedTuple):
    seconds: float  # includes conversion_seconds
    test_loss: float
    conversion_seconds: float = 0.0


def read_table(path: Path, group: str | None) -> pl.DataFrame:
    """Return a CSV file's columns. No peer uses the column `group`, so it is not even parsed."""
    return pl.scan_csv(path).drop(group or []).collect()


def read_rows(path: Path, group: str | None) -> tuple[pl.DataFrame | np.ndarray, np.ndarray]:
    if path.suffix == ".npy":
        return np.load(path), np.load(find_labels(path))
    table = read_table(path, group)
    return table.drop("label"), table["label"].to_numpy()


def split_columns(X: pl.DataFrame) -> tuple[list[str], list[str]]:
    """Return the names of the numeric and of the categorical columns."""
    return X.select(pl.exclude(pl.String)).columns, X.select(pl.col(pl.String)).columns


def make_encoder(X: pl.DataFrame | np.ndarray):
    """Return the first step of a pipeline for X. A table with one column holds texts."""
    if isinstance(X, np.ndarray):
        return "passthrough"
    if X.width == 1:
        return make_column_transformer((TfidfVectorizer(), X.columns[0]))
    numbers, categories = split_columns(X)
    return make_column_transformer((StandardScaler(), numbers), (OneHotEncoder(handle_unknown="ignore"), categories))


def make_estimator(peer: str, rows: int):
    """Return the unfitted estimator of `peer`. glum has no penalty by default, so it gets the C = 1 of the others."""
    if peer == "Snap ML":
        import snapml

        return snapml.LogisticRegression(fit_intercept=True, n_jobs=len(os.sched_getaffinity(0)))
    if peer == "glum":
        import glum

        return glum.GeneralizedLinearRegressor(family="binomial", alpha=1 / rows, l1_ratio=0)
    return LogisticRegression(solver={"scikit-learn": "lbfgs", "LIBLINEAR": "liblinear"}[peer])


def fit_pipeline(peer: str, data: Data) -> Fit:
    def convert():
        X, y = read_rows(data.train, data.group)
        encoder = make_pipeline(make_encoder(X))
        return encoder, encoder.fit_transform(X), y

    conversion, (encoder, X, y) = time_call(convert)
    training, estimator = time_call(make_estimator(peer, len(y)).fit, X, y)
    X, y = read_rows(data.test, data.group)
    predict = getattr(estimator, "predict_proba", estimator.predict)  # glum predicts probabilities
    return Fit(conversion.seconds + training.seconds, log_loss(y, predict(encoder.transform(X))), conversion.seconds)


def write_lines(table: pl.DataFrame, prefix: pl.Expr, target: str) -> None:
    """Write a line for each row: `prefix`, and then the words of the text, or NAME:NUMBER and NAME=CATEGORY."""
    numbers, categories = split_columns(table.drop("label"))
    if table.width == 2:
        fields = [split_words(pl.col(categories[0]))]
    else:
        fields = [pl.format(name + (":{}" if name in numbers else "={}"), name) for name in numbers + categories]
    lines = table.lazy().select(pl.concat_str(prefix, *fields, separator=" "))  # A lazy query uses all cores.
    lines.sink_csv(target, include_header=False, quote_style="never")


def fit_online(peer: type[OnlinePeer], data: Data) -> Fit:
    def number_labels(table: pl.DataFrame, classes: pl.Series) -> pl.DataFrame:
        return table.with_columns(pl.col("label").replace_strict(classes, range(len(classes)), return_dtype=pl.Int32))

    def convert() -> tuple[OnlinePeer, pl.Series]:
        # SGD fails on sorted rows.
        table = read_table(data.train, data.group).sample(fraction=1, shuffle=True, seed=1)
        classes = table["label"].unique().sort()
        learner = peer(len(classes))
        write_lines(number_labels(table, classes), learner.format_label(pl.col("label")), "train")
        return learner, classes

    with scratch_directory():
        conversion, (learner, classes) = time_call(convert)
        training, _ = time_call(learner.train, "train")
        test = number_labels(read_table(data.test, data.group), classes)
        write_lines(test, learner.format_label(pl.col("label")), "test")
        probabilities = learner.predict("test").clip(MIN_PROBABILITY)
    loss = log_loss(test["label"], probabilities / probabilities.sum(axis=1, keepdims=True), labels=range(len(classes)))
    return Fit(conversion.seconds + training.seconds, loss, conversion.seconds)


def fit_peer(peer: str, data: Data) -> Fit:
    warnings.simplefilter("ignore")  # The test loss shows whether a solver has converged.
    return fit_online(ONLINE_PEERS[peer], data) if peer in ONLINE_PEERS else fit_pipeline(peer, data)
