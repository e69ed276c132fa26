"""Validates X, y and the sample weights, and decides whether X goes to the program as a matrix or as a table.

The model of a table has a recipe, which only the program applies. A matrix with missing values needs a recipe too, so it
becomes a table whose columns are named x0, x1, ….
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import numpy as np
from numpy.typing import ArrayLike
from scipy import sparse
from sklearn import config_context
from sklearn.base import is_regressor
from sklearn.utils import assert_all_finite, check_array, column_or_1d
from sklearn.utils.validation import validate_data

from . import _frames
from ._data import Rows
from ._messages import warn
from ._options import changes_columns, has_curves
from ._recipe import Recipe
from ._tags import is_missing, read_lists, unwrap_lists

# An array-like, a sparse matrix, or a pandas, Polars or Arrow table. These libraries are optional.
type Features = Any


def record_columns(estimator: Any, labels: Sequence) -> None:
    """Set `n_features_in_` and `feature_names_in_` from the column labels of a table."""
    estimator.n_features_in_ = len(labels)
    vars(estimator).pop("feature_names_in_", None)
    if all(isinstance(label, str) for label in labels):
        estimator.feature_names_in_ = np.array(labels, dtype=object)


def validate_rows(
    estimator: Any, X: Features, y: ArrayLike, sample_weight: ArrayLike | None, groups: ArrayLike | None, reset: bool
) -> tuple[Rows, np.ndarray]:
    """Validate training data. Return the rows whose sample weight is not 0, without labels, and their y.

    With `reset`, the columns of X are recorded for a new model. Otherwise X must fit the estimator's model.
    """
    if y is None:
        raise ValueError(f"{type(estimator).__name__} requires y to be passed, but the target y is None")
    targets, label_name = validate_targets(y, is_regressor(estimator)), get_label_name(y)

    text_column = None
    if not reset:
        X = validate_features(estimator, X, is_update=True)
        if isinstance(X, np.ndarray):
            _frames.reject_missing_values(X)
    elif _frames.is_table(X):
        X = _validate_new_table(estimator, _frames.as_frame(X))
    elif _frames.is_list_of_strings(X):
        text_column = _name_text_column(X)
        X = _validate_new_table(estimator, _frames.strings_to_arrow(X, text_column))
    else:
        X = _validate_new_matrix(estimator, X)

    if X.shape[0] != len(targets):
        raise ValueError(f"X and y have inconsistent numbers of samples: {X.shape[0]} and {len(targets)}")
    if len(targets) == 0:
        raise ValueError("X has no rows")

    sample_weights = validate_sample_weights(sample_weight, len(targets))
    if sample_weights is not None and not sample_weights.any():
        raise ValueError("sample_weight must have at least one weight that is not zero")
    rows, targets = make_rows(X, targets, sample_weights, label_name)
    rows = replace(rows, text_column=text_column)
    if groups is None:
        return rows, targets

    groups = np.asarray(groups)
    if groups.shape != (X.shape[0],):
        raise ValueError(f"groups has the shape {groups.shape}; expected ({X.shape[0]},)")
    recipe = None if reset else estimator._model.recipe
    kept_groups = groups if sample_weights is None else groups[sample_weights != 0]
    return _add_groups(rows, kept_groups, recipe), targets


def _name_text_column(strings: Any) -> str:
    """Return the name of the column for a list or a Series of `strings`."""
    name = getattr(strings, "name", None)
    return _frames.to_name(name) if isinstance(name, str) and name.strip() else "text"


def _add_groups(rows: Rows, groups: np.ndarray, recipe: Recipe | None) -> Rows:
    """Return `rows` with a group for each row. `recipe` is the current model's recipe, if there is one."""
    if any(map(is_missing, set(groups.tolist()))):
        raise ValueError("groups has missing values")
    numbers = np.unique(groups, return_inverse=True)[1]
    if not rows.is_table:
        return replace(rows, groups=numbers)

    # A table stores the groups in an extra column. An update must use the same column name as the first fit.
    if recipe is None:
        name = _frames.make_unique_name("group", rows.X.column_names)
    else:
        name = next((column.name for column in recipe.columns if column.kind == "group"), None)
    if name is None or name in rows.X.column_names:
        raise ValueError("groups must be passed to all calls of partial_fit, or to none")
    return replace(rows, X=rows.X.append_column(name, [numbers]), group_column=name)


def _validate_matrix(estimator: Any, X: Features, reset: bool, is_for_training: bool = True) -> Any:
    """Return X as a CSR matrix, which is float32 for training, or as an array of numbers.

    Only a sparse matrix for training is copied and checked for infinity. The code that reads other rows checks them in
    the same pass.
    """
    if np.ma.is_masked(X):
        X = X.astype(np.float64).filled(np.nan)
    keeps_dtype = isinstance(X, np.ndarray) or (sparse.issparse(X) and not is_for_training)
    float_dtypes = [np.float32] if is_for_training else [np.float64, np.float32]  # any other becomes the first
    dtype = None if keeps_dtype and X.dtype.kind in "biuf" else float_dtypes

    # scikit-learn's checks would take most of the time for one row. They accept such a matrix as it is.
    is_plain = type(X) in (np.ndarray, sparse.csr_matrix, sparse.csr_array) and dtype is None and X.shape[:1] > (0,)
    is_expected = is_plain and not reset and X.shape[1:] == (getattr(estimator, "n_features_in_", None),)
    if is_expected and not hasattr(estimator, "feature_names_in_"):
        return X

    with config_context(assume_finite=True):
        X = validate_data(estimator, X, accept_sparse="csr", dtype=dtype, reset=reset)
    if sparse.issparse(X) and is_for_training:
        assert_all_finite(X, allow_nan=reset, input_name="X")
    return X


def make_rows(X: Any, y: np.ndarray, sample_weights: np.ndarray | None, label_name: str) -> tuple[Rows, np.ndarray]:
    """Return the rows of a validated X whose weight is not 0, without labels, and their y."""
    if sparse.issparse(X) and not X.has_canonical_format:
        X = X.copy()
        X.sum_duplicates()
    if sample_weights is not None and not sample_weights.all():
        kept = np.flatnonzero(sample_weights)
        X = X.take(kept) if _frames.is_table(X) else X[kept]
        y, sample_weights = y[kept], sample_weights[kept]
    return Rows(X, None, sample_weights, label_name), y


def validate_targets(y: ArrayLike, are_numbers: bool) -> np.ndarray:
    """Return y as a vector without NaN. If `are_numbers`, its dtype is float64. Otherwise it may have lists (_tags.py)."""
    if isinstance(y, str):
        raise ValueError(f"y={y!r}; expected the target values, such as X[{y!r}], with that column removed from X")

    if not isinstance(y, list | tuple) and not sparse.issparse(y):
        y = np.asarray(y)
    if (lists := read_lists(y)) is not None:
        if not are_numbers:
            return lists
        y = unwrap_lists(lists)

    # scikit-learn would convert pandas' nullable integers and booleans to floats.
    targets = y if sparse.issparse(y) else np.asarray(y, order="C")
    # A plain vector needs no check. The first call of column_or_1d searches all installed packages for plugins.
    if sparse.issparse(y) or targets.ndim != 1 or targets.dtype.kind not in "biufOU":
        if not are_numbers and targets.ndim == 2 and targets.shape[1] > 1:
            raise ValueError(
                f"y should be a 1d array, but has the shape {targets.shape}; for several labels per row, pass a list "
                "of each row's labels, as MultiLabelBinarizer.inverse_transform returns it"
            )
        targets = column_or_1d(targets, warn=True)

    if are_numbers:
        try:
            targets = targets.astype(np.float64, copy=False)
        except (TypeError, ValueError) as error:
            raise ValueError(f"y must be numeric and have no missing values: {error}") from None
    if targets.dtype.kind == "f":
        assert_all_finite(targets, input_name="y")
    return targets


def get_label_name(y: ArrayLike) -> str:
    """Return the name of the column y for a recipe, so that ``hogwild predict`` finds the labels in a file."""
    name = getattr(y, "name", None)
    # The program would take a number for the position of the column.
    return _frames.to_name(name) if isinstance(name, str) and any(map(str.isalpha, name)) else "label"


def validate_sample_weights(sample_weight: ArrayLike | None, n_samples: int) -> np.ndarray | None:
    """Return the sample weights as a float32 vector, or None if there are none."""
    if sample_weight is None:
        return None
    sample_weights = np.full(n_samples, sample_weight) if np.isscalar(sample_weight) else sample_weight
    sample_weights = check_array(
        sample_weights, ensure_2d=False, dtype=np.float32, input_name="sample_weight", ensure_min_samples=0
    )
    if sample_weights.shape != (n_samples,):
        raise ValueError(f"sample_weight has the shape {sample_weights.shape}; expected ({n_samples},)")
    if np.any(sample_weights < 0):
        raise ValueError(f"sample_weight has negative values, such as {sample_weights.min()}")
    return sample_weights


def validate_column_parameters(estimator: Any, names: Sequence[str]) -> None:
    """Raise ValueError if `column_kinds` or `crosses` has a column that is not among the flat `names`."""
    # A struct has no kind, but it can be ignored as a whole.
    structs = {parent: name for name in reversed(names) for parent in _frames.list_parents(name)}
    kinds = estimator.column_kinds or {}
    declared = [label for label, kind in kinds.items() if kind != "ignored" or _frames.to_name(label) not in structs]

    # A factor such as "age@8" is valid if the part before the @ is a column, or else if its whole name is one.
    factors = [label for cross in estimator.crosses or () for label in cross]
    crossed = [label for label in factors if _frames.to_name(label).rsplit("@", 1)[0] not in names]
    for parameter, labels in ("column_kinds", declared), ("crosses", crossed):
        if unknown := [label for label in labels if _frames.to_name(label) not in names]:
            if field := structs.get(_frames.to_name(unknown[0])):
                raise ValueError(
                    f"{parameter} refers to the struct {unknown[0]!r}; specify one of its fields, such as {field!r}"
                )
            raise ValueError(f"{parameter} names {unknown[0]!r}, which is not a column of X")


def _validate_new_matrix(estimator: Any, X: Features) -> Any:
    """Record the columns of X, and return it as an array, a CSR matrix or a ``pyarrow.Table``."""
    if estimator.column_kinds or estimator.crosses:
        raise ValueError("column_kinds and crosses require X to be a table, such as a pandas DataFrame")
    if hasattr(X, "collect"):  # a lazy table, such as a LazyFrame of Polars
        raise TypeError(f"X is a {type(X).__name__}, whose rows are not in memory; expected a DataFrame or a matrix")

    try:
        X = _validate_matrix(estimator, X, reset=True)
    except ValueError as error:
        may_have_strings = getattr(getattr(X, "dtype", None), "kind", "f") in "OUS"
        if not may_have_strings:
            raise
        raise ValueError(f"{error}; for categories or text, pass X as a DataFrame") from None

    # Curves and missing values need a recipe, which only a table has.
    if has_curves(estimator) or _frames.has_missing_values(X):
        return _frames.array_to_arrow(X, _frames.name_positions(X.shape[1]))
    return X


def _validate_new_table(estimator: Any, frame: _frames.Frame) -> Any:
    """Record the columns of `frame`, and return it as a ``pyarrow.Table``, or as the sparse matrix that it wraps."""
    if 0 in frame.shape:
        raise ValueError(f"X has the shape {frame.shape}; expected at least one row and one column")
    record_columns(estimator, _frames.get_labels(frame))

    if _frames.is_sparse_frame(frame) and not changes_columns(estimator):
        matrix = _validate_matrix(estimator, frame, reset=True)
        if not _frames.has_missing_values(matrix):
            return matrix

    table = _frames.to_arrow(frame)
    validate_column_parameters(estimator, table.column_names)
    return table


def validate_features(estimator: Any, X: Features, is_update: bool = False) -> Any:
    """Check X against the columns of a fitted estimator, and return it as a matrix or as a ``pyarrow.Table``."""
    model = estimator._model

    # A model of a table selects the columns of a table by name.
    if _frames.is_table(X) and (names := estimator._list_used_columns()) is not None:
        optional = [column.name for column in model.recipe.update_columns] if is_update else []
        return _frames.extract_columns(_frames.as_frame(X), names, optional, estimator._list_known_columns())

    # In all other cases, the columns count by position.
    if model.recipe:
        return _to_table(estimator, X, model.recipe)
    X = _validate_matrix(estimator, X, reset=False, is_for_training=is_update)
    if X.shape[1] < model.n_features:  # a loaded model of sparse rows has no n_features_in_
        raise ValueError(f"X has {X.shape[1]} features, but the model has {model.n_features}")
    return X


def _to_table(estimator: Any, X: Features, recipe: Recipe) -> Any:
    """Convert texts, or rows without column names, to a ``pyarrow.Table`` for `recipe`."""
    if isinstance(X, str):
        raise ValueError("X is a single string; expected a list of strings, such as [X]")
    if _frames.is_list_of_strings(X) or (isinstance(X, list | tuple) and not X):
        names = estimator._list_used_columns() or ["text"]
        if len(names) > 1:
            raise ValueError(
                f"X is a list of strings, but the model reads {len(names)} columns; "
                f"pass a DataFrame with the columns {', '.join(map(repr, names[:20]))}"
            )
        return _frames.strings_to_arrow(X, names[0])

    if recipe.is_for_text:
        return _frames.array_to_arrow(np.array(X, dtype=object).reshape(len(X), -1), ["text"])
    table = _frames.array_to_arrow(X, [column.name for column in recipe.input_columns])
    if hasattr(estimator, "feature_names_in_"):
        warn(
            f"X does not have valid feature names, but {type(estimator).__name__} was fitted with feature names",
            UserWarning,
        )
    return table
