"""Stores feature names. A model file does not contain the names of hashed features, such as words."""

import csv
import io
import os
import re
from typing import BinaryIO

# The program puts an apostrophe before a name that a spreadsheet would take for a formula.
_FORMULA_ESCAPE = re.compile(r"^'(?=[' \t\r\n]*[=+\-@])")


class FeatureNames:
    """The names of features: `parsed` ones, and those in a weight `table`, which take precedence.

    The table is parsed on first use, because that can take longer than training on many cores. Thread-safe.
    """

    def __init__(self, parsed: dict[int, str] | None = None, table: bytes = b"") -> None:
        self._parsed, self._table = parsed or {}, table

    def __reduce__(self):
        # The table is many times larger than the names, because it has a line of numbers for each weight.
        return FeatureNames, (self.to_dict(),)

    def to_dict(self) -> dict[int, str]:
        """Return the names by zero-based feature. The caller must not change the result."""
        if table := self._table:
            self._parsed = self._parsed | _parse_table(io.BytesIO(table), len(table))
            self._table = b""  # only now, so that another thread finds either the table or its names
        return self._parsed

    def with_update(self, newer: FeatureNames) -> FeatureNames:
        """Return these names and `newer` ones. Only the newer table stays unparsed, so that tables do not pile up."""
        table = newer._table
        return FeatureNames(self.to_dict() | newer._parsed, table)


def read_feature_names(path: str | os.PathLike) -> dict[int, str]:
    """Return the names in a weight table (docs/reference/formats.md), by zero-based feature."""
    with open(path, "rb") as file:
        return _parse_table(file, os.path.getsize(path))


def _parse_table(file: BinaryIO, size_bytes: int) -> dict[int, str]:
    csv.field_size_limit(max(csv.field_size_limit(), size_bytes))  # a category may have any length

    with io.TextIOWrapper(file, newline="", encoding="utf-8", errors="replace") as text:
        lines = csv.reader(text)
        if next(lines, [])[:3] != ["id", "weight", "name"]:
            return {}
        named = (line for line in lines if line[2] and line[0] not in ("", "0"))
        return {int(line[0]) - 1: _FORMULA_ESCAPE.sub("", line[2]) for line in named}
