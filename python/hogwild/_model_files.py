"""Loads and saves model files. The program validates them, decompresses them, and replaces them atomically."""

import csv
import os
import re
import tempfile
from functools import lru_cache
from pathlib import Path

from ._messages import collect_warnings
from ._model import Model
from ._program import create_memory_file, get_path, run_program


def load_model(path: str | os.PathLike) -> Model:
    """Read a model file. Raise OSError if it is unreadable, and ValueError if invalid."""
    os.stat(path)  # raises Python's usual error for a missing file
    with tempfile.TemporaryDirectory(prefix="hogwild-") as directory:
        binary = Path(directory, "model.bin")
        run_program(["export", "--keep-state", os.path.abspath(path), str(binary)])
        return Model(binary.read_bytes())


def save_model(model: Model, path: str | os.PathLike) -> None:
    """Replace the file `path` by `model`. Raise OSError if that fails."""
    # For these endings, `export` would write a format that load_model() cannot read.
    if Path(path).suffix.lower() in (".csv", ".liblinear"):
        raise ValueError(f"'{path}': cannot write a model in this format; use .model or .bin")
    with create_memory_file(model.content) as binary:
        try:
            run_program(["export", "--keep-state", get_path(binary), os.path.abspath(path)], [binary.fileno()])
        except RuntimeError as error:
            raise OSError(str(error)) from None


def read_feature_names(path: str | os.PathLike) -> dict[int, str]:
    """Return the names in a weight table (docs/reference/formats.md), by zero-based feature."""
    # The program puts an apostrophe before a name that a spreadsheet would take for a formula.
    escape = re.compile(r"^'(?=[' \t\r\n]*[=+\-@])")
    csv.field_size_limit(max(csv.field_size_limit(), os.path.getsize(path)))  # a category may have any length

    with open(path, newline="", encoding="utf-8", errors="replace") as file:
        lines = csv.reader(file)
        if next(lines, [])[:3] != ["id", "weight", "name"]:
            return {}
        return {int(line[0]) - 1: escape.sub("", line[2]) for line in lines if line[2] and line[0] not in ("", "0")}


@lru_cache(maxsize=1)  # callers read `coef_names_` in loops
def export_feature_names(model: Model) -> dict[int, str]:
    """Return the names that the program derives from the recipe of `model`, by zero-based feature."""
    with tempfile.TemporaryDirectory(prefix="hogwild-") as directory, create_memory_file(model.content) as binary:
        table = Path(directory, "weights.csv")
        with collect_warnings():  # drops the warnings, which are about a file that the user never sees
            run_program(["export", get_path(binary), str(table)], [binary.fileno()])
        return read_feature_names(table)
