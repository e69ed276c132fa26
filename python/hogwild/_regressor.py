"""HogwildRegressor."""

from dataclasses import replace
from typing import Any, Self

import numpy as np
from numpy.typing import ArrayLike
from sklearn.base import RegressorMixin
from sklearn.utils.validation import check_is_fitted

from ._base import LinearModel, generate_init, warn_if_unconverged
from ._cluster.dispatch import import_dask_engine, is_dask, per_partition, reject_distributed_groups
from ._tags import unwrap_labels
from ._validation import Features


@generate_init
class HogwildRegressor(RegressorMixin, LinearModel):
    """Linear regression, trained by parallel stochastic gradient descent.

    Use it in place of :class:`sklearn.linear_model.SGDRegressor`. It has no step size to tune.
    docs/reference/python.md lists all differences.

    Parameters
    ----------
    loss : {"squared_error", "huber", "poisson"}, default="squared_error"
        Loss function. "huber" is less sensitive to outliers in y. "poisson" is for counts, and predicts
        ``minimum(exp(X @ coef_ + intercept_), max_rate_)``, times the exposure if `column_kinds` names one.
    penalty : {"l2", "l1", "elasticnet", None}, default="l2"
        Regularisation term. "l1" and "elasticnet" can set weights to exactly zero.
    alpha : float or "auto", default="auto"
        Strength of the penalty. "auto" chooses an L2 penalty from the data or from the number of samples, and means
        1e-4 if the penalty has an L1 term. `alpha_` holds the value that was used.
    l1_ratio : float, default=0.15
        Fraction of `alpha` that goes to the L1 term, from 0 to 1. Used only with ``penalty="elasticnet"``.
    solver : {"auto", "sgd"}, default="auto"
        "auto" runs stochastic gradient descent (SGD), and then exact passes for as long as they improve the model.
        "sgd" runs SGD alone, except in `partial_fit`.
    max_iter : int, default=None
        Number of epochs of SGD in `fit`. None lets the program choose.
    tol : float, default=None
        Exists for compatibility with scikit-learn, and its value is ignored. If it is not None, a `max_iter` of 1000
        or more acts like ``max_iter=None``.
    fit_intercept : bool, default=True
        Whether to learn an intercept.
    n_jobs : int, default=None
        Number of threads. None means 1 outside a joblib context, and -1 means all CPUs. On Dask it applies to each
        worker, and None means the threads of that worker.
    random_state : int or RandomState instance, default=None
        Seeds the shuffling. With an int and one thread on one machine, results are reproducible bit for bit.
    verbose : int, default=0
        If nonzero, the program's progress is printed.
    join : str, default=None
        ``HOST:PORT`` of a node that is waiting for a run. All nodes of its cluster then receive the data and train.
    key_file : str, default=None
        Path of that cluster's key file. Required if the nodes are on other machines.
    timeout : float, default=120
        Seconds for which a fit on Dask waits for the task of a lost worker, before it raises a TimeoutError.
    column_kinds : dict, default=None
        Overrides the column kinds that are inferred from a table's types, as ``{column: kind}``. A kind is "numeric",
        "date", "categorical", "text", "embedding", "ignored" or "group", which works like the `groups` argument of
        `fit`. A field of a struct or dict, such as "meta.lang", is used only if it is named here or in `crosses`.
        "date:dmy:1930" also sets the order and the earliest two-digit year.
        "date@Europe/Rome" sets the time zone. With ``loss="poisson"``, "exposure" is the time or size that a count
        covers.
    auto_features : bool, default=False
        Whether to learn curves, pieces and pairs of words, and the crosses that help on a sample of the rows. The
        model is usually more accurate, but takes longer, and can be worse on rows from a later time.
    crosses : list of pairs of columns, default=None
        Pairs of numeric, date or categorical columns of a table whose products are added as features.
        "age@8" cuts a column into 8 bins, and "zip@values" gives each number a weight; either may also stand alone in
        its tuple. "day@hour", "day@weekday" and "day@month" are parts of a date.
    splines : bool, default=False
        Whether to learn a piecewise-linear curve for each numeric column, instead of a straight line.
    ngrams : int, default=None
        Maximum number of consecutive words in a feature of a text column, from 1 to 5.
        None means 1, or 2 with `auto_features`.
    char_ngrams : bool, default=False
        Whether to also use character n-grams of length 3 and 4 as features of text columns.
    hash_bits : int, default=None
        Words are hashed into ``2**hash_bits`` features, from 1 to 24. More bits give fewer collisions.
        None means 18, or up to 22 if the data fills over half of these features.
    min_count : int, default=1
        Features that are nonzero in fewer training rows get no weight. With millions of features, 2 often halves
        the model and saves much time. `partial_fit` keeps the features that the model already has.

    Attributes
    ----------
    alpha_ : float
        Strength of the penalty in the last training run. If the columns of a table got their own, it is their mean.
    coef_ : ndarray of shape (n_coefs,)
        Feature weights, in the units of X: one per column if all columns are numbers, and otherwise one per name in
        `coef_names_`.
    coef_names_ : ndarray of shape (n_coefs,)
        Name of each weight, such as ``age``, ``city=Paris`` or ``review:good``. See `get_weights`.
    categories_ : dict of lists
        For each categorical column, the categories that have their own weights.
    crosses_ : list of tuples of str
        The model's crosses, including any chosen by `auto_features`, in the format that `crosses` accepts for a table.
    term_importances_ : dict of str to float
        Share of each column and each pair in what the model explains, the largest first. Only for a table.
    feature_importances_ : ndarray of shape (n_features_in_,)
        The same shares by column of X. Each column gets half of the share of its pairs.
    report_ : object
        HTML report of the last training run, with a chart of each term. A notebook displays it, and
        ``report_.save(path)`` writes it.
    label_name_ : str or None
        Name of the predicted column of a table.
    intercept_ : ndarray of shape (1,)
        Intercept.
    max_rate_ : float
        Upper bound on the rates that a Poisson model predicts: about four times the largest training rate. It is
        infinite for other losses, and after a change to `coef_` or `intercept_`.
    n_iter_ : int
        Number of epochs of the last training run, without the exact passes.
    n_features_in_ : int
        Number of columns of X in training.
    feature_names_in_ : ndarray of shape (n_features_in_,)
        Names of these columns. Defined only if X was a table whose column names are all strings.

    See Also
    --------
    HogwildClassifier : Logistic regression or linear SVM.

    Examples
    --------
    >>> from hogwild import HogwildRegressor
    >>> from sklearn.datasets import make_regression
    >>> X, y = make_regression(500, 5, noise=30, random_state=0)
    >>> round(HogwildRegressor(random_state=0).fit(X, y).score(X, y), 1)
    0.9
    """

    loss: str = "squared_error"

    _losses = {"squared_error": "squared", "huber": "huber", "poisson": "poisson"}

    def __sklearn_tags__(self) -> Any:
        tags = super().__sklearn_tags__()
        tags.target_tags.positive_only = self.loss == "poisson"
        return tags

    def _extract_coefficients(self) -> np.ndarray:
        return super()._extract_coefficients()[0]

    @property
    def max_rate_(self) -> float:
        """The upper bound on the rates that a Poisson model predicts, or infinity if there is none."""
        return self._get_model().max_rate or np.inf

    def fit(
        self, X: Features, y: ArrayLike, sample_weight: ArrayLike | None = None, groups: ArrayLike | None = None
    ) -> Self:
        """Train a new model.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
            Training samples. A list or a Series of strings is one column of text.
            A Dask DataFrame or array is trained on by its workers; see docs/how-to/clusters.md.
        y : array-like of shape (n_samples,)
            Targets.
        sample_weight : array-like of shape (n_samples,), default=None
            Weight of each sample. A weight of 3 counts as three copies. None gives every sample the weight 1.
        groups : array-like of shape (n_samples,), default=None
            Group of each sample, such as its patient. An automatic `alpha` is then chosen for new groups.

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
        if is_dask(X):
            reject_distributed_groups(groups)
            return import_dask_engine().fit(self, X, y, sample_weight)

        rows, y = self._validate_rows(X, y, sample_weight, groups, reset=True)
        warn_if_unconverged(self._train(replace(rows, labels=y), self._make_fit_options()))
        return self

    def partial_fit(
        self,
        X: Features,
        y: ArrayLike,
        sample_weight: ArrayLike | None = None,
        groups: ArrayLike | None = None,
        force: bool = False,
    ) -> Self:
        """Update the model with new samples, about as if `fit` had all samples so far.

        Each call starts the program, so pass hundreds of samples at a time.
        An automatic `alpha` follows the samples so far.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
            Training samples.
        y : array-like of shape (n_samples,)
            Targets.
        sample_weight : array-like of shape (n_samples,), default=None
            Weight of each sample. A weight of 3 counts as three copies. None gives every sample the weight 1.
        groups : array-like of shape (n_samples,), default=None
            Group of each sample, such as its patient. Pass it in every call, or in none.
        force : bool, default=False
            Whether to learn the samples even if they contradict the model so far. That otherwise raises ValueError,
            and leaves the model as it was.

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
        initial_model = self._get_model() if self.__sklearn_is_fitted__() else None
        rows, y = self._validate_rows(X, y, sample_weight, groups, reset=initial_model is None)
        options = self._make_partial_fit_options(initial_model, force)
        result = self._train(replace(rows, labels=y), options, initial_model)
        if initial_model:
            warn_if_unconverged(result)
        return self

    @per_partition
    def predict(self, X: Features) -> np.ndarray:
        """Predict the target of each sample.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
            Samples to predict.

        Returns
        -------
        y_pred : ndarray of shape (n_samples,)
            Predicted targets.
        """
        return self._compute_scores(X).ravel()

    def score(self, X: Features, y: ArrayLike, sample_weight: ArrayLike | None = None) -> float:
        """Return the coefficient of determination of `predict`.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
            Test samples. A Dask DataFrame or array stays on its workers.
        y : array-like of shape (n_samples,)
            True targets.
        sample_weight : array-like of shape (n_samples,), default=None
            Weight of each sample.

        Returns
        -------
        score : float
            R², which is 1 for perfect predictions and 0 for always predicting the mean.
        """
        if is_dask(X):
            return import_dask_engine().score(self, X, y, sample_weight)
        return super().score(X, unwrap_labels(y), sample_weight)

    def get_weights(self) -> dict[str, float]:
        """Return the weights by name.

        A number or a date has the name of its column, and its weight applies per unit or per day. The other features of
        a table are named ``COLUMN=VALUE`` for a category or a part of a date, ``COLUMN:WORD`` for a word, and
        ``COLUMN=`` for a missing value. The columns of an array are named ``x0``, ``x1``, and so on.

        Returns
        -------
        weights : dict
            Weight of each name in `coef_names_`.
        """
        check_is_fitted(self)
        return self._name_weights(self.coef_)
