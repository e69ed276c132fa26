"""Generates svmlight rows with the shape of kddb, the LIBSVM data set from the KDD Cup 2010.

A row has one category of each of 30 fields, and each category has a random effect on the label. As in kddb, there are
about 1.6 features per training row, so a feature has 19 nonzeros on average. Over half of them occur in a single row.
The rows are independent, so the share of a node has no more locality than chance gives it.
"""

from pathlib import Path

import numpy as np

from bench.data.tables import draw_labels
from bench.harness import cached_file

FIELDS = 30
MIN_CATEGORIES = 4
MAX_CATEGORIES_PER_ROW = 2.4  # This size of the largest field gives kddb's number of features per row.
SCORE_MEAN = -1.0
SCORE_DEVIATION = 2.0


def draw_rows(count: int, max_categories: float) -> np.ndarray:
    """Return an array of shape (count, 1 + FIELDS). Each row has its label, and then its ascending feature ids."""
    random = np.random.default_rng(1)
    rows = np.empty((count, 1 + FIELDS), np.int32)
    scores = np.full(count, SCORE_MEAN)
    first_id = 1

    for field, size in enumerate(np.geomspace(MIN_CATEGORIES, max_categories, FIELDS), start=1):
        # Log-uniform ranks follow Zipf's law: the rank k has a probability proportional to about 1/k.
        ranks = ((size + 1) ** random.random(count)).astype(np.int64)
        distinct, categories = np.unique(ranks, return_inverse=True)

        effects = random.normal(0, SCORE_DEVIATION / FIELDS**0.5, len(distinct))[categories]
        scores += effects - effects.mean()

        # Shuffle the ids, so that the frequent features are not adjacent already.
        rows[:, field] = first_id + random.permutation(len(distinct))[categories]
        first_id += len(distinct)

    rows[:, 0] = draw_labels(random, scores)
    return rows


def kddb_files(rows: int) -> tuple[Path, Path]:
    """Return the cached training file with `rows` rows, and a test file with a tenth as many."""
    name = f"kddb-{rows}"

    def write(directory: Path) -> None:
        drawn = draw_rows(rows + rows // 10, MAX_CATEGORIES_PER_ROW * rows)
        directory.mkdir()
        for part, selected in ("train", drawn[:rows]), ("test", drawn[rows:]):
            np.savetxt(directory / f"{name}.{part}.svm", selected, "%d" + FIELDS * " %d:1")

    directory = cached_file(name, write)
    return directory / f"{name}.train.svm", directory / f"{name}.test.svm"
