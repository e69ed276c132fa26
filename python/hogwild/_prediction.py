"""Scores a matrix with NumPy, and a table with a `Scorer`, because only the program builds features."""

from collections.abc import Iterable
from itertools import islice
from typing import Any

import numpy as np
from scipy import sparse
from sklearn.utils import assert_all_finite

from ._data import TableToScore
from ._frames import reject_missing_values
from ._messages import describe_event, warn
from ._model import Model
from ._npy import iterate_blocks
from ._scorer import Batch, Scorer, Task, use_scorer

_MAX_SCORES_PER_BATCH = 1 << 19
_NO_SCORES = memoryview(b"")


def score_matrix(X: Any, weights: np.ndarray | sparse.csr_matrix) -> np.ndarray:
    """Return ``X @ weights``. Columns of X beyond the rows of `weights` have the weight 0.

    Raises ValueError for infinity and for a missing value.
    """
    if weights.dtype.kind != "f":  # The user has assigned them, and a product of integers could overflow.
        weights = weights.astype(np.float64)

    n_columns = weights.shape[0]
    used = X[:, :n_columns] if X.shape[1] > n_columns else X
    with np.errstate(all="ignore"):
        if sparse.issparse(X):
            product = used @ weights
            scores = product.toarray() if sparse.issparse(product) else product
        elif X.dtype == weights.dtype and not sparse.issparse(weights):
            scores = used @ weights
        else:  # NumPy and SciPy would copy the whole array at once.
            scores = np.concatenate([block @ weights for block in iterate_blocks(used)])

        # A value that is not finite spoils each score that it is multiplied into, even with the weight 0.
        has_unused_values = used is not X or sparse.issparse(weights)
        if has_unused_values or not np.isfinite(scores[:, 0].sum()):
            reject_missing_values(X)
            assert_all_finite(X, input_name="X")
    return scores.astype(np.float64, copy=False)


def score_table(model: Model, table: Any, threads: int = 1) -> np.ndarray:
    """Return the scores of the rows of a ``pyarrow.Table``, with shape (n_samples, n_outputs).

    `model` must have a recipe, and no names for its labels. The program may warn, for example of unknown categories.
    """
    if len(table) == 0:
        return np.zeros((0, model.n_outputs))
    return _score_rows(model, table, threads, Task.SCORE, model.n_outputs)


def split_table_scores(model: Model, table: Any, threads: int = 1) -> dict[str, np.ndarray]:
    """Return the contributions to the scores of `score_table` by name, each with shape (n_samples, n_outputs)."""
    with use_scorer(model, threads) as scorer:
        scorer.send(Task.NAME_CONTRIBUTIONS)
        names = [event["name"] for event in scorer.receive(_NO_SCORES)[1]]

    # Each row has the scores of all outputs, followed by the contributions to each output.
    n_outputs = model.n_outputs
    rows = _score_rows(model, table, threads, Task.SCORE_WITH_CONTRIBUTIONS, n_outputs * (1 + len(names)))
    contributions = rows[:, n_outputs:].reshape(len(table), n_outputs, len(names))
    return {name: contributions[:, :, i] for i, name in enumerate(names)}


def _score_rows(model: Model, table: Any, threads: int, task: Task, width: int) -> np.ndarray:
    """Return the `width` numbers that `task` gives for each row of `table`, and issue the program's warnings."""
    rows = TableToScore(table, model.recipe, max_batch_rows=max(1, _MAX_SCORES_PER_BATCH // width))
    numbers = np.empty((len(table), width), "<f8")
    with use_scorer(model, threads) as scorer:
        for batch in rows.encode_dates():
            scorer.send(Task.VOTE_ON_DATES, [batch], ends_table=False)
            scorer.receive(_NO_SCORES)
        events = _exchange_batches(scorer, task, rows.encode(), threads, numbers.data.cast("B"))

    for event in events:
        if event["event"] == "error":
            raise ValueError(describe_event(event, ()))
        warn(describe_event(event, ()))
    return numbers


def _exchange_batches(
    scorer: Scorer, task: Task, batches: Iterable[Batch], threads: int, output: memoryview
) -> list[dict[str, Any]]:
    """Fill `output` with the results of `batches`. Return the warnings, or an error that has ended the table early."""
    batches = iter(batches)
    group = list(islice(batches, threads))
    following = list(islice(batches, threads))
    while True:
        scorer.send(task, group, ends_table=not following)
        group, following = following, list(islice(batches, threads))  # encodes while the program works

        size, events = scorer.receive(output)
        output = output[size:]
        if events or not group:
            return events
