"""Writes Arrow tables as CSV for the program, and derives the kinds of their columns from their types.

Kinds travel as ``--columns`` when a recipe is fitted, and in the recipe afterwards. Time zones and durations are written
with each value, so that the program checks them as it does in any other file.
This module needs pyarrow; call _frames.import_pyarrow() before you import it.
"""

from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import BinaryIO

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.csv
from pyarrow import types

from ._frames import MIN_ROWS_FOR_ADVICE, sample_rows, warn_of_integer_ids
from ._messages import warn

# The syntax of the files. Declaring it keeps the program from guessing.
SYNTAX_OPTIONS = ("--from=csv", "--delimiter=,", "--quoting=standard", "--header=true")

_VALUES_PER_BATCH = 1_000_000
# Strings that the program would take for plain numbers, such as "02134", "1.10" and "true".
_CODE_PATTERN = r"(?i)^\s*([-+]?\d*\.?\d+\.?(e[-+]?\d+)?|true|false)\s*$"
# Strings that say nothing about the kind of their column. The program would ignore a column that has no others.
_BLANK_PATTERN = r"(?i)^[[:punct:][:space:]]*(n/?a|nan|nat|null|none)?[[:punct:][:space:]]*$"
_UNITS_PER_SECOND = {"s": 1, "ms": 1e3, "us": 1e6, "ns": 1e9}


def _is_string(type_: pa.DataType) -> bool:
    names = ("string", "large_string", "string_view", "binary", "large_binary", "binary_view")
    return str(type_) in names


def choose_kinds(table: pa.Table, declared: Mapping[str, str]) -> dict[str, str | None]:
    """Return the kind of each column: that in `declared`, or else the one that its type implies.

    The kind is None for strings that the program should examine, to tell categories from text.
    """
    return {
        name: declared.get(name) or _choose_kind(name, column)
        for name, column in zip(table.column_names, table.columns)
    }


def _choose_kind(name: str, column: pa.ChunkedArray) -> str | None:
    type_ = column.type
    if _is_string(type_):
        return _choose_string_kind(name, sample_rows(column.cast(pa.large_string())).drop_null())
    if types.is_dictionary(type_) or types.is_null(type_):
        return "categorical"
    if types.is_timestamp(type_) or types.is_date(type_) or types.is_time(type_):
        return "date"
    if types.is_integer(type_):
        warn_of_integer_ids(name, len(column))
        return "numeric"
    if types.is_floating(type_) or types.is_decimal(type_) or types.is_boolean(type_) or types.is_duration(type_):
        return "numeric"
    raise TypeError(
        f"column {name!r} of X has the type {type_}; expected numbers, booleans, categories, strings or dates"
    )


def _choose_string_kind(name: str, sample: pa.ChunkedArray) -> str | None:
    """Return "categorical" for strings such as zip codes, which must not become numbers, and None for all others."""
    sample = sample.filter(pc.invert(pc.match_substring_regex(sample, _BLANK_PATTERN)))
    if 2 * len(sample.filter(pc.match_substring_regex(sample, _CODE_PATTERN))) < len(sample):
        return None
    if len(sample) >= MIN_ROWS_FOR_ADVICE and 2 * len(sample.unique()) > len(sample):
        warn(
            f'column "{name}" has strings such as "{sample[0]}", which are read as categories, but rarely repeat; '
            "if they are numbers, convert the column to a numeric type"
        )
    return "categorical"


def _convert_column(name: str, column: pa.Array, kind: str | None, has_decimal_comma: bool) -> pa.Array:
    """Convert `column` to a type that Arrow writes in the form that the program expects for `kind`."""
    if kind == "ignored":
        return pa.nulls(len(column))
    if types.is_dictionary(column.type):
        values = _convert_column(name, column.dictionary, kind, has_decimal_comma)
        return values.take(column.indices)
    if types.is_timestamp(column.type) and column.type.tz and kind != "categorical":
        return _format_zoned_times(column)
    column = _simplify_type(column)
    if types.is_boolean(column.type):
        return column.cast(pa.int8()) if kind == "numeric" else pc.if_else(column, "True", "False")
    if not types.is_floating(column.type):
        return column
    column = pc.if_else(pc.is_nan(column), None, column)
    if kind == "categorical":
        column = _format_float_categories(column)
    elif pc.any(pc.is_inf(column)).as_py():
        raise ValueError(f"column {name!r} of X contains infinity; replace it with a number or with NaN")
    return pc.replace_substring(column.cast(pa.string()), ".", ",") if has_decimal_comma else column


def _simplify_type(column: pa.Array) -> pa.Array:
    """Convert strings to one type, times to UTC, durations to ISO 8601, and decimals to floats."""
    type_ = column.type
    if _is_string(type_):
        return column if types.is_string(type_) else column.cast(pa.large_string())
    if types.is_timestamp(type_):
        return column.cast(pa.timestamp(type_.unit))
    if types.is_duration(type_):
        seconds = pc.divide(column.cast(pa.int64()).cast(pa.float64(), safe=False), _UNITS_PER_SECOND[type_.unit])
        with suppress(pa.ArrowInvalid):  # integers are faster to format
            seconds = seconds.cast(pa.int64())
        return pc.binary_join_element_wise("PT", seconds.cast(pa.string()), "S", "")
    if types.is_decimal(type_) or types.is_float16(type_):
        return column.cast(pa.float64())
    return column


def convert_zone(column: pa.ChunkedArray, zone: str | None) -> pa.ChunkedArray:
    """Convert times that have a zone to `zone`, whose rules the program does not know. Keep any other column."""
    type_ = column.type
    return column.cast(pa.timestamp(type_.unit, zone)) if zone and getattr(type_, "tz", None) else column


def _format_zoned_times(column: pa.Array) -> pa.Array:
    """Format times as in ``2026-08-21 14:30:00+02:00[Europe/Rome]``. Arrow's strftime() is many times slower."""
    zone = column.type.tz
    with suppress(pa.ArrowInvalid):  # whole seconds are shorter
        column = column.cast(pa.timestamp("s", zone))
    utc = column.cast(pa.timestamp(column.type.unit))
    if zone in ("UTC", "Etc/UTC"):
        return pc.binary_join_element_wise(utc.cast(pa.string()), "Z", "")
    local, name = pc.local_timestamp(column), "" if zone[0] in "+-" else f"[{zone}]"
    offsets = pc.minutes_between(utc, local).dictionary_encode()
    suffixes = [
        f"{'-' if minutes < 0 else '+'}{abs(minutes) // 60:02}:{abs(minutes) % 60:02}{name}"
        for minutes in offsets.dictionary.to_pylist()
    ]
    return pc.binary_join_element_wise(local.cast(pa.string()), pa.array(suffixes, "string").take(offsets.indices), "")


def _format_float_categories(column: pa.Array) -> pa.Array:
    """Format whole numbers as integers, because pandas turns a column of integers into floats if one is missing."""
    is_integer = pc.and_(pc.equal(pc.floor(column), column), pc.less(pc.abs(column), 2.0**63))
    integers = pc.if_else(is_integer, column, None).cast(pa.int64(), safe=False)
    return pc.coalesce(integers.cast(pa.string()), column.cast(pa.string()))


def _format_batch(batch: pa.RecordBatch, kinds: Mapping[str, str | None], has_decimal_comma: bool) -> pa.Buffer:
    """Return the CSV lines of `batch`."""
    columns = [_convert_column(name, batch[name], kind, has_decimal_comma) for name, kind in kinds.items()]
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


def write_header(file: BinaryIO, names: list[str]) -> None:
    """Write the line with the column names."""
    file.write((",".join('"' + name.replace('"', '""') + '"' for name in names) + "\n").encode())


def write_records(
    file: BinaryIO, table: pa.Table, kinds: Mapping[str, str | None], has_decimal_comma: bool, threads: int
) -> None:
    """Write one line per row of `table`, with the columns that `kinds` names, in that order."""
    batches = table.to_batches(max_chunksize=max(1000, _VALUES_PER_BATCH // len(kinds)))
    with ThreadPoolExecutor(threads) as pool:
        for start in range(0, len(batches), threads):  # bounds the memory of the lines that wait to be written
            group = batches[start : start + threads]
            file.writelines(pool.map(lambda batch: _format_batch(batch, kinds, has_decimal_comma), group))


def write_texts(file: BinaryIO, texts: pa.ChunkedArray, labels: list[str]) -> None:
    """Write lines of ``LABEL<TAB>TEXT``, for a model that the program trained on such lines."""
    lines = pc.replace_substring_regex(texts.cast(pa.large_string()).fill_null(""), r"[\r\n]", " ")
    file.writelines(f"{label}\t{text}\n".encode() for label, text in zip(labels, lines.to_pylist()))
