"""Provides the files of the jobs: whole, in one part per machine, and in the formats of the peers."""

import functools
import itertools
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

import numpy as np
import polars as pl

from bench.data.arrays import load_arrays, prepare_arrays
from bench.data.paths import hash_contents, path_files
from bench.data.tables import CATEGORIES, COUNTS, click_files, draw_labels, review_files
from bench.harness import cached_file, synthetic_text
from bench.peers.vowpal_wabbit import convert_svmlight

from .plan import MACHINES, Run

ARTICLE_ROWS = 400_000
CLICK_ROWS = 1_000_000
REVIEW_ROWS = 200_000
WIDE_ROWS = 300_000
WIDE_COLUMNS = 40
WIDE_CATEGORIES = 400_000  # per column
WORD = r"\w\w+"  # hogwild's rule, for the peers


class Data(NamedTuple):
    """The files of a job. An array has its labels in a second file; see `find_labels`."""

    train: Path
    test: Path
    rows: int
    checksum: str | None = None  # of a source that changes over time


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
def prepare_data(hogwild: Path, name: str, scale: float) -> Data:
    """Return the cached files of a job. `scale` multiplies the number of rows."""
    if name == "paths":
        train, test = path_files(stride=max(1, round(1 / scale)))
        return Data(train, test, pl.scan_csv(train).select(pl.len()).collect().item(), hash_contents())
    if name == "wide":
        rows = round(WIDE_ROWS * scale)
        return Data(generate_wide("train", rows, seed=1), generate_wide("test", rows // 10, seed=2), rows)
    if name == "reviews":
        rows = round(REVIEW_ROWS * scale)
        return Data(*review_files(rows), rows)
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

    def write_lines(directory: Path) -> None:
        directory.mkdir()
        with data.train.open("rb") as lines:
            header = lines.readline() if data.train.suffix == ".csv" else b""
            for name, share in zip(names, shares):
                with (directory / name).open("wb") as part:
                    part.write(header)
                    part.writelines(itertools.islice(lines, len(share)))

    directory = cached_file(f"{data.train.name}.parts", write_lines)
    return [directory / name for name in names]


def write_clicks_for_vw(source: Path, target: Path) -> None:
    """Write the categories and the logarithms of the counts. No two columns have a category in common."""
    types = dict.fromkeys(["label", *COUNTS], pl.Int32) | dict.fromkeys(CATEGORIES, pl.String)
    counts = [pl.lit(f"{name}:") + pl.col(name).log1p().round(2).cast(pl.String) for name in COUNTS]
    line = pl.concat_str(2 * pl.col("label") - 1, pl.lit("|"), *counts, *CATEGORIES, separator=" ", ignore_nulls=True)
    pl.scan_csv(source, schema=types).select(line).sink_csv(target, include_header=False, quote_style="never")


def write_texts_for_vw(source: Path, target: Path) -> None:
    """Write the words of a table that has a label and a text. Rows get a length near 1, so that hogwild's λ fits."""
    rows = pl.scan_csv(source).select("label", words=pl.nth(1).str.to_lowercase().str.extract_all(WORD))
    scale = (pl.col("words").list.len().clip(1) ** -0.5).round(3)
    lines = rows.select(pl.format("{} |w:{} {}", 2 * pl.col("label") - 1, scale, pl.col("words").list.join(" ")))
    lines.sink_csv(target, include_header=False, quote_style="never")


def convert_for_vw(run: Run, data: Data) -> tuple[list[Path], Path]:
    """Return the training file of each machine and the test file, cached in Vowpal Wabbit's text format."""
    write = {"articles": convert_svmlight, "clicks": write_clicks_for_vw}.get(run.data, write_texts_for_vw)

    def convert(source: Path) -> Path:
        return cached_file(f"{source.name}.vw", lambda path: write(source, path))

    return list(map(convert, divide(data) if run.machines > 1 else [data.train])), convert(data.test)


def prepare_inputs(run: Run, hogwild: Path, scale: float) -> None:
    """Put all files that `run` reads into the cache."""
    if run.route == "fit":
        prepare_arrays(run.data, scale)
        return
    data = prepare_data(hogwild, run.data, scale)
    if run.route == "vw":
        convert_for_vw(run, data)
    elif run.route == "mllib":
        divide(data)


def load_into_page_cache(paths: Iterable[Path]) -> None:
    """Read files, so that no measurement waits for the one disk that all machines share."""
    for path in paths:
        with path.open("rb") as file:
            while file.read(1 << 20):
                pass
