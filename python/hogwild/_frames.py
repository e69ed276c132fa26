"""Gives pandas, Polars and Arrow tables one interface.

A frame is a pandas DataFrame or an Arrow table; other tables are converted to Arrow. Matrices work without pyarrow,
so this module imports it on demand. In the tables that it returns, the field `b` of a struct `a` is the column `a.b`.
"""

import sys
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Any

import numpy as np
from scipy import sparse

from ._extras import import_optional
from ._spelling import find_spellings

type Frame = Any

# The characters that the program trims from each field of a table.
_PADDING = " \t\u00a0\u202f"
_MAX_DENSIFIED_VALUES = 10**8


def import_pyarrow() -> Any:
    """Import pyarrow, or raise an ImportError that names the extra."""
    return import_optional("pyarrow", "dataframe", "passing a table or missing values as X")


def _is_pandas(X: object) -> bool:
    return "pandas" in sys.modules and isinstance(X, sys.modules["pandas"].DataFrame)


def is_table(X: object) -> bool:
    """Return True for a pandas DataFrame, and for any table that Arrow can import, such as a Polars DataFrame."""
    kind = type(X)
    has_columns = hasattr(kind, "columns") or hasattr(kind, "schema")
    return _is_pandas(X) or (has_columns and hasattr(kind, "__arrow_c_stream__"))


def is_list_of_strings(X: Any) -> bool:
    """Return True for a list, a tuple, a Series or a vector whose first value that is not missing is a string."""
    is_arrow_array = hasattr(X, "to_pylist") and hasattr(X, "null_count")
    if not (isinstance(X, list | tuple) or is_arrow_array or len(getattr(X, "shape", ())) == 1) or sparse.issparse(X):
        return False
    if is_arrow_array:
        return "string" in str(X.type) and X.type.num_fields == 0
    return isinstance(next((value for value in X if not _is_missing(value)), "" if len(X) else None), str)


def strings_to_arrow(strings: Any, name: str) -> Any:
    """Convert values that satisfy is_list_of_strings() to a ``pyarrow.Table`` with the one column `name`."""
    pyarrow = import_pyarrow()
    if "pandas" in sys.modules and isinstance(strings, sys.modules["pandas"].Series | sys.modules["pandas"].Index):
        column = _convert_series(sys.modules["pandas"].Series(strings))
    elif hasattr(strings, "__arrow_c_stream__") or hasattr(strings, "__arrow_c_array__"):
        column = strings if isinstance(strings, pyarrow.Array) else pyarrow.chunked_array(strings)
    else:
        column = convert_values(strings.tolist() if hasattr(strings, "tolist") else list(strings))
    return to_arrow(pyarrow.table([column], [name]))


def as_frame(table: Any) -> Frame:
    """Return `table` as a frame, without copying its values."""
    return table if _is_pandas(table) else import_pyarrow().table(table)


def get_labels(frame: Frame) -> list:
    """Return the column labels of `frame`. In pandas, labels may have any type."""
    return list(frame.columns if _is_pandas(frame) else frame.column_names)


def to_name(label: object) -> str:
    """Return the name under which the program knows the column `label`."""
    return str(label).strip(_PADDING) or "(unnamed)"


def escape_commas(value: str) -> str:
    """Escape the value of a flag that takes a list."""
    return value.replace(",", "\\,")


def get_names(frame: Frame) -> list[str]:
    """Return the names under which the program knows the columns of `frame`. Raise ValueError if one is repeated."""
    return _to_names(get_labels(frame))


def _to_names(labels: Iterable[object]) -> list[str]:
    names = [to_name(label) for label in labels]
    if len(set(names)) < len(names):
        repeated = next(name for name, count in Counter(names).items() if count > 1)
        raise ValueError(f"X has several columns named {repeated!r}; give each column its own name")
    return names


def make_unique_name(name: str, taken: Sequence[str]) -> str:
    """Append underscores to `name` until it differs from all names in `taken`."""
    while name in taken:
        name += "_"
    return name


def _find_positions(names: Sequence[str], present: Sequence[str]) -> list[int]:
    """Return the position of each of `names` among the `present` columns. Raise ValueError if some are missing."""
    positions = {name: position for position, name in enumerate(present)}
    if missing := [name for name in names if name not in positions]:
        raise ValueError(f"X is missing columns that the model was trained with: {', '.join(map(repr, missing[:20]))}")
    return [positions[name] for name in names]


def select_columns(frame: Frame, names: Sequence[str]) -> Frame:
    """Return the columns `names` of `frame`, in that order. Raise ValueError if some are missing."""
    present = get_names(frame)
    if present == list(names):
        return frame
    selected = _find_positions(names, present)
    return frame.iloc[:, selected] if _is_pandas(frame) else frame.select(selected)


def list_parents(name: str) -> list[str]:
    """Return the names of the structs that may hold the column `name`, such as "a" and "a.b" for "a.b.c"."""
    return [name[:position] for position, character in enumerate(name) if character == "."]


def find_sources(names: Iterable[str], present: Iterable[str]) -> list[str]:
    """Replace each of `names` by the `present` columns that have that name or may hold it as a field, if any do."""
    available, sources = set(present), []
    for name in names:
        sources += [source for source in (name, *list_parents(name)) if source in available] or [name]
    return list(dict.fromkeys(sources))


@lru_cache(maxsize=32)
def _locate_sources(
    labels: tuple[str, ...], names: tuple[str, ...], optional: tuple[str, ...], known: tuple[str, ...]
) -> tuple[list[int], list[str]]:
    """Return the positions among `labels`, and the known spellings, of the columns that extract_columns() reads."""
    present = _to_names(labels)
    spellings = find_spellings(present, known)
    present = [spellings.get(name, name) for name in present]

    optional_sources = [source for source in find_sources(optional, present) if source in present]
    sources = find_sources([*names, *optional_sources], present)
    return _find_positions(sources, present), sources


def extract_columns(frame: Frame, names: Sequence[str], optional: Sequence[str], known: Sequence[str]) -> Any:
    """Return a ``pyarrow.Table`` with the columns or nested fields `names`, plus any in `optional` that exist.

    The columns of `frame` may be other spellings of the `known` names; see find_spellings(). A field that is absent
    from its struct is filled with missing values, like an absent key in JSON. Any other absent column raises a
    ValueError.
    """
    labels = tuple(map(str, get_labels(frame)))
    table = _convert_columns(frame, *_locate_sources(labels, tuple(names), tuple(optional), tuple(known)))
    if table.column_names == list(names):
        return table

    found = set(table.column_names)
    for name in names:
        # A parent that is still a column, and has values, is not a struct.
        parents = (table[parent] for parent in list_parents(name) if parent in found)
        if name not in found and all(parent.null_count == len(frame) for parent in parents):
            table = table.append_column(name, import_pyarrow().nulls(len(frame)))
    return select_columns(table, [*names, *(name for name in optional if name in found)])


def build_table(fields: Iterable[Any], columns: Sequence[Any]) -> Any:
    """Return a ``pyarrow.Table`` of `columns`. The Arrow `fields` provide their names and metadata."""
    pyarrow = import_pyarrow()
    typed = (pyarrow.field(f.name, column.type, metadata=f.metadata) for f, column in zip(fields, columns, strict=True))
    return pyarrow.table(list(columns), schema=pyarrow.schema(typed))


def name_positions(n_columns: int) -> list[str]:
    """Return the names of the columns of a matrix."""
    return [f"x{position}" for position in range(n_columns)]


def has_missing_values(X: Any) -> bool:
    """Return True if the array or sparse matrix X has a NaN. The program accepts missing values only in a table."""
    values = X.data if sparse.issparse(X) else X
    # min() propagates NaN, and needs no temporary array.
    return values.dtype.kind == "f" and bool(np.isnan(values.min(initial=0)))


def reject_missing_values(X: Any) -> None:
    """Raise ValueError if X, which is for a model of a matrix, has a NaN."""
    if has_missing_values(X):
        raise ValueError(
            "X contains NaN, but the model was trained on a matrix without missing values; "
            "fill them in, or train on a DataFrame"
        )


def is_sparse_frame(X: object) -> bool:
    """Return True for a pandas DataFrame that only wraps a sparse matrix."""
    return _is_pandas(X) and {getattr(type_, "fill_value", None) for type_ in X.dtypes} == {0}


def to_arrow(table: Any) -> Any:
    """Convert a table to a flat ``pyarrow.Table`` with the program's column names. A pandas index is dropped."""
    frame = as_frame(table)
    names = get_names(frame)
    return _convert_columns(frame, range(len(names)), names)


def _convert_columns(frame: Frame, positions: Sequence[int], names: list[str]) -> Any:
    """Do the work of to_arrow() for the columns at `positions`, which get the `names`."""
    if not _is_pandas(frame):
        table = frame.select(positions).rename_columns(names)
    elif len(positions) == len(frame.columns):  # items() is the fastest way to get all columns.
        columns = [series for _, series in frame.items()]
        table = import_pyarrow().Table.from_arrays([_convert_series(columns[i]) for i in positions], names)
    else:
        table = import_pyarrow().Table.from_arrays([_convert_series(frame.iloc[:, i]) for i in positions], names)

    types = " ".join(map(str, table.schema.types))
    table = _flatten(table) if "struct<" in types else table
    has_several_dictionaries = "dictionary<" in types and any(column.num_chunks > 1 for column in table.columns)
    return _cast_to_selectable_types(table) if "_view" in types or has_several_dictionaries else table


def _flatten(table: Any) -> Any:
    """Replace the structs of a ``pyarrow.Table`` by their fields. Raise ValueError if two names collide."""
    from ._arrow import flatten_arrays, flatten_schema

    flat = build_table(flatten_schema(table.schema), list(flatten_arrays(table.columns)))
    return flat.rename_columns(get_names(flat))


def _cast_to_selectable_types(table: Any) -> Any:
    """Cast the types of which pyarrow cannot select or join rows.

    These are the view types, in which Polars keeps its strings, and categories with small indices. Each chunk, such
    as a Parquet file, has its own dictionary, and their union may need larger indices.
    """
    schema = import_pyarrow().schema(map(_make_selectable, table.schema))
    return table if schema == table.schema else table.cast(schema)


def _make_selectable(field: Any) -> Any:
    """Return the Arrow `field` without view types, and with indices of at least 32 bits, at any depth."""
    pyarrow = import_pyarrow()
    types, type_ = pyarrow.types, field.type
    if types.is_string_view(type_):
        return field.with_type(pyarrow.large_string())
    if types.is_binary_view(type_):
        return field.with_type(pyarrow.large_binary())
    if types.is_dictionary(type_):
        values = _make_selectable(field.with_type(type_.value_type))
        indices = pyarrow.int32() if type_.index_type.bit_width < 32 else type_.index_type
        return field.with_type(pyarrow.dictionary(indices, values.type, type_.ordered))

    if types.is_list(type_):
        return field.with_type(pyarrow.list_(_make_selectable(type_.value_field)))
    if types.is_large_list(type_):
        return field.with_type(pyarrow.large_list(_make_selectable(type_.value_field)))
    if types.is_fixed_size_list(type_):
        return field.with_type(pyarrow.list_(_make_selectable(type_.value_field), type_.list_size))
    if types.is_struct(type_):
        return field.with_type(pyarrow.struct(map(_make_selectable, type_)))
    return field


def array_to_arrow(X: Any, names: Sequence[str]) -> Any:
    """Convert a matrix, or a list of rows, to a ``pyarrow.Table`` with the columns `names`."""
    if sparse.issparse(X) and X.shape[0] * X.shape[1] > _MAX_DENSIFIED_VALUES:
        raise ValueError(
            f"a sparse X of shape {X.shape} is too large for a model with missing values or curves; "
            "fill in the missing values, and use splines=False and auto_features=False"
        )

    values = X.toarray() if sparse.issparse(X) else np.asarray(X, dtype=None if hasattr(X, "dtype") else object)
    if values.ndim != 2 or values.shape[1] != len(names):
        raise ValueError(f"X has the shape {values.shape}, but the model was trained on {len(names)} columns")

    pyarrow = import_pyarrow()
    from ._arrow import MATRIX_KEY

    fields = (pyarrow.field(name, pyarrow.null(), metadata={MATRIX_KEY: b""}) for name in names)
    return build_table(fields, [convert_values(column) for column in values.T])


def _convert_series(series: Any) -> Any:
    """Convert a pandas Series to an Arrow array, also if Arrow has no counterpart of its dtype."""
    pandas, pyarrow = sys.modules["pandas"], import_pyarrow()
    if isinstance(series.dtype, pandas.IntervalDtype):
        series = series.astype("category")
    if isinstance(series.dtype, pandas.CategoricalDtype):
        categories, codes = series.cat.categories.to_series(), series.cat.codes.to_numpy()
        if isinstance(categories.dtype, pandas.IntervalDtype | pandas.PeriodDtype):
            categories = categories.astype(object).map(str).astype("string")
        dictionary = pyarrow.chunked_array([_convert_series(categories)]).combine_chunks()
        # pandas gives a missing value the code -1.
        indices = pyarrow.array(codes, mask=codes < 0 if codes.min(initial=0) < 0 else None)
        return pyarrow.DictionaryArray.from_arrays(indices, dictionary, safe=False)

    if isinstance(series.dtype, pandas.PeriodDtype):
        series = series.dt.to_timestamp()
    if isinstance(series.dtype, pandas.SparseDtype):
        series = series.sparse.to_dense()

    # pyarrow converts the array of a Series faster than the Series, except that it needs the Series for a time zone.
    if isinstance(series.dtype, np.dtype):
        return convert_values(series.values)
    return convert_values(series.array if hasattr(series.array, "__arrow_array__") else series)


def convert_values(values: Any) -> Any:
    """Convert a list, array or Series to Arrow. NaN and None are missing. Mixed single values become strings."""
    pyarrow = import_pyarrow()
    has_objects = isinstance(values, list) or values.dtype == object
    # pyarrow could convert dicts and sets too, but the order of their fields and elements would be arbitrary.
    first = next((value for value in values if not _is_missing(value)), None) if has_objects else None
    if not isinstance(first, Mapping | set):
        with suppress(pyarrow.ArrowInvalid, pyarrow.ArrowTypeError, OverflowError, UnicodeError):
            return pyarrow.array(values, from_pandas=True)
    return _convert_objects([None if _is_missing(value) else value for value in values])


def _is_missing(value: object) -> bool:
    if isinstance(value, float | np.floating):
        return bool(value != value)
    pandas = sys.modules.get("pandas")
    return value is None or (pandas is not None and (value is pandas.NA or value is pandas.NaT))


def _is_list(value: object) -> bool:
    """Return True for a list, a tuple, a set, and a dense array of any library."""
    return isinstance(value, list | tuple | set) or (getattr(value, "ndim", 0) > 0 and hasattr(value, "tolist"))


def _is_single_value(value: object) -> bool:
    is_spark_vector = hasattr(value, "toArray")
    return not (isinstance(value, Mapping) or _is_list(value) or sparse.issparse(value) or is_spark_vector)


def _convert_objects(values: list) -> Any:
    """Convert objects of any types, with None for a missing one, to an Arrow array."""
    pyarrow = import_pyarrow()
    present = [value for value in values if value is not None]
    # pyarrow infers signed integers, and so has rejected those from 2**63 on.
    if present and all(type(value) is int and 0 <= value < 2**64 for value in present):
        return pyarrow.array(values, pyarrow.uint64())
    if all(map(_is_single_value, present)):
        return pyarrow.array(map(_format_object, values), pyarrow.large_string())
    if all(isinstance(value, Mapping) for value in present):
        return _convert_dicts([value or {} for value in values])
    if all(map(_is_list, present)):
        return _convert_lists(values)

    # These objects would be misread as strings, but it is too early to raise an error, because the column may be
    # ignored. Instead, give the column a type that the program cannot read and that names the objects' classes.
    classes = ", ".join(sorted({type(value).__name__ for value in present}))
    placeholders = pyarrow.array(np.zeros(len(values), bool))
    return pyarrow.opaque(placeholders.type, classes, "Python").wrap_array(placeholders)


def _convert_dicts(dicts: list[Mapping]) -> Any:
    """Convert `dicts` to structs, with the fields in the order of their first appearance."""
    pyarrow = import_pyarrow()
    keys = dict.fromkeys(key for row in dicts for key in row)
    if not keys:
        return pyarrow.nulls(len(dicts))
    fields = [convert_values([row.get(key) for row in dicts]) for key in keys]
    return pyarrow.table(fields, list(map(str, keys))).to_struct_array()


def _convert_lists(values: list) -> Any:
    """Convert lists whose elements differ in type, such as arrays of float32 and of float64."""
    pyarrow = import_pyarrow()

    def to_builtin(value: Any) -> Any:
        if isinstance(value, set):  # Its numbers have no positions, so they must not look like an embedding.
            return sorted(map(str, value))
        return value.tolist() if hasattr(value, "tolist") else value

    lists = [None if value is None else list(map(to_builtin, to_builtin(value))) for value in values]
    with suppress(pyarrow.ArrowInvalid, pyarrow.ArrowTypeError, OverflowError, UnicodeError):
        return pyarrow.array(lists, from_pandas=True)
    return pyarrow.array([row and list(map(_format_object, row)) for row in lists])


def _format_object(value: object) -> str | None:
    """Format one object from a mixed column in the same way as in a column that contains only its type."""
    if _is_missing(value):
        return None
    if isinstance(value, float | np.floating):
        return str(value).removesuffix(".0")
    # A lone surrogate becomes U+FFFD, as in JSON Lines.
    return str(value).encode("utf-16", "surrogatepass").decode("utf-16", "replace")
