"""Turns the parameters of an estimator into flags of the program. Nothing here runs the program."""

import os
from collections.abc import Mapping, Sequence
from numbers import Integral, Real
from typing import Any

import numpy as np
from joblib import effective_n_jobs
from sklearn.utils import check_random_state

from ._classes import ClassEncoding
from ._frames import escape_commas, to_name
from ._messages import warn
from ._model import Model
from ._positive_class import PositiveClass
from ._recipe import Recipe

# The maximum number of epochs that the program chooses by itself.
_MAX_AUTO_EPOCHS = 1000
# Replaces a class weight of 0, which the program rejects.
_MIN_CLASS_WEIGHT = 1e-12
# The value of alpha="auto" if the penalty has an L1 term, for which the program has no rule. It is SGDClassifier's default.
_DEFAULT_L1_ALPHA = 1e-4
_PENALTIES = ("l2", "l1", "elasticnet", None)
_SOLVERS = ("auto", "sgd")
_COLUMN_KINDS = ("numeric", "date", "categorical", "text", "embedding", "ignored", "exposure", "group")


def _is_number(value: Any, low: float, high: float, kind: type = Real) -> bool:
    return isinstance(value, kind) and low <= value <= high  # type: ignore[operator]


def _is_word(value: Any, word: str) -> bool:
    return isinstance(value, str) and value == word


def _is_list(value: Any) -> bool:
    return isinstance(value, Sequence | np.ndarray) and not isinstance(value, str)


def _are_class_weights(value: Any) -> bool:
    return isinstance(value, Mapping) and all(_is_number(weight, 0, 1e6) for weight in value.values())


def _is_cross(value: Any) -> bool:
    return _is_list(value) and (len(value) == 2 or (len(value) == 1 and "@" in str(value[0])))


def _are_column_kinds(value: Any) -> bool:
    return isinstance(value, Mapping) and all(
        kind in _COLUMN_KINDS or str(kind).startswith(("date:", "date@")) for kind in value.values()
    )


def _list_choices(choices: Any) -> str:
    return "one of " + ", ".join(map(repr, choices))


# A validator for each parameter, and a description of its valid values. The limits are the same as in the program.
_CONSTRAINTS = {
    "alpha": (lambda value: _is_number(value, 0, 1e6) or _is_word(value, "auto"), "'auto' or a number from 0 to 1e6"),
    "auto_features": (lambda value: isinstance(value, bool | np.bool_), "True or False"),
    "char_ngrams": (lambda value: isinstance(value, bool | np.bool_), "True or False"),
    "class_weight": (
        lambda value: value is None or _is_word(value, "balanced") or _are_class_weights(value),
        "None, 'balanced' or a dict of weights from 0 to 1e6",
    ),
    "column_kinds": (
        lambda value: value is None or _are_column_kinds(value),
        f"None or a dict whose values are {_list_choices(_COLUMN_KINDS)}",
    ),
    "crosses": (
        lambda value: value is None or (_is_list(value) and all(map(_is_cross, value))),
        "None or a list of pairs of columns",
    ),
    "fit_intercept": (lambda value: isinstance(value, bool | np.bool_), "True or False"),
    "hash_bits": (lambda value: value is None or _is_number(value, 1, 24, Integral), "None or an integer from 1 to 24"),
    "join": (lambda value: isinstance(value, str | None), "None or 'HOST:PORT'"),
    "key_file": (lambda value: isinstance(value, str | os.PathLike | None), "None or a path"),
    "l1_ratio": (lambda value: _is_number(value, 0, 1), "a number from 0 to 1"),
    "max_iter": (lambda value: value is None or _is_number(value, 1e-6, 1e6), "None or a positive number up to 1e6"),
    "min_count": (lambda value: _is_number(value, 1, 1e9, Integral), "an integer from 1 to 1e9"),
    "n_jobs": (lambda value: isinstance(value, Integral | None) and value != 0, "None or an integer other than 0"),
    "ngrams": (lambda value: value is None or _is_number(value, 1, 5, Integral), "None or an integer from 1 to 5"),
    "penalty": (lambda value: value in _PENALTIES, _list_choices(_PENALTIES)),
    "random_state": (
        lambda value: isinstance(value, np.random.RandomState | None) or _is_number(value, 0, 2**32 - 1, Integral),
        "None, a RandomState or an integer from 0 to 2**32 - 1",
    ),
    "solver": (lambda value: value in _SOLVERS, _list_choices(_SOLVERS)),
    "threshold": (
        lambda value: value is None or (isinstance(value, Real) and 0 < float(value) < 1),
        "None or a number between 0 and 1",
    ),
    "timeout": (lambda value: _is_number(value, 1, 1e7), "a number of seconds from 1 to 1e7"),
    "splines": (lambda value: isinstance(value, bool | np.bool_), "True or False"),
    "tol": (lambda value: value is None or _is_number(value, 0, np.inf), "None or a number of at least 0"),
    "verbose": (lambda value: _is_number(value, 0, np.inf, Integral), "an integer of at least 0"),
    "warm_start": (lambda value: isinstance(value, bool | np.bool_), "True or False"),
}


def validate_parameters(estimator: Any) -> None:
    """Raise ValueError if a parameter of `estimator` is invalid."""
    if estimator.loss not in list(estimator._losses):
        raise ValueError(f"loss={estimator.loss!r}; expected {_list_choices(estimator._losses)}")
    for name, (is_valid, expected) in _CONSTRAINTS.items():
        if hasattr(estimator, name) and not is_valid(value := getattr(estimator, name)):
            raise ValueError(f"{name}={value!r}; expected {expected}")


def resolve_epochs(estimator: Any) -> int | None:
    """Return the number of epochs that `max_iter` and `tol` request, or None if they leave it open."""
    if estimator.max_iter is None or (estimator.tol is not None and estimator.max_iter >= _MAX_AUTO_EPOCHS):
        return None
    return estimator.max_iter


def _resolve_l1_ratio(estimator: Any) -> float:
    """Return the fraction of alpha that goes to the L1 term."""
    return {"l1": 1, "elasticnet": estimator.l1_ratio}.get(estimator.penalty, 0)


def resolve_alpha(estimator: Any, initial_model: Model | None = None) -> float | None:
    """Return the alpha to train with, or None if the program chooses it.

    With ``alpha="auto"``, the alpha of `initial_model` is kept; see `can_warm_start`.
    """
    if estimator.penalty is None:
        return 0
    if estimator.alpha != "auto":
        return estimator.alpha
    if _resolve_l1_ratio(estimator) > 0:
        return _DEFAULT_L1_ALPHA
    return (initial_model.alpha or None) if initial_model else None


def can_warm_start(estimator: Any, model: Model) -> bool:
    """Return whether `fit` may continue from `model`, instead of training from scratch.

    A warm start often repeats the previous rows. They cannot validate a model that has already seen them, so an
    automatic alpha must be kept. But a given alpha replaces the penalties of single terms and the score factor.
    """
    is_alpha_automatic = resolve_alpha(estimator) is None
    return not (is_alpha_automatic and (model.has_term_penalties or model.score_factor != 1))


def make_learning_options(
    estimator: Any, alpha: float | None, epochs: int | None, solver: str | None = None, min_count: int | None = None
) -> list[str]:
    """Return the flags for the objective, the solver, the epochs and the seed. Draws the seed from `random_state`.

    If `alpha` or `epochs` is None, the program chooses.
    `solver` and `min_count` replace the estimator's own.
    """
    l1_ratio = _resolve_l1_ratio(estimator)
    l2 = "auto" if alpha is None else repr(float(alpha * (1 - l1_ratio)))
    l1 = 0.0 if alpha is None else float(alpha * l1_ratio)

    options = [
        f"--loss={estimator._losses[estimator.loss]}",
        f"--solver={solver or estimator.solver}",
        f"--lambda={l2}",
        f"--l1={l1!r}",
        f"--bias={'true' if estimator.fit_intercept else 'false'}",
        f"--min-count={int(min_count or estimator.min_count)}",
        f"--seed={check_random_state(estimator.random_state).randint(2**31)}",
    ]
    return options if epochs is None else [*options, f"--epochs={epochs}"]


def resolve_threads(estimator: Any) -> int:
    """Return the number of threads that `n_jobs` requests on this machine."""
    return effective_n_jobs(estimator.n_jobs)


def resolve_column_kinds(estimator: Any) -> dict[str, str]:
    """Return `column_kinds`, keyed by the program's names of the columns."""
    return {to_name(label): kind for label, kind in (estimator.column_kinds or {}).items()}


def has_curves(estimator: Any) -> bool:
    """Return True if numeric columns get curves, so that even a matrix must be read as a table."""
    return bool(estimator.splines or estimator.auto_features)


def changes_columns(estimator: Any) -> bool:
    """Return True if a column of numbers may give other features than its values."""
    return bool(estimator.column_kinds or estimator.crosses or has_curves(estimator))


def make_recipe_options(estimator: Any) -> list[str]:
    """Return the flags for fitting a new recipe on a table."""
    names = "auto_features", "splines", "char_ngrams"
    options = [f"--{name.replace('_', '-')}" for name in names if getattr(estimator, name)]
    if estimator.ngrams is not None:
        options.append(f"--ngrams={estimator.ngrams}")
    return [*options, *_make_hash_options(estimator), *_make_cross_options(estimator.crosses or ())]


def repeat_automatic_features(estimator: Any, recipe: Recipe) -> list[str]:
    """Return the flags that give the features which `auto_features` has chosen for `recipe`, without a search."""
    options = [*_make_hash_options(estimator), *_make_cross_options(recipe.crosses)]
    if recipe.fields["has_splines"]:
        options.append("--splines")
    if any(column.kind == "text" for column in recipe.columns):
        options += [f"--ngrams={recipe.fields['ngrams']}", "--char-ngrams"]
    return options


def warn_of_text_parameters(estimator: Any) -> None:
    """Warn if an estimator that is about to train on a matrix has a parameter for texts."""
    if estimator.char_ngrams or (estimator.ngrams or 1) > 1:
        warn(f"{'char_ngrams' if estimator.char_ngrams else 'ngrams'} has no effect, because X has only numbers")


def _make_hash_options(estimator: Any) -> list[str]:
    return [] if estimator.hash_bits is None else [f"--hash={estimator.hash_bits}"]


def _make_cross_options(crosses: Sequence[Sequence]) -> list[str]:
    return ["--cross=" + escape_commas(":".join(map(to_name, cross))) for cross in crosses]


def make_class_options(
    estimator: Any,
    encoding: ClassEncoding,
    totals: np.ndarray,
    positive: PositiveClass | None,
    initial_model: Model | None = None,
    is_multilabel: bool = False,
) -> list[str]:
    """Return the flags for the classes and their weights. `totals` has the total sample weight of each class."""
    options = [f"--positive={positive.label}"] if positive else []
    if estimator.threshold is not None:
        options.append(f"--threshold={estimator.threshold}")

    # The program keeps the class weights of an initial model, unless flags replace them.
    had_class_weights = initial_model and initial_model.settings and initial_model.settings.class_weights
    if is_multilabel and estimator.class_weight == "balanced":
        options.append("--class-weight=balanced")  # Each tag is balanced against the rows without it.
    elif estimator.class_weight is not None or had_class_weights:
        class_weights = _compute_class_weights(estimator.class_weight, encoding.classes.tolist(), totals)
        for label, class_weight in zip(encoding.labels, class_weights):
            options.append(f"--class-weight={label}={class_weight or _MIN_CLASS_WEIGHT}")

    # The program cannot find a class that has no rows, and an initial model already knows all classes.
    if initial_model is None and not totals.all():
        options.append(make_labels_option(encoding))
    return options


def make_labels_option(encoding: ClassEncoding) -> str:
    """Return the flag that declares all classes, for training rows in which some classes do not occur."""
    return f"--labels={','.join(map(str, encoding.labels))}"


def _compute_class_weights(class_weight: Mapping | str | None, classes: list, totals: np.ndarray) -> list[float]:
    """Return the class weight of each of `classes`, whose total sample weights are `totals`."""
    if class_weight == "balanced":
        # As in scikit-learn: the total of all classes / (the number of classes with rows × the total of this class).
        return [float(totals.sum() / (np.count_nonzero(totals) * total)) if total else 1.0 for total in totals]

    # An unknown key is an error unless every class also has a key, since a cross-validation fold may be missing a
    # class.
    given = class_weight if isinstance(class_weight, Mapping) else {}
    unknown = [key for key in given if key not in classes]
    if unknown and not all(value in given for value in classes):
        raise ValueError(f"class_weight names {unknown[0]!r}, which is not among the classes {classes}")
    return [float(given.get(value, 1)) for value in classes]
