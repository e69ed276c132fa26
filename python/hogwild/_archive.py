"""Reads and writes the container of a model file: a JSON header, arrays and a checksum (docs/reference/formats.md)."""

import json
import zlib
from typing import Any

import numpy as np

_FIRST_LINES = (b"hogwild model 8\n", b"hogwild model 9\n")  # Version 9 adds masked arrays.


def escape(name: str) -> str:
    """Return `name` as a header stores it. ``urllib.parse.unquote`` reverses this."""
    return name.replace("%", "%25")


def read_archive(content: bytes) -> dict[str, Any]:
    """Return the fields of a model file, with its arrays in place. Raise ValueError if it is corrupt."""
    checksum = int.from_bytes(content[-4:], "little")
    if not content.startswith(_FIRST_LINES) or zlib.crc32(memoryview(content)[:-4]) != checksum:
        raise ValueError("the model is corrupt, or was written by another version of hogwild")

    header_start = len(_FIRST_LINES[0])
    header_end = content.index(b"\n", header_start)
    header, arrays = content[header_start:header_end], memoryview(content)[header_end + 1 :]

    def load_if_array(fields: dict[str, Any]) -> Any:
        if "dtype" not in fields:
            return fields
        # The copy aligns the array, which NumPy needs for fast products.
        return np.frombuffer(arrays, **fields).copy()

    return json.loads(header, object_hook=load_if_array)


def to_doubles(field: np.ndarray | dict[str, Any]) -> np.ndarray:
    """Return an array of `read_archive` as float64. A masked array, which is a dict, gets its zeros back."""
    if not isinstance(field, dict):
        return field.astype(np.float64, copy=False)

    is_nonzero = np.unpackbits(field["mask"].view(np.uint8), count=field["size"], bitorder="little").view(bool)
    array = np.zeros(field["size"])
    array[is_nonzero] = field["values"]
    return array


def write_archive(fields: dict[str, Any]) -> bytes:
    """Return the model file from which `read_archive` reads `fields`."""
    arrays = bytearray()

    def store(array: np.ndarray) -> dict[str, Any]:
        """Append `array` to the arrays of the file, and return the reference that replaces it in the header."""
        offset = len(arrays)
        arrays.extend(array.tobytes())
        return {"dtype": array.dtype.str, "offset": offset, "count": array.size}

    header = json.dumps(fields, default=store).encode()
    content = b"".join([_FIRST_LINES[-1], header, b"\n", arrays])
    return content + zlib.crc32(content).to_bytes(4, "little")
