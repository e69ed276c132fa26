"""Trains on a large table of plain numbers without printing it as CSV, which would take longer than the training.

The program fits its recipe on a sample, as it does for a large file. All rows then go to it in the binary form of
``hogwild data convert``. The result is an ordinary model of a table.
"""

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from ._data import ENTRIES_PER_BLOCK, ProgramInput, Rows, SparseBlock, write_blocks
from ._frames import import_pyarrow
from ._program import create_memory_file, get_path
from ._recipe import Recipe
from ._training import TrainingResult, probe_table

# The sample has this many random rows, or 1 % of the table if that is more.
_MIN_SAMPLE_ROWS = 2000
# With fewer rows, the second run of the program would cost about as much time as it saves.
_MIN_ROWS = 5 * _MIN_SAMPLE_ROWS
# Enough rows for NumPy to spend its time on the values of a column, and not on the call.
_MIN_BLOCK_ROWS = 1000


def is_large_and_numeric(table: Any) -> bool:
    """Return True if a ``pyarrow.Table`` has many rows, and only finite numbers and booleans."""
    return len(table) >= _MIN_ROWS and all(map(_has_finite_numbers, table.columns))


def _has_finite_numbers(column: Any) -> bool:
    types = import_pyarrow().types
    is_number = types.is_integer(column.type) or types.is_floating(column.type) or types.is_boolean(column.type)
    return is_number and not column.null_count and bool(np.isfinite(column.to_numpy()).all())


def train_on_numbers(rows: Rows, has_intercept: bool, train: Callable[..., TrainingResult]) -> TrainingResult:
    """Train a new model on a table that is_large_and_numeric(). `train` is _training.train() with its options."""
    columns, n_rows = [column.to_numpy() for column in rows.X.columns], len(rows.X)
    chosen = _choose_sample(columns, n_rows)
    sample = Rows(rows.X.take(chosen), None, None if rows.weights is None else rows.weights[chosen], rows.label_name)
    fitted = probe_table(sample, [f"--bias={int(has_intercept)}"]).model
    bounds = [*range(0, n_rows, max(_MIN_BLOCK_ROWS, ENTRIES_PER_BLOCK // len(columns))), n_rows]
    with create_memory_file() as file:
        write_blocks(file, rows, bounds, lambda first, last: _convert([c[first:last] for c in columns], fitted.recipe))
        result = train(ProgramInput(get_path(file), [], [file.fileno()], is_table=False), recipe_from=fitted)
    # The program drops the ranges of the columns, because it cannot know that they hold for converted rows.
    return result._replace(model=result.model.with_fields(recipe=fitted.recipe.fields))


def _choose_sample(columns: Sequence[np.ndarray], n_rows: int) -> np.ndarray:
    """Return random rows, and those with the extremes of each column, so that the sample has the table's ranges."""
    chosen = np.random.default_rng(0).choice(n_rows, max(_MIN_SAMPLE_ROWS, n_rows // 100), replace=False)
    return np.union1d(chosen, [(column.argmin(), column.argmax()) for column in columns])


def _convert(columns: Sequence[np.ndarray], recipe: Recipe) -> SparseBlock:
    """Return the features that `recipe` gives to finite numbers."""
    means, deviations = recipe.scales
    exact = np.array(columns, np.float64).T
    exact -= means
    exact /= deviations
    values = exact.astype(np.float32, order="C")
    is_stored = values != 0
    features = np.broadcast_to(np.arange(len(columns), dtype=np.uint32), values.shape)
    return SparseBlock(is_stored.sum(axis=1), features[is_stored], values[is_stored])
