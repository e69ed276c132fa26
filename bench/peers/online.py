"""Vowpal Wabbit and fastText as classifiers of lines of text. Both keep their model in the current directory."""

import os
import string
from typing import Protocol

import numpy as np
import polars as pl
import vowpalwabbit

from bench.harness import run

SEPARATORS = list(string.punctuation.replace("_", "") + "\t\r\n")


def split_words(text: pl.Expr) -> pl.Expr:
    """Return a text in lower case, with spaces between its words. A regular expression would take over twice as long."""
    return text.str.to_lowercase().str.replace_many(SEPARATORS, [" "] * len(SEPARATORS))


class OnlinePeer(Protocol):
    """A program that learns from a file with one row per line. Classes are numbered from 0."""

    def __init__(self, class_count: int) -> None: ...

    def format_label(self, label: pl.Expr) -> pl.Expr:
        """Return the start of a line, which the features follow."""

    def train(self, path: str) -> None:
        """Fit a model to the lines of a file, and save it."""

    def predict(self, path: str) -> np.ndarray:
        """Return the probabilities of the lines of a file, with the shape (lines, classes)."""


class VowpalWabbit:
    """Makes one pass with the logistic loss. Several classes are trained one against all."""

    def __init__(self, class_count: int) -> None:
        self.class_count = class_count
        self.is_binary = class_count == 2

    def format_label(self, label: pl.Expr) -> pl.Expr:
        return pl.format("{} |", 2 * label - 1 if self.is_binary else label + 1)

    def train(self, path: str) -> None:
        # All classes share the weights, so the default of 18 bits would leave each class too few.
        task = "--link logistic" if self.is_binary else f"--oaa {self.class_count} --probabilities -b 22"
        self._run(f"-d {path} -f model {task}")

    def predict(self, path: str) -> np.ndarray:
        self._run(f"-d {path} -t -i model -p predictions {'' if self.is_binary else '--probabilities'}")
        # A line has the probability of the positive class, or CLASS:PROBABILITY for each class in order.
        columns = np.loadtxt("predictions", converters=lambda field: float(field.rpartition(":")[2]), encoding="ascii")
        return np.column_stack([1 - columns, columns]) if self.is_binary else columns

    @staticmethod
    def _run(arguments: str) -> None:
        vowpalwabbit.Workspace(f"--quiet --loss_function logistic {arguments}").finish()


class PinnedVowpalWabbit(VowpalWabbit):
    """Keeps the parser's thread and the learner's on one core. Handing rows to another core can cost more than it gains."""

    def train(self, path: str) -> None:
        cores = os.sched_getaffinity(0)
        os.sched_setaffinity(0, {min(cores)})
        try:
            super().train(path)
        finally:
            os.sched_setaffinity(0, cores)


class FastText:
    """Makes five passes with a softmax over averaged word vectors."""

    LABEL_PREFIX = "__label__"

    def __init__(self, class_count: int) -> None:
        self.class_count = class_count

    def format_label(self, label: pl.Expr) -> pl.Expr:
        return pl.format(self.LABEL_PREFIX + "{}", label)

    def train(self, path: str) -> None:
        # The defaults, 100 dimensions and 12 threads, would make fastText slower than it needs to be.
        options = "-dim", 16, "-lr", 0.5, "-thread", len(os.sched_getaffinity(0))
        run(["fasttext", "supervised", "-input", path, "-output", "model", *options])

    def predict(self, path: str) -> np.ndarray:
        lines = run(["fasttext", "predict-prob", "model.bin", path, self.class_count]).stdout
        # A line has pairs of a class and its probability, the most likely class first.
        pairs = np.loadtxt(lines.replace(self.LABEL_PREFIX, "").splitlines())
        return np.take_along_axis(pairs[:, 1::2], pairs[:, ::2].argsort(axis=1), axis=1)
