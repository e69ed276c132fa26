"""Chooses the positive one of two classes by the program's rule (docs/reference/results.md, "Choose a threshold").

The program trains on numbered labels, so it cannot apply the rule to the names of the classes during a fit. Instead, it
is asked beforehand, with a table of two rows.
"""

import contextlib
import json
import tempfile
from functools import lru_cache
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from ._archive import read_archive
from ._classes import ClassEncoding
from ._messages import collect_warnings
from ._model import Model
from ._program import create_memory_file, get_path, run_program


class PositiveClass(NamedTuple):
    """The class that a threshold applies to, and that the program's metrics and charts describe."""

    label: float  # see `ClassEncoding.labels`
    is_guessed: bool  # True if neither the user nor the names of the classes have chosen it


def choose_positive(
    estimator: Any,
    encoding: ClassEncoding,
    totals: np.ndarray,
    initial_model: Model | None = None,
    is_multilabel: bool = False,
) -> PositiveClass | None:
    """Return the positive class of a fit, or None if there are tags or more than two classes.

    `totals` has the total sample weight of each class. Raises ValueError if `pos_label` or `threshold` is invalid.
    """
    classes, threshold, pos_label = encoding.classes.tolist(), estimator.threshold, estimator.pos_label
    is_binary = len(classes) == 2 and not is_multilabel
    if threshold is not None and (not (is_binary or is_multilabel) or estimator.loss != "log_loss"):
        raise ValueError(f'threshold={threshold!r} needs two classes or tags, and loss="log_loss"')
    if pos_label is not None and is_multilabel:
        raise ValueError(f"pos_label={pos_label!r}; expected None, because y has several labels per row")
    if pos_label is not None and (not is_binary or pos_label not in classes):
        raise ValueError(f"pos_label={pos_label!r}; expected one of two classes, but the classes are {classes}")
    if not is_binary:
        return None

    if pos_label is not None:
        positive = PositiveClass(float(encoding.labels[classes.index(pos_label)]), is_guessed=False)
    elif initial_model is not None:
        positive = PositiveClass(float(initial_model.labels[0]), _is_positive_guessed(initial_model))
    elif encoding.names:
        # A declared class may have no rows yet, but the program needs both.
        shares = np.maximum(totals / totals.sum(), 0.01)
        names = [encoding.names[int(label) - 1] for label in encoding.labels]
        index, is_guessed = _ask_program(tuple(zip(names, shares.tolist())))
        positive = PositiveClass(float(encoding.labels[index]), is_guessed)
    else:
        positive = PositiveClass(float(encoding.labels.max()), is_guessed=False)

    if threshold is not None and positive.is_guessed:
        raise ValueError(
            f"it is unclear which class threshold={threshold!r} applies to; "
            f"add pos_label={classes[0]!r} or pos_label={classes[1]!r}"
        )
    return positive


def _is_positive_guessed(model: Model) -> bool:
    return bool(read_archive(model.content).get("is_positive_guessed"))


@lru_cache  # a parameter search fits the same folds again and again
def _ask_program(classes: tuple[tuple[str, float], ...]) -> tuple[int, bool]:
    """Return the index of the positive one of two `classes`, and whether it is a guess.

    Each class has a name and its share of the rows. The program trains on one weighted row of each.
    """
    rows = [
        json.dumps({"index": index, "share": share, "label": name}) + "\n"
        for index, (name, share) in enumerate(classes)
    ]

    # The program rejects names that it cannot tell apart, such as "a" and "A". These imply no positive class.
    with (
        contextlib.suppress(ValueError),
        tempfile.TemporaryDirectory(prefix="hogwild-") as directory,
        create_memory_file() as output,
        collect_warnings(),
    ):
        table, link = Path(directory, "classes.jsonl"), Path(directory, "model.bin")
        table.write_text("".join(rows))
        link.symlink_to(get_path(output))  # The program would sync a regular file, which takes longer than the fit.
        options = ["--columns=index=numeric,share=weight", "--loss=logistic", "--lambda=1", "--threads=1"]
        run_program(["train", str(table), "--label=label", f"--model={link}", *options], [output.fileno()])

        # The score favours the positive class, so it rises with the index if that is the second class.
        model = Model(link.read_bytes())
        if not model.is_multilabel:  # The program takes a name such as ["a", "b"] for a list of tags.
            return int(model.weights[0, 0] > 0), _is_positive_guessed(model)
    return 1, True


def record_guess(model: Model, positive: PositiveClass | None) -> Model:
    """Return the trained `model` with a mark if its `positive` class was a guess. The program took that as given."""
    return model.with_fields(is_positive_guessed=True) if positive and positive.is_guessed else model
