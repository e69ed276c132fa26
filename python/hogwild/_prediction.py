"""Scores a matrix with NumPy, and a table with a `Scorer`, because only the program builds features."""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Any, NamedTuple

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
_SIZE_BYTES = 8

# Converts scores of shape (n_samples, n_outputs) to an array with one element or row for each sample.
type ScoreReducer = Callable[[np.ndarray], np.ndarray]


class WordParts(NamedTuple):
    """The words and the rests of the texts of a table. Each array has one element for each of them."""

    samples: np.ndarray
    labels: np.ndarray  # indices of `Model.labels`, or 0 for a regression
    columns: np.ndarray
    words: np.ndarray
    parts: np.ndarray


def count_batch_rows(width: int) -> int:
    """Return how many rows to process at a time, if each gives `width` numbers."""
    return max(1, _MAX_SCORES_PER_BATCH // width)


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


def reduce_table_scores(model: Model, table: Any, threads: int, reduce: ScoreReducer) -> np.ndarray:
    """Return ``reduce(score_table(model, table, threads))``, with the scores of only a few batches in memory."""
    if len(table) <= count_batch_rows(model.n_outputs):
        return reduce(score_table(model, table, threads))

    results = []

    def reduce_reply(reply: memoryview) -> None:
        results.append(reduce(np.frombuffer(reply, "<f8").reshape(-1, model.n_outputs)))

    _run_task(model, table, threads, _Request(Task.SCORE, model.n_outputs, use_reply=reduce_reply))
    return np.concatenate(results)


def split_table_scores(model: Model, table: Any, threads: int = 1) -> dict[str, np.ndarray]:
    """Return the contributions to the scores of `score_table` by name, each with shape (n_samples, n_outputs)."""
    names = _name_contributions(model, threads)

    # Each row has the scores of all outputs, followed by the contributions to each output.
    n_outputs = model.n_outputs
    rows = _score_rows(model, table, threads, Task.SCORE_WITH_CONTRIBUTIONS, n_outputs * (1 + len(names)))
    contributions = rows[:, n_outputs:].reshape(len(table), n_outputs, len(names))
    return {name: contributions[:, :, i] for i, name in enumerate(names)}


def list_table_words(model: Model, table: Any, threads: int, count: int) -> WordParts:
    """Return up to `count` words of each text that speak for each predicted class, and as many against it."""
    names = np.array(_name_contributions(model, threads), dtype=object)
    numbers, words = [], []

    def read_reply(reply: memoryview) -> None:
        blocks = list(_split_blocks(reply))
        numbers.extend(np.frombuffer(block, "<f8") for block in blocks[::2])
        for block in blocks[1::2]:
            words.extend(str(block, "utf-8", "replace").split("\n")[:-1])

    _run_task(model, table, threads, _Request(Task.LIST_WORDS, 2 * count + 1, words=count, use_reply=read_reply))
    samples, labels, columns, parts = np.concatenate(numbers).reshape(-1, 4).T
    words = np.array(words, dtype=object)
    return WordParts(samples.astype(int), labels.astype(int), names[columns.astype(int)], words, parts.copy())


def _split_blocks(data: memoryview) -> Iterator[memoryview]:
    """Yield the byte strings in `data`, each of which follows its size."""
    while data:
        end = _SIZE_BYTES + int.from_bytes(data[:_SIZE_BYTES], "little")
        yield data[_SIZE_BYTES:end]
        data = data[end:]


def _name_contributions(model: Model, threads: int) -> list[str]:
    with use_scorer(model, threads) as scorer:
        scorer.send(Task.NAME_CONTRIBUTIONS)
        return [event["name"] for event in scorer.receive()[1]]


class _Request(NamedTuple):
    """A task for all rows of a table. Its results either fill the bytes `output`, or are passed to `use_reply`."""

    task: Task
    width: int  # about how many numbers each row gives
    words: int = 0
    output: memoryview | None = None
    use_reply: Callable[[memoryview], None] | None = None


def _score_rows(model: Model, table: Any, threads: int, task: Task, width: int) -> np.ndarray:
    """Return the `width` numbers that `task` gives for each row of `table`."""
    numbers = np.empty((len(table), width), "<f8")
    _run_task(model, table, threads, _Request(task, width, output=numbers.data.cast("B")))
    return numbers


def _run_task(model: Model, table: Any, threads: int, request: _Request) -> None:
    """Send `request` with the rows of `table`, and issue the program's warnings."""
    rows = TableToScore(table, model.recipe, max_batch_rows=count_batch_rows(request.width))
    with use_scorer(model, threads) as scorer:
        for batch in rows.encode_dates():
            scorer.send(Task.VOTE_ON_DATES, [batch], ends_table=False)
            scorer.receive()
        events = _exchange_batches(scorer, request, rows.encode(), threads)

    for event in events:
        if event["event"] == "error":
            raise ValueError(describe_event(event, ()))
        warn(describe_event(event, ()))


def _exchange_batches(
    scorer: Scorer, request: _Request, batches: Iterable[Batch], threads: int
) -> list[dict[str, Any]]:
    """Deliver the results of `batches`. Return the warnings, or an error that has ended the table early."""
    batches, output = iter(batches), request.output
    group = list(islice(batches, threads))
    following = list(islice(batches, threads))
    while True:
        scorer.send(request.task, group, ends_table=not following, words=request.words)
        group, following = following, list(islice(batches, threads))  # encodes while the program works

        reply, events = scorer.receive(output)
        if output is None:
            request.use_reply(reply)
        else:
            output = output[len(reply) :]
        if events or not group:
            return events
