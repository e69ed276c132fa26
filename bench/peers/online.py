"""Vowpal Wabbit and fastText as classifiers. Both learn from lines of text, which polars writes for them."""

import contextlib
import ctypes
import multiprocessing
import string
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import polars as pl
from scipy import sparse
from sklearn.datasets import dump_svmlight_file

from bench.harness import RunError, cached_file, run

from .learners import Features, Learner, is_text, list_categoricals, read_labelled_rows
from .spanning_tree import serve_spanning_tree
from .vowpal_wabbit import run_pass

SEPARATORS = list(string.punctuation.replace("_", "") + "\t\r\n")
LINES = Path("lines.txt")
CLUSTER_NODES = 4


def split_words(text: pl.Expr) -> pl.Expr:
    """Return a text in lower case, with spaces between its words. A regular expression would take over twice as long."""
    return text.str.to_lowercase().str.replace_many(SEPARATORS, [" "] * len(SEPARATORS))


def format_lines(X: Features, labels: np.ndarray, prefix: str) -> pl.DataFrame:
    """Return a line per row: the label in `prefix`, then the words of the text, or NAME:NUMBER and NAME=CATEGORY."""
    table = X if isinstance(X, pl.DataFrame) else pl.from_pandas(X)
    if is_text(table):
        fields = [split_words(pl.col("text"))]
    else:
        categoricals = list_categoricals(table)
        fields = [pl.format(name + ("={}" if name in categoricals else ":{}"), name) for name in table.columns]
    line = pl.concat_str(pl.format(prefix, "label"), *fields, separator=" ")
    return table.with_columns(label=labels).select(line)


def write_lines(lines: pl.DataFrame, path: Path = LINES) -> None:
    lines.write_csv(path, include_header=False, quote_style="never")


def convert_svmlight(path: Path, target: Path = LINES) -> None:
    """Write a file with the labels 0 and 1 for Vowpal Wabbit. The two formats differ only in the start of a line."""
    run(["sh", "-c", 'sed "s/^0/-1/; s/ / | /" "$0" >"$1"', path, target])


def cache_lines(path: Path) -> Path:
    """Return a cached file for Vowpal Wabbit with the rows of a table or an svmlight file. The labels are 0 and 1.

    A table is shuffled, because an online pass over sorted rows gives a poor model.
    """

    def write(target: Path) -> None:
        if path.suffix == ".svm":
            convert_svmlight(path, target)
        else:
            X, y = read_labelled_rows(path)
            write_lines(format_lines(X, 2 * y - 1, "{} |").sample(fraction=1, shuffle=True, seed=1), target)

    return cached_file(f"{path.name}.vw", write)


class VowpalWabbit(Learner):
    """Makes one pass with the logistic loss. Several classes are trained one against all."""

    name, package = "Vowpal Wabbit", "vowpalwabbit"

    def __init__(self, class_count: int, penalty: float) -> None:
        super().__init__(class_count, penalty)
        self.is_binary = class_count == 2
        self.model = "vw.model"

    def write_rows(self, X: Features, y: np.ndarray) -> None:
        if sparse.issparse(X):
            dump_svmlight_file(X, y, "rows.svm", zero_based=False)
            convert_svmlight(Path("rows.svm"))
        else:
            write_lines(format_lines(X, 2 * y - 1 if self.is_binary else y + 1, "{} |"))

    def train(self, arguments: str) -> None:
        """Make a pass over LINES. `arguments` name the initial model, and the file for the new one."""
        run_pass(f"-d {LINES} {arguments}")

    def train_new_model(self) -> None:
        # All classes share the weights, so the default of 18 bits would leave each class too few.
        task = "--link logistic" if self.is_binary else f"--oaa {self.class_count} --probabilities -b 22"
        self.train(f"{task} -f {self.model}")

    def fit(self, X: Features, y: np.ndarray) -> None:
        self.write_rows(X, y)
        self.train_new_model()

    def fit_file(self, path: Path) -> None:
        if path.suffix == ".svm":
            convert_svmlight(path)
            self.train_new_model()
        else:
            super().fit_file(path)

    def update(self, X: Features, y: np.ndarray) -> None:
        self.write_rows(X, y)
        self.train(f"-i {self.model} -f updated.model")
        self.model = "updated.model"

    def save(self, path: Path) -> None:
        """Do nothing, because each pass writes the model."""

    def estimate(self, X: Features) -> np.ndarray:
        self.write_rows(X, np.zeros(X.shape[0], int))
        run_pass(f"-d {LINES} -t -i {self.model} -p predictions {'' if self.is_binary else '--probabilities'}")
        # A line has the probability of the positive class, or CLASS:PROBABILITY for each class in order.
        columns = np.loadtxt("predictions", converters=lambda field: float(field.rpartition(":")[2]), encoding="ascii")
        return np.column_stack([1 - columns, columns]) if self.is_binary else columns


class VowpalWabbitCluster(VowpalWabbit):
    """Divides the lines among CLUSTER_NODES processes, which average their weights after the pass."""

    name = "Vowpal Wabbit's cluster"

    def train(self, arguments: str) -> None:
        run(["split", "--number", f"l/{CLUSTER_NODES}", "--numeric-suffixes", "--suffix-length=1", LINES, "share"])
        # A small process forks the nodes, so that they pay neither for the start of Python nor for this one's memory.
        context = multiprocessing.get_context("forkserver")
        context.set_forkserver_preload(["vowpalwabbit", run_pass.__module__])

        with serve_spanning_tree(CLUSTER_NODES) as tree:
            nodes = []
            for node in range(CLUSTER_NODES):
                # Only the first node writes the model.
                own_arguments = arguments.partition(" -f ")[0] if node else arguments
                flags = f"-d share{node} --node {node} {' '.join(map(str, tree))} {own_arguments}"
                nodes.append(context.Process(target=run_pass, args=[flags]))
                nodes[-1].start()
            for process in nodes:
                process.join()
        if any(process.exitcode for process in nodes):
            raise RunError("a node of Vowpal Wabbit has failed")


@contextlib.contextmanager
def clear_new_memory() -> Iterator[None]:
    """Make malloc return zeros. With one thread, fastText 0.9.3 initializes only a tenth of its word vectors."""
    m_perturb = -6  # glibc fills new memory with the complement of this setting
    ctypes.CDLL(None).mallopt(m_perturb, 0xFF)
    try:
        yield
    finally:
        ctypes.CDLL(None).mallopt(m_perturb, 0)


class FastText(Learner):
    """Trains a softmax over averaged word vectors. Its default of 100 dimensions would only take more time."""

    name, package = "fastText", "fasttext"
    settings: dict = {"dim": 16, "lr": 0.5}
    LABEL_PREFIX = "__label__"

    def __init__(self, class_count: int, penalty: float) -> None:
        import fasttext

        super().__init__(class_count, penalty)
        self.library = fasttext.FastText

    def fit(self, X: Features, y: np.ndarray) -> None:
        write_lines(format_lines(X, y, self.LABEL_PREFIX + "{}"))
        with clear_new_memory():
            self.model = self.library.train_supervised(str(LINES), thread=1, verbose=0, **self.settings)

    def predict(self, X: Features) -> list[str]:
        """Skip the normalization of the texts, as a user would who wants speed."""
        labels, _ = self.model.predict(X["text"].to_list())
        return [label for (label,) in labels]

    def estimate_text(self, text: str) -> dict[str, float]:
        """Return the probability of each label. With NumPy 2, the Python wrapper would repeat the first probability."""
        return {label: probability for probability, label in self.model.f.predict(text + "\n", -1, 0.0, "strict")}

    def estimate(self, X: Features) -> np.ndarray:
        texts = pl.DataFrame({"text": X["text"].to_list()}).select(split_words(pl.col("text"))).to_series()
        columns = {f"{self.LABEL_PREFIX}{number}": number for number in range(self.class_count)}
        probabilities = np.zeros((len(texts), self.class_count))
        for row, by_label in zip(probabilities, map(self.estimate_text, texts)):
            row[[columns[label] for label in by_label]] = list(by_label.values())
        return probabilities

    def save(self, path: Path) -> None:
        self.model.save_model(str(path))

    def load(self, path: Path) -> None:
        self.model = self.library._FastText(str(path))  # load_model() does the same, but prints a warning


class FastTextTree(FastText):
    """Has a hierarchical softmax, whose settings were chosen on held-out training rows of the maintainers."""

    name = "fastText's hierarchical softmax"
    settings = {"dim": 64, "lr": 0.5, "epoch": 25, "loss": "hs"}
