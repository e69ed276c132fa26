"""Encodes Arrow columns for the program, which reads them as sgd/input/table/values/arrow_batch.hpp describes.

The buffers of numbers, times and strings are passed as they are. Other types are first converted to one of these. Each
column also states what its type says about its meaning, and the program alone decides its kind from that.
Each field of a struct becomes a separate column. Lists of numbers stay binary, and other lists and maps become JSON.

This module is embedded in the program to read Parquet, so it may import only pyarrow, and not the rest of the package.
"""

import json
import struct
from collections.abc import Iterable, Iterator
from contextlib import suppress
from enum import IntEnum
from typing import NamedTuple

import pyarrow as pa
from pyarrow import types

Parts = list[bytes | pa.Buffer]


class WriterType(IntEnum):
    """The meaning of a column, as in sgd/input/table/values/record_batch.hpp."""

    UNKNOWN, STRING, CATEGORY, NUMBER_OR_ID, NUMBER, DURATION, TIME, LIST = range(8)


_NESTED_FLAG = 256  # is added to the writer type of a field of a struct
_NESTED_KEY = b"hogwild.nested"  # marks such a field in the metadata of a flattened schema
MATRIX_KEY = b"hogwild.matrix"  # marks a column of a matrix, whose numbers are never ids or row numbers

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
# Our own format strings for large lists of numbers, by the type of the elements.
_LIST_FORMATS = {pa.float32(): "+Lf", pa.float64(): "+Lg", pa.int64(): "+Ll"}
_LIST_CLASSES = (
    pa.ListType,
    pa.LargeListType,
    pa.FixedSizeListType,
    pa.ListViewType,
    pa.LargeListViewType,
    pa.FixedShapeTensorType,
    pa.MapType,
)
_STRING_TYPES = {"string", "large_string", "string_view", "binary", "large_binary", "binary_view"}


def _is_uuid(type_: pa.DataType) -> bool:
    return type_ in (pa.uuid(), pa.binary(16))  # older versions of pyarrow read Parquet's UUIDs as bytes


def _is_number(type_: pa.DataType) -> bool:
    return types.is_integer(type_) or types.is_floating(type_) or types.is_decimal(type_)


def _is_list(type_: pa.DataType) -> bool:
    return isinstance(type_, _LIST_CLASSES)


def is_nested(field: pa.Field) -> bool:
    """Return True if flatten_schema() has taken `field` out of a struct."""
    return _NESTED_KEY in (field.metadata or {})


def flatten_schema(schema: pa.Schema) -> pa.Schema:
    """Replace each struct `a` by its fields `a.b`, at any depth. Raise ValueError if such a name is taken."""

    def list_leaves(field: pa.Field) -> Iterator[pa.Field]:
        if not types.is_struct(field.type):
            yield field
            return
        for child in field.flatten():
            yield from list_leaves(child.with_metadata((child.metadata or {}) | {_NESTED_KEY: b""}))

    flat = pa.schema(leaf for field in schema for leaf in list_leaves(field))
    for field in filter(is_nested, flat):
        if len(flat.get_all_field_indices(field.name)) > 1:
            raise ValueError(f'"{field.name}" names both a nested field and another column; rename one of them')
    return flat


def flatten_arrays(arrays: Iterable[pa.Array]) -> Iterator[pa.Array]:
    """Yield the values of the columns that flatten_schema() lists. The fields of a null struct are null."""
    for array in arrays:
        if types.is_struct(array.type):
            yield from flatten_arrays(array.flatten())
        else:
            yield array


def find_writer_type(type_: pa.DataType) -> WriterType | None:
    """Return the meaning of `type_`, or None if the program cannot read this type."""
    if types.is_dictionary(type_):
        return None if find_writer_type(type_.value_type) in (None, WriterType.LIST) else WriterType.CATEGORY
    if _is_list(type_):
        return WriterType.LIST
    if _is_number(type_) or types.is_boolean(type_):
        return WriterType.NUMBER_OR_ID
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
    if _is_list(type_):
        return _convert_lists(array)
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


def _split_lists(array: pa.Array) -> tuple[pa.Array, pa.Array]:
    """Return the 64-bit offsets and the elements of lists of any layout. The elements of a map are structs."""
    from pyarrow import compute

    if isinstance(array, pa.ExtensionArray):
        array = array.storage
    if types.is_map(array.type):
        array = array.cast(pa.list_(pa.struct([array.type.key_field, array.type.item_field])))

    # flatten() omits the elements outside a slice and behind a null, so the array's own offsets would not fit.
    lengths = compute.list_value_length(array).cast(pa.int64()).fill_null(0)
    return pa.concat_arrays([pa.array([0], pa.int64()), compute.cumulative_sum(lengths)]), array.flatten()


def _convert_lists(array: pa.Array) -> pa.Array:
    """Convert lists of numbers to a type of _LIST_FORMATS, with NaN for null elements, and other lists to JSON."""
    offsets, elements = _split_lists(array)
    if not _is_number(elements.type):
        return _format_json(array)

    elements = _convert(elements) if types.is_decimal(elements.type) else elements  # Arrow's direct cast is inexact
    try:
        if types.is_integer(elements.type) and not elements.null_count:
            numbers = elements.cast(pa.int64())
        else:
            is_narrow = elements.type in (pa.float16(), pa.float32())
            numbers = elements.cast(pa.float32() if is_narrow else pa.float64()).fill_null(float("nan"))
    except pa.ArrowInvalid:  # an integer would lose digits
        return _format_json(array)
    return pa.LargeListArray.from_arrays(offsets, numbers, mask=array.is_null())


def _format_json(array: pa.Array) -> pa.Array:
    """Format values of any type as compact JSON. The result is null for a null, for NaN and for infinity."""
    from pyarrow import compute

    def literal(text: str | None) -> pa.Scalar:
        return pa.scalar(text, pa.large_string())

    def concatenate(*parts: str | pa.Array) -> pa.Array:
        return compute.binary_join_element_wise(*(literal(p) if isinstance(p, str) else p for p in (*parts, "")))

    def format_child(child: pa.Array) -> pa.Array:
        return _format_json(child).fill_null("null")

    type_ = array.type
    if _is_list(type_):
        offsets, elements = _split_lists(array)
        if types.is_map(type_):
            keys, values = elements.flatten()
            opening, items, closing = "{", concatenate(_quote(keys), ":", format_child(values)), "}"
        else:
            opening, items, closing = "[", format_child(elements), "]"
        lists = pa.LargeListArray.from_arrays(offsets, items, mask=array.is_null())
        return concatenate(opening, compute.binary_join(lists, literal(",")), closing)

    if types.is_struct(type_):
        members = []
        for field, child in zip(type_, array.flatten()):
            members += ",", json.dumps(field.name, ensure_ascii=False), ":", format_child(child)
        return compute.if_else(array.is_valid(), concatenate("{", *members[1:], "}"), literal(None))

    if types.is_floating(type_):
        array = _convert(array)
        array = compute.if_else(compute.is_finite(array), array, None)
    return _convert(array).cast(pa.large_string()) if _is_number(type_) or types.is_boolean(type_) else _quote(array)


def _quote(array: pa.Array) -> pa.Array:
    """Format values as JSON strings."""
    try:
        texts = _format_strings(array.dictionary_decode() if types.is_dictionary(array.type) else array)
    except pa.ArrowNotImplementedError:  # a rare type, such as a union
        texts = pa.array([None if value is None else str(value) for value in array.to_pylist()], pa.large_string())

    # Python is slow, so quote each distinct value only once. Parquet's strings need not be valid UTF-8.
    codes = texts.cast(pa.large_binary()).dictionary_encode()
    distinct = (value.decode(errors="backslashreplace") for value in codes.dictionary.to_pylist())
    return pa.array(map(json.JSONEncoder(ensure_ascii=False).encode, distinct), pa.large_string()).take(codes.indices)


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
    """Return the number of leading rows to skip, and the validity bitmap, the offsets and the values of `array`.

    A slice shares the buffers of a larger array, so the buffers are cut to the rows of the slice. A buffer that the
    array does not need is empty.
    """
    if format_ == "n" or len(array) == 0:
        return 0, [b"", b"", b""]

    skipped_rows = array.offset % 8  # a bitmap can be cut only at a whole byte
    first, end = array.offset - skipped_rows, array.offset + len(array)
    validity, *buffers = array.buffers()
    validity = validity[first // 8 : (end + 7) // 8] if array.null_count else b""

    has_lists = format_ in _LIST_FORMATS.values()
    if not has_lists and format_ not in ("u", "U"):
        bits = array.type.bit_width
        values = buffers[0][first * bits // 8 : (end * bits + 7) // 8]
        return skipped_rows, [validity, b"", values]

    # Row i consists of the bytes of a string, or the elements of a list, from offsets[i] to offsets[i + 1].
    offsets, content = buffers[0], buffers[-1]
    offset_bytes, offset_format = (4, "<i") if format_ == "u" else (8, "<q")
    (start,) = struct.unpack_from(offset_format, offsets, offset_bytes * first)
    (stop,) = struct.unpack_from(offset_format, offsets, offset_bytes * end)
    if has_lists:
        elements = array.values
        start, stop = ((elements.offset + index) * elements.type.byte_width for index in (start, stop))
    values = content[start:stop] if stop > start else b""
    return skipped_rows, [validity, offsets[offset_bytes * first : offset_bytes * (end + 1)], values]


def _cut_dictionary(array: pa.Array) -> tuple[str, int, Parts] | None:
    """Return the format and the result of _cut_buffers() for a dictionary of strings, unless expanding it is better."""
    if not types.is_dictionary(array.type) or not 0 < 2 * len(array.dictionary) < len(array):
        return None
    strings = _convert(array.dictionary)
    if _find_format(strings.type) not in ("u", "U") or strings.null_count:
        return None
    strings = strings.cast(pa.large_string()) if types.is_string(strings.type) else strings
    offset, (_, offsets, values) = _cut_buffers(strings, "U")

    indices = (
        array.indices if _find_format(array.type.index_type) in ("c", "s", "i") else array.indices.cast(pa.int32())
    )
    indices = indices.fill_null(-1) if indices.null_count else indices
    width = indices.type.byte_width
    codes = indices.buffers()[1].slice(width * indices.offset, width * len(indices))
    return f"+D{_find_format(indices.type)}", offset, [codes, offsets, values]


def _prefix_length(content: bytes) -> bytes:
    return struct.pack("<Q", len(content)) + content


class Field(NamedTuple):
    """Encodes the arrays of one column. It caches the encoded name and the format, which all batches share."""

    name: bytes
    type: pa.DataType
    format: str | None  # None if the arrays must be converted
    writer_type: int  # a WriterType, plus any _NESTED_FLAG

    @classmethod
    def create(cls, field: pa.Field, writer_type: WriterType) -> "Field":
        """Describe the column `field` of a flattened schema."""
        if writer_type == WriterType.NUMBER_OR_ID and MATRIX_KEY in (field.metadata or {}):
            writer_type = WriterType.NUMBER
        flag = _NESTED_FLAG if is_nested(field) else 0
        return cls(_prefix_length(field.name.encode()), field.type, _find_format(field.type), writer_type + flag)

    def with_name(self, name: str) -> "Field":
        """Return this field under another name."""
        return self._replace(name=_prefix_length(name.encode()))

    def encode(self, array: pa.Array | None) -> Parts:
        """Return the parts of this column in a batch. None stands for a column without values."""
        format_ = "n" if array is None else self.format
        needs_conversion = array is not None and (format_ is None or array.type != self.type)
        if needs_conversion and (dictionary := _cut_dictionary(array)):
            format_, offset, buffers = dictionary
        else:
            if needs_conversion:
                array = _convert(array)
                format_ = _find_format(array.type) or _LIST_FORMATS[array.type.value_type]
            offset, buffers = _cut_buffers(array, format_)

        parts = [self.name, _prefix_length(format_.encode()), struct.pack("<QQ", self.writer_type, offset)]
        for buffer in buffers:
            parts += struct.pack("<Q", len(buffer)), buffer
        return parts


def estimate_encoded_bytes(table: pa.Table) -> int:
    """Estimate the size of all batches of `table`. It can far exceed `nbytes`, because dictionaries count expanded."""
    return sum(_estimate_expanded_bytes(c) if _has_dictionary(c.type) else c.nbytes for c in table.columns)


def _has_dictionary(type_: pa.DataType) -> bool:
    return types.is_dictionary(type_) or any(_has_dictionary(type_.field(i).type) for i in range(type_.num_fields))


def _estimate_expanded_bytes(column: pa.ChunkedArray) -> int:
    """Extrapolate the converted size of `column` from evenly spaced slices."""
    n_slices, slice_rows, min_step = 16, 64, 4096
    starts = range(0, len(column), max(min_step, len(column) // n_slices))
    sample = [_convert(chunk) for start in starts for chunk in column.slice(start, slice_rows).chunks]
    return sum(array.nbytes for array in sample) * len(column) // max(1, sum(map(len, sample)))


def encode_batch(n_rows: int, fields: list[Field], arrays: Iterable[pa.Array | None]) -> Parts:
    """Return the parts whose concatenation is a batch. It has one of `arrays` for each of `fields`."""
    parts: Parts = [struct.pack("<QQ", n_rows, len(fields))]
    for field, array in zip(fields, arrays, strict=True):
        parts += field.encode(array)
    return parts
