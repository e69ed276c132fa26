"""Reads and writes model files as docs/reference/formats.md describes them, without the package's code."""

import json
import struct
import zlib

_CODES = {"<u2": "H", "<u4": "I", "<f4": "f", "<f8": "d"}


def read_model(path):
    """Returns the fields of a model file, with tuples for its arrays."""
    _, header, arrays = path.read_bytes().split(b"\n", 2)

    def load(field):
        if "dtype" not in field:
            return field
        return struct.unpack_from(f"<{field['count']}{_CODES[field['dtype']]}", arrays, field["offset"])

    return json.loads(header, object_hook=load)


def make_model_file(weights, labels=(1, -1), loss="logistic", **fields):
    """Returns the bytes of a model with the nonzero `weights` for its first features."""
    count, arrays = len(weights) // (len(labels) if len(labels) > 2 else 1), b""
    for name, dtype, values in (
        ("labels", "<f4", labels),
        ("features", "<u4", range(count)),
        ("weights", "<f8", weights),
    ):
        fields[name] = {"dtype": dtype, "offset": len(arrays), "count": len(values)}
        arrays += struct.pack(f"<{len(values)}{_CODES[dtype]}", *values)
    content = b"hogwild model 8\n%b\n%b" % (
        json.dumps({"loss": loss, "feature_count": count, **fields}).encode(),
        arrays,
    )
    return content + struct.pack("<I", zlib.crc32(content))
