"""Hands X, y and the sample weights to the program.

The rows go into a file in memory, which the program inherits: a matrix in the CSR format (docs/formats.md), and a
table as CSV.
"""

import struct
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any, BinaryIO, NamedTuple

import numpy as np
from scipy import sparse

from ._frames import import_pyarrow, make_unique_name, select_columns
from ._program import create_memory_file, get_path
from ._recipe import Recipe

# Matrices up to this total weight go through canonicalize_rows().
_MAX_CANONICAL_ROWS = 10_000


@dataclass(frozen=True)
class Rows:
    """Validated rows.

    Attributes
    ----------
    X : ndarray, CSR matrix or pyarrow.Table of shape (n_samples, n_features)
        A matrix has finite values, and is in canonical format if it is sparse. A table comes from _frames.to_arrow().
    labels : ndarray of shape (n_samples,) or None
        Numeric class labels (see ClassEncoding) or regression targets. None for prediction.
    weights : ndarray of shape (n_samples,) or None
        Positive sample weights. None means that all are 1.
    label_name : str
        Name of the label column in a new recipe.
    """

    X: Any
    labels: np.ndarray | None = None
    weights: np.ndarray | None = None
    label_name: str = "label"

    @property
    def is_table(self) -> bool:
        """Whether X is a table instead of a matrix."""
        return not isinstance(self.X, np.ndarray) and not sparse.issparse(self.X)

    @property
    def total_weight(self) -> float:
        """The sum of the sample weights."""
        return float(self.X.shape[0] if self.weights is None else self.weights.sum())


class ProgramInput(NamedTuple):
    """Rows that the program can read."""

    path: str  # the value of --train or --data
    options: list[str]  # further flags that describe the file
    fds: list[int]  # the descriptors that the program must inherit
    is_table: bool


@contextmanager
def open_rows(
    parts: Iterable[Rows],
    recipe: Recipe | None = None,
    column_kinds: Mapping[str, str] | None = None,
    threads: int = 1,
    create_file: Callable[[], BinaryIO] = create_memory_file,
) -> Iterator[ProgramInput]:
    """Make rows readable for the program, for the duration of the block.

    Parameters
    ----------
    parts : iterable of Rows
        At least one part, which may be empty. All parts have the same form. Tables are consumed one at a time.
    recipe : Recipe, default=None
        Recipe that the program will read tables with; the caller passes it in ``--recipe``, ``--init`` or ``--model``.
        None lets the program fit a recipe, with the kinds of columns that the types of the first part imply.
    column_kinds : dict, default=None
        Kinds that override those of the types, by column name. Used only without a recipe.
    threads : int, default=1
        Number of threads that format tables.
    create_file : callable, default=create_memory_file
        Creates the temporary file for the rows.
    """
    parts = iter(parts)
    first = next(parts)
    with create_file() as file:
        if not first.is_table:
            options = []
            write_csr(file, _concatenate_matrices([first, *parts]))
        elif recipe and recipe.is_for_text:
            options = _write_texts(file, chain([first], parts))
        else:
            layout = _follow_recipe(first, recipe) if recipe else _plan_recipe(first, column_kinds or {})
            options = _write_tables(file, chain([first], parts), layout, threads)
        file.flush()
        yield ProgramInput(get_path(file), options, [file.fileno()], first.is_table)


# ── Matrices ──


def _concatenate_matrices(parts: list[Rows]) -> Rows:
    if len(parts) == 1:
        return parts[0]
    matrices = [part.X for part in parts]
    X = sparse.vstack(matrices, format="csr") if any(map(sparse.issparse, matrices)) else np.concatenate(matrices)
    weights = [np.ones(part.X.shape[0]) if part.weights is None else part.weights for part in parts]
    return Rows(X, np.concatenate([part.labels for part in parts]), np.concatenate(weights))


def write_csr(file: BinaryIO, rows: Rows) -> None:
    """Write a matrix and its labels in the CSR format. Arrays that have the format's dtype are not copied."""
    X = sparse.csr_matrix(rows.X)
    if X.nnz == 0 and X.shape[0] > 0:  # the program needs at least one entry, even to fit only the intercept
        X = sparse.csr_matrix(([0.0], ([0], [0])), shape=X.shape)
    has_weights = rows.weights is not None and bool(np.any(rows.weights != 1))
    file.write(b"\x89HWR\r\n\x1a\n" + struct.pack("<3Q", X.shape[0], X.nnz, has_weights))
    for array, dtype in (
        (X.indptr, "<u8"),
        (X.indices, "<u4"),
        (X.data, "<f4"),
        (rows.labels, "<f4"),
        (rows.weights if has_weights else [], "<f4"),
    ):
        file.write(np.ascontiguousarray(array, dtype).data)


def _hash_uint64(bits: np.ndarray) -> np.ndarray:
    """Hash each element of a uint64 array with the SplitMix64 finalizer."""
    for shift, factor in (30, 0xBF58476D1CE4E5B9), (27, 0x94D049BB133111EB), (31, 1):
        bits = (bits ^ bits >> np.uint64(shift)) * np.uint64(factor)
    return bits


def _hash_rows(X: Any) -> np.ndarray:
    """Return the sum of the hashes of each row's nonzero entries, which is the same for dense and sparse float32 rows."""
    columns, values = (X.indices, X.data) if sparse.issparse(X) else (np.arange(X.shape[1]), X)
    entries = _hash_uint64((columns.astype(np.uint64) + np.uint64(1)) << np.uint64(32) | values.view(np.uint32))
    entries *= values != 0
    if sparse.issparse(X):
        return np.diff(np.append(np.uint64(0), entries.cumsum())[X.indptr])
    return entries.sum(axis=1)


def canonicalize_rows(rows: Rows) -> Rows:
    """Repeat each row of a small matrix as often as its integer weight, and sort the rows by a hash of their contents.

    The model then does not depend on the order of the rows, and a weight of k gives the same model as k copies of a
    row. scikit-learn's estimator checks test this equivalence. Other rows are returned unchanged.
    """
    has_fractions = rows.weights is not None and np.any(rows.weights % 1 != 0)
    if rows.is_table or rows.labels is None or rows.total_weight > _MAX_CANONICAL_ROWS or has_fractions:
        return rows
    label_bits = rows.labels.astype(np.float32).view(np.uint32).astype(np.uint64)
    order = (_hash_rows(rows.X) + _hash_uint64(label_bits)).argsort()
    if rows.weights is not None:
        order = order.repeat(rows.weights[order].astype(int))
    return replace(rows, X=rows.X[order], labels=rows.labels[order], weights=None)


# ── Tables ──


class _Layout(NamedTuple):
    """The columns of a CSV file: those of X with their kinds, then the sample weights, if any, and the label."""

    kinds: dict[str, str | None]
    weight: str | None
    label: str
    has_decimal_comma: bool
    options: list[str]


def _import_csv() -> Any:
    import_pyarrow()
    from . import _csv

    return _csv


def _plan_recipe(rows: Rows, column_kinds: Mapping[str, str]) -> _Layout:
    """Return the layout from which the program fits a new recipe."""
    kinds = _import_csv().choose_kinds(rows.X, column_kinds)
    label = make_unique_name(rows.label_name, list(kinds))
    weight = None if rows.weights is None else make_unique_name("sample_weight", [*kinds, label])
    declared = kinds | ({weight: "weight"} if weight else {})
    options = [f"--label={label}", *(f"--columns={name}={kind}" for name, kind in declared.items() if kind)]
    return _Layout(kinds, weight, label, False, options)


def _follow_recipe(rows: Rows, recipe: Recipe) -> _Layout:
    """Return the layout that `recipe` expects."""
    assert rows.weights is None or recipe.weight_column, "the program would ignore the sample weights"
    kinds: dict[str, str | None] = {c.name: c.kind for c in recipe.input_columns if c.kind != "ignored"}
    weight = None if rows.weights is None else recipe.weight_column
    label = recipe.label or make_unique_name("label", [column.name for column in recipe.columns])
    return _Layout(kinds, weight, label, recipe.has_decimal_comma, [])


def _write_tables(file: BinaryIO, parts: Iterable[Rows], layout: _Layout, threads: int) -> list[str]:
    """Write `parts` as one CSV file, and return the flags that describe it."""
    csv, pyarrow = _import_csv(), import_pyarrow()
    # Rows to predict have a label column too, which is empty. Otherwise the program would skip a row that equals the
    # header, and could guess another delimiter for a single column.
    kinds = layout.kinds | ({layout.weight: "weight"} if layout.weight else {}) | {layout.label: "numeric"}
    csv.write_header(file, list(kinds))
    for rows in parts:
        columns = select_columns(rows.X, list(layout.kinds)).columns
        if layout.weight:
            columns.append(pyarrow.array(rows.weights))
        columns.append(pyarrow.nulls(len(rows.X)) if rows.labels is None else pyarrow.array(rows.labels))
        csv.write_records(file, pyarrow.table(columns, names=list(kinds)), kinds, layout.has_decimal_comma, threads)
    return [*csv.SYNTAX_OPTIONS, f"--decimal={',' if layout.has_decimal_comma else '.'}", *layout.options]


def _write_texts(file: BinaryIO, parts: Iterable[Rows]) -> list[str]:
    """Write the only column of `parts` as lines of text, and return the flags that describe the file."""
    for rows in parts:
        if rows.weights is not None:
            raise ValueError("a model that was trained on lines of text does not support sample_weight")
        labels = [""] * len(rows.X) if rows.labels is None else list(map(str, rows.labels))
        _import_csv().write_texts(file, rows.X.column(0), labels)
    return ["--from=text"]
