"""Generates CSV files of clicks, reviews and purchases."""

import functools
import math
from collections.abc import Callable
from pathlib import Path

import numpy as np
import polars as pl

from bench.harness import cached_file

TEST_SHARE = 0.1
BLOCK_ROWS = 20_000
VOCABULARY_SIZE = 100_000


def zipf_cdf(size: int, exponent: float) -> np.ndarray:
    """Return the cumulative probabilities of `size` ranks under Zipf's law."""
    sums = np.cumsum(np.arange(1, size + 1) ** -exponent)
    return sums / sums[-1]


def draw_labels(random: np.random.Generator, scores: np.ndarray) -> np.ndarray:
    """Return labels 0 and 1 whose log-odds are `scores`."""
    return (scores + random.logistic(size=len(scores)) > 0).astype(np.int8)


class ClickGenerator:
    """Generates rows with 13 heavy-tailed counts, some missing, and 26 Zipf categories of 8 hex digits."""

    def __init__(self) -> None:
        random = np.random.default_rng(1)
        self.log_means = random.permutation(np.linspace(0, 4.4, 13))
        self.missing_shares = random.permutation(np.linspace(0, 0.4, 13))
        self.count_weights = random.normal(0, 0.12, 13)
        self.categories = []
        for size in random.permutation(np.geomspace(4, 1_000_000, 26).astype(int)):
            digits = np.frombuffer(random.bytes(4 * size).hex().encode(), "S8")
            cdf, weights = zipf_cdf(size, 1.1), random.normal(0, 0.2, size)
            weights -= weights @ np.diff(cdf, prepend=0)
            self.categories.append((pl.Series(digits).cast(pl.String), cdf, weights))

    def __call__(self, random: np.random.Generator, rows: int) -> pl.DataFrame:
        """Return `rows` rows with the columns label, I1 to I13, and C1 to C26."""
        columns, scores = {}, np.full(rows, -1.2)
        for column, weight in enumerate(self.count_weights):
            normal, missing = random.normal(size=rows), random.random(rows) < self.missing_shares[column]
            counts = np.exp(self.log_means[column] + 1.3 * normal).astype(np.int64)
            columns[f"I{column + 1}"] = pl.Series(counts).scatter(np.flatnonzero(missing), None)
            scores += weight * normal * ~missing
        for column, (values, cdf, weights) in enumerate(self.categories):
            ranks = np.searchsorted(cdf, random.random(rows))
            columns[f"C{column + 1}"] = values.gather(ranks)
            scores += weights[ranks]
        return pl.DataFrame({"label": draw_labels(random, scores), **columns})


class ReviewGenerator:
    """Generates texts of Zipf words, with commas, full stops and capitals. Frequent words are short."""

    def __init__(self) -> None:
        random = np.random.default_rng(2)
        ranks = np.arange(VOCABULARY_SIZE)
        lengths = (2.2 + 0.52 * np.log1p(ranks) + random.uniform(0, 1.5, VOCABULARY_SIZE)).astype(int)
        letters = random.integers(ord("a"), ord("z") + 1, (VOCABULARY_SIZE, lengths.max()), np.uint8)
        words = [row[:length].tobytes().decode() for row, length in zip(letters, lengths)]
        # Four blocks of spellings: plain, before a comma, at the end of a sentence, and at its start.
        self.spellings = pl.Series(
            words + [f"{word}," for word in words] + [f"{word}." for word in words] + [word.title() for word in words]
        )
        self.cdf = zipf_cdf(VOCABULARY_SIZE, 1.05)
        informative = (ranks >= 30) & (ranks < 5000) & (random.random(VOCABULARY_SIZE) < 0.2)
        self.weights = random.normal(0, 1.8, VOCABULARY_SIZE) * informative
        self.weights -= informative * np.average(self.weights, weights=np.diff(self.cdf, prepend=0) * informative)

    def __call__(self, random: np.random.Generator, rows: int) -> pl.DataFrame:
        """Return `rows` rows with the columns label and review."""
        lengths = 10 + random.gamma(2, 52, rows).astype(int)
        starts = np.cumsum(lengths) - lengths
        ranks = np.searchsorted(self.cdf, random.random(lengths.sum()))
        spelling = random.choice(3, len(ranks), p=[0.86, 0.07, 0.07])
        spelling[starts - 1] = 2
        spelling[np.roll(spelling == 2, 1)] = 3
        words = self.spellings.gather(spelling * VOCABULARY_SIZE + ranks)
        table = pl.DataFrame({"row": np.repeat(np.arange(rows), lengths), "review": words})
        texts = table.group_by("row", maintain_order=True).agg("review")["review"].list.join(" ")
        labels = draw_labels(random, np.add.reduceat(self.weights[ranks], starts))
        return pl.DataFrame({"label": labels, "review": texts})


class PurchaseGenerator:
    """Generates rows that are so narrow that any bookkeeping per row shows in the time."""

    SHOPS = 50
    ITEMS = 3000

    def __call__(self, random: np.random.Generator, rows: int) -> pl.DataFrame:
        """Return `rows` rows with a label, the numbers x and y, a uniform category shop, and a Zipf category item."""
        x, y = random.random((2, rows)).round(3)
        shops = random.integers(self.SHOPS, size=rows)
        items = (self.ITEMS ** random.random(rows)).astype(int)
        labels = (random.random(rows) < (x + shops / self.SHOPS) / 2).astype(np.int8)
        table = pl.DataFrame({"label": labels, "x": x, "y": y, "shop": shops, "item": items})
        return table.with_columns(shop=pl.format("s{}", "shop"), item=pl.format("i{}", "item"))


def generate(name: str, generator_type: Callable, rows: int) -> tuple[Path, Path]:
    """Return a cached training file with `rows` rows, and its test file."""
    make_generator = functools.cache(generator_type)

    def write(path: Path, count: int, seed: int) -> None:
        generator, random = make_generator(), np.random.default_rng(seed)
        with path.open("wb") as file:
            for first in range(0, count, BLOCK_ROWS):
                block = generator(random, min(BLOCK_ROWS, count - first))
                quoting = "non_numeric" if "review" in block.columns else "necessary"
                block.write_csv(file, include_header=first == 0, quote_style=quoting)

    train = cached_file(f"{name}-{rows}.train.csv", lambda path: write(path, rows, seed=10))
    test = cached_file(f"{name}-{rows}.test.csv", lambda path: write(path, math.ceil(rows * TEST_SHARE), seed=11))
    return train, test


def click_files(rows: int) -> tuple[Path, Path]:
    """Return the training file and the test file of the clicks."""
    return generate("clicks", ClickGenerator, rows)


def review_files(rows: int) -> tuple[Path, Path]:
    """Return the training file and the test file of the reviews."""
    return generate("reviews", ReviewGenerator, rows)


def purchase_files(rows: int) -> tuple[Path, Path]:
    """Return the training file and the test file of the purchases."""
    return generate("purchases", PurchaseGenerator, rows)
