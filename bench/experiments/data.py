"""Provides the files of the jobs."""

import functools
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

import numpy as np
import polars as pl

from bench.data.arrays import load_arrays, prepare_arrays
from bench.data.paths import GROUP_COLUMN, hash_contents, path_files
from bench.data.tables import click_files, draw_labels
from bench.harness import Command, cached_file

CLICK_ROWS = 1_000_000
PATH_STRIDES = {"paths": 1, "tenth": 10}
WIDE_ROWS = 300_000
WIDE_COLUMNS = 40
WIDE_CATEGORIES = 400_000  # per column


class Data(NamedTuple):
    """The files of a job. An array has its labels in a second file; see `find_labels`."""

    train: Path
    test: Path
    rows: int
    checksum: str | None = None  # of a source that changes over time
    group: str | None = None  # the column that says which rows belong together; it is no feature

    @property
    def training_arguments(self) -> Command:
        """The arguments that give hogwild the training rows."""
        return [format_source(self.train), *(["--columns", f"{self.group}=group"] if self.group else [])]


def count_rows(table: Path) -> int:
    return pl.scan_csv(table).select(pl.len()).collect().item()


def find_labels(array: Path) -> Path:
    return array.with_suffix(".labels.npy")


def format_source(path: Path) -> str:
    """Return the argument that names a file to hogwild."""
    return f"{path},{find_labels(path)}" if path.suffix == ".npy" else str(path)


def generate_wide(part: str, rows: int, seed: int) -> Path:
    """Return a cached svmlight file of Zipf categories, which has about ten times as many features as rows."""

    def write(path: Path) -> None:
        random = np.random.default_rng(seed)
        ranks = (WIDE_CATEGORIES ** random.random((rows, WIDE_COLUMNS))).astype(int)
        ids = WIDE_CATEGORIES * np.arange(WIDE_COLUMNS) + ranks
        labels = draw_labels(random, np.sin(7 * ids).sum(axis=1) / 2)
        np.savetxt(path, np.column_stack([labels, ids]), "%d" + WIDE_COLUMNS * " %d:1")

    return cached_file(f"categories-{rows}.{part}.svm", write)


@functools.cache
def prepare_data(name: str, scale: float) -> Data:
    """Return the cached files of a job. `scale` multiplies the number of rows."""
    if name in PATH_STRIDES:
        train, test = path_files(stride=max(1, round(PATH_STRIDES[name] / scale)))
        return Data(train, test, count_rows(train), hash_contents(), GROUP_COLUMN)
    if name == "wide":
        rows = round(WIDE_ROWS * scale)
        return Data(generate_wide("train", rows, seed=1), generate_wide("test", rows // 10, seed=2), rows)
    if name == "clicks":
        rows = round(CLICK_ROWS * scale)
        return Data(*click_files(rows), rows)
    archive = prepare_arrays("fashion", min(scale, 1))

    def extract(part: str) -> Path:
        cached_file(f"{archive.stem}.{part}.labels.npy", lambda path: np.save(path, load_arrays(archive, part)[1]))
        return cached_file(f"{archive.stem}.{part}.npy", lambda path: np.save(path, load_arrays(archive, part)[0]))

    train = extract("train")
    return Data(train, extract("test"), len(np.load(find_labels(train))))


def load_into_page_cache(paths: Iterable[Path]) -> None:
    """Read files, so that no measurement waits for the one disk that all machines share."""
    for path in paths:
        with path.open("rb") as file:
            while file.read(1 << 20):
                pass
