"""Encodes Arrow columns for the program, which reads them as sgd/table/values/arrow_batch.hpp describes.

The buffers of numbers, times and strings are passed as they are. Other types are first converted to one of these. Each
column also states what its type says about its meaning, and the program alone decides its kind from that.
The program contains this module, to read Parquet. So it may import only pyarrow, and not the rest of the package.
"""

import struct
from collections.abc import Iterable
from contextlib import suppress
from enum import IntEnum
from typing import NamedTuple

import pyarrow as pa
from pyarrow import types

Parts = list[bytes | pa.Buffer]


class WriterType(IntEnum):
    """The meaning of a column, as in sgd/table/values/record_batch.hpp."""

    UNKNOWN, STRING, CATEGORY, NUMBER_OR_ID, NUMBER, DURATION, TIME = range(7)


# The format strings of Arrow's C data interface, by the name of the type.
_FORMATS = {
    "null": "n",
    "bool": "b",
    "int8": "c",
    "uint8": "C",
    "int16": "s",
    "uint16": "S",
    "int32": "i",
    "uint32": "I",
    "int64": "l",
    "float": "f",
    "double": "g",
    "string": "u",
    "large_string": "U",
    "date32[day]": "tdD",
}
_STRING_TYPES = {"string", "large_string", "string_view", "binary", "large_binary", "binary_view"}


def _is_uuid(type_: pa.DataType) -> bool:
    return type_ in (pa.uuid(), pa.binary(16))  # older versions of pyarrow read Parquet's UUIDs as bytes


def find_writer_type(type_: pa.DataType, may_be_id: bool = False) -> WriterType | None:
    """Return the meaning of `type_`, or None if the program cannot read this type.

    With `may_be_id`, as for a Parquet file, the program decides whether numbers are quantities or identifiers.
    """
    if types.is_dictionary(type_):
        return None if find_writer_type(type_.value_type) is None else WriterType.CATEGORY
    if any(test(type_) for test in (types.is_integer, types.is_floating, types.is_decimal, types.is_boolean)):
        return WriterType.NUMBER_OR_ID if may_be_id else WriterType.NUMBER
    if types.is_timestamp(type_) or types.is_date(type_) or types.is_time(type_):
        return WriterType.TIME
    if types.is_duration(type_):
        return WriterType.DURATION
    if str(type_) in (*_STRING_TYPES, "extension<arrow.json>") or types.is_fixed_size_binary(type_) or _is_uuid(type_):
        return WriterType.STRING
    return WriterType.UNKNOWN if types.is_null(type_) else None


def _find_format(type_: pa.DataType) -> str | None:
    """Return Arrow's format string for `type_`, or None if the program needs the values converted to another type."""
    if types.is_timestamp(type_):
        return f"ts{type_.unit[0]}:{type_.tz or ''}"
    if types.is_time(type_) or types.is_duration(type_):
        return ("tt" if types.is_time(type_) else "tD") + type_.unit[0]
    return _FORMATS.get(str(type_))


def _convert(array: pa.Array) -> pa.Array:
    """Convert `array` to a type that the program reads directly. The last resort is strings."""
    type_ = array.type
    if _find_format(type_):
        return array

    if types.is_dictionary(type_):
        return _convert(array.dictionary).take(array.indices)
    if types.is_float16(type_):
        return array.cast(pa.float32())
    if types.is_date64(type_):
        return array.cast(pa.date32(), safe=False)
    if types.is_decimal(type_):
        return _format_decimals(array)
    if types.is_uint64(type_):
        with suppress(pa.ArrowInvalid):  # a value of 2**63 or more
            return array.cast(pa.int64())
    return _format_strings(array)


def _format_strings(array: pa.Array) -> pa.Array:
    """Convert strings, bytes and UUIDs to one type. Bytes that are not UTF-8 are escaped."""
    from uuid import UUID

    from pyarrow import compute

    is_uuid = _is_uuid(array.type)
    if not is_uuid:
        with suppress(pa.ArrowInvalid):
            return array.cast(pa.large_string())

    def decode(value: bytes) -> str:
        return str(UUID(bytes=value)) if is_uuid else value.decode(errors="backslashreplace")

    # Python is slow, so decode each distinct value only once.
    values = array.cast(pa.large_binary())
    distinct = values.unique().drop_null()
    return pa.array(map(decode, distinct.to_pylist()), pa.large_string()).take(compute.index_in(values, distinct))


def _format_decimals(array: pa.Array) -> pa.Array:
    """Format decimals exactly, because they may be long ids, and without the zeros that only their scale adds."""
    from pyarrow import compute

    texts = array.cast(pa.string())
    if array.type.scale == 0:
        return texts

    # Arrow writes the smallest values with an exponent, whose zeros must stay, and it writes 0 as in 0E-18.
    short = compute.ascii_rtrim(compute.ascii_rtrim(texts, "0"), ".")
    trimmed = compute.if_else(compute.match_substring(texts, "E"), texts, short)
    return compute.if_else(compute.starts_with(texts, "0E"), "0", trimmed)


def _cut_buffers(array: pa.Array, format_: str) -> tuple[int, Parts]:
    """Return the number of leading rows to skip, and the validity bitmap, the string offsets and the values of `array`.

    A slice shares the buffers of a larger array, so the buffers are cut to the rows of the slice. A buffer that the
    array does not need is empty.
    """
    if format_ == "n" or len(array) == 0:
        return 0, [b"", b"", b""]

    skipped_rows = array.offset % 8  # a bitmap can be cut only at a whole byte
    first, end = array.offset - skipped_rows, array.offset + len(array)
    validity, *buffers = array.buffers()
    validity = validity[first // 8 : (end + 7) // 8] if array.null_count else b""

    has_strings = format_ in ("u", "U")
    if not has_strings:
        bits = array.type.bit_width
        values = buffers[0][first * bits // 8 : (end * bits + 7) // 8]
        return skipped_rows, [validity, b"", values]

    # String i consists of the bytes from offsets[i] to offsets[i + 1].
    offsets, characters = buffers
    offset_bytes, offset_format = (4, "<i") if format_ == "u" else (8, "<q")
    (start,) = struct.unpack_from(offset_format, offsets, offset_bytes * first)
    (stop,) = struct.unpack_from(offset_format, offsets, offset_bytes * end)
    values = characters[start:stop] if stop > start else b""
    return skipped_rows, [validity, offsets[offset_bytes * first : offset_bytes * (end + 1)], values]


def _prefix_length(content: bytes) -> bytes:
    return struct.pack("<Q", len(content)) + content


class Field(NamedTuple):
    """Encodes the arrays of one column. It caches the encoded name and the format, which all batches share."""

    name: bytes
    type: pa.DataType
    format: str | None  # None if the arrays must be converted
    writer_type: WriterType

    @classmethod
    def create(cls, name: str, type_: pa.DataType, writer_type: WriterType) -> "Field":
        """Describe the column `name`, whose arrays have `type_`."""
        return cls(_prefix_length(name.encode(errors="backslashreplace")), type_, _find_format(type_), writer_type)

    def encode(self, array: pa.Array | None) -> Parts:
        """Return the parts of this column in a batch. None stands for a column without values."""
        format_ = "n" if array is None else self.format
        if array is not None and (format_ is None or array.type != self.type):
            array = _convert(array)
            format_ = _find_format(array.type)

        offset, buffers = _cut_buffers(array, format_)
        parts = [self.name, _prefix_length(format_.encode()), struct.pack("<QQ", self.writer_type, offset)]
        for buffer in buffers:
            parts += struct.pack("<Q", len(buffer)), buffer
        return parts


def encode_batch(n_rows: int, fields: list[Field], arrays: Iterable[pa.Array | None]) -> Parts:
    """Return the parts whose concatenation is a batch. It has one of `arrays` for each of `fields`."""
    parts: Parts = [struct.pack("<QQ", n_rows, len(fields))]
    for field, array in zip(fields, arrays, strict=True):
        parts += field.encode(array)
    return parts
