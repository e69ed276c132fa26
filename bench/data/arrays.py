"""Generates dense arrays, and reads Fashion-MNIST."""

import gzip
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import numpy as np

from bench.harness import RunError, cached_file

FASHION = Path("/usr/share/datasets/fashion-mnist")

Samples = tuple[np.ndarray, np.ndarray]


def draw_normal(random: np.random.Generator, *shape: int) -> np.ndarray:
    """Return standard normal float32 values."""
    return random.standard_normal(shape, dtype=np.float32)


def draw_two_classes(random: np.random.Generator, scores: np.ndarray, deviation: float) -> np.ndarray:
    """Return labels 0 and 1 whose log-odds are `scores`, scaled to the standard deviation `deviation`."""
    log_odds = deviation * (scores - scores.mean()) / scores.std()
    return (log_odds + random.logistic(size=len(scores)) > 0).astype(np.int64)


def generate_table(rows: int, columns: int) -> Samples:
    """Return related columns, of which a third is skewed and a sixth discrete, and labels with a weak signal."""
    random = np.random.default_rng(1)
    hidden = draw_normal(random, rows, columns)
    X = hidden @ (np.eye(columns, dtype=np.float32) + draw_normal(random, columns, columns) / 6)
    X[:, ::3] = np.exp(X[:, ::3] / 2)
    X[:, 1::6] = np.clip(np.round(X[:, 1::6]), 0, 2)
    return X, draw_two_classes(random, hidden @ draw_normal(random, columns) + 2 * hidden[:, 0] * hidden[:, 1], 0.8)


def generate_wide(rows: int, columns: int) -> Samples:
    """Return rows of length 1 whose columns share 200 factors of falling size, and labels that depend on all."""
    random = np.random.default_rng(2)
    loadings = draw_normal(random, 200, columns) / np.arange(4, 204, dtype=np.float32)[:, None] ** 0.5
    X = draw_normal(random, rows, 200) @ (loadings / 2) + draw_normal(random, rows, columns)
    X /= np.linalg.norm(X, axis=1, keepdims=True)
    return X, draw_two_classes(random, X @ draw_normal(random, columns), 6.0)


def read_fashion(rows: int) -> Samples:
    """Return the first images of Fashion-MNIST's training set and all its test images, with pixels from 0 to 1."""

    def read(name: str, header_bytes: int) -> np.ndarray:
        return np.frombuffer(gzip.decompress((FASHION / f"{name}-ubyte.gz").read_bytes()), "u1", offset=header_bytes)

    if not FASHION.exists():
        raise RunError(f"{FASHION} is missing; run apt-get install dataset-fashion-mnist")
    X = np.concatenate([read(f"{part}-images-idx3", 16).reshape(-1, 784) for part in ("train", "t10k")])
    y = np.concatenate([read(f"{part}-labels-idx1", 8) for part in ("train", "t10k")])
    kept = np.r_[: rows - 10_000, 60_000:70_000]
    return X[kept] / np.float32(255), y[kept].astype(np.int64)


class DataSet(NamedTuple):
    """A data set. `generate` returns the given number of rows, of which the last ones are for the test."""

    train_rows: int
    test_rows: int
    generate: Callable[[int], Samples]


DATA_SETS = {
    "table": DataSet(1_000_000, 200_000, lambda rows: generate_table(rows, 28)),
    "wide": DataSet(50_000, 30_000, lambda rows: generate_wide(rows, 2000)),
    "fashion": DataSet(60_000, 10_000, read_fashion),
    "small": DataSet(1000, 50_000, lambda rows: generate_table(rows, 20)),
}


def prepare_arrays(name: str, scale: float) -> Path:
    """Return a cached file with the arrays of a data set. `scale` multiplies the number of training rows."""
    data_set = DATA_SETS[name]
    rows = max(1000, round(data_set.train_rows * scale))

    def write(path: Path) -> None:
        X, y = data_set.generate(rows + data_set.test_rows)
        X = X.astype(np.float32, copy=False)
        np.savez(path, train_X=X[:rows], train_y=y[:rows], test_X=X[rows:], test_y=y[rows:])

    return cached_file(f"{name}-{rows}.npz", write)


def load_arrays(path: Path, part: str) -> Samples:
    """Return the part "train" or "test" of a file from `prepare_arrays`."""
    with np.load(path) as arrays:
        return arrays[f"{part}_X"], arrays[f"{part}_y"]
