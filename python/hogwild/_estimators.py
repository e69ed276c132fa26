"""The scikit-learn estimators. The program does the training (see _program.py), and NumPy does the prediction."""

import os
import warnings
from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from numbers import Integral, Real
from typing import TypeAlias

import numpy as np
from joblib import effective_n_jobs
from numpy.typing import ArrayLike
from scipy import sparse
from scipy.special import expit, softmax
from sklearn.base import BaseEstimator, ClassifierMixin, RegressorMixin
from sklearn.exceptions import ConvergenceWarning
from sklearn.model_selection import GridSearchCV
from sklearn.utils import check_random_state, compute_class_weight
from sklearn.utils.metaestimators import available_if
from sklearn.utils.multiclass import check_classification_targets
from sklearn.utils.validation import _check_sample_weight, check_is_fitted

from ._program import read_model, train, validate_model_file

try:
    from sklearn.utils.validation import validate_data
except ImportError:  # scikit-learn before 1.6
    validate_data = BaseEstimator._validate_data

_MatrixLike: TypeAlias = "ArrayLike | sparse.spmatrix | sparse.sparray"

# Data sets up to this total weight go through _canonicalize_rows().
_MAX_CANONICAL_ROWS = 10_000
# The maximum number of epochs that the program chooses by itself.
_MAX_AUTO_EPOCHS = 1000
# Nonzeros × classes × epochs for each model of a cross-validation. 20 such models cost about as much as one default fit.
_SEARCH_BUDGET = 5_000_000
# Replaces a class weight of 0, which the program rejects.
_MIN_CLASS_WEIGHT = 1e-12
# The value of alpha="auto" if the penalty has an L1 term, for which the program has no rule. It is SGDClassifier's default.
_DEFAULT_L1_ALPHA = 1e-4

# Generates __init__ from the annotated attributes. repr() and comparison remain those of BaseEstimator.
_generate_init = dataclass(repr=False, eq=False)


def _hash_uint64(bits):
    """Hash each element of a uint64 array with the SplitMix64 finalizer."""
    for shift, factor in (30, 0xBF58476D1CE4E5B9), (27, 0x94D049BB133111EB), (31, 1):
        bits = (bits ^ bits >> np.uint64(shift)) * np.uint64(factor)
    return bits


def _canonicalize_rows(X, labels, weights):
    """Repeat each row as often as its integer weight, and sort the rows by a hash of their contents.

    The model then does not depend on the order of the rows, and a weight of k gives the same model as k copies of a
    row. scikit-learn's estimator checks test this equivalence.
    """
    entries = _hash_uint64((X.indices.astype(np.uint64) + np.uint64(1)) << np.uint64(32) | X.data.view(np.uint32))
    hashes = np.diff(np.append(np.uint64(0), entries.cumsum())[X.indptr]) + _hash_uint64(
        labels.view(np.uint32).astype(np.uint64)
    )
    order = hashes.argsort()
    rows = order.repeat(weights[order].astype(int))
    return X[rows], labels[rows], np.ones(len(rows))


def _encode_classes(classes):
    """Return the program's label for each class: the class itself if all are exact in float32, and else its index."""
    if classes.dtype.kind in "iuf" and np.all((np.abs(classes) < 2**24) & (classes.astype(np.float32) == classes)):
        return classes.astype(np.float32)
    return np.arange(len(classes), dtype=np.float32)


def _warn_if_unconverged(report):
    """Issue a ConvergenceWarning if the report of `hogwild train` says that training ended far from the optimum."""
    if report.get("warning"):
        warnings.warn(
            f"training ended far from the optimum after {report['epochs']:.0f} epochs; increase max_iter or alpha",
            ConvergenceWarning,
            stacklevel=3,
        )


@_generate_init
class _LinearModel(BaseEstimator):
    """Base class of all estimators: validates the input, runs the program and computes scores."""

    loss: str = "hinge"
    _: KW_ONLY
    fit_intercept: bool = True
    max_iter: int | None = None
    tol: float | None = None
    n_jobs: int | None = None
    random_state: int | np.random.RandomState | None = None
    verbose: int = 0

    def __sklearn_tags__(self):
        tags = super().__sklearn_tags__()
        tags.input_tags.sparse = True
        return tags

    def _validate_rows(self, X, y, sample_weight, reset=True):
        """Return X in canonical CSR format, y and the sample weights, without the rows whose weight is zero."""
        X, y = validate_data(self, X, y, accept_sparse="csr", dtype=np.float32, reset=reset)
        X = sparse.csr_matrix(X)
        if not X.has_canonical_format:
            X = X.copy()
            X.sum_duplicates()
        weights = _check_sample_weight(sample_weight, X, dtype=np.float32)
        has_weight = weights != 0
        return (X, y, weights) if has_weight.all() else (X[has_weight], y[has_weight], weights[has_weight])

    def _resolve_epochs(self, default=None):
        """Return the number of epochs that `max_iter` and `tol` request, or `default` if they leave it open."""
        return (
            default
            if self.max_iter is None or (self.tol is not None and self.max_iter >= _MAX_AUTO_EPOCHS)
            else self.max_iter
        )

    def _resolve_l1_ratio(self):
        """Validate `loss` and `penalty`, and return the fraction of alpha that goes to the L1 term."""
        l1_ratios = {"l2": 0, "l1": 1, "elasticnet": self.l1_ratio, None: 0}
        for name, allowed in ("loss", self._losses), ("penalty", l1_ratios):
            if getattr(self, name) not in allowed:
                raise ValueError(f"{name}={getattr(self, name)!r}; expected one of {', '.join(map(repr, allowed))}")
        return l1_ratios[self.penalty]

    def _run_training(self, X, labels, weights, alphas, epochs, initial_model=None, options=(), folds=None):
        """Train on validated rows with numeric labels, set the fitted attributes and return the program's report.

        If `epochs` is None, the program chooses the number of epochs. If `folds` is given, it cross-validates `alphas`
        and trains the final model with the best alpha. Otherwise `alphas` has one element. If `alphas` is None, the
        program chooses the L2 strength, or keeps that of `initial_model`.
        """
        l1_ratio = self._resolve_l1_ratio()
        lambdas = "auto" if alphas is None else ",".join(repr(float(alpha * (1 - l1_ratio))) for alpha in alphas)
        options = [
            *options,
            f"--loss={self._losses[self.loss]}",
            f"--lambda={lambdas}",
            f"--l1={0.0 if alphas is None else float(alphas[0] * l1_ratio)!r}",
            f"--bias={'true' if self.fit_intercept else 'false'}",
            f"--threads={effective_n_jobs(self.n_jobs)}",
            f"--seed={check_random_state(self.random_state).randint(2**31)}",
        ]
        if epochs is not None:
            options.append(f"--epochs={epochs}")
        if folds is None and weights.sum() <= _MAX_CANONICAL_ROWS and np.all((weights > 0) & (weights % 1 == 0)):
            X, labels, weights = _canonicalize_rows(X, labels, weights)
        if X.nnz == 0:  # the program needs at least one entry, even to fit only the intercept
            X = sparse.csr_matrix(([0.0], ([0], [0])), shape=X.shape)
        if folds is not None:
            options.append(f"--cv={min(folds, X.shape[0])}")
        model, report = train(X, labels, weights, options, initial_model, self.join, self.key_file, bool(self.verbose))
        parsed = read_model(model, X.shape[1])
        self.coef_, self.intercept_, self.alpha_ = parsed.coef, parsed.intercept, parsed.alpha
        self._model, self.n_features_in_ = model, X.shape[1]
        self.n_iter_ = max(1, round(report.get("result", report)["epochs"]))
        return report

    def save(self, path: str | os.PathLike) -> None:
        """Write the model to a file for ``hogwild predict`` and ``hogwild train --init``.

        Parameters
        ----------
        path : str or path-like
            File to create or overwrite. By convention, its name ends in ``.bin``.

        Notes
        -----
        The file stores class labels as 32-bit floats. Other classes, such as strings, are stored as their indices
        in `classes_`. Use pickle to keep such classes and the estimator's parameters.
        """
        check_is_fitted(self, "coef_")
        with open(path, "wb") as file:
            file.write(self._model)

    def _compute_scores(self, X):
        """Return the linear scores of X, with shape (n_samples, n_outputs)."""
        check_is_fitted(self, "coef_")
        X = validate_data(self, X, accept_sparse="csr", dtype=np.float32, reset=False)
        coef = np.atleast_2d(self.coef_)
        if X.shape[1] > coef.shape[1]:  # a loaded model has no weights beyond the last feature seen in training
            X = X[:, : coef.shape[1]]
        return X @ coef.T + self.intercept_


@_generate_init
class _SingleAlphaModel(_LinearModel):
    """Base class of the estimators that train one model, with a given or an automatic `alpha`."""

    _: KW_ONLY
    penalty: str | None = "l2"
    alpha: float | str = "auto"
    l1_ratio: float = 0.15
    join: str | None = None
    key_file: str | None = None

    def _resolve_alphas(self, initial_model=None, added_weight=0):
        """Return a list with the alpha to train with, or None if the program chooses it.

        `added_weight` is the total sample weight of the rows that `initial_model` has not seen.
        """
        if not isinstance(self.alpha, Real) and self.alpha != "auto":
            raise ValueError(f"alpha={self.alpha!r}; expected 'auto' or a number")
        if self.penalty is None:
            return [0]
        if self.alpha != "auto":
            return [self.alpha]
        if self._resolve_l1_ratio() > 0:
            return [_DEFAULT_L1_ALPHA]
        if initial_model is None:
            return None
        # The program would keep the alpha of the first batch, which is far too strong for all batches together.
        previous = read_model(initial_model)
        if not previous.alpha or not previous.n_rows:
            return [1 / max(1, previous.n_rows + added_weight)]
        return [previous.alpha * (previous.n_rows / (previous.n_rows + added_weight))]


@_generate_init
class _LinearClassifier(ClassifierMixin, _LinearModel):
    """Base class of the classifiers: encodes the classes and predicts them."""

    _: KW_ONLY
    class_weight: dict | str | None = None
    # Maps scikit-learn's loss names to the program's. load() relies on the order, which is that of the model file format.
    _losses = {"hinge": "hinge", "log_loss": "logistic", "squared_hinge": "squared-hinge"}

    def _set_classes(self, y):
        """Set `classes_` to the sorted distinct values of y."""
        check_classification_targets(y)
        self.classes_ = np.unique(y)
        if len(self.classes_) < 2:
            raise ValueError(f"training needs at least two classes, but got only 1 class: {self.classes_}")

    def _compute_class_weights(self, y, weights):
        """Return the weight of each class in `classes_`. "balanced" counts each row by its sample weight."""
        if self.class_weight != "balanced":
            return compute_class_weight(self.class_weight, classes=self.classes_, y=y)
        # compute_class_weight() accepts sample weights only in recent versions of scikit-learn.
        totals = np.bincount(np.searchsorted(self.classes_, y), weights, len(self.classes_))
        return np.divide(totals.sum(), np.count_nonzero(totals) * totals, out=np.ones(len(totals)), where=totals > 0)

    def _train(self, X, y, weights, alphas, epochs, initial_model=None, options=(), folds=None):
        """Encode the classes and their weights, train on validated rows and return the program's report."""
        labels, present, options = _encode_classes(self.classes_), np.unique(y), [*options]
        # The program keeps the class weights and the calibration of an initial model, unless options replace them.
        if initial_model is not None:
            options.append("--probabilities=false")
        if self.class_weight is not None or (initial_model is not None and read_model(initial_model).has_class_weights):
            for label, weight in zip(labels, self._compute_class_weights(y, weights).tolist()):
                options.append(f"--class-weight={label}={weight or _MIN_CLASS_WEIGHT}")
        if initial_model is None and len(present) < len(labels):
            options.append(f"--labels={','.join(map(str, labels))}")
        return self._run_training(
            X, labels[np.searchsorted(self.classes_, y)], weights, alphas, epochs, initial_model, options, folds
        )

    def decision_function(self, X: _MatrixLike) -> np.ndarray:
        """Compute the confidence scores of samples.

        Parameters
        ----------
        X : {array-like, sparse matrix} of shape (n_samples, n_features)
            Samples to score.

        Returns
        -------
        scores : ndarray of shape (n_samples,) or (n_samples, n_classes)
            Score of each class. With two classes there is one score, and a positive score predicts ``classes_[1]``.
        """
        scores = self._compute_scores(X)
        return scores.ravel() if len(self.coef_) == 1 else scores

    def predict(self, X: _MatrixLike) -> np.ndarray:
        """Predict the class of each sample.

        Parameters
        ----------
        X : {array-like, sparse matrix} of shape (n_samples, n_features)
            Samples to classify.

        Returns
        -------
        y_pred : ndarray of shape (n_samples,)
            Class with the highest score.
        """
        scores = self.decision_function(X)
        return self.classes_[(scores > 0).astype(int) if scores.ndim == 1 else scores.argmax(axis=1)]

    @available_if(lambda self: self.loss == "log_loss")
    def predict_proba(self, X: _MatrixLike) -> np.ndarray:
        """Estimate class probabilities. Available only with ``loss="log_loss"``.

        Parameters
        ----------
        X : {array-like, sparse matrix} of shape (n_samples, n_features)
            Samples to classify.

        Returns
        -------
        probabilities : ndarray of shape (n_samples, n_classes)
            Probability of each class, in the order of `classes_`.
        """
        scores = self.decision_function(X)
        return np.column_stack([expit(-scores), expit(scores)]) if scores.ndim == 1 else softmax(scores, axis=1)

    @available_if(lambda self: self.loss == "log_loss")
    def predict_log_proba(self, X: _MatrixLike) -> np.ndarray:
        """Estimate the logarithms of class probabilities. Available only with ``loss="log_loss"``.

        Parameters
        ----------
        X : {array-like, sparse matrix} of shape (n_samples, n_features)
            Samples to classify.

        Returns
        -------
        log_probabilities : ndarray of shape (n_samples, n_classes)
            Natural logarithm of each class's probability, in the order of `classes_`.
        """
        return np.log(self.predict_proba(X))


@_generate_init
class HogwildClassifier(_LinearClassifier, _SingleAlphaModel):
    """Linear SVM or logistic regression, trained by parallel stochastic gradient descent.

    Use it in place of :class:`sklearn.linear_model.SGDClassifier`. It has no step size to tune, and it trains all
    classes with one joint loss instead of one against the rest. docs/python.md lists all differences.

    Parameters
    ----------
    loss : {"hinge", "log_loss", "squared_hinge"}, default="hinge"
        Loss function. The hinge losses give an SVM. "log_loss" gives logistic regression and enables `predict_proba`.
    penalty : {"l2", "l1", "elasticnet", None}, default="l2"
        Regularisation term. "l1" and "elasticnet" can set weights to exactly zero.
    alpha : float or "auto", default="auto"
        Strength of the penalty. "auto" chooses an L2 penalty from the data or from the number of samples, and means
        1e-4 if the penalty has an L1 term. `alpha_` holds the value that was used.
    l1_ratio : float, default=0.15
        Fraction of `alpha` that goes to the L1 term, from 0 to 1. Used only with ``penalty="elasticnet"``.
    class_weight : dict or "balanced", default=None
        Weight of each class, as ``{class: weight}``. "balanced" weights classes by their inverse frequency in y,
        where each sample counts by its weight.
    max_iter : int, default=None
        Number of epochs in `fit`. None lets the program choose, and lets it finish small models with an exact solver.
        A number means stochastic gradient descent alone, with a ConvergenceWarning if it ends far from the optimum.
    tol : float, default=None
        Exists for compatibility with scikit-learn, and its value is ignored. If it is not None, a `max_iter` of 1000
        or more acts like ``max_iter=None``.
    fit_intercept : bool, default=True
        Whether to learn an intercept.
    n_jobs : int, default=None
        Number of threads. None means 1 outside a joblib context, and -1 means all CPUs.
    random_state : int or RandomState instance, default=None
        Seeds the shuffling. With an int and one thread on one machine, results are reproducible bit for bit.
    verbose : int, default=0
        If nonzero, the program's progress is printed.
    warm_start : bool, default=False
        Whether `fit` continues from the previous model. The classes must be the same. An automatic
        `alpha` keeps its value.
    join : str, default=None
        ``HOST:PORT`` of a node that is waiting for a run. All nodes of its cluster then receive the data and train.
    key_file : str, default=None
        Path of that cluster's key file. Required if the nodes are on other machines.

    Attributes
    ----------
    alpha_ : float
        Strength of the penalty in the last training run.
    classes_ : ndarray of shape (n_classes,)
        Class labels, sorted.
    coef_ : ndarray of shape (1, n_features) or (n_classes, n_features)
        Feature weights. There is a single row if there are two classes.
    intercept_ : ndarray of shape (1,) or (n_classes,)
        Intercepts.
    n_iter_ : int
        Number of epochs of the last training run, without the passes of the exact solver.
    n_features_in_ : int
        Number of features seen in training.
    feature_names_in_ : ndarray of shape (n_features_in_,)
        Names of the features seen in training. Defined only if all column names of X are strings.

    See Also
    --------
    HogwildClassifierCV : Chooses `alpha` by cross-validation.
    HogwildRegressor : Linear regression.

    Examples
    --------
    >>> from hogwild import HogwildClassifier
    >>> X, y = [[-2, -1], [-1, -1], [1, 1], [2, 1]], ["no", "no", "yes", "yes"]
    >>> HogwildClassifier(random_state=0).fit(X, y).predict([[-1, -2], [3, 2]]).tolist()
    ['no', 'yes']
    """

    _: KW_ONLY
    warm_start: bool = False

    @classmethod
    def load(cls, path: str | os.PathLike) -> "HogwildClassifier":
        """Create a fitted classifier from a binary model file.

        Parameters
        ----------
        path : str or path-like
            File written by `save` or by ``hogwild train --model model.bin``, or a node's ``model.bin``.

        Returns
        -------
        classifier : HogwildClassifier
            Classifier with the file's loss, weights, numeric classes and `alpha_`. Its other parameters have their
            defaults. It ignores columns of X beyond the last feature seen in training.

        Raises
        ------
        ValueError
            If the file is corrupt, is not in the binary format, or does not hold a classifier trained by hogwild.
        """
        with open(path, "rb") as file:
            model = file.read()
        validate_model_file(path)
        loss, labels, coef, intercept, alpha, *_ = read_model(model)
        classes = labels[::-1] if len(coef) == 1 else labels  # the file lists the positive class first
        if len(classes) == 0 or np.any(np.diff(classes) < 0):
            raise ValueError(f"{path}: expected a classifier trained by hogwild, but the model's labels are {labels}")
        loaded = cls(list(cls._losses)[loss])
        loaded._model, loaded.coef_, loaded.intercept_, loaded.alpha_ = model, coef, intercept, alpha
        loaded.classes_ = classes.astype(int) if np.all(classes % 1 == 0) else classes
        return loaded

    def fit(self, X: _MatrixLike, y: ArrayLike, sample_weight: ArrayLike | None = None) -> "HogwildClassifier":
        """Train a new model, or continue from the previous model if `warm_start` is True.

        Parameters
        ----------
        X : {array-like, sparse matrix} of shape (n_samples, n_features)
            Training samples.
        y : array-like of shape (n_samples,)
            Class labels.
        sample_weight : array-like of shape (n_samples,), default=None
            Weight of each sample. A weight of 3 counts as three copies. None gives every sample the weight 1.

        Returns
        -------
        self : object
            Fitted estimator.

        Raises
        ------
        ValueError
            If a parameter or the data is invalid.
        RuntimeError
            If training diverges or the program fails.
        """
        initial_model = getattr(self, "_model", None) if self.warm_start else None
        X, y, weights = self._validate_rows(X, y, sample_weight, reset=initial_model is None)
        if initial_model is None:
            self._set_classes(y)
        elif not np.array_equal(np.unique(y), self.classes_):
            raise ValueError(
                f"warm_start needs the same classes: the classes were {self.classes_}, but y has {np.unique(y)}"
            )
        # X may repeat the rows of the previous fit, so the old model gets only a tenth of the weight of X.
        options = [f"--forget={1 + X.shape[0] // 10}"] if initial_model is not None else []
        alphas = self._resolve_alphas(initial_model)
        _warn_if_unconverged(self._train(X, y, weights, alphas, self._resolve_epochs(), initial_model, options))
        return self

    def partial_fit(
        self, X: _MatrixLike, y: ArrayLike, classes: ArrayLike | None = None, sample_weight: ArrayLike | None = None
    ) -> "HogwildClassifier":
        """Update the model with one epoch over new samples.

        Each call starts the program, and tiny batches learn poorly, so pass hundreds of samples at a time.
        An automatic `alpha` falls in inverse proportion to the number of samples so far.

        Parameters
        ----------
        X : {array-like, sparse matrix} of shape (n_samples, n_features)
            New training samples.
        y : array-like of shape (n_samples,)
            Class labels.
        classes : array-like of shape (n_classes,), default=None
            All classes that this and later calls will see. None uses the classes in y. Ignored once a model exists.
        sample_weight : array-like of shape (n_samples,), default=None
            Weight of each sample. A weight of 3 counts as three copies. None gives every sample the weight 1.

        Returns
        -------
        self : object
            Fitted estimator.

        Raises
        ------
        ValueError
            If a parameter or the data is invalid.
        RuntimeError
            If training diverges or the program fails.
        """
        initial_model = getattr(self, "_model", None)
        X, y, weights = self._validate_rows(X, y, sample_weight, reset=initial_model is None)
        if initial_model is None:
            self._set_classes(y if classes is None else classes)
        if not np.isin(y, self.classes_).all():
            raise ValueError(
                f"y has classes that the first call did not name; pass all in `classes` (known: {self.classes_})"
            )
        alphas = self._resolve_alphas(initial_model, float(weights.sum()))
        self._train(X, y, weights, alphas, 1, initial_model, ["--keep-state"])
        return self


@_generate_init
class HogwildClassifierCV(_LinearClassifier):
    """Linear classifier that chooses the strength of its L2 penalty by cross-validation.

    The alpha with the highest mean accuracy wins, and the final model is trained with it on all samples.

    Parameters
    ----------
    loss : {"hinge", "log_loss", "squared_hinge"}, default="hinge"
        Loss function. The hinge losses give an SVM. "log_loss" gives logistic regression and enables `predict_proba`.
    alphas : sequence of float, default=(1e-6, 1e-5, 1e-4, 1e-3)
        Strengths of the L2 penalty to try.
    cv : int, cross-validation splitter or iterable, default=5
        Number of folds, which are not stratified. All models then share one copy of the data, and `n_jobs` of them
        train at a time. Any other `cv` is passed to :class:`~sklearn.model_selection.GridSearchCV`. That is slower,
        because it starts the program once per model.
    class_weight : dict or "balanced", default=None
        Weight of each class, as ``{class: weight}``. "balanced" weights classes by their inverse frequency in y,
        where each sample counts by its weight.
    max_iter : int, default=None
        Number of epochs for each model, including the final one. None uses 5 to 20, depending on the size of the data.
    tol : float, default=None
        Exists for compatibility with scikit-learn, and its value is ignored. If it is not None, a `max_iter` of 1000
        or more acts like ``max_iter=None``.
    fit_intercept : bool, default=True
        Whether to learn an intercept.
    n_jobs : int, default=None
        Number of threads. None means 1 outside a joblib context, and -1 means all CPUs.
    random_state : int or RandomState instance, default=None
        Seeds the shuffling. With an int and one thread on one machine, results are reproducible bit for bit.
    verbose : int, default=0
        If nonzero, the program's progress is printed.

    Attributes
    ----------
    alpha_ : float
        Alpha with the highest mean accuracy.
    scores_ : ndarray of shape (n_alphas, n_folds)
        Accuracy of each alpha on each fold.
    classes_ : ndarray of shape (n_classes,)
        Class labels, sorted.
    coef_ : ndarray of shape (1, n_features) or (n_classes, n_features)
        Feature weights. There is a single row if there are two classes.
    intercept_ : ndarray of shape (1,) or (n_classes,)
        Intercepts.
    n_iter_ : int
        Number of epochs of the last training run.
    n_features_in_ : int
        Number of features seen in training.
    feature_names_in_ : ndarray of shape (n_features_in_,)
        Names of the features seen in training. Defined only if all column names of X are strings.

    See Also
    --------
    HogwildClassifier : Trains one model, with a given or an automatic `alpha`.

    Examples
    --------
    >>> from hogwild import HogwildClassifierCV
    >>> from sklearn.datasets import make_classification
    >>> X, y = make_classification(500, random_state=0)
    >>> HogwildClassifierCV(alphas=[1e-4, 1e-2], cv=3, random_state=0).fit(X, y).scores_.shape
    (2, 3)
    """

    _: KW_ONLY
    alphas: Sequence[float] = (1e-6, 1e-5, 1e-4, 1e-3)
    cv: object = 5
    # _run_training() reads these attributes. They have no annotations, so they are not parameters.
    penalty, l1_ratio, join, key_file = "l2", 0, None, None

    def fit(self, X: _MatrixLike, y: ArrayLike, sample_weight: ArrayLike | None = None) -> "HogwildClassifierCV":
        """Cross-validate all alphas, and train the final model with the best one.

        Parameters
        ----------
        X : {array-like, sparse matrix} of shape (n_samples, n_features)
            Training samples.
        y : array-like of shape (n_samples,)
            Class labels.
        sample_weight : array-like of shape (n_samples,), default=None
            Weight of each sample. A weight of 3 counts as three copies. None gives every sample the weight 1.

        Returns
        -------
        self : object
            Fitted estimator.

        Raises
        ------
        ValueError
            If a parameter or the data is invalid.
        RuntimeError
            If training diverges or the program fails.
        """
        rows, labels, weights = self._validate_rows(X, y, sample_weight)
        self._set_classes(labels)
        epochs = self._resolve_epochs(np.clip(_SEARCH_BUDGET // (1 + rows.nnz * len(self.classes_)), 5, 20))
        if isinstance(self.cv, Integral):
            report = self._train(rows, labels, weights, self.alphas, epochs, folds=self.cv)
            search = report["search"]
            self.scores_ = np.array([setting["accuracies"] for setting in search["settings"]])
        else:  # the program cannot use a splitter's folds
            shared = {
                name: value for name, value in self.get_params(deep=False).items() if name not in ("alphas", "cv")
            }
            estimator = HogwildClassifier(**shared).set_params(max_iter=epochs)
            grid = GridSearchCV(estimator, {"alpha": self.alphas}, cv=self.cv, refit=False, error_score="raise")
            results = grid.fit(X, y, sample_weight=sample_weight).cv_results_
            self.scores_ = np.column_stack([results[f"split{fold}_test_score"] for fold in range(grid.n_splits_)])
        self.alpha_ = self.alphas[self.scores_.mean(axis=1).argmax()]
        # The program's final model has the alpha with the lowest loss. Train again if another alpha is more accurate.
        if not isinstance(self.cv, Integral) or self.alpha_ != search["best_lambda"]:
            report = self._train(rows, labels, weights, [self.alpha_], epochs)
        _warn_if_unconverged(report)
        return self


@_generate_init
class HogwildRegressor(RegressorMixin, _SingleAlphaModel):
    """Linear regression, trained by parallel stochastic gradient descent.

    Use it in place of :class:`sklearn.linear_model.SGDRegressor`. It has no step size to tune. docs/python.md lists
    all differences.

    Parameters
    ----------
    loss : {"squared_error", "huber"}, default="squared_error"
        Loss function. "huber" is less sensitive to outliers in y.
    penalty : {"l2", "l1", "elasticnet", None}, default="l2"
        Regularisation term. "l1" and "elasticnet" can set weights to exactly zero.
    alpha : float or "auto", default="auto"
        Strength of the penalty. "auto" chooses an L2 penalty from the data or from the number of samples, and means
        1e-4 if the penalty has an L1 term. `alpha_` holds the value that was used.
    l1_ratio : float, default=0.15
        Fraction of `alpha` that goes to the L1 term, from 0 to 1. Used only with ``penalty="elasticnet"``.
    max_iter : int, default=None
        Number of epochs in `fit`. None lets the program choose, and lets it finish small models with an exact solver.
        A number means stochastic gradient descent alone, with a ConvergenceWarning if it ends far from the optimum.
    tol : float, default=None
        Exists for compatibility with scikit-learn, and its value is ignored. If it is not None, a `max_iter` of 1000
        or more acts like ``max_iter=None``.
    fit_intercept : bool, default=True
        Whether to learn an intercept.
    n_jobs : int, default=None
        Number of threads. None means 1 outside a joblib context, and -1 means all CPUs.
    random_state : int or RandomState instance, default=None
        Seeds the shuffling. With an int and one thread on one machine, results are reproducible bit for bit.
    verbose : int, default=0
        If nonzero, the program's progress is printed.
    join : str, default=None
        ``HOST:PORT`` of a node that is waiting for a run. All nodes of its cluster then receive the data and train.
    key_file : str, default=None
        Path of that cluster's key file. Required if the nodes are on other machines.

    Attributes
    ----------
    alpha_ : float
        Strength of the penalty in the last training run.
    coef_ : ndarray of shape (n_features,)
        Feature weights.
    intercept_ : ndarray of shape (1,)
        Intercept.
    n_iter_ : int
        Number of epochs of the last training run, without the passes of the exact solver.
    n_features_in_ : int
        Number of features seen in training.
    feature_names_in_ : ndarray of shape (n_features_in_,)
        Names of the features seen in training. Defined only if all column names of X are strings.

    See Also
    --------
    HogwildClassifier : Linear SVM or logistic regression.

    Examples
    --------
    >>> from hogwild import HogwildRegressor
    >>> from sklearn.datasets import make_regression
    >>> X, y = make_regression(500, 5, random_state=0)
    >>> round(HogwildRegressor(random_state=0).fit(X, y).score(X, y), 2)
    1.0
    """

    loss: str = "squared_error"
    _losses = {"squared_error": "squared", "huber": "huber"}

    def _train(self, X, y, sample_weight, epochs, initial_model=None, options=()):
        """Validate the rows, train on them and return the program's report."""
        X, y, weights = self._validate_rows(X, y, sample_weight, reset=initial_model is None)
        alphas = self._resolve_alphas(initial_model, float(weights.sum()))
        report = self._run_training(X, y.astype(np.float32), weights, alphas, epochs, initial_model, options)
        self.coef_ = self.coef_.ravel()
        return report

    def fit(self, X: _MatrixLike, y: ArrayLike, sample_weight: ArrayLike | None = None) -> "HogwildRegressor":
        """Train a new model.

        Parameters
        ----------
        X : {array-like, sparse matrix} of shape (n_samples, n_features)
            Training samples.
        y : array-like of shape (n_samples,)
            Targets.
        sample_weight : array-like of shape (n_samples,), default=None
            Weight of each sample. A weight of 3 counts as three copies. None gives every sample the weight 1.

        Returns
        -------
        self : object
            Fitted estimator.

        Raises
        ------
        ValueError
            If a parameter or the data is invalid.
        RuntimeError
            If training diverges or the program fails.
        """
        _warn_if_unconverged(self._train(X, y, sample_weight, self._resolve_epochs()))
        return self

    def partial_fit(self, X: _MatrixLike, y: ArrayLike, sample_weight: ArrayLike | None = None) -> "HogwildRegressor":
        """Update the model with one epoch over new samples.

        Each call starts the program, and tiny batches learn poorly, so pass hundreds of samples at a time.
        An automatic `alpha` falls in inverse proportion to the number of samples so far.

        Parameters
        ----------
        X : {array-like, sparse matrix} of shape (n_samples, n_features)
            Training samples.
        y : array-like of shape (n_samples,)
            Targets.
        sample_weight : array-like of shape (n_samples,), default=None
            Weight of each sample. A weight of 3 counts as three copies. None gives every sample the weight 1.

        Returns
        -------
        self : object
            Fitted estimator.

        Raises
        ------
        ValueError
            If a parameter or the data is invalid.
        RuntimeError
            If training diverges or the program fails.
        """
        self._train(X, y, sample_weight, 1, getattr(self, "_model", None), ["--keep-state"])
        return self

    def predict(self, X: _MatrixLike) -> np.ndarray:
        """Predict the target of each sample.

        Parameters
        ----------
        X : {array-like, sparse matrix} of shape (n_samples, n_features)
            Samples to predict.

        Returns
        -------
        y_pred : ndarray of shape (n_samples,)
            Predicted targets.
        """
        return self._compute_scores(X).ravel()
