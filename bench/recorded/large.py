"""Generates the rows of the large jobs, with the same values on every host, as `rows` does.

Each file has a little over the 16 MiB from which hogwild decides by a sample. The values are long, so that few rows
reach that size. The ids and the words of a sample fit into the default 18 hash bits, and those of the whole file do not.
"""

import numpy as np
import pandas as pd

from .rows import LABEL

ID_ROWS, TEXT_ROWS, TRIP_ROWS = 100_000, 25_000, 100_000
ID_LEVELS = 5, 3000, 10**6, 10**7, 10**7, 10**8, 10**8, 10**9
TRIP_LEVELS = 4, 7, 24, 60
WORDS_PER_TEXT, VOCABULARY_SIZE = 60, 1_000_000


def draw_ranks(random: np.random.RandomState, levels: int, shape: int | tuple[int, int]) -> np.ndarray:
    """Return ranks from 1 to `levels`. They are log-uniform, and so follow Zipf's law."""
    return ((levels + 1) ** random.random_sample(shape)).astype(np.int64)


def draw_labels(random: np.random.RandomState, scores: np.ndarray) -> np.ndarray:
    return (scores - scores.mean() + random.logistic(size=len(scores)) > 0).astype(int)


def spell(random: np.random.RandomState, ranks: np.ndarray, letters: int) -> tuple[np.ndarray, np.ndarray]:
    """Return a random word and a standard normal effect in place of each rank. Equal ranks get equal ones."""
    distinct, indices = np.unique(ranks, return_inverse=True)
    codes = random.randint(ord("a"), ord("z") + 1, (len(distinct), letters), np.uint8)
    words = codes.view(f"S{letters}").ravel().astype(str).astype(object)
    return words[indices], random.normal(size=len(distinct))[indices]


def generate_categories(rows: int, all_levels: tuple[int, ...], letters: int) -> pd.DataFrame:
    """Return a number and a category for each of `all_levels`, and a label that depends on all of them."""
    random = np.random.RandomState(1)
    amounts = random.randint(100, size=rows)
    columns, scores = {"amount": amounts}, amounts / 50
    for index, levels in enumerate(all_levels):
        columns[f"c{index}"], effects = spell(random, draw_ranks(random, levels, rows), letters)
        scores += effects / 2
    return pd.DataFrame(columns | {LABEL: draw_labels(random, scores)})


def generate_ids() -> pd.DataFrame:
    return generate_categories(ID_ROWS, ID_LEVELS, letters=23)


def generate_trips() -> pd.DataFrame:
    """Return a table with a thousand rows for each weight."""
    return generate_categories(TRIP_ROWS, TRIP_LEVELS, letters=44)


def generate_texts() -> pd.DataFrame:
    random = np.random.RandomState(1)
    words, effects = spell(random, draw_ranks(random, VOCABULARY_SIZE, (TEXT_ROWS, WORDS_PER_TEXT)), letters=12)
    labels = draw_labels(random, effects.sum(axis=1) / 3)
    return pd.DataFrame({"text": list(map(" ".join, words.tolist())), LABEL: labels})
