"""Builds messages for Python users from the events of the program (docs/reference/operations.md), and issues warnings."""

import contextlib
import os
import sys
import warnings
from collections.abc import Iterator, Sequence
from contextvars import ContextVar
from types import FrameType

# The counterparts of the program's options.
_PARAMETERS = {
    "auto-features": "auto_features=True",
    "bias": "fit_intercept",
    "char-ngrams": "char_ngrams",
    "class-weight": "class_weight",
    "columns": "column_kinds",
    "cross": "crosses",
    "epochs": "max_iter",
    "force": "force=True",
    "forget": "fit",
    "hash": "hash_bits",
    "init": "partial_fit or warm_start",
    "join": "join",
    "join-timeout": "the timeout",
    "key-file": "key_file",
    "l1": "alpha",
    "labels": "classes",
    "lambda": "alpha",
    "loss": "loss",
    "min-count": "min_count",
    "ngrams": "ngrams",
    "positive": "pos_label",
    "seed": "random_state",
    "solver": "solver",
    "splines": "splines",
    "test": "a test set",
    "threads": "n_jobs",
    "top": "predict_proba",
}
_LOSSES = {
    "hinge": 'loss="hinge"',
    "logistic": 'loss="log_loss"',
    "squared-hinge": 'loss="squared_hinge"',
    "squared": "HogwildRegressor",
    "huber": 'HogwildRegressor("huber")',
    "poisson": 'HogwildRegressor("poisson")',
}

_collected_warnings: ContextVar[list[str] | None] = ContextVar("collected_warnings", default=None)


class HogwildWarning(UserWarning):
    """A warning about the data or the cluster, such as a category that did not occur in training."""


def describe_event(event: dict, columns: Sequence[str]) -> str:
    """Return the reason and the hint of an event in Python's terms.

    `columns` has the names of the columns of a matrix, or is empty.
    """
    fields = [event.get(f"{key}_parts", [{"text": event[key]}]) for key in ("reason", "hint") if key in event]
    return "; ".join(_join_parts(parts, columns) for parts in fields)


def _join_parts(parts: list[dict], columns: Sequence[str]) -> str:
    """Join the parts of a message of the program, and translate the parts that are specific to its command line.

    Each part has its original `text`. Additional keys mark a part as an option, a feature, a file or a line.
    """
    message = ""
    for part, following in zip(parts, [*parts[1:], {"text": ""}]):
        match part:
            case {"option": "columns", "value": value}:
                name, _, kind = value.rpartition("=")
                message += f'column_kinds={{"{name}": "{kind}"}}'
            case {"option": "loss", "value": loss} if loss in _LOSSES:
                message += _LOSSES[loss]
            case {"option": "min-count", "value": count}:
                message += f"min_count={count}"
            case {"option": option} if option in _PARAMETERS:
                message += _PARAMETERS[option] + (f"={part['value']!r}" if "value" in part else "")
            case {"feature": id_}:
                is_named = 0 < id_ <= len(columns)
                message += f'column "{columns[id_ - 1]}"' if is_named else f"the column with index {id_ - 1}"

            # The caller has never seen the files that this package writes, so their paths and lines are left out.
            case {"file": path} if path.startswith("/dev/fd/"):
                is_prefix = following["text"].startswith(":")  # as in "FILE: reason"
                message = message.rstrip() if is_prefix else message + "X"
            case {"line": _}:
                message = message.removesuffix(" in ") if message.endswith(" in ") else message + "a row"
            case _:
                message += part["text"]
    return message.removeprefix(": ")


@contextlib.contextmanager
def collect_warnings() -> Iterator[list[str]]:
    """Yield a list that receives this thread's warnings, which are then not issued."""
    messages: list[str] = []
    token = _collected_warnings.set(messages)
    try:
        yield messages
    finally:
        _collected_warnings.reset(token)


def warn(message: str, category: type[Warning] = HogwildWarning) -> None:
    """Issue a warning that points at the first caller outside this package."""
    if (messages := _collected_warnings.get()) is not None:
        messages.append(message)
        return

    frame: FrameType | None = sys._getframe()
    level = 1
    internal = (os.path.dirname(__file__) + os.sep, contextlib.__file__)  # the package uses context managers
    while frame and frame.f_code.co_filename.startswith(internal):
        frame, level = frame.f_back, level + 1
    warnings.warn(message, category, stacklevel=level)
