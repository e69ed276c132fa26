"""Rewords the program's messages for Python users, and issues them as warnings."""

import contextlib
import os
import re
import sys
import warnings
from collections.abc import Callable
from types import FrameType

# Each pattern of the command line, with its counterpart in Python.
_REPLACEMENTS: tuple[tuple[str, str | Callable[[re.Match], str]], ...] = (
    (r"(?m)^hogwild[a-z ]*: |^see hogwild .*--help$", ""),
    (r"(?:,/dev/fd/\d+)+", ""),  # the labels and the weights of an array
    (r"(?m)^/dev/fd/\d+[:\d]*: ", ""),
    (r"/dev/fd/\d+(:\d+)*", "X"),
    (r" in line \d+", ""),  # lines are not rows, because a value may contain line breaks
    (r"\bof feature (\d+)", lambda match: f"of the column with index {int(match[1]) - 1}"),
    (r"--columns '(.*?)=([\w:]+)'", r'column_kinds={"\1": "\2"}'),
    (r"--loss logistic\b", 'loss="log_loss"'),
    (r"--loss squared(?![\w-])", "HogwildRegressor"),
    (r"--join-timeout", "the timeout"),
    (r", or use --forget", ""),
    (r"the model of --init|the --init model|--init(?: /\S+(?=:))?", "the previous model"),
)
_PARAMETERS = {
    "bias": "fit_intercept",
    "class-weight": "class_weight",
    "columns": "column_kinds",
    "cross": "crosses",
    "cv": "cv",
    "epochs": "max_iter",
    "hash": "hash_bits",
    "join": "join",
    "key-file": "key_file",
    "l1": "alpha",
    "labels": "classes",
    "lambda": "alpha",
    "loss": "loss",
    "ngrams": "ngrams",
    "seed": "random_state",
    "solver": "solver",
    "threads": "n_jobs",
}


class HogwildWarning(UserWarning):
    """A warning about the data or the cluster, such as a category that did not occur in training."""


def reword(message: str) -> str:
    """Replace the flags and the file names in a message of the program by the names of the estimators' parameters."""
    for pattern, replacement in _REPLACEMENTS:
        message = re.sub(pattern, replacement, message)
    return re.sub(r"(?<![\w\"-])--([a-z][a-z\d-]*)", lambda flag: _PARAMETERS.get(flag[1], flag[0]), message).strip()


def warn(message: str, category: type[Warning] = HogwildWarning) -> None:
    """Issue a warning that points at the first caller outside this package."""
    frame: FrameType | None = sys._getframe()
    level = 1
    internal = (os.path.dirname(__file__) + os.sep, contextlib.__file__)  # the package uses context managers
    while frame and frame.f_code.co_filename.startswith(internal):
        frame, level = frame.f_back, level + 1
    warnings.warn(message, category, stacklevel=level)
