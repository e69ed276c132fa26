"""Hands X, y and the sample weights to the program.

The program inherits a descriptor from which it reads them: a dense array in NumPy's format, a sparse matrix as a row
file (docs/reference/formats.md), and a table as a frame file (sgd/input/table/readers/frame_file.hpp). A table to
score is sent as the batches of such a file.
"""

import struct
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import chain, pairwise, starmap
from typing import Any, BinaryIO, NamedTuple

import numpy as np
from scipy import sparse
from sklearn.utils import assert_all_finite

from ._frames import build_table, escape_commas, import_pyarrow, list_parents, make_unique_name, select_columns
from ._npy import stream_npy, write_npy
from ._program import create_input_file, create_memory_file, get_path
from ._recipe import Recipe
from ._tags import TagLists


@dataclass(frozen=True)
class Rows:
    """Validated rows.

    Attributes
    ----------
    X : ndarray, CSR matrix or pyarrow.Table of shape (n_samples, n_features)
        A sparse matrix is float32, finite and in canonical format. An array has any numeric dtype, and the program checks
        its values. A table comes from _frames.to_arrow().
    labels : ndarray of shape (n_samples,), TagLists or None
        Numeric class labels (see ClassEncoding) or regression targets. None if they are not known yet.
    sample_weights : ndarray of shape (n_samples,) or None
        Positive sample weights. None means that all are 1.
    label_name : str
        Name of the label column in a new recipe.
    groups : ndarray of shape (n_samples,) or None
        For a matrix, a number below 2³² for the group of each row.
    group_column : str or None
        For a table, the name of the column that holds the argument `groups`.
    text_column : str or None
        If X was a list of strings, the name of its column. That column is a text, however short the strings are.
    """

    X: Any
    labels: np.ndarray | TagLists | None = None
    sample_weights: np.ndarray | None = None
    label_name: str = "label"
    groups: np.ndarray | None = None
    group_column: str | None = None
    text_column: str | None = None

    @property
    def is_table(self) -> bool:
        """Whether X is a table instead of a matrix."""
        return not isinstance(self.X, np.ndarray) and not sparse.issparse(self.X)


class ProgramInput(NamedTuple):
    """Rows that the program can read."""

    path: str  # the value of --train
    options: list[str]  # additional flags that describe the file
    fds: list[int]  # the descriptors that the program must inherit
    is_table: bool


@contextmanager
def open_rows(
    parts: Iterable[Rows],
    recipe: Recipe | None = None,
    column_kinds: Mapping[str, str] | None = None,
    create_file: Callable[[], BinaryIO] | None = None,
) -> Iterator[ProgramInput]:
    """Make rows readable for the program, for the duration of the block.

    Parameters
    ----------
    parts : iterable of Rows
        At least one part, which may be empty. All parts have the same form. Tables are consumed one at a time.
    recipe : Recipe, default=None
        Recipe that the program will read tables with; the caller passes it in ``--recipe`` or ``--init``.
        None lets the program fit a recipe.
    column_kinds : dict, default=None
        Overrides the inferred column kinds, by column name. Used only if there is no recipe.
    create_file : callable, default=None
        Creates a temporary file for the rows, which can then be read any number of times. With None, they can be read
        only once: a dense array goes through a pipe, and other rows into a file from create_input_file().
    """
    parts = iter(parts)
    first = next(parts)
    matrices = [] if first.is_table else [first, *parts]

    if _are_dense(matrices):
        with _open_arrays(matrices, create_file) as data:
            yield data
        return

    if matrices:
        rows = _concatenate_matrices(matrices)
        options, expected_bytes = [], _ENTRY_BYTES * rows.X.size
    else:
        layout = _follow_recipe(first, recipe) if recipe else _plan_recipe(first, column_kinds or {})
        table = _arrange_columns(first, layout)
        options, expected_bytes = layout.options, table.encoded_bytes

    with create_file() if create_file else create_input_file(expected_bytes) as file:
        if matrices:
            write_row_file(file, rows)
            del rows  # may be a copy, which must not be kept while the program runs
        else:
            _write_frame_file(file, chain([table], (_arrange_columns(part, layout) for part in parts)))
        file.flush()
        yield ProgramInput(get_path(file), options, [file.fileno()], first.is_table)


# ── Matrices ──

_ENTRY_BYTES = 8
_ENTRIES_PER_BLOCK = (1 << 20) // _ENTRY_BYTES  # a block of a row file should have about a megabyte
_ROW_FILE_HEADER = struct.Struct("<8sI4BQ4I")
_ROW_FILE_VERSION = 13
_ROW_FILE_VERSION_WITH_TAGS = 14
_NO_CHECKSUM = bytes(8)


class _RowFileHeader(NamedTuple):
    """The fields of `_ROW_FILE_HEADER`, which docs/reference/formats.md describes."""

    magic: bytes = b"\x89HWD\r\n\x1a\n"
    version: int = _ROW_FILE_VERSION
    has_checksums: bool = False
    is_multilabel: bool = False
    has_sample_weights: bool = False
    has_groups: bool = False
    encoding_id: int = 0
    array_columns: int = 0
    block_count: int = 0
    name_count: int = 0
    name_bytes: int = 0


def _are_dense(parts: list[Rows]) -> bool:
    """Return True if `parts` can go to the program in NumPy's format.

    That format has no groups or tags. A matrix of zeros also needs a row file, which can store an explicit 0.
    """
    if any(sparse.issparse(part.X) or part.groups is not None or isinstance(part.labels, TagLists) for part in parts):
        return False
    # The first row usually decides, which saves a pass over the array.
    return any(part.X[:1].any() or part.X.any() for part in parts)


@contextmanager
def _open_arrays(parts: list[Rows], create_file: Callable[[], BinaryIO] | None) -> Iterator[ProgramInput]:
    """Do the work of open_rows() for dense arrays."""
    with ExitStack() as stack:

        def write_file(arrays: list[np.ndarray], dtype: str = "<f4") -> BinaryIO:
            file = stack.enter_context((create_file or create_memory_file)())
            write_npy(file, arrays, dtype)
            return file

        # The program takes a list of files: X, the labels, and any sample weights.
        matrices = [part.X for part in parts]
        files = [write_file(matrices) if create_file else stack.enter_context(stream_npy(matrices))]
        files.append(write_file([part.labels for part in parts], "<f8"))
        if any(part.sample_weights is not None for part in parts):
            files.append(write_file([_get_sample_weights(part) for part in parts]))

        try:
            yield ProgramInput(",".join(map(get_path, files)), [], [file.fileno() for file in files], False)
        except ValueError:
            # If the program has failed because X is not finite, raise scikit-learn's familiar error instead.
            for X in matrices:
                assert_all_finite(X, input_name="X")
            raise


def _get_sample_weights(rows: Rows) -> np.ndarray:
    return np.ones(rows.X.shape[0], np.float32) if rows.sample_weights is None else rows.sample_weights


def _concatenate_matrices(parts: list[Rows]) -> Rows:
    if len(parts) == 1:
        return parts[0]
    matrices = [part.X for part in parts]
    X = sparse.vstack(matrices, format="csr") if any(map(sparse.issparse, matrices)) else np.concatenate(matrices)
    sample_weights = [_get_sample_weights(part) for part in parts]
    concatenate = TagLists.concatenate if isinstance(parts[0].labels, TagLists) else np.concatenate
    return Rows(X, concatenate([part.labels for part in parts]), np.concatenate(sample_weights))


def write_row_file(file: BinaryIO, rows: Rows) -> None:
    """Write a matrix and its labels as a row file (docs/reference/formats.md)."""
    X = sparse.csr_matrix(rows.X.astype(np.float32, copy=False))
    if X.nnz == 0 and X.shape[0] > 0:  # the program needs at least one entry, even to fit only the intercept
        X = sparse.csr_matrix(([0.0], ([0], [0])), shape=X.shape)

    is_multilabel = isinstance(rows.labels, TagLists)
    labels, extra_rows, extra_labels = rows.labels.split_first() if is_multilabel else (rows.labels, [], [])

    # A block consists of whole rows. The file lists the rows, the entries and the extra labels of each block.
    first_rows = np.searchsorted(X.indptr, np.arange(0, X.nnz, _ENTRIES_PER_BLOCK))
    bounds = np.union1d(first_rows, [0, X.shape[0]]).tolist()
    extra_bounds = np.searchsorted(extra_rows, bounds)
    block_sizes = np.diff([bounds, X.indptr[bounds], extra_bounds]).T

    header = _RowFileHeader(
        version=_ROW_FILE_VERSION_WITH_TAGS if is_multilabel else _ROW_FILE_VERSION,
        is_multilabel=is_multilabel,
        has_sample_weights=rows.sample_weights is not None and bool(np.any(rows.sample_weights != 1)),
        has_groups=rows.groups is not None,
        block_count=len(block_sizes),
    )
    file.write(_ROW_FILE_HEADER.pack(*header) + np.array(block_sizes, "<u4").tobytes() + _NO_CHECKSUM)

    def write_array(array: np.ndarray, dtype: str) -> None:
        file.write(np.ascontiguousarray(array, dtype).data)

    for (first, end), extras in zip(pairwise(bounds), starmap(slice, pairwise(extra_bounds))):
        row_lengths = np.diff(X.indptr[first : end + 1])
        entries = slice(X.indptr[first], X.indptr[end])
        write_array(row_lengths, "<u4")
        write_array(X.indices[entries], "<u4")
        write_array(X.data[entries], "<f4")
        write_array(labels[first:end], "<f8")
        if header.has_sample_weights:
            write_array(rows.sample_weights[first:end], "<f4")
        if header.has_groups:
            write_array(rows.groups[first:end], "<u4")
        if is_multilabel:
            file.write(np.rec.fromarrays([extra_rows[extras] - first, extra_labels[extras]], "<u4,<f4").tobytes())
        file.write(_NO_CHECKSUM)
    file.flush()


def read_hashed_names(row_file: bytes) -> dict[int, str]:
    """Return the names of the hashed features in a row file, by zero-based feature."""
    header = _RowFileHeader(*_ROW_FILE_HEADER.unpack_from(row_file))
    features_start = _ROW_FILE_HEADER.size + 12 * header.block_count  # three 32-bit sizes per block
    names_start = features_start + 8 * header.name_count  # a 32-bit feature and a 32-bit column per name

    features = np.frombuffer(row_file, "<u4", header.name_count, features_start).tolist()
    names = row_file[names_start : names_start + header.name_bytes].decode(errors="replace").split("\0")
    return dict(zip(features, names))


# ── Tables ──

_FRAME_FILE_MAGIC = b"\x89HWT\r\n\x1a\n"
_BATCH_BYTES = 1 << 20
_MIN_BATCH_ROWS, _MAX_BATCH_ROWS = 256, 1 << 17


class _Layout(NamedTuple):
    """The columns of a frame file: the columns of X with their kinds if known, any sample weights, and the label."""

    label: str
    kinds: dict[str, str | None]
    weight_column: str | None
    options: list[str]
    is_label_first: bool = False


class _SizedTable(NamedTuple):
    """A ``pyarrow.Table`` and its estimated size in a frame file."""

    table: Any
    encoded_bytes: int


def _plan_recipe(rows: Rows, column_kinds: Mapping[str, str]) -> _Layout:
    """Return the layout from which the program fits a new recipe."""
    from ._arrow import is_nested

    def is_in_ignored_struct(field: Any) -> bool:
        return is_nested(field) and "ignored" in map(column_kinds.get, list_parents(field.name))

    if rows.text_column:
        column_kinds = {rows.text_column: "text", **column_kinds}
    names = [field.name for field in rows.X.schema if field.name in column_kinds or not is_in_ignored_struct(field)]
    kinds = {name: "group" if name == rows.group_column else column_kinds.get(name) for name in names}
    label = make_unique_name(rows.label_name, list(kinds))
    weight_column = None if rows.sample_weights is None else make_unique_name("sample_weight", [*kinds, label])

    declared = kinds | ({weight_column: "weight"} if weight_column else {})
    options = [f"--columns={escape_commas(name)}={kind}" for name, kind in declared.items() if kind]
    return _Layout(label, kinds, weight_column, ["--from=csv", f"--label={label}", *options])


def _list_predictors(recipe: Recipe) -> dict[str, str]:
    """Return the kind of each column that prediction reads."""
    if recipe.is_for_text:
        return {"text": "text"}
    return {column.name: column.kind for column in recipe.input_columns if column.kind != "ignored"}


def _follow_recipe(rows: Rows, recipe: Recipe) -> _Layout:
    """Return the layout that `recipe` expects."""
    if recipe.is_for_text:
        if rows.sample_weights is not None:
            raise ValueError("a model that was trained on lines of text does not support sample_weight")
        return _Layout(
            label="label", kinds={"text": "text"}, weight_column=None, options=["--from=text"], is_label_first=True
        )

    assert rows.sample_weights is None or recipe.weight_column, "the program would ignore the sample weights"
    kinds: dict[str, str | None] = dict(_list_predictors(recipe))
    kinds |= {column.name: None for column in recipe.update_columns if column.name in rows.X.column_names}
    weight_column = None if rows.sample_weights is None else recipe.weight_column
    label = recipe.label or make_unique_name("label", [column.name for column in recipe.columns])
    return _Layout(label, kinds, weight_column, ["--from=csv", f"--decimal={',' if recipe.has_decimal_comma else '.'}"])


def _has_infinity(column: Any) -> bool:
    from pyarrow import types

    is_floating = types.is_floating(column.type)
    return is_floating and any(np.isinf(chunk.to_numpy(zero_copy_only=False)).any() for chunk in column.chunks)


def _validate_column(name: str, kind: str | None, column: Any) -> None:
    """Raise an error if the program cannot read this column of X."""
    from ._arrow import find_writer_type

    if getattr(column.type, "vendor_name", None) == "Python":  # see _frames._convert_objects()
        raise TypeError(
            f"column {name!r} has objects of the types {column.type.type_name}; "
            "expected all scalars, all lists or dense arrays, or all dicts"
        )
    if find_writer_type(column.type) is None:
        raise TypeError(
            f"column {name!r} has the type {column.type}; "
            "expected numbers, booleans, categories, strings, dates, lists or structs"
        )
    if kind != "categorical" and _has_infinity(column):
        raise ValueError(f"column {name!r} of X contains infinity; replace it with a number or with NaN")


def _to_label_column(labels: np.ndarray | TagLists) -> Any:
    pyarrow = import_pyarrow()
    if isinstance(labels, TagLists):
        return pyarrow.LargeListArray.from_arrays(labels.starts, labels.values)
    return pyarrow.array(labels)


def _arrange_columns(rows: Rows, layout: _Layout) -> _SizedTable:
    """Return the table that `layout` describes. Raise an error if the program cannot read a column of X."""
    pyarrow = import_pyarrow()
    from ._arrow import estimate_encoded_bytes, find_writer_type, is_nested

    X = select_columns(rows.X, list(layout.kinds))
    fields = {field.name: field for field in X.schema}
    absent = pyarrow.nulls(len(rows.X))
    columns = {}
    for (name, kind), column in zip(layout.kinds.items(), X.columns):
        # The program leaves out a nested field that nobody has named, so its values must not cause an error.
        may_be_unused = kind == "ignored" or (kind is None and is_nested(fields[name]))
        if not may_be_unused:
            _validate_column(name, kind, column)
        columns[name] = absent if kind == "ignored" or find_writer_type(column.type) is None else column

    if layout.weight_column:
        columns[layout.weight_column] = pyarrow.array(rows.sample_weights)
    label = {layout.label: absent if rows.labels is None else _to_label_column(rows.labels)}
    table = pyarrow.table(label | columns if layout.is_label_first else columns | label)
    table = build_table((fields.get(field.name, field) for field in table.schema), table.columns)
    return _SizedTable(table, estimate_encoded_bytes(table))


def _choose_batch_rows(n_rows: int, encoded_bytes: int) -> int:
    return min(max(_BATCH_BYTES * n_rows // max(1, encoded_bytes), _MIN_BATCH_ROWS), _MAX_BATCH_ROWS)


def _encode_batches(table: Any, batch_rows: int) -> Iterator[list]:
    """Yield the parts of each batch of `table`, which has at most `batch_rows` rows."""
    from ._arrow import Field, encode_batch, find_writer_type

    fields = [Field.create(field, find_writer_type(field.type)) for field in table.schema]
    for first in range(0, len(table), batch_rows):
        for batch in table.slice(first, batch_rows).combine_chunks().to_batches():
            yield encode_batch(len(batch), fields, batch.columns)


def _write_frame_file(file: BinaryIO, parts: Iterable[_SizedTable]) -> None:
    """Write the tables `parts` as one frame file."""
    file.write(_FRAME_FILE_MAGIC)
    for table, encoded_bytes in parts:
        for encoded in _encode_batches(table, _choose_batch_rows(len(table), encoded_bytes)):
            file.write(struct.pack("<Q", sum(map(len, encoded))))
            file.writelines(encoded)


class TableToScore:
    """The columns of a ``pyarrow.Table`` that a recipe predicts from. Raises an error if the program cannot read one."""

    def __init__(self, table: Any, recipe: Recipe, max_batch_rows: int) -> None:
        from ._arrow import estimate_encoded_bytes

        self._kinds = _list_predictors(recipe)
        self._table = select_columns(table, list(self._kinds))
        for (name, kind), column in zip(self._kinds.items(), self._table.columns):
            _validate_column(name, kind, column)
        if recipe.is_for_text:  # The program expects the label in the first column.
            self._table = self._table.add_column(0, "label", import_pyarrow().nulls(len(table)))

        encoded_bytes = estimate_encoded_bytes(self._table) if len(table) > _MIN_BATCH_ROWS else 0
        # Most dictionaries are sent as they are, and each batch costs time in Python, so allow larger batches of them.
        encoded_bytes = max(encoded_bytes // 4, min(encoded_bytes, self._table.get_total_buffer_size()))
        self._batch_rows = min(_choose_batch_rows(len(table), encoded_bytes), max_batch_rows)

    def encode(self) -> Iterator[list]:
        """Yield the parts of each batch."""
        return _encode_batches(self._table, self._batch_rows)

    def encode_dates(self) -> Iterator[list]:
        """Yield batches of only the dates that are strings, because their order of day and month spans all batches."""
        from ._arrow import WriterType, find_writer_type

        if len(self._table) <= self._batch_rows:
            return
        dates = [name for name, kind in self._kinds.items() if kind == "date"]
        if strings := [name for name in dates if find_writer_type(self._table[name].type) != WriterType.TIME]:
            yield from _encode_batches(self._table.select(strings), _MAX_BATCH_ROWS)
