"""Provides the files of the three jobs: whole, in one part per machine, and in the formats of the peers."""

import itertools
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

import numpy as np
import polars as pl

from bench.data.arrays import load_arrays, prepare_arrays
from bench.data.tables import CATEGORIES, COUNTS, click_files
from bench.harness import cached_file, synthetic_text
from bench.peers.vowpal_wabbit import convert_svmlight

from .plan import MACHINES

ARTICLE_ROWS = 400_000
CLICK_ROWS = 1_000_000


class Data(NamedTuple):
    """The files of a job. An array has its labels in a second file; see `find_labels`."""

    train: Path
    test: Path
    rows: int


def find_labels(array: Path) -> Path:
    return array.with_suffix(".labels.npy")


def format_source(path: Path) -> str:
    """Return the argument that names a file to hogwild."""
    return f"{path},{find_labels(path)}" if path.suffix == ".npy" else str(path)


def prepare_data(hogwild: Path, name: str, scale: float) -> Data:
    """Return the cached files of a job. `scale` multiplies the number of rows."""
    if name == "articles":
        rows = round(ARTICLE_ROWS * scale)
        return Data(synthetic_text(hogwild, "train", rows), synthetic_text(hogwild, "test", min(rows, 20_000)), rows)
    if name == "clicks":
        rows = round(CLICK_ROWS * scale)
        return Data(*click_files(rows), rows)
    archive = prepare_arrays("fashion", min(scale, 1))

    def extract(part: str) -> Path:
        cached_file(f"{archive.stem}.{part}.labels.npy", lambda path: np.save(path, load_arrays(archive, part)[1]))
        return cached_file(f"{archive.stem}.{part}.npy", lambda path: np.save(path, load_arrays(archive, part)[0]))

    train = extract("train")
    return Data(train, extract("test"), len(np.load(find_labels(train))))


def divide(data: Data) -> list[Path]:
    """Return one cached file for each machine, with an equal share of the training rows."""
    names = [f"{data.train.stem}.{index}{data.train.suffix}" for index in range(MACHINES)]
    shares = np.array_split(np.arange(data.rows), MACHINES)

    def write_arrays(directory: Path) -> None:
        directory.mkdir()
        X, y = np.load(data.train), np.load(find_labels(data.train))
        for name, share in zip(names, shares):
            np.save(directory / name, X[share])
            np.save(find_labels(directory / name), y[share])

    def write_lines(directory: Path) -> None:
        directory.mkdir()
        with data.train.open("rb") as lines:
            header = lines.readline() if data.train.suffix == ".csv" else b""
            for name, share in zip(names, shares):
                with (directory / name).open("wb") as part:
                    part.write(header)
                    part.writelines(itertools.islice(lines, len(share)))

    directory = cached_file(f"{data.train.name}.parts", write_arrays if data.train.suffix == ".npy" else write_lines)
    return [directory / name for name in names]


def write_clicks_for_vw(source: Path, target: Path) -> None:
    """Write the categories and the logarithms of the counts. No two columns have a category in common."""
    types = dict.fromkeys(["label", *COUNTS], pl.Int32) | dict.fromkeys(CATEGORIES, pl.String)
    counts = [pl.lit(f"{name}:") + pl.col(name).log1p().round(2).cast(pl.String) for name in COUNTS]
    line = pl.concat_str(2 * pl.col("label") - 1, pl.lit("|"), *counts, *CATEGORIES, separator=" ", ignore_nulls=True)
    pl.scan_csv(source, schema=types).select(line).sink_csv(target, include_header=False, quote_style="never")


def write_images_for_vw(source: Path, target: Path) -> None:
    pixels = np.rint(255 * np.load(source)).astype(np.uint8)
    values = np.array([f"{level / 255:.3f}" for level in range(256)], object)
    features = np.array([f"{column}:" for column in range(pixels.shape[1])], object)[:, None] + values
    with target.open("w") as file:
        for label, row in zip(np.load(find_labels(source)), pixels):
            columns = np.flatnonzero(row)
            file.write(f"{label + 1} | {' '.join(features[columns, row[columns]])}\n")


def convert_for_vw(source: Path) -> Path:
    """Return a cached file in Vowpal Wabbit's text format."""
    write = {".svm": convert_svmlight, ".csv": write_clicks_for_vw, ".npy": write_images_for_vw}[source.suffix]
    return cached_file(f"{source.name}.vw", lambda path: write(source, path))


def convert_for_spark(source: Path) -> Path:
    """Return a file that Spark reads: a cached Parquet file for an array, or else `source`."""

    def write(path: Path) -> None:
        rows = pl.DataFrame({"label": np.load(find_labels(source)), "pixels": np.load(source)})
        rows.write_parquet(path, compression="snappy", row_group_size=1250)

    return cached_file(f"{source.name}.parquet", write) if source.suffix == ".npy" else source


def load_into_page_cache(paths: Iterable[Path]) -> None:
    """Read files, so that no measurement waits for the one disk that all machines share."""
    for path in paths:
        with path.open("rb") as file:
            while file.read(1 << 20):
                pass
