"""Scores a matrix with NumPy, and a table with ``hogwild predict``, because only the program builds features."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
from scipy import sparse
from sklearn.utils import assert_all_finite

from ._data import Rows, open_rows
from ._frames import reject_missing_values
from ._model import Model
from ._npy import iterate_blocks
from ._program import create_memory_file, get_path, run_program


def score_matrix(X: Any, weights: np.ndarray | sparse.csr_matrix) -> np.ndarray:
    """Return ``X @ weights`` for the values of X as float32, as the program reads them.

    Columns of X beyond the rows of `weights` have the weight 0. An array is converted and checked block by block.
    Raises ValueError for infinity and for a missing value.
    """
    n_columns, n_outputs = weights.shape
    if sparse.issparse(X):
        product = (X[:, :n_columns] if X.shape[1] > n_columns else X) @ weights
        return product.toarray() if sparse.issparse(product) else product

    scores = [np.empty((0, n_outputs))]
    for block in iterate_blocks(X):
        with np.errstate(over="ignore"):
            rounded = block.astype(np.float32, copy=False)
        if not np.isfinite(rounded).all():
            reject_missing_values(rounded)
            assert_all_finite(rounded, input_name="X")
        scores.append(rounded[:, :n_columns] @ weights)
    return np.concatenate(scores)


def score_table(model: Model, table: Any, threads: int = 1) -> np.ndarray:
    """Return the scores of the rows of a ``pyarrow.Table``, with shape (n_samples, n_outputs).

    `model` must have a recipe, and no names for its labels. The program may warn, for example of unknown categories.
    """
    if len(table) == 0:
        return np.zeros((0, model.n_outputs))
    return _reshape_rows(_run_predict(model, table, threads), len(table), model.n_outputs)


def split_table_scores(model: Model, table: Any, threads: int = 1) -> dict[str, np.ndarray]:
    """Return the contributions to the scores of `score_table` by name, each with shape (n_samples, n_outputs)."""
    with create_memory_file() as report:
        options = ["--contributions", f"--report={get_path(report)}"]
        numbers = _run_predict(model, table, threads, options, [report.fileno()])
        names = json.loads(Path(get_path(report)).read_bytes())["contributions"]

    # Each row has the scores of all outputs, followed by the contributions to each output.
    n_outputs = model.n_outputs
    rows = _reshape_rows(numbers, len(table), n_outputs * (1 + len(names)))
    contributions = rows[:, n_outputs:].reshape(len(table), n_outputs, len(names))
    return {name: contributions[:, :, i] for i, name in enumerate(names)}


def _run_predict(
    model: Model, table: Any, threads: int, options: Sequence[str] = (), fds: Sequence[int] = ()
) -> np.ndarray:
    """Return the numbers written by ``hogwild predict --binary-scores``. The extra `options` may refer to `fds`."""
    with (
        create_memory_file(model.content) as model_file,
        create_memory_file() as output,
        open_rows([Rows(table)], model.recipe) as data,
    ):
        command = ["predict", f"--model={get_path(model_file)}", f"--output={get_path(output)}", "--binary-scores"]
        command += [f"--threads={threads}", f"--data={data.path}", *data.options, *options]
        run_program(command, [model_file.fileno(), output.fileno(), *data.fds, *fds])
        return np.fromfile(get_path(output), "<f8")


def _reshape_rows(numbers: np.ndarray, n_rows: int, width: int) -> np.ndarray:
    rows = numbers.reshape(-1, width)
    if len(rows) != n_rows:
        raise RuntimeError(f"the program returned {len(rows)} predictions for {n_rows} rows")
    return rows
