"""HogwildClassifierCV."""

from collections.abc import Sequence
from dataclasses import KW_ONLY
from numbers import Integral
from typing import Any

import numpy as np
from numpy.typing import ArrayLike
from scipy import sparse
from sklearn.model_selection import GridSearchCV

from ._base import generate_init, warn_if_unconverged
from ._classes import ClassEncoding, find_classes
from ._classifier import HogwildClassifier, LinearClassifier
from ._data import Rows
from ._options import make_learning_options, resolve_epochs
from ._validation import Features

# Nonzeros × classes × epochs for each model of a cross-validation. 20 such models cost about as much as one default fit.
_SEARCH_BUDGET = 5_000_000


def _count_values(rows: Rows) -> int:
    """Return the number of nonzero values of a matrix, or the number of cells of a table."""
    if rows.is_table:
        return rows.X.num_rows * rows.X.num_columns
    return rows.X.nnz if sparse.issparse(rows.X) else int(np.count_nonzero(rows.X))


@generate_init
class HogwildClassifierCV(LinearClassifier):
    """Linear classifier that chooses the strength of its L2 penalty by cross-validation.

    The alpha with the highest mean accuracy wins, and the final model is trained with it on all samples.

    Parameters
    ----------
    loss : {"log_loss", "hinge", "squared_hinge"}, default="log_loss"
        Loss function. "log_loss" gives logistic regression. The hinge losses give an SVM, without `predict_proba`.
    alphas : sequence of float, default=(1e-6, 1e-5, 1e-4, 1e-3)
        Strengths of the L2 penalty to try.
    cv : int, cross-validation splitter or iterable, default=5
        Number of folds, which are not stratified. All models then share one copy of the data, and `n_jobs` of them
        train at a time. Any other `cv` is passed to :class:`~sklearn.model_selection.GridSearchCV`. That is slower,
        because it starts the program once per model.
    class_weight : dict or "balanced", default=None
        Weight of each class, as ``{class: weight}``. "balanced" weights classes by their inverse frequency in y,
        where each sample counts by its weight.
    threshold : float, default=None
        Probability above which `predict` returns the second of two classes. `fit` stores it in the model.
    solver : {"auto", "sgd"}, default="auto"
        "auto" runs stochastic gradient descent (SGD), and then exact passes for as long as they improve the model.
        "sgd" runs SGD alone, which makes the search faster and rougher.
    max_iter : int, default=None
        Number of epochs of SGD for each model, including the final one. None uses at most 20.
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
    column_kinds : dict, default=None
        Kinds of columns of a table that override those of their types, as ``{column: kind}``. A kind is "numeric",
        "date", "categorical", "text" or "ignored".
    crosses : list of pairs of columns, default=None
        Pairs of numeric, date or categorical columns of a table whose products are added as features.
    splines : bool, default=False
        Whether to learn a piecewise-linear curve for each numeric column, instead of a straight line.
    ngrams : int, default=1
        Maximum number of consecutive words in a feature of a text column, from 1 to 5.
    hash_bits : int, default=18
        Words and crosses are hashed into ``2**hash_bits`` features, from 1 to 24. More bits give fewer collisions.

    Attributes
    ----------
    alpha_ : float
        Alpha with the highest mean accuracy.
    scores_ : ndarray of shape (n_alphas, n_folds)
        Accuracy of each alpha on each fold.
    classes_ : ndarray of shape (n_classes,)
        Class labels, sorted.
    coef_ : ndarray of shape (1, n_coefs) or (n_classes, n_coefs)
        Feature weights, in the units of X: one per column if all columns are numbers, and otherwise one per name in
        `coef_names_`. There is a single row if there are two classes.
    coef_names_ : ndarray of shape (n_coefs,)
        Name of each weight, such as ``age``, ``city=Paris`` or ``review:good``. See `get_weights`.
    categories_ : dict of lists
        Values of each categorical column that have weights of their own.
    label_name_ : str or None
        Name of the predicted column of a table.
    intercept_ : ndarray of shape (1,) or (n_classes,)
        Intercepts.
    n_iter_ : int
        Number of epochs of the last training run.
    n_features_in_ : int
        Number of columns of X in training.
    feature_names_in_ : ndarray of shape (n_features_in_,)
        Names of these columns. Defined only if X was a table whose column names are all strings.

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
    cv: Any = 5
    # Training reads these attributes. They have no annotations, so they are not parameters.
    penalty, l1_ratio, join, key_file = "l2", 0, None, None

    def fit(self, X: Features, y: ArrayLike, sample_weight: ArrayLike | None = None) -> "HogwildClassifierCV":
        """Cross-validate all alphas, and train the final model with the best one.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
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
        rows, targets = self._validate_rows(X, y, sample_weight, reset=True)
        self._set_classes(ClassEncoding.from_classes(find_classes(targets)))
        affordable_epochs = _SEARCH_BUDGET // (1 + _count_values(rows) * len(self.classes_))
        epochs = resolve_epochs(self, default=min(max(affordable_epochs, 5), 20) if self.solver == "sgd" else None)
        result = None
        if isinstance(self.cv, Integral):
            options = [*make_learning_options(self, self.alphas, epochs), f"--cv={min(int(self.cv), len(targets))}"]
            result = self._train_classes(rows, targets, options, keeps_rows=True)
            self.scores_ = np.array([setting["accuracies"] for setting in result.report["train"]["search"]["settings"]])
        else:  # the program cannot use a splitter's folds
            self.scores_ = self._search_with_splitter(X, y, sample_weight, epochs)
        alpha = self.alphas[self.scores_.mean(axis=1).argmax()]
        # The program's final model has the alpha with the lowest loss. Train again if another alpha is more accurate.
        if result is None or alpha != result.report["train"]["search"]["best_lambda"]:
            result = self._train_classes(rows, targets, make_learning_options(self, [alpha], epochs))
        warn_if_unconverged(result)
        return self

    def _search_with_splitter(
        self, X: Features, y: ArrayLike, sample_weight: ArrayLike | None, epochs: int | None
    ) -> np.ndarray:
        """Return the accuracy of each alpha on each fold of `cv`."""
        shared = {name: value for name, value in self.get_params(deep=False).items() if name not in ("alphas", "cv")}
        estimator = HogwildClassifier(**shared).set_params(max_iter=epochs)
        grid = GridSearchCV(estimator, {"alpha": self.alphas}, cv=self.cv, refit=False, error_score="raise")
        results = grid.fit(X, y, sample_weight=sample_weight).cv_results_
        return np.column_stack([results[f"split{fold}_test_score"] for fold in range(grid.n_splits_)])
