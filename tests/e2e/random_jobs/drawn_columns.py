"""Draws the feature columns of a random table.

Each function in COLUMN_KINDS takes a `numpy.random.RandomState` and a number of rows, and returns a Column.
"""

from decimal import Decimal
from typing import NamedTuple

import numpy as np
import pyarrow as pa

SECONDS_PER_DAY = 86400
AWKWARD_WORDS = ["a,b", 'say "x"', "Zürich", "東京", "two\nlines", "=1+1", "50%", "a;b", "it's", "NA", "007", "x:y"]


class Column(NamedTuple):
    """The values of a column, their Arrow type, and the effect of each value on the label."""

    values: np.ndarray | list
    type: pa.DataType
    effect: np.ndarray


def pick(rng, *choices):
    """Returns one of `choices`. Repeat a choice to make it more likely."""
    return choices[rng.randint(len(choices))]


def draw_codes(rng, rows):
    """Returns category numbers that follow Zipf's law, and their effects. Test rows often have unseen numbers."""
    levels = pick(rng, 2, 5, 30, 800)
    shares = 1 / np.arange(1, levels + 1)
    codes = rng.choice(levels, rows, p=shares / shares.sum())
    return codes, rng.normal(size=levels)[codes]


def draw_seconds(rng, rows):
    """Returns numbers of seconds that span a few days, months or years."""
    return rng.randint(SECONDS_PER_DAY * pick(rng, 3, 60, 1500), size=rows)


def draw_doubles(rng, rows):
    effect = rng.normal(size=rows)
    offset, unit = pick(rng, 0, 5, 1e4), 10.0 ** rng.randint(-6, 9)
    return Column((effect + offset) * unit, pa.float64(), effect)


def draw_floats_with_a_curve(rng, rows):
    values = rng.normal(size=rows).round(pick(rng, 1, 3))
    return Column(values.astype(np.float32), pa.float32(), np.sin(2 * values) + values / 2)


def draw_skewed_numbers(rng, rows):
    effect = rng.normal(size=rows)
    return Column(np.exp(effect + 4).round(2), pa.float64(), effect)


def draw_mostly_zeros(rng, rows):
    values = np.maximum(rng.normal(-1.3, 1, rows), 0).round(3)
    return Column(values, pa.float64(), 3 * values)


def draw_small_integers(rng, rows):
    codes, effect = draw_codes(rng, rows)
    return Column(codes % 100, pick(rng, pa.int8(), pa.uint16(), pa.int64()), effect)


def draw_huge_integers(rng, rows):
    seconds = draw_seconds(rng, rows)
    values = seconds.astype(np.uint64) * 10**9 + 2 ** pick(rng, 60, 63)
    return Column(values, pa.uint64(), seconds / seconds.std())


def draw_decimals(rng, rows):
    effect = rng.normal(size=rows)
    return Column([Decimal(f"{value:.2f}") for value in 30 * effect], pa.decimal128(18, 4), effect)


def draw_spreadsheet_amounts(rng, rows):
    numbers = draw_skewed_numbers(rng, rows)
    pattern = pick(rng, "${:,.2f}", "{:.1f}%", "{:.3f} kg", " {:.3f} EUR ")
    missing = pick(rng, "n/a", "-", "NULL")
    texts = [missing if rng.random() < 0.02 else pattern.format(number) for number in numbers.values]
    return Column(texts, pa.string(), numbers.effect)


def draw_booleans(rng, rows):
    values = rng.random(rows) < 0.3
    return Column(values, pa.bool_(), 2.0 * values)


def make_constant(_, rows):
    return Column(np.full(rows, 0.1), pa.float64(), np.zeros(rows))


def draw_categories(rng, rows):
    codes, effect = draw_codes(rng, rows)
    return Column([f"v{code}" for code in codes], pa.string(), effect)


def draw_awkward_words(rng, rows):
    codes = rng.randint(len(AWKWARD_WORDS), size=rows)
    return Column([AWKWARD_WORDS[code] for code in codes], pa.string(), np.sin(codes))


def draw_postcodes(rng, rows):
    codes, effect = draw_codes(rng, rows)
    return Column([f"{97 * code:05}" for code in codes], pa.string(), effect)


def draw_unique_keys(rng, rows):
    return Column([f"k{key:x}" for key in rng.randint(2**60, size=rows)], pa.string(), np.zeros(rows))


def draw_texts(rng, rows):
    words = rng.zipf(1.3, (rows, 7)) % 900
    texts = [" ".join(f"w{word}" for word in row) for row in words]
    return Column(texts, pa.string(), np.sin(words**2).sum(axis=1) / 2)


def draw_dates(rng, rows):
    days = draw_seconds(rng, rows) // SECONDS_PER_DAY
    first_day = pick(rng, -900, 19000)  # These days are in 1967 and in 2022.
    return Column((first_day + days).astype(np.int32), pa.date32(), days / days.std())


def draw_timestamps(rng, rows):
    seconds = 1_700_000_000 + draw_seconds(rng, rows)
    zone = pick(rng, None, "UTC", "Europe/Rome", "Asia/Kolkata")
    return Column(1000 * seconds, pa.timestamp("ms", zone), np.sin(2 * np.pi * seconds / SECONDS_PER_DAY))


def draw_durations(rng, rows):
    seconds = draw_seconds(rng, rows)
    return Column(seconds, pa.duration("s"), seconds / seconds.std())


def draw_embeddings(rng, rows):
    vectors = rng.normal(pick(rng, 0, 3), size=(rows, pick(rng, 2, 24)))
    if pick(rng, False, True):
        vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    type_ = pick(rng, pa.list_, pa.large_list)(pick(rng, pa.float32(), pa.float64()))
    return Column(vectors.tolist(), type_, vectors[:, 0] / vectors[:, 0].std())


COLUMN_KINDS = {
    "double": draw_doubles,
    "float": draw_floats_with_a_curve,
    "skewed": draw_skewed_numbers,
    "sparse": draw_mostly_zeros,
    "integer": draw_small_integers,
    "huge": draw_huge_integers,
    "decimal": draw_decimals,
    "amount": draw_spreadsheet_amounts,
    "boolean": draw_booleans,
    "constant": make_constant,
    "category": draw_categories,
    "awkward": draw_awkward_words,
    "postcode": draw_postcodes,
    "key": draw_unique_keys,
    "text": draw_texts,
    "date": draw_dates,
    "timestamp": draw_timestamps,
    "duration": draw_durations,
}
