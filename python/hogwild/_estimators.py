from dataclasses import KW_ONLY, dataclass
from numbers import Integral

import numpy as np
from joblib import effective_n_jobs
from scipy import sparse
from scipy.special import expit, softmax
from sklearn.base import BaseEstimator, ClassifierMixin, RegressorMixin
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

_MAX_CANONICAL_ROWS = 10_000
_MAX_AUTO_EPOCHS = 1000  # that the program chooses
_SEARCH_BUDGET = 5_000_000  # nonzeros × classes × passes of one model: 20 of them cost about one default fit
_MIN_CLASS_WEIGHT = 1e-12  # the program takes only class weights above 0
_generate_init = dataclass(repr=False, eq=False)  # makes only __init__


def _hash_uint64(bits):
    """A hash of each 64-bit number: the last step of SplitMix64."""
    for shift, factor in (30, 0xBF58476D1CE4E5B9), (27, 0x94D049BB133111EB), (31, 1):
        bits = (bits ^ bits >> np.uint64(shift)) * np.uint64(factor)
    return bits


def _canonicalize_rows(X, labels, weights):
    """Each row as often as its weight, sorted by a hash: neither whole weights nor the order then change the model."""
    entries = _hash_uint64((X.indices.astype(np.uint64) + np.uint64(1)) << np.uint64(32) | X.data.view(np.uint32))
    hashes = np.diff(np.append(np.uint64(0), entries.cumsum())[X.indptr]) + _hash_uint64(
        labels.view(np.uint32).astype(np.uint64)
    )
    order = hashes.argsort()
    rows = order.repeat(weights[order].astype(int))
    return X[rows], labels[rows], np.ones(len(rows))


def _encode_classes(classes):
    """The numbers that stand for the classes in the program: the classes themselves if a model file can hold them."""
    if classes.dtype.kind in "iuf" and np.all((np.abs(classes) < 2**24) & (classes.astype(np.float32) == classes)):
        return classes.astype(np.float32)
    return np.arange(len(classes), dtype=np.float32)


@_generate_init
class _LinearModel(BaseEstimator):
    """What all estimators share: training by the program, and scores by NumPy."""

    loss: str = "hinge"
    _: KW_ONLY
    fit_intercept: bool = True
    max_iter: int | None = None
    tol: float | None = None
    n_jobs: int | None = None
    random_state: object = None
    verbose: int = 0

    def __sklearn_tags__(self):
        tags = super().__sklearn_tags__()
        tags.input_tags.sparse = True
        return tags

    def _validate_rows(self, X, y, sample_weight, reset=True):
        """Rows in canonical CSR form, their labels and weights. Rows without weight are left out."""
        X, y = validate_data(self, X, y, accept_sparse="csr", dtype=np.float32, reset=reset)
        X = sparse.csr_matrix(X)
        if not X.has_canonical_format:
            X = X.copy()
            X.sum_duplicates()
        weights = _check_sample_weight(sample_weight, X, dtype=np.float32)
        has_weight = weights != 0
        return (X, y, weights) if has_weight.all() else (X[has_weight], y[has_weight], weights[has_weight])

    def _resolve_epochs(self, default=None):
        """The passes of a fit. None lets the program choose."""
        return (
            default
            if self.max_iter is None or (self.tol is not None and self.max_iter >= _MAX_AUTO_EPOCHS)
            else self.max_iter
        )

    def _run_training(self, X, labels, weights, alphas, epochs, initial_model=None, options=(), folds=None):
        """Trains on checked rows, whose labels are numbers. Returns the report."""
        l1_ratios = {"l2": 0, "l1": 1, "elasticnet": self.l1_ratio, None: 0}
        for name, allowed in ("loss", self._losses), ("penalty", l1_ratios):
            if getattr(self, name) not in allowed:
                raise ValueError(f"{name}={getattr(self, name)!r}; expected one of {', '.join(map(repr, allowed))}")
        l1_ratio = l1_ratios[self.penalty]
        alphas = alphas if self.penalty else [0]
        options = [
            *options,
            f"--loss={self._losses[self.loss]}",
            f"--lambda={','.join(repr(float(alpha * (1 - l1_ratio))) for alpha in alphas)}",
            f"--l1={float(alphas[0] * l1_ratio)!r}",
            f"--bias={'true' if self.fit_intercept else 'false'}",
            f"--threads={effective_n_jobs(self.n_jobs)}",
            f"--seed={check_random_state(self.random_state).randint(2**31)}",
        ]
        if epochs is not None:
            options.append(f"--epochs={epochs}")
        if folds is None and weights.sum() <= _MAX_CANONICAL_ROWS and np.all((weights > 0) & (weights % 1 == 0)):
            X, labels, weights = _canonicalize_rows(X, labels, weights)
        if X.nnz == 0:  # the intercept still learns, but the program wants one entry
            X = sparse.csr_matrix(([0.0], ([0], [0])), shape=X.shape)
        if folds is not None:
            options.append(f"--cv={min(folds, X.shape[0])}")
        model, report = train(X, labels, weights, options, initial_model, self.join, self.key_file, bool(self.verbose))
        _, _, self.coef_, self.intercept_ = read_model(model, X.shape[1])
        self._model, self.n_features_in_ = model, X.shape[1]
        self.n_iter_ = max(1, round(report.get("result", report)["epochs"]))
        return report

    def save(self, path):
        """Writes the model as a file for `hogwild predict` and `--init`. Classes that are not numbers become 0, 1, 2 …"""
        check_is_fitted(self, "coef_")
        with open(path, "wb") as file:
            file.write(self._model)

    def _compute_scores(self, X):
        check_is_fitted(self, "coef_")
        X = validate_data(self, X, accept_sparse="csr", dtype=np.float32, reset=False)
        coef = np.atleast_2d(self.coef_)
        if X.shape[1] > coef.shape[1]:  # a loaded model ends with the last feature that training saw
            X = X[:, : coef.shape[1]]
        return X @ coef.T + self.intercept_


@_generate_init
class _SingleAlphaModel(_LinearModel):
    _: KW_ONLY
    penalty: str | None = "l2"
    alpha: float = 1e-4
    l1_ratio: float = 0.15
    join: str | None = None
    key_file: str | None = None


@_generate_init
class _LinearClassifier(ClassifierMixin, _LinearModel):
    _: KW_ONLY
    class_weight: dict | str | None = None
    _losses = {"hinge": "hinge", "log_loss": "logistic", "squared_hinge": "squared-hinge"}

    def _set_classes(self, y):
        check_classification_targets(y)
        self.classes_ = np.unique(y)
        if len(self.classes_) < 2:
            raise ValueError(f"expected at least two classes, and there is only 1 class: {self.classes_}")

    def _train(self, X, y, weights, alphas, epochs, initial_model=None, options=(), folds=None):
        """Trains on checked rows. Returns the report."""
        labels, present, options = _encode_classes(self.classes_), np.unique(y), [*options]
        if self.class_weight is not None:
            classes = present if self.class_weight == "balanced" else self.classes_
            class_weights = compute_class_weight(self.class_weight, classes=classes, y=y).tolist()
            for label, weight in zip(labels[np.isin(self.classes_, classes)], class_weights):
                options.append(f"--class-weight={label}={weight or _MIN_CLASS_WEIGHT}")
        if initial_model is None and len(present) < len(labels):
            options.append(f"--labels={','.join(map(str, labels))}")
        return self._run_training(
            X, labels[np.searchsorted(self.classes_, y)], weights, alphas, epochs, initial_model, options, folds
        )

    def decision_function(self, X):
        scores = self._compute_scores(X)
        return scores.ravel() if len(self.coef_) == 1 else scores

    def predict(self, X):
        scores = self.decision_function(X)
        return self.classes_[(scores > 0).astype(int) if scores.ndim == 1 else scores.argmax(axis=1)]

    @available_if(lambda self: self.loss == "log_loss")
    def predict_proba(self, X):
        scores = self.decision_function(X)
        return np.column_stack([expit(-scores), expit(scores)]) if scores.ndim == 1 else softmax(scores, axis=1)

    @available_if(lambda self: self.loss == "log_loss")
    def predict_log_proba(self, X):
        return np.log(self.predict_proba(X))


@_generate_init
class HogwildClassifier(_LinearClassifier, _SingleAlphaModel):
    """A linear SVM or logistic regression. Its parameters are those of SGDClassifier, and these:

    max_iter : number of passes over the rows. None is enough for a good model: 5, and more for small data.
    tol : with any number, a max_iter of 1000 or more is only an upper limit, as in SGDClassifier.
    n_jobs : number of threads. None is 1, and a fit with a random_state repeats bit for bit. -1 is all CPUs.
    join : HOST:PORT of a node that waits for a run. Its swarm then trains along.
    key_file : the key of that swarm. Nodes on other machines need one.
    """

    _: KW_ONLY
    warm_start: bool = False

    @classmethod
    def load(cls, path):
        """A classifier with the model of a file: `model.bin` of a node, or of `hogwild train --model model.bin`."""
        with open(path, "rb") as file:
            model = file.read()
        validate_model_file(path)
        loss, labels, coef, intercept = read_model(model)
        classes = labels[::-1] if len(coef) == 1 else labels  # a single column scores for the first label
        if len(classes) == 0 or np.any(np.diff(classes) < 0):
            raise ValueError(f"{path}: the labels are {labels}; expected a model of classes that hogwild trained")
        loaded = cls(list(cls._losses)[loss])  # they are in the order of model files
        loaded._model, loaded.coef_, loaded.intercept_ = model, coef, intercept
        loaded.classes_ = classes.astype(int) if np.all(classes % 1 == 0) else classes
        return loaded

    def fit(self, X, y, sample_weight=None):
        """Trains a new model, or with warm_start=True goes on from the present one."""
        initial_model = getattr(self, "_model", None) if self.warm_start else None
        X, y, weights = self._validate_rows(X, y, sample_weight, reset=initial_model is None)
        if initial_model is None:
            self._set_classes(y)
        elif not np.array_equal(np.unique(y), self.classes_):
            raise ValueError(f"warm_start: the classes were {self.classes_}, and are {np.unique(y)}")
        # These may be the same rows once more, so the model only counts as a few others.
        options = [f"--forget={1 + X.shape[0] // 10}"] if initial_model is not None else []
        self._train(X, y, weights, [self.alpha], self._resolve_epochs(), initial_model, options)
        return self

    def partial_fit(self, X, y, classes=None, sample_weight=None):
        """Passes once over new rows. Give it hundreds of rows at a time. `classes` are those of later calls, too."""
        initial_model = getattr(self, "_model", None)
        X, y, weights = self._validate_rows(X, y, sample_weight, reset=initial_model is None)
        if initial_model is None:
            self._set_classes(y if classes is None else classes)
        if not np.isin(y, self.classes_).all():
            raise ValueError(f"y has classes that the first call did not name: expected some of {self.classes_}")
        self._train(X, y, weights, [self.alpha], 1, initial_model, ["--keep-state"])
        return self


@_generate_init
class HogwildClassifierCV(_LinearClassifier):
    """HogwildClassifier with the best of several alphas: that of the highest mean accuracy in a cross-validation.

    cv : a number of folds. All models then train on one copy of the rows, `n_jobs` at a time. A splitter is slower.
    max_iter : None is 5 to 20 passes.

    `alpha_` is the best alpha. `scores_` holds the accuracies, with a row per alpha and a column per fold.
    """

    _: KW_ONLY
    alphas: tuple = (1e-6, 1e-5, 1e-4, 1e-3)
    cv: object = 5
    penalty, l1_ratio, join, key_file = "l2", 0, None, None

    def fit(self, X, y, sample_weight=None):
        rows, labels, weights = self._validate_rows(X, y, sample_weight)
        self._set_classes(labels)
        epochs = self._resolve_epochs(np.clip(_SEARCH_BUDGET // (1 + rows.nnz * len(self.classes_)), 5, 20))
        if isinstance(self.cv, Integral):
            search = self._train(rows, labels, weights, self.alphas, epochs, folds=self.cv)["search"]
            self.scores_ = np.array([setting["accuracies"] for setting in search["settings"]])
        else:  # the program knows only its own folds
            shared = {
                name: value for name, value in self.get_params(deep=False).items() if name not in ("alphas", "cv")
            }
            estimator = HogwildClassifier(**shared).set_params(max_iter=epochs)
            grid = GridSearchCV(estimator, {"alpha": self.alphas}, cv=self.cv, refit=False, error_score="raise")
            results = grid.fit(X, y, sample_weight=sample_weight).cv_results_
            self.scores_ = np.column_stack([results[f"split{fold}_test_score"] for fold in range(grid.n_splits_)])
        self.alpha_ = self.alphas[self.scores_.mean(axis=1).argmax()]
        if not isinstance(self.cv, Integral) or self.alpha_ != search["best_lambda"]:  # the program chooses by the loss
            self._train(rows, labels, weights, [self.alpha_], epochs)
        return self


@_generate_init
class HogwildRegressor(RegressorMixin, _SingleAlphaModel):
    """Linear regression. Its parameters are those of SGDRegressor with the losses "squared_error" and "huber", and those of
    HogwildClassifier."""

    loss: str = "squared_error"
    _losses = {"squared_error": "squared", "huber": "huber"}

    def _train(self, X, y, sample_weight, epochs, initial_model=None, options=()):
        X, y, weights = self._validate_rows(X, y, sample_weight, reset=initial_model is None)
        self._run_training(X, y.astype(np.float32), weights, [self.alpha], epochs, initial_model, options)
        self.coef_ = self.coef_.ravel()
        return self

    def fit(self, X, y, sample_weight=None):
        return self._train(X, y, sample_weight, self._resolve_epochs())

    def partial_fit(self, X, y, sample_weight=None):
        return self._train(X, y, sample_weight, 1, getattr(self, "_model", None), ["--keep-state"])

    def predict(self, X):
        return self._compute_scores(X).ravel()
