"""Generates a hashed click log in svmlight format. It has many rows for each weight, as the largest jobs do.

A row has one Zipf category of each of the fields of kddb.py. Each field is hashed into its own buckets.
"""

from pathlib import Path

import numpy as np
import polars as pl

from bench.data.kddb import FIELDS, MIN_CATEGORIES, SCORE_DEVIATION, SCORE_MEAN
from bench.data.tables import draw_labels
from bench.harness import cached_file

BUCKETS_PER_FIELD = 2048
MAX_CATEGORIES = 2_400_000
BLOCK_ROWS = 200_000
TEST_ROWS = 50_000
HASH_FACTOR = 2654435761  # Knuth's multiplier, which is close to 2³² divided by the golden ratio


def write_log(path: Path, rows: int, seed: int) -> None:
    """Write `rows` rows. The effects of the categories are the same for every `seed`."""
    sizes = np.geomspace(MIN_CATEGORIES, MAX_CATEGORIES, FIELDS).astype(int)
    effects = [np.random.default_rng(size).normal(0, SCORE_DEVIATION / FIELDS**0.5, size + 1) for size in sizes]
    entries = pl.Series([f"{feature}:1" for feature in range(1, FIELDS * BUCKETS_PER_FIELD + 1)])

    random = np.random.default_rng(seed)
    with path.open("wb") as file:
        for first in range(0, rows, BLOCK_ROWS):
            count = min(BLOCK_ROWS, rows - first)
            scores, columns = np.full(count, SCORE_MEAN), {}
            for field, size in enumerate(sizes):
                ranks = ((size + 1) ** random.random(count)).astype(np.int64)  # Log-uniform ranks follow Zipf's law.
                scores += effects[field][ranks]
                buckets = ranks * HASH_FACTOR % BUCKETS_PER_FIELD
                columns[str(field)] = entries.gather(field * BUCKETS_PER_FIELD + buckets)

            block = pl.DataFrame({"label": draw_labels(random, scores), **columns})
            block.write_csv(file, separator=" ", include_header=False)


def hashed_files(rows: int) -> tuple[Path, Path]:
    """Return the cached training file with `rows` rows, and a test file."""
    train = cached_file(f"hashed-{rows}.train.svm", lambda path: write_log(path, rows, seed=1))
    return train, cached_file("hashed.test.svm", lambda path: write_log(path, TEST_ROWS, seed=2))
