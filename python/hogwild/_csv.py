"""Writes Arrow tables as CSV for the program, and derives the kinds of their columns from their types.

Kinds travel as ``--columns`` when a recipe is fitted, and in the recipe afterwards. Time zones and durations are written
with each value, so that the program checks them as it does in any other file.
The program contains this module, to read Parquet. So it may import only pyarrow, and not the rest of the package.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import lru_cache
from random import Random
from typing import BinaryIO
from uuid import UUID

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.csv
from pyarrow import types

# The syntax of the files. Declaring it keeps the program from guessing.
SYNTAX_OPTIONS = ("--from=csv", "--delimiter=,", "--quoting=standard", "--header=true")

_VALUES_PER_BATCH = 1_000_000
_MAX_EXAMINED_STRINGS = 10_000
# Strings that the program would take for plain numbers, such as "02134", "1.10" and "true".
_CODE_PATTERN = r"(?i)^\s*([-+]?\d*\.?\d+\.?(e[-+]?\d+)?|true|false)\s*$"
# Strings that say nothing about the kind of their column. The program would ignore a column that has no others.
_BLANK_PATTERN = r"(?i)^[[:punct:][:space:]]*(n/?a|nan|nat|null|none)?[[:punct:][:space:]]*$"
_UNITS_PER_SECOND = {"s": 1, "ms": 1e3, "us": 1e6, "ns": 1e9}


def _is_string(type_: pa.DataType) -> bool:
    names = ("string", "large_string", "string_view", "binary", "large_binary", "binary_view", "extension<arrow.json>")
    return str(type_) in names or (types.is_fixed_size_binary(type_) and not _is_uuid(type_))


def _is_uuid(type_: pa.DataType) -> bool:
    return type_ in (pa.uuid(), pa.binary(16))  # older versions of pyarrow read Parquet's UUIDs as bytes


def _is_number(type_: pa.DataType) -> bool:
    tests = (types.is_integer, types.is_floating, types.is_decimal, types.is_boolean, types.is_duration)
    return any(test(type_) for test in tests)


def _is_date(type_: pa.DataType) -> bool:
    return types.is_timestamp(type_) or types.is_date(type_) or types.is_time(type_)


def is_supported(type_: pa.DataType) -> bool:
    """Return True if the values of `type_` can be written as fields."""
    return any(test(type_) for test in (_is_number, _is_string, _is_date, _is_uuid, types.is_dictionary, types.is_null))


def _validate_type(name: str, type_: pa.DataType) -> None:
    if not is_supported(type_):
        raise TypeError(
            f"column {name!r} has the type {type_}; expected numbers, booleans, categories, strings or dates"
        )


def choose_kind(name: str, column: pa.ChunkedArray) -> str | None:
    """Return the kind that the type of `column` implies.

    It is None for strings that the program should examine, to tell categories from text. Strings such as zip codes are
    categorical, because they must not become numbers.
    """
    _validate_type(name, column.type)
    if _is_number(column.type):
        return "numeric"
    if _is_date(column.type):
        return "date"
    if types.is_dictionary(column.type) or types.is_null(column.type):
        return "categorical"
    sample = sample_strings(column)
    return (
        None if 2 * len(sample.filter(pc.match_substring_regex(sample, _CODE_PATTERN))) < len(sample) else "categorical"
    )


@lru_cache(maxsize=1)
def _choose_positions(n_rows: int) -> pa.Array:
    return pa.array(sorted(Random(0).sample(range(n_rows), _MAX_EXAMINED_STRINGS)), pa.int64())


def sample_strings(column: pa.ChunkedArray) -> pa.ChunkedArray:
    """Return some strings from all over `column`, always the same ones, without blank ones."""
    sample = _format_strings(column)
    if len(sample) > _MAX_EXAMINED_STRINGS:
        sample = sample.take(_choose_positions(len(sample)))
    return sample.filter(pc.invert(pc.match_substring_regex(sample, _BLANK_PATTERN)))


def _convert_column(name: str, column: pa.Array, kind: str | None, has_decimal_comma: bool) -> pa.Array:
    """Convert `column` to a type that Arrow writes in the form that the program expects for `kind`."""
    type_ = column.type
    if types.is_integer(type_) or types.is_string(type_):
        return column
    if types.is_floating(type_) or types.is_decimal(type_):
        column = _format_decimals(column) if types.is_decimal(type_) else _convert_floats(column, kind)
        return pc.replace_substring(column.cast(pa.string()), ".", ",") if has_decimal_comma else column
    if types.is_dictionary(type_):
        return _convert_column(name, column.dictionary, kind, has_decimal_comma).take(column.indices)
    if types.is_boolean(type_) and kind in ("numeric", "weight"):
        return column.cast(pa.int8())
    if types.is_timestamp(type_):
        return _format_instants(column) if type_.tz and kind != "categorical" else column.cast(pa.timestamp(type_.unit))
    if types.is_duration(type_):
        return _format_durations(column)
    if _is_string(type_) or _is_uuid(type_):
        return _format_strings(column)
    _validate_type(name, type_)
    return column


def _format_strings(column: pa.Array) -> pa.Array:
    """Convert strings, bytes and UUIDs to one type. Bytes that are not UTF-8 are escaped."""

    def decode(value: bytes) -> str:
        return str(UUID(bytes=value)) if is_uuid else value.decode(errors="backslashreplace")

    is_uuid = _is_uuid(column.type)
    if not is_uuid:
        with suppress(pa.ArrowInvalid):
            return column.cast(pa.large_string())
    values = column.cast(pa.large_binary())
    distinct = values.unique().drop_null()
    return pa.array(map(decode, distinct.to_pylist()), pa.large_string()).take(pc.index_in(values, distinct))


def _format_decimals(column: pa.Array) -> pa.Array:
    """Format decimals exactly, because they may be long ids, and without the zeros that only their scale adds."""
    texts = column.cast(pa.string())
    if column.type.scale == 0:
        return texts
    # Arrow writes the smallest values with an exponent, and 0 as in 0E-18.
    trimmed = pc.if_else(pc.match_substring(texts, "E"), texts, pc.ascii_rtrim(pc.ascii_rtrim(texts, "0"), "."))
    return pc.if_else(pc.starts_with(texts, "0E"), "0", trimmed)


def _format_durations(column: pa.Array) -> pa.Array:
    """Format durations as in ISO 8601."""
    seconds = pc.divide(column.cast(pa.int64()).cast(pa.float64(), safe=False), _UNITS_PER_SECOND[column.type.unit])
    with suppress(pa.ArrowInvalid):  # integers are faster to format
        seconds = seconds.cast(pa.int64())
    return pc.binary_join_element_wise("PT", seconds.cast(pa.string()), "S", "")


def _format_instants(column: pa.Array) -> pa.Array:
    """Format times in UTC with the zone of the column, as in ``2026-08-21 12:30:00Z[Europe/Rome]`` (RFC 9557)."""
    zone, utc = column.type.tz, column.cast(pa.timestamp(column.type.unit))
    with suppress(pa.ArrowInvalid):  # whole seconds are shorter
        utc = utc.cast(pa.timestamp("s"))
    return pc.binary_join_element_wise(utc.cast(pa.string()), "Z" if zone in ("UTC", "Etc/UTC") else f"Z[{zone}]", "")


def _convert_floats(column: pa.Array, kind: str | None) -> pa.Array:
    """Make NaN a missing value, and whole numbers integers where that is faster or gives a category its name."""
    if types.is_float16(column.type):
        column = column.cast(pa.float64())
    if (is_nan := pc.is_nan(column)).true_count:
        column = pc.if_else(is_nan, None, column)
    if kind == "categorical":
        return _format_float_categories(column)
    with suppress(pa.ArrowInvalid):
        # A large float32 has other digits as an integer, and no value may depend on its neighbours.
        return column.cast(pa.int64() if types.is_float64(column.type) else pa.int16())
    return column


def _format_float_categories(column: pa.Array) -> pa.Array:
    """Format whole numbers as integers, because pandas turns a column of integers into floats if one is missing."""
    is_integer = pc.and_(pc.equal(pc.floor(column), column), pc.less(pc.abs(column), 2.0**63))
    integers = pc.if_else(is_integer, column, None).cast(pa.int64(), safe=False)
    return pc.coalesce(integers.cast(pa.string()), column.cast(pa.string()))


def format_batch(batch: pa.RecordBatch, kinds: Mapping[str, str | None], has_decimal_comma: bool = False) -> pa.Buffer:
    """Return the CSV lines of `batch`, with the columns of `kinds`. Ignored and absent columns are empty."""
    present, empty = set(batch.schema.names), pa.nulls(len(batch), pa.string())
    columns = [
        _convert_column(name, batch[name], kind, has_decimal_comma) if name in present and kind != "ignored" else empty
        for name, kind in kinds.items()
    ]
    converted = pa.record_batch(columns, names=list(kinds))

    def format_lines(quoting: str) -> pa.Buffer:
        sink = pa.BufferOutputStream()
        pyarrow.csv.write_csv(converted, sink, pyarrow.csv.WriteOptions(include_header=False, quoting_style=quoting))
        return sink.getvalue()

    # Fields without quotes are faster to write and to read. Arrow refuses them if a value needs quotes.
    try:
        return format_lines("none")
    except pa.ArrowInvalid:
        return format_lines("needed")


def format_header(names: Iterable[str]) -> bytes:
    """Return the line with the column names."""
    return (",".join('"' + name.replace('"', '""') + '"' for name in names) + "\n").encode()


def map_ahead(function: Callable, items: Iterable, threads: int) -> Iterator:
    """Work like map() on `threads` threads. Only that many results wait for the caller, which bounds the memory."""
    with ThreadPoolExecutor(threads) as pool:
        pending: deque = deque()
        for item in items:
            pending.append(pool.submit(function, item))
            if len(pending) > threads:
                yield pending.popleft().result()
        yield from (future.result() for future in pending)


def has_infinity(column: pa.Array) -> bool:
    """Return True if `column`, which may have any type, has an infinite number."""
    values = column.dictionary if types.is_dictionary(column.type) else column
    return types.is_floating(values.type) and pc.is_inf(values.cast(pa.float64())).true_count > 0


def write_records(
    file: BinaryIO, table: pa.Table, kinds: Mapping[str, str | None], has_decimal_comma: bool, threads: int
) -> None:
    """Write one line per row of `table`, with the columns that `kinds` names, in that order."""
    for name, kind in kinds.items():
        if kind not in ("categorical", "ignored") and any(map(has_infinity, table[name].chunks)):
            raise ValueError(f"column {name!r} of X contains infinity; replace it with a number or with NaN")
    batches = table.to_batches(max_chunksize=max(1000, _VALUES_PER_BATCH // len(kinds)))
    file.writelines(map_ahead(lambda batch: format_batch(batch, kinds, has_decimal_comma), batches, threads))


def write_texts(file: BinaryIO, texts: pa.ChunkedArray, labels: list[str]) -> None:
    """Write lines of ``LABEL<TAB>TEXT``, for a model that the program trained on such lines."""
    lines = pc.replace_substring_regex(texts.cast(pa.large_string()).fill_null(""), r"[\r\n]", " ")
    file.writelines(f"{label}\t{text}\n".encode() for label, text in zip(labels, lines.to_pylist()))
