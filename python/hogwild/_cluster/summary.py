"""Validates the partitions of a shard, and summarizes them for the driver."""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np
from sklearn import config_context
from sklearn.utils import assert_all_finite, check_array

from .. import _frames, _validation
from .._classes import ClassEncoding, find_classes
from .._data import Rows
from .._tags import has_lists, has_tags

# The size of the sample of all shards together, and the least that one shard contributes if it can.
_SAMPLE_ROWS, _MIN_SHARD_SAMPLE_ROWS = 30_000, 500
_SAMPLE_BYTES = 16 * 2**20


class Partition(NamedTuple):
    """Rows as the engine provides them. X is a table or a matrix."""

    X: Any
    y: Any
    sample_weights: Any = None


class MissingValuesError(ValueError):
    """A partition of a matrix has missing values, so the fit must start again, and read all partitions as tables."""


def _validate_matrix(X: Any, as_table: bool) -> Any:
    with config_context(assume_finite=True):
        X = check_array(X, "csr", dtype=np.float64 if as_table else np.float32, input_name="X")
    assert_all_finite(X, allow_nan=True, input_name="X")
    if as_table:
        return _frames.array_to_arrow(X, _frames.name_positions(X.shape[1]))
    if _frames.has_missing_values(X):
        raise MissingValuesError
    return X


def validate_partitions(
    partitions: Iterable[Partition], is_regression: bool, as_table: bool
) -> Iterator[tuple[Rows, np.ndarray]]:
    """Yield the rows whose weight is not 0, without labels, and their y. Partitions without such rows are skipped."""
    for X, y, sample_weights in partitions:
        if X.shape[0] != len(y):
            raise ValueError(
                f"a partition of X has {X.shape[0]} rows, but the corresponding partition of y has {len(y)}; "
                "partition them in the same way"
            )
        if len(y) == 0:
            continue

        X = _frames.to_arrow(X) if _frames.is_table(X) else _validate_matrix(X, as_table)
        targets = _validation.validate_targets(y, is_regression)
        rows, targets = _validation.make_rows(
            X, targets, _validation.validate_sample_weights(sample_weights, len(y)), "label"
        )
        if len(targets) > 0:
            yield rows, targets


class Sample(NamedTuple):
    """Some rows of a table, with their targets and sample weights."""

    table: Any
    y: np.ndarray
    sample_weights: np.ndarray

    def take(self, indices: np.ndarray) -> Sample:
        """Return a copy of the rows at `indices`, which shares no memory with the table."""
        table = self.table.take(indices)
        columns = [_simplify_column(column) for column in table.columns]
        return Sample(_frames.build_table(table.schema, columns), self.y[indices], self.sample_weights[indices])


def _simplify_column(column: Any) -> Any:
    """Remove what may differ between partitions: the type of a column without values, and unused categories."""
    pyarrow = _frames.import_pyarrow()
    if column.null_count == len(column):
        return pyarrow.nulls(len(column))
    if pyarrow.types.is_dictionary(column.type):
        return column.cast(column.type.value_type).dictionary_encode()
    return column


def _concatenate_tables(tables: Iterable[Any]) -> Any:
    pyarrow = _frames.import_pyarrow()
    try:
        return pyarrow.concat_tables(tables, promote_options="permissive")
    except (pyarrow.ArrowInvalid, pyarrow.ArrowTypeError) as error:
        raise TypeError(f"the partitions of X have different types; cast them to one type ({error})") from None


def _concatenate_samples(samples: list[Sample]) -> Sample:
    """Return the rows of all `samples`. Raise TypeError if the types of their columns contradict each other."""
    tables, targets, sample_weights = zip(*samples)
    return Sample(_concatenate_tables(tables), np.concatenate(targets), np.concatenate(sample_weights))


class _Sampler:
    """Draws a uniform sample from a stream of tables, by keeping the rows with the smallest random keys."""

    def __init__(self, max_rows: int, seed: int) -> None:
        self._max_rows = max_rows
        self._random = np.random.default_rng(seed)
        self._keys = np.zeros(0)
        self.sample: Sample | None = None  # in random order

    def add(self, rows: Sample) -> None:
        """Draw a key for each of `rows`, and merge the rows with small enough keys into the sample."""
        new_keys = self._random.random(len(rows.y))

        # Copy only the new rows whose keys are among the `max_rows` smallest so far.
        all_keys = np.concatenate([self._keys, new_keys])
        last_rank = min(self._max_rows, len(all_keys)) - 1
        largest_kept_key = np.partition(all_keys, last_rank)[last_rank]
        chosen = np.flatnonzero(new_keys <= largest_kept_key)
        if len(chosen) == 0:
            return

        previous = [self.sample] if self.sample else []
        merged = _concatenate_samples([*previous, rows.take(chosen)])
        merged_keys = np.concatenate([self._keys, new_keys[chosen]])
        kept = merged_keys.argsort()[: self._max_rows]
        self._keys, self.sample = merged_keys[kept], merged.take(kept)


@dataclass
class ShardSummary:
    """What the driver needs to know of a shard.

    Attributes
    ----------
    n_rows : int
        Number of rows whose weight is not 0.
    widths : set of int
        Numbers of columns in the partitions of a matrix.
    fields : dict of str to pyarrow.Field
        Columns of the partitions of a table, by name. They differ if the partitions have dicts with different keys.
    classes : list of ndarray
        Classes of each partition, with their dtype.
    class_totals : Counter
        Total weight of each class.
    has_tags : bool
        Whether some row has several labels.
    sample : Sample or None
        Random rows of a table, in random order, from which crosses are chosen, and hashed features get their names.
    """

    n_rows: int = 0
    widths: set[int] = field(default_factory=set)
    fields: dict[str, Any] = field(default_factory=dict)
    classes: list[np.ndarray] = field(default_factory=list)
    class_totals: Counter = field(default_factory=Counter)
    sample: Sample | None = None
    has_tags: bool = False


def _merge_fields(fields: dict[str, Any], more: Iterable[Any]) -> None:
    """Add `more` Arrow fields to `fields`. A column keeps the type null only if it never has another."""
    for new in more:
        if new.name not in fields or fields[new.name].type == "null":
            fields[new.name] = new


def pool_fields(summaries: list[ShardSummary]) -> list[Any]:
    """Return the Arrow fields of the columns that occur in any shard of a table."""
    from .._arrow import is_nested

    fields: dict[str, Any] = {}
    for summary in summaries:
        _merge_fields(fields, summary.fields.values())

    # In a partition whose dicts are all missing, their column has not been replaced by its fields.
    structs = {parent for name, column in fields.items() if is_nested(column) for parent in _frames.list_parents(name)}
    return [column for name, column in fields.items() if name not in structs or column.type != "null"]


def align_table(table: Any, fields: list[Any]) -> Any:
    """Return `table` with the columns listed by pool_fields(). Absent columns are filled with missing values."""
    columns, absent = dict(zip(table.column_names, table.columns)), _frames.import_pyarrow().nulls(len(table))
    return _frames.build_table(fields, [columns.get(column.name, absent) for column in fields])


def pool_samples(summaries: list[ShardSummary]) -> Sample:
    """Return a uniform sample of the rows of all shards, each of which has a sample."""
    # Every shard must contribute the same share of its rows, so the shard with the smallest share sets it.
    share = min(len(summary.sample.y) / summary.n_rows for summary in summaries)
    parts = [summary.sample.take(np.arange(max(1, round(share * summary.n_rows)))) for summary in summaries]
    return _concatenate_samples(parts)


def _count_classes(y: np.ndarray, sample_weights: np.ndarray | None, summary: ShardSummary) -> None:
    """Add the labels of one partition to `summary`."""
    classes = find_classes(y)
    if len(classes) == 0:  # All rows have an empty list of tags.
        return
    totals = ClassEncoding(classes, np.arange(len(classes))).encode_and_count(y, sample_weights, has_lists(y))[1]
    summary.classes.append(classes)
    summary.class_totals.update(dict(zip(classes.tolist(), totals.tolist())))
    summary.has_tags |= has_tags(y)


def summarize_shard(
    parts: Iterable[tuple[Rows, np.ndarray]], is_regression: bool, shard: int, shard_count: int
) -> ShardSummary:
    """Summarize the result of validate_partitions() for one of `shard_count` shards."""
    summary = ShardSummary()
    sampler = _Sampler(max(_MIN_SHARD_SAMPLE_ROWS, _SAMPLE_ROWS // shard_count), seed=shard)
    for rows, y in parts:
        summary.n_rows += len(y)
        if rows.is_table:
            _merge_fields(summary.fields, rows.X.schema)
        else:
            summary.widths.add(rows.X.shape[1])
        if not is_regression:
            _count_classes(y, rows.sample_weights, summary)
        if rows.is_table:
            sampler.add(Sample(rows.X, y, np.ones(len(y)) if rows.sample_weights is None else rows.sample_weights))

    # Cut the sample to this shard's part of the byte limit. Its order is random, so its first rows are a sample too.
    if sample := sampler.sample:
        fitting_rows = len(sample.y) * _SAMPLE_BYTES // (shard_count * max(1, sample.table.nbytes))
        kept_rows = min(len(sample.y), max(_MIN_SHARD_SAMPLE_ROWS, fitting_rows))
        summary.sample = sample.take(np.arange(kept_rows))
    return summary
