"""The base class of the estimators.

`fit` validates the input (_validation.py), turns the parameters into flags (_options.py), hands the rows to the program
(_data.py), runs it (_training.py), and keeps the model (_model.py). NumPy scores matrices, and the program scores tables.
"""

import os
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from functools import cached_property
from importlib.util import find_spec
from numbers import Integral
from typing import TYPE_CHECKING, Any, ClassVar, Self

import numpy as np
from numpy.typing import ArrayLike
from scipy import sparse
from sklearn.base import BaseEstimator
from sklearn.exceptions import ConvergenceWarning
from sklearn.utils.validation import check_is_fitted

from . import _options, _pickling, _validation
from ._cluster.dispatch import is_dask, reject_distributed
from ._coefficients import CoefficientCache
from ._data import Rows, open_rows
from ._feature_names import FeatureNames, read_feature_names
from ._frames import list_parents, make_unique_name, name_positions, to_name
from ._messages import warn
from ._model import Model
from ._model_files import export_feature_names, load_model, save_model
from ._prediction import (
    ScoreReducer,
    count_batch_rows,
    list_table_words,
    reduce_table_scores,
    score_matrix,
    score_table,
    split_table_scores,
)
from ._recipe import Term
from ._report import Report
from ._training import TrainingResult, train
from ._validation import Features

if TYPE_CHECKING:
    from dataclasses import dataclass as generate_init
else:
    # Generates __init__ from the annotated attributes. repr() and comparison are still inherited from BaseEstimator.
    generate_init = dataclass(repr=False, eq=False)

_HAS_PYARROW = find_spec("pyarrow") is not None
_MAX_UNBATCHED_OUTPUTS = 16
_MAX_WORDS = 1000  # as for --words


def warn_if_unconverged(result: TrainingResult) -> None:
    """Issue the program's advice on the final model, if any, as a ConvergenceWarning."""
    if result.advice:
        warn(result.advice, ConvergenceWarning)


def _add_weight_column(model: Model) -> Model:
    """Return the `model` of a table with a recipe that reads sample weights."""
    recipe = model.recipe
    if recipe.is_for_text or recipe.weight_column:
        return model
    name = make_unique_name("sample_weight", [recipe.label or "", *(column.name for column in recipe.columns)])
    return model.with_fields(recipe=recipe.with_weight_column(name).fields)


@generate_init
class LinearModel(BaseEstimator):
    """Base class of all estimators: trains on validated rows, keeps the model and computes scores."""

    loss: str = "log_loss"
    _: KW_ONLY
    fit_intercept: bool = True
    solver: str = "auto"
    max_iter: int | None = None
    tol: float | None = None
    n_jobs: int | None = None
    random_state: int | np.random.RandomState | None = None
    verbose: int = 0
    column_kinds: Mapping[Any, str] | None = None
    auto_features: bool = False
    crosses: Sequence[tuple[Any, ...]] | None = None
    splines: bool = False
    ngrams: int | None = None
    char_ngrams: bool = False
    hash_bits: int | None = None
    min_count: int = 1
    penalty: str | None = "l2"
    alpha: float | str = "auto"
    l1_ratio: float = 0.15
    join: str | None = None
    key_file: str | os.PathLike | None = None
    timeout: float = 120

    _losses: ClassVar[dict[str, str]]  # maps scikit-learn's names to the program's

    def __sklearn_tags__(self) -> Any:
        tags = super().__sklearn_tags__()
        tags.input_tags.sparse = True
        tags.input_tags.allow_nan = _HAS_PYARROW  # a matrix with missing values is trained as a table
        return tags

    def __sklearn_is_fitted__(self) -> bool:
        return hasattr(self, "_model")

    def __getstate__(self) -> dict[str, Any]:
        attributes = dict(vars(self))
        # The weights are in the model file, unless the user has changed them.
        if self.__sklearn_is_fitted__() and not self._has_edited_coef():
            attributes.pop("coef_", None)
            if not self._has_edited_intercept():
                del attributes["intercept_"]
        return _pickling.export_state(attributes)

    def __setstate__(self, state: dict[str, Any]) -> None:
        attributes, model, feature_names = _pickling.import_state(state)
        vars(self).update(attributes)
        if model is not None:
            self._set_model(model, feature_names)
            # Stored attributes, such as edited weights, replace those that were derived from the model.
            vars(self).update(attributes)

    # ── Training ──

    def _validate_rows(
        self, X: Features, y: ArrayLike, sample_weight: ArrayLike | None, groups: ArrayLike | None, reset: bool
    ) -> tuple[Rows, np.ndarray]:
        """Validate the parameters and the input. Return the rows whose weight is not 0, without labels, and their y.

        With `reset`, the columns of X are recorded, and an earlier model is dropped. Otherwise X must fit the model.
        """
        _options.validate_parameters(self)
        reject_distributed(X)
        if reset:
            self.__dict__.pop("_model", None)
        return _validation.validate_rows(self, X, y, sample_weight, groups, reset)

    def _train(self, rows: Rows, options: Sequence[str], initial_model: Model | None = None) -> TrainingResult:
        """Train on labelled `rows` with the flags `options`, and set the fitted attributes."""
        threads = _options.resolve_threads(self)
        options = [*options, f"--threads={threads}"]
        if rows.is_table:
            if initial_model is None:
                options += _options.make_recipe_options(self)
            elif rows.sample_weights is not None:
                initial_model = _add_weight_column(initial_model)
        elif initial_model is None:
            _options.warn_of_text_parameters(self)

        columns = list(getattr(self, "feature_names_in_", ()))
        recipe = initial_model.recipe if initial_model else None
        with open_rows([rows], recipe, _options.resolve_column_kinds(self)) as data:
            result = train(data, options, initial_model, self.join, self.key_file, bool(self.verbose), columns)

        if not rows.is_table:
            self.n_features_in_ = rows.X.shape[1]  # still unset if the initial model came from a file of sparse rows
        known_names = self._feature_names if initial_model else FeatureNames()
        self._set_result(result._replace(feature_names=known_names.with_update(result.feature_names)))
        return result

    # ── The fitted state ──

    def _set_result(self, result: TrainingResult) -> None:
        """Set the fitted attributes. The columns of X, and the classes of a classifier, must have been recorded."""
        self._set_model(result.model, result.feature_names)
        self.n_iter_ = max(1, round(result.epochs))
        self._report = result.report

    def _set_model(self, model: Model, feature_names: FeatureNames) -> None:
        """Keep `model`, whose labels have no names, and derive the public attributes from it."""
        self._model, self._feature_names = model, feature_names
        self.intercept_ = self._extract_intercepts()
        self.alpha_ = model.alpha
        self._coefficients = CoefficientCache(self.intercept_)

        # NumPy needs `coef_` to score a matrix with dense weights. All other models predict without it.
        self.__dict__.pop("coef_", None)
        if model.recipe is None and not sparse.issparse(model.weights):
            self.coef_ = self._extract_coefficients()

    @cached_property
    def coef_(self) -> np.ndarray:
        """The weights, which are built on first use because many classes make them far larger than the model."""
        check_is_fitted(self)
        return self._extract_coefficients()

    def _count_columns(self) -> int:
        return getattr(self, "n_features_in_", self._model.n_features)

    def _extract_coefficients(self) -> np.ndarray:
        """Return the model's value of `coef_`."""
        # SciPy would copy weights of another layout for each product.
        return np.ascontiguousarray(self._order_outputs(self._model.to_coefficients(self._count_columns()).T)).T

    def _extract_intercepts(self) -> np.ndarray:
        """Return the model's value of `intercept_`."""
        return self._order_outputs(self._model.to_intercepts()[np.newaxis])[0]

    def _restore_output_order(self, values: np.ndarray) -> np.ndarray:
        """Rearrange `values`, which have a row for each row of `coef_`, to match the outputs of the model."""
        return values

    def _has_edited_coef(self) -> bool:
        return "coef_" in vars(self) and not np.array_equal(self._extract_coefficients(), self.coef_)

    def _has_edited_intercept(self) -> bool:
        return not np.array_equal(self._extract_intercepts(), self.intercept_)

    def _get_model(self) -> Model:
        """Return the model, with any changes that the user has made to `coef_` and `intercept_`."""
        check_is_fitted(self)
        coef, known = vars(self).get("coef_"), self._coefficients.last
        if not known.equals(coef, self.intercept_):
            known = self._coefficients.store(coef, self.intercept_, self._apply_edits())
        return known.edited_model or self._model

    def _apply_edits(self) -> Model | None:
        """Return a new model with the current values of `coef_` and `intercept_`, or None if they are unchanged."""
        has_edited_coef = self._has_edited_coef()
        if not has_edited_coef and not self._has_edited_intercept():
            return None

        intercept = self._restore_output_order(np.broadcast_to(self.intercept_, self._model.n_outputs))
        if not has_edited_coef:
            return self._model.with_intercepts(intercept)

        shape = self._extract_coefficients().shape
        if np.shape(self.coef_) != shape:
            raise ValueError(f"coef_ was changed to the shape {np.shape(self.coef_)}; expected {shape}")
        return self._model.with_coefficients(self._restore_output_order(np.atleast_2d(self.coef_)), intercept)

    def _get_label_names(self) -> tuple[str, ...]:
        """Return the names of the labels 1, 2, … for a model file."""
        return ()

    @property
    def coef_names_(self) -> np.ndarray:
        """The name of each weight in `coef_`."""
        check_is_fitted(self)
        features = self._model.list_coefficient_features(self._count_columns()).tolist()
        if self._model.recipe is None:
            return np.array(getattr(self, "feature_names_in_", name_positions(len(features))), dtype=object)

        number_names = self._model.recipe.name_number_features()
        known_names = self._feature_names.to_dict() | export_feature_names(self._model) | number_names

        # A feature without a unique name gets its id appended. Names may repeat, because the program truncates them.
        name_counts = Counter(known_names.values())
        names = []
        for feature in features:
            name = known_names.get(feature, "")
            names.append(name if name_counts[name] == 1 else f"{name}#{feature + 1}")
        return np.array(names, dtype=object)

    @property
    def categories_(self) -> dict[str, list[str]]:
        """For each categorical column, the categories that have their own weights."""
        check_is_fitted(self)
        return self._model.recipe.categories if self._model.recipe else {}

    @property
    def crosses_(self) -> list[tuple[str, ...]]:
        """The crosses of the model, including those that `auto_features` chose, as `crosses` takes them."""
        check_is_fitted(self)
        return self._model.recipe.crosses if self._model.recipe else []

    @property
    def label_name_(self) -> str | None:
        """The name of the predicted column. None for a model of a matrix."""
        check_is_fitted(self)
        return self._model.recipe.label if self._model.recipe else None

    def _compute_importances(self) -> dict[Term, float]:
        check_is_fitted(self)
        if self._model.recipe is None:
            raise AttributeError("a model fitted on a matrix has no importances; use coef_, or fit on a DataFrame")
        return self._get_model().compute_importances()

    @property
    def term_importances_(self) -> dict[str, float]:
        """The share of each column and each pair in what the model explains, the largest first."""
        importances = Counter({term.name: share for term, share in self._compute_importances().items()})
        return dict(importances.most_common())

    @property
    def feature_importances_(self) -> np.ndarray:
        """The share of each column of X in what the model explains. The two columns of a pair split its share.

        Only the 128 strongest columns are measured. Any others get 0, and the shares then add up to less than 1.
        """
        importances = self._compute_importances()

        # Prefer the columns of X to the recipe's inputs, which omit group columns. The recipe's names are trimmed.
        names = getattr(self, "feature_names_in_", [column.name for column in self._model.recipe.input_columns])
        shares = dict.fromkeys(map(to_name, names), 0.0)
        for term, share in importances.items():
            for column in term.columns:
                # A struct gets the shares of its fields.
                owners = [name for name in (to_name(column), *list_parents(column)) if name in shares]
                shares[owners[0]] += share / len(term.columns)
        return np.array([shares[to_name(name)] for name in names])

    @property
    def report_(self) -> Report:
        """The HTML report of the last training run. A notebook displays it, and its method `save` writes it."""
        check_is_fitted(self)
        if "data" not in getattr(self, "_report", {}):
            raise AttributeError(
                "a loaded model has no report; run `hogwild predict --report` on labelled rows to create one"
            )
        return Report(self._report, self._get_label_names())

    def _name_weights(self, weights: np.ndarray) -> dict[str, float]:
        return dict(zip(self.coef_names_.tolist(), weights.tolist()))

    def save(self, path: str | os.PathLike) -> None:
        """Write the model to a file for `load`, ``hogwild predict`` and ``hogwild train --init``.

        The file has the weights, the names of the classes, and the recipe that converts a table to features. Use pickle
        to keep the estimator's parameters and the words in `coef_names_` as well. Both keep the state for `partial_fit`,
        which can reveal training rows. ``hogwild export`` removes it.

        Parameters
        ----------
        path : str or path-like
            File to create or replace, such as ``my.model``.

        Raises
        ------
        OSError
            If the file cannot be written.
        ValueError
            If the name has the ending of another format, such as ``.onnx``, or if a class is the empty string.
        """
        model, names = self._get_model(), self._get_label_names()
        if "" in names:
            raise ValueError("a model file cannot store the class ''; rename that class, or use pickle")
        save_model(model.with_label_names(names), path)

    # ── Prediction ──

    def _list_used_columns(self) -> list[str] | None:
        """Return the names of the columns that prediction reads from a table, or None if it goes by position."""
        recipe = self._model.recipe
        if recipe and not recipe.is_for_text:
            return [column.name for column in recipe.input_columns if column.kind != "ignored"]
        return None

    def _list_known_columns(self) -> list[str]:
        """Return the names of all columns of the training table, including the label and the ignored ones."""
        recipe = self._model.recipe
        return [*(column.name for column in recipe.columns), recipe.label or ""] if recipe else []

    def _compute_scores(self, X: Features) -> np.ndarray:
        """Return the scores or expected counts of X, with shape (n_samples, n_outputs), in the order of `coef_`."""
        check_is_fitted(self)
        rows = Rows(_validation.validate_features(self, X))
        if rows.is_table:
            return self._order_outputs(score_table(self._get_model(), rows.X, _options.resolve_threads(self)))
        return self._score_matrix(rows.X)

    def _reduce_scores(self, X: Features, reduce: ScoreReducer) -> np.ndarray:
        """Return ``reduce(self._compute_scores(X))``, with the scores of only some rows in memory at a time."""
        check_is_fitted(self)
        rows = Rows(_validation.validate_features(self, X))
        if rows.is_table:
            threads = _options.resolve_threads(self)
            return reduce_table_scores(
                self._get_model(), rows.X, threads, lambda scores: reduce(self._order_outputs(scores))
            )

        # Slicing copies a sparse matrix, which costs more than a few scores for each row.
        n_rows, n_outputs = rows.X.shape[0], self._model.n_outputs
        step = count_batch_rows(n_outputs)
        if n_rows <= step or n_outputs <= _MAX_UNBATCHED_OUTPUTS:
            return reduce(self._score_matrix(rows.X))
        return np.concatenate([reduce(self._score_matrix(rows.X[i : i + step])) for i in range(0, n_rows, step)])

    def _score_matrix(self, X: Any) -> np.ndarray:
        """Do the work of `_compute_scores` for a validated matrix."""
        # A loaded model has no weights beyond the last feature seen in training.
        matrix = X[:, : self._count_columns()] if X.shape[1] > self._count_columns() else X
        if "coef_" in vars(self) or not sparse.issparse(self._model.weights):
            scores = score_matrix(matrix, np.atleast_2d(self.coef_).T)
        else:
            scores = self._order_outputs(score_matrix(matrix, self._model.sparse_weights_by_column))
        scores += self.intercept_
        if self._model.link != "log":
            return scores
        with np.errstate(over="ignore"):
            return np.minimum(np.exp(scores), self._get_model().max_rate or np.inf)

    def predict_contributions(self, X: Features, words: int | None = None) -> dict[str, np.ndarray]:
        """Split the score of each sample into the parts of the columns, the pairs and the intercept.

        The parts add up to the result of `decision_function` for a classifier, and of `predict` for a regressor. With
        the Poisson loss, they add up to its logarithm. A column has its whole average effect, a pair has only the rest,
        and each has the mean 0 on the training rows (Lengerich et al. 2020).

        Parameters
        ----------
        X : {array-like, table} of shape (n_samples, n_features)
            Samples to explain.
        words : int, default=None
            If set, the part of each text is split into its words and n-grams instead. The result has up to this many
            words that speak for the predicted class, as many that speak against it, and the rest. From 1 to 1000.

        Returns
        -------
        contributions : dict of str to ndarray of shape (n_samples,) or (n_samples, n_classes)
            Part of each column and each pair, then ``"bound"`` and ``"exposure"`` if the model has them, and
            ``"intercept"``. The bound has the part 0, unless it lowers a Poisson model's rate to `max_rate_`.
            With one score per sample, ``pandas.DataFrame(contributions)`` shows them as a table.

            With `words`, the arrays are the columns of a table that has a row for each word: ``"sample"`` is the
            position in X, ``"label"`` the predicted class or one of the predicted labels, ``"column"`` the name of the
            text, ``"word"`` the word or ``"(rest)"``, and ``"part"`` its part of the score of that class. A regressor
            has no ``"label"``.

        Raises
        ------
        TypeError
            If X is a Dask collection.
        ValueError
            If X has no rows, if `words` is set but the model reads no text, or if the model was fitted on a plain
            matrix. Each column of a matrix contributes its value times its `coef_`.
        """
        model = self._get_model()
        if is_dask(X):
            raise TypeError(
                "predict_contributions requires an in-memory X; pass X.compute(), or one partition at a time"
            )
        if model.recipe is None:
            raise ValueError("the model was fitted on a matrix, so each column contributes its value times coef_")

        table = _validation.validate_features(self, X)
        if len(table) == 0:
            raise ValueError("X has no rows; expected at least one row to explain")
        if words is not None:
            return self._list_words(model, table, words)

        parts = split_table_scores(model, table, _options.resolve_threads(self))
        ordered = {name: self._order_outputs(part) for name, part in parts.items()}
        return {name: part.ravel() if part.shape[1] == 1 else part for name, part in ordered.items()}

    def _list_words(self, model: Model, table: Any, count: int) -> dict[str, np.ndarray]:
        """Return the result of `predict_contributions` with ``words=count``."""
        if isinstance(count, bool) or not isinstance(count, Integral) or not 1 <= count <= _MAX_WORDS:
            raise ValueError(f"words={count!r}; expected an integer from 1 to {_MAX_WORDS}, or None")
        if all(column.kind != "text" for column in model.recipe.columns):
            raise ValueError("the model reads no text, so it has no words to show; leave out the argument words")

        found = list_table_words(model, table, _options.resolve_threads(self), int(count))
        labels = {"label": self._list_model_classes()[found.labels]} if len(model.labels) else {}
        return {"sample": found.samples, **labels, "column": found.columns, "word": found.words, "part": found.parts}

    def _list_model_classes(self) -> np.ndarray:
        """Return the class for each of the model's labels."""
        return self._model.labels

    def _order_outputs(self, scores: np.ndarray) -> np.ndarray:
        """Rearrange `scores`, which have a column per output of the model, to match the rows of `coef_`."""
        return scores

    def _make_fit_options(self, initial_model: Model | None = None) -> list[str]:
        """Return the flags of `fit`, apart from those for the classes, the recipe and the threads."""
        alpha = _options.resolve_alpha(self, initial_model)
        solver = "auto" if initial_model else None
        return _options.make_learning_options(self, alpha, _options.resolve_epochs(self), solver)

    def _make_partial_fit_options(self, initial_model: Model | None, force: bool) -> list[str]:
        """Return the flags of `partial_fit`, apart from those for the classes, the recipe and the threads."""
        epochs = None if initial_model else 1  # a model continues without SGD
        options = _options.make_learning_options(self, _options.resolve_alpha(self), epochs, solver="auto")
        return [*options, "--force"] if force else options

    @classmethod
    def load(cls, path: str | os.PathLike, weights_csv: str | os.PathLike | None = None) -> Self:
        """Create a fitted estimator from a model file.

        Parameters
        ----------
        path : str or path-like
            File written by `save` or by the program.
        weights_csv : str or path-like, default=None
            The ``--weights-csv`` file from the same run. It provides the names of hashed features, such as words, which
            are not stored in the model file. Without it, `coef_names_` shows these features by number, as in ``#123``.

        Returns
        -------
        estimator : object
            Estimator with the file's loss, weights, classes, columns and `alpha_`. Its other parameters have their
            defaults. A model of a matrix ignores columns of X beyond the last feature seen in training.

        Raises
        ------
        OSError
            If a file cannot be read.
        ValueError
            If the file is corrupt, or if it holds a model for the other estimator.
        """
        model = load_model(path)
        losses = {program_name: name for name, program_name in cls._losses.items()}
        loss = losses.get(model.loss)
        if loss is None:
            kind, other = ("classes", "Classifier") if len(model.labels) else ("numbers", "Regressor")
            raise ValueError(f"{path}: the model predicts {kind}; use Hogwild{other}.load")

        estimator = cls(loss, fit_intercept=model.intercept is not None)
        if model.recipe and not model.recipe.is_for_text:
            _validation.record_columns(estimator, [column.name for column in model.recipe.input_columns])
        elif model.array_columns >= max(1, model.n_features):
            estimator.n_features_in_ = model.array_columns

        estimator._set_loaded_model(model, FeatureNames(read_feature_names(weights_csv) if weights_csv else {}))
        return estimator

    def _set_loaded_model(self, model: Model, feature_names: FeatureNames) -> None:
        """Set the fitted attributes from a model file, whose labels may have names."""
        self._set_model(model, feature_names)
