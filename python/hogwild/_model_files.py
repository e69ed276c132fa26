"""Loads and saves model files. The program validates them, decompresses them, and replaces them atomically."""

import os
import tempfile
from functools import lru_cache
from pathlib import Path

from ._feature_names import read_feature_names
from ._messages import collect_warnings
from ._model import Model, rewrite_model_file
from ._program import create_memory_file, get_path, run_program


def load_model(path: str | os.PathLike) -> Model:
    """Read a model file. Raise OSError if it is unreadable, and ValueError if invalid."""
    os.stat(path)  # raises Python's usual error for a missing file
    return Model(rewrite_model_file(os.path.abspath(path)))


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


@lru_cache(maxsize=1)  # callers read `coef_names_` in loops
def export_feature_names(model: Model) -> dict[int, str]:
    """Return the names that the program derives from the recipe of `model`, by zero-based feature."""
    if model.n_outputs > 1:  # The table would repeat each name for every class.
        model = model.with_one_weight_per_feature()
    with tempfile.TemporaryDirectory(prefix="hogwild-") as directory, create_memory_file(model.content) as binary:
        table = Path(directory, "weights.csv")
        with collect_warnings():  # drops the warnings, which are about a file that the user never sees
            run_program(["export", get_path(binary), str(table)], [binary.fileno()])
        return read_feature_names(table)
