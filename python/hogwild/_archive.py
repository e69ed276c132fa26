"""Reads and writes the container of a model file: a JSON header, arrays and a checksum (docs/reference/formats.md)."""

import json
import re
import zlib
from typing import Any

import numpy as np

MODEL_VERSION = 13  # docs/reference/formats.md describes this version.
_OLDEST_VERSION = 8
_FIRST_LINE = re.compile(rb"hogwild model (\d{1,9})\n")


def reject_newer_version(version: int, newest: int, what: str) -> None:
    """Raise ValueError if the format `version` of a stored `what` is above the `newest` that this package reads."""
    if version > newest:
        raise ValueError(
            f"this {what} was written by a newer version of hogwild, in format {version}, but this version reads "
            f"formats up to {newest}; upgrade hogwild"
        )


def escape(name: str) -> str:
    """Return `name` as a header stores it. ``urllib.parse.unquote`` reverses this."""
    return name.replace("%", "%25")


def read_archive(content: bytes) -> dict[str, Any]:
    """Return the fields of a model file, with its arrays in place. Raise ValueError if it is corrupt or too new."""
    first_line = _FIRST_LINE.match(content)
    if not first_line or int(first_line[1]) < _OLDEST_VERSION:
        raise ValueError("the model is corrupt: its first line is not that of a model file")
    reject_newer_version(int(first_line[1]), MODEL_VERSION, "model")
    if zlib.crc32(memoryview(content)[:-4]) != int.from_bytes(content[-4:], "little"):
        raise ValueError("the model is corrupt: it does not match its checksum")

    header_start = first_line.end()
    header_end = content.index(b"\n", header_start)
    header, arrays = content[header_start:header_end], memoryview(content)[header_end + 1 :]

    def load_if_array(fields: dict[str, Any]) -> Any:
        if "dtype" not in fields:
            return fields
        # The copy aligns the array, which NumPy needs for fast products.
        return np.frombuffer(arrays, **fields).copy()

    return json.loads(header, object_hook=load_if_array)


def write_archive(fields: dict[str, Any]) -> bytes:
    """Return the model file from which `read_archive` reads `fields`."""
    arrays = bytearray()

    def store(array: np.ndarray) -> dict[str, Any]:
        """Append `array` to the arrays of the file, and return the reference that replaces it in the header."""
        offset = len(arrays)
        arrays.extend(array.tobytes())
        return {"dtype": array.dtype.str, "offset": offset, "count": array.size}

    header = json.dumps(fields, default=store).encode()
    content = b"".join([b"hogwild model %d\n" % MODEL_VERSION, header, b"\n", arrays])
    return content + zlib.crc32(content).to_bytes(4, "little")
