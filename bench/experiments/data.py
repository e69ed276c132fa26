"""Provides the files of the jobs."""

import functools
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

import numpy as np
import polars as pl

from bench.data.arrays import load_arrays, prepare_arrays
from bench.data.hashed import hashed_files
from bench.data.kddb import FIELDS, kddb_files
from bench.data.paths import GROUP_COLUMN, hash_contents, path_files
from bench.data.tables import click_files
from bench.harness import Command, cached_file

CLICK_ROWS = 1_000_000
PATH_STRIDES = {"paths": 1, "tenth": 10}
KDDB_ROWS = {"kddb": 1_000_000, "small-kddb": 163_000}  # The smaller one has about 2¹⁸ weights.
HASHED_ROWS = {"hashed": 1_000_000, "long": 10_000_000}


class Data(NamedTuple):
    """The files of a job. An array has its labels in a second file; see `find_labels`."""

    train: Path
    test: Path
    rows: int
    checksum: str | None = None  # of a source that changes over time
    group: str | None = None  # the column that says which rows belong together; it is no feature
    nonzeros: int | None = None  # of the training rows, if their generator fixes that number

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


@functools.cache
def prepare_data(name: str, scale: float) -> Data:
    """Return the cached files of a job. `scale` multiplies the number of rows."""
    if name in PATH_STRIDES:
        train, test = path_files(stride=max(1, round(PATH_STRIDES[name] / scale)))
        return Data(train, test, count_rows(train), hash_contents(), GROUP_COLUMN)
    if name in KDDB_ROWS:
        rows = round(KDDB_ROWS[name] * scale)
        return Data(*kddb_files(rows), rows)
    if name in HASHED_ROWS:
        rows = round(HASHED_ROWS[name] * scale)
        return Data(*hashed_files(rows), rows, nonzeros=rows * FIELDS)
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
