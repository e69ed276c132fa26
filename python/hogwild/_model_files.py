"""Loads and saves model files. The program validates them, decompresses them, and replaces them atomically."""

import os
import tempfile
from pathlib import Path

from ._model import Model, parse_model
from ._program import create_memory_file, get_path, run_program


def load_model(path: str | os.PathLike) -> Model:
    """Read a model file. Raise OSError if it is unreadable, and ValueError if invalid."""
    os.stat(path)
    with tempfile.TemporaryDirectory(prefix="hogwild-") as directory:
        binary = Path(directory, "model.bin")
        run_program(["export", os.path.abspath(path), str(binary)])
        return parse_model(binary.read_bytes())


def save_model(model: Model, path: str | os.PathLike) -> None:
    """Replace the file `path` by `model`. Raise OSError if that fails."""
    if Path(path).suffix.lower() in (
        ".csv",
        ".liblinear",
    ):  # `export` would write only the weights, which cannot be loaded
        raise ValueError(f"'{path}': cannot write a model in this format; use .model or .bin")
    with create_memory_file(model.content) as binary:
        try:
            run_program(["export", get_path(binary), os.path.abspath(path)], [binary.fileno()])
        except RuntimeError as error:
            raise OSError(str(error)) from None
