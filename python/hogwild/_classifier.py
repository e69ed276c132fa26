"""HogwildClassifier."""

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, replace
from typing import Any, Self

import numpy as np
from numpy.typing import ArrayLike
from scipy.special import expit, log_expit, log_softmax, logit, softmax
from sklearn.base import ClassifierMixin
from sklearn.utils.metaestimators import available_if
from sklearn.utils.validation import check_consistent_length, check_is_fitted

from ._base import LinearModel, generate_init, warn_if_unconverged
from ._classes import ClassEncoding, find_classes
from ._cluster.dispatch import import_dask_engine, is_dask, per_partition, reject_distributed_groups
from ._data import Rows
from ._feature_names import FeatureNames
from ._messages import warn
from ._model import Model
from ._options import can_warm_start, make_class_options
from ._positive_class import choose_positive, record_guess
from ._tags import has_tags, read_lists, unwrap_labels
from ._training import TrainingResult
from ._validation import Features


def _has_probabilities(classifier: HogwildClassifier) -> bool:
    if classifier.loss != "log_loss":
        raise AttributeError(f'loss={classifier.loss!r} does not provide probabilities; use loss="log_loss"')
    return True


@generate_init
class HogwildClassifier(ClassifierMixin, LinearModel):
    """Logistic regression or linear SVM, trained by parallel stochastic gradient descent.

    Use it in place of :class:`sklearn.linear_model.SGDClassifier`. It has no step size to tune, and it trains all
    classes with one joint loss instead of one against the rest. docs/reference/python.md lists all differences.

    Parameters
    ----------
    loss : {"log_loss", "hinge", "squared_hinge"}, default="log_loss"
        Loss function. "log_loss" gives logistic regression. The hinge losses give an SVM, without `predict_proba`.
    penalty : {"l2", "l1", "elasticnet", None}, default="l2"
        Regularisation term. "l1" and "elasticnet" can set weights to exactly zero.
    alpha : float or "auto", default="auto"
        Strength of the penalty. "auto" chooses an L2 penalty from the data or from the number of samples, and means
        1e-4 if the penalty has an L1 term. `alpha_` holds the value that was used.
    l1_ratio : float, default=0.15
        Fraction of `alpha` that goes to the L1 term, from 0 to 1. Used only with ``penalty="elasticnet"``.
    class_weight : dict or "balanced", default=None
        Weight of each class, as ``{class: weight}``. "balanced" weights classes by their inverse frequency in y,
        where each sample counts by its weight. Unlike `threshold`, class weights distort the probabilities.
    threshold : float, default=None
        Probability of the positive class above which `predict` returns that class. `fit` stores it in the model, and
        raises ValueError if the positive class is unclear. With tags, it applies to each tag.
    pos_label : object, default=None
        The positive one of two classes, for `threshold`, `report_` and saved models. None means the larger number,
        True, or a name such as "yes"; with other names, the class is unclear. An update keeps the model's class.
        It changes neither `classes_` nor the signs of `coef_` and `decision_function`.
    solver : {"auto", "sgd"}, default="auto"
        "auto" runs stochastic gradient descent (SGD), and then exact passes for as long as they improve the model.
        "sgd" runs SGD alone, except in `partial_fit` and a warm start.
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
    warm_start : bool, default=False
        Whether `fit` continues from the previous model. The classes must be the same. An automatic
        `alpha` keeps its value. If it came with a score factor, or with separate penalties for the columns
        of a table, `fit` trains from scratch to choose them again.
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
        "date@Europe/Rome" sets the time zone.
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
    score_factor_ : float
        Factor of temperature scaling, which `coef_` and `intercept_` already include. It is 1 unless
        ``alpha="auto"`` has chosen it for sparse rows in several classes.
    classes_ : ndarray of shape (n_classes,)
        Class labels or tags, sorted.
    coef_ : ndarray of shape (1, n_coefs) or (n_classes, n_coefs)
        Feature weights, in the units of X: one per column if all columns are numbers, and otherwise one per name in
        `coef_names_`. There is a single row if there are two classes.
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
    intercept_ : ndarray of shape (1,) or (n_classes,)
        Intercepts.
    n_iter_ : int
        Number of epochs of the last training run, without the exact passes.
    n_features_in_ : int
        Number of columns of X in training.
    feature_names_in_ : ndarray of shape (n_features_in_,)
        Names of these columns. Defined only if X was a table whose column names are all strings.

    See Also
    --------
    HogwildRegressor : Linear regression.

    Examples
    --------
    >>> from hogwild import HogwildClassifier
    >>> X, y = [[-2, -1], [-1, -1], [1, 1], [2, 1]], ["no", "no", "yes", "yes"]
    >>> HogwildClassifier(random_state=0).fit(X, y).predict([[-1, -2], [3, 2]]).tolist()
    ['no', 'yes']

    A table may have numbers, categories, text, dates and missing values:

    >>> import pandas as pd
    >>> X = pd.DataFrame({"plan": ["basic", "pro"] * 20, "age": [31, None, 45, 28] * 10})
    >>> model = HogwildClassifier(random_state=0).fit(X, ["left", "stayed"] * 20)
    >>> model.predict(X[:2]).tolist()
    ['left', 'stayed']
    >>> model.get_weights("stayed")["plan=pro"] > 0
    True
    """

    _: KW_ONLY
    warm_start: bool = False
    class_weight: Mapping | str | None = None
    threshold: float | None = None
    pos_label: Any = None

    _losses = {"log_loss": "logistic", "hinge": "hinge", "squared_hinge": "squared-hinge"}

    def _set_model(self, model: Model, feature_names: FeatureNames) -> None:
        super()._set_model(model, feature_names)
        self.score_factor_ = model.score_factor

    def _set_classes(self, encoding: ClassEncoding) -> None:
        self._encoding, self.classes_ = encoding, encoding.classes

    def _train_classes(
        self,
        rows: Rows,
        y: np.ndarray,
        options: Sequence[str],
        initial_model: Model | None = None,
    ) -> TrainingResult:
        """Label `rows` with the classes y, add the flags for the classes, and continue as `_train`."""
        is_multilabel = has_tags(y) if initial_model is None else initial_model.is_multilabel

        # The parameter `threshold` replaces the threshold of the initial model, even if the parameter is None.
        if initial_model is not None and initial_model.threshold:
            initial_model = initial_model.with_fields(threshold=None)

        labels, totals = self._encoding.encode_and_count(y, rows.sample_weights, is_multilabel)
        positive = choose_positive(self, self._encoding, totals, initial_model, is_multilabel)
        options = [*options, *make_class_options(self, self._encoding, totals, positive, initial_model, is_multilabel)]
        result = self._train(replace(rows, labels=labels), options, initial_model)
        self._model = record_guess(self._model, positive)
        return result

    def _get_label_names(self) -> tuple[str, ...]:
        return self._encoding.names

    def _restore_output_order(self, values: np.ndarray) -> np.ndarray:
        outputs, sign = self._encoding.match_outputs(self._model)
        return sign * values[outputs.argsort()]

    def _list_model_classes(self) -> np.ndarray:
        labels = self._encoding.labels
        order = labels.argsort()
        return self.classes_[order[np.searchsorted(labels[order], self._model.labels)]]

    def _order_outputs(self, scores: np.ndarray) -> np.ndarray:
        outputs, sign = self._encoding.match_outputs(self._model)
        if len(outputs) == 1:
            return sign * scores
        return scores if (outputs[:-1] < outputs[1:]).all() else scores[:, outputs]

    def _to_log_odds(self, scores: np.ndarray) -> np.ndarray:
        """Return the scores with one column for each class, also if there are two."""
        return np.hstack([-scores, scores]) if scores.shape[1] == 1 else scores

    def _warn_of_shifted_probabilities(self) -> None:
        if self._model.settings and self._model.settings.shifts_probabilities:
            warn(
                "class_weight inflates the predicted probabilities of the upweighted classes, "
                "unless the weights compensate for downsampling"
            )

    def _are_outputs_exclusive(self) -> bool:
        """Return True if the probabilities are a softmax, and False if each is a sigmoid."""
        return len(self.classes_) > 2 and not self._model.is_multilabel

    def get_weights(self, label: Any = None) -> dict[str, float]:
        """Return the weights by name.

        A number or a date has the name of its column, and its weight applies per unit or per day. The other features of
        a table are named ``COLUMN=VALUE`` for a category or a part of a date, ``COLUMN:WORD`` for a word, and
        ``COLUMN=`` for a missing value. The columns of an array are named ``x0``, ``x1``, and so on.

        Parameters
        ----------
        label : object, default=None
            The class that positive weights favour. With two classes, None means ``classes_[1]``.

        Returns
        -------
        weights : dict
            Weight of each name in `coef_names_`.
        """
        check_is_fitted(self)
        classes = self.classes_.tolist()
        is_binary = self._model.n_outputs == 1
        if label not in classes and not (is_binary and label is None):
            raise ValueError(f"label={label!r}; expected one of the classes {classes}")

        if is_binary:
            return self._name_weights(-self.coef_[0] if label == classes[0] else self.coef_[0])
        if "coef_" in vars(self):  # The user may have changed it.
            return self._name_weights(self.coef_[classes.index(label)])

        outputs, _ = self._encoding.match_outputs(self._model)
        return self._name_weights(self._model.to_coefficients(self._count_columns(), outputs[classes.index(label)])[0])

    @per_partition
    def decision_function(self, X: Features) -> np.ndarray:
        """Compute the confidence scores of samples.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
            Samples to score.

        Returns
        -------
        scores : ndarray of shape (n_samples,) or (n_samples, n_classes)
            Score of each class. With two classes there is one score, and a higher score favours ``classes_[1]``.
        """
        scores = self._compute_scores(X)
        return scores.ravel() if scores.shape[1] == 1 else scores

    @per_partition
    def predict(self, X: Features) -> np.ndarray:
        """Predict the class of each sample.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
            Samples to classify.

        Returns
        -------
        y_pred : ndarray of shape (n_samples,)
            Class with the highest score, unless `threshold` decides. A model of tags gives a matrix instead,
            with a column of 0 and 1 for each of `classes_`.
        """
        return self._reduce_scores(X, self._choose_classes)

    def _choose_classes(self, scores: np.ndarray) -> np.ndarray:
        """Return the prediction for each row of `scores`, which has the shape (n_samples, n_outputs)."""
        if self._model.is_multilabel:
            return (scores > logit(self._model.threshold or 0.5)).astype(int)

        if threshold := self._model.threshold:
            # probability > threshold is equivalent to log-odds > logit(threshold).
            positive = self._encoding.find_positive(self._model)
            is_positive = self._to_log_odds(scores)[:, positive] > logit(threshold)
            return self.classes_[np.where(is_positive, positive, 1 - positive)]

        if scores.shape[1] == 1:
            return self.classes_[(scores[:, 0] > 0).astype(int)]
        return self.classes_[scores.argmax(axis=1)]

    @available_if(_has_probabilities)
    @per_partition
    def predict_proba(self, X: Features) -> np.ndarray:
        """Estimate class probabilities. Needs ``loss="log_loss"``.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
            Samples to classify.

        Returns
        -------
        probabilities : ndarray of shape (n_samples, n_classes)
            Probability of each class, in the order of `classes_`.
        """
        log_odds = self._to_log_odds(self._compute_scores(X))
        self._warn_of_shifted_probabilities()
        return softmax(log_odds, axis=1) if self._are_outputs_exclusive() else expit(log_odds)

    @available_if(_has_probabilities)
    @per_partition
    def predict_log_proba(self, X: Features) -> np.ndarray:
        """Estimate the logarithms of class probabilities. Available together with `predict_proba`.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
            Samples to classify.

        Returns
        -------
        log_probabilities : ndarray of shape (n_samples, n_classes)
            Natural logarithm of each class's probability, in the order of `classes_`.
        """
        log_odds = self._to_log_odds(self._compute_scores(X))
        self._warn_of_shifted_probabilities()
        return log_softmax(log_odds, axis=1) if self._are_outputs_exclusive() else log_expit(log_odds)

    def score(self, X: Features, y: ArrayLike, sample_weight: ArrayLike | None = None) -> float:
        """Return the accuracy of `predict`.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
            Test samples. A Dask DataFrame or array stays on its workers.
        y : array-like of shape (n_samples,)
            True classes. As in the program, a name may differ from its class in case or in Unicode normalization.
        sample_weight : array-like of shape (n_samples,), default=None
            Weight of each sample.

        Returns
        -------
        score : float
            Weighted share of the samples whose class, or whose whole set of tags, is predicted.
        """
        if is_dask(X):
            return import_dask_engine().score(self, X, y, sample_weight)
        check_is_fitted(self)
        if not self._model.is_multilabel:
            return super().score(X, self._encoding.respell(unwrap_labels(y)), sample_weight)

        lists = read_lists(y)
        if lists is None and np.shape(y)[1:] == self.classes_.shape:  # y has indicators, as `predict` returns them
            return super().score(X, y, sample_weight)
        actual = self._encoding.to_tag_sets(np.ravel(y) if lists is None else lists)
        predicted = self._reduce_scores(X, self._choose_tag_sets)
        check_consistent_length(actual, predicted, sample_weight)
        return float(np.average(actual == predicted, weights=sample_weight))

    def _choose_tag_sets(self, scores: np.ndarray) -> np.ndarray:
        """Return a vector with the set of predicted tags for each row of `scores`."""
        tag_sets = (set(self.classes_[marks == 1].tolist()) for marks in self._choose_classes(scores))
        return np.fromiter(tag_sets, object, len(scores))

    def _set_loaded_model(self, model: Model, feature_names: FeatureNames) -> None:
        self._set_classes(ClassEncoding.from_model(model))
        if model.threshold:
            self.threshold = model.threshold
        if model.threshold and not model.is_multilabel:
            self.pos_label = self.classes_.tolist()[self._encoding.find_positive(model)]
        self._set_model(model.with_label_names(()), feature_names)

    def fit(
        self, X: Features, y: ArrayLike, sample_weight: ArrayLike | None = None, groups: ArrayLike | None = None
    ) -> Self:
        """Train a new model, or continue from the previous model if `warm_start` is True.

        Parameters
        ----------
        X : {array-like, sparse matrix, table} of shape (n_samples, n_features)
            Training samples. A list or a Series of strings is one column of text.
            A Dask DataFrame or array is trained on by its workers; see docs/how-to/clusters.md.
        y : array-like of shape (n_samples,)
            Class labels, or a list of tags for each sample.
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

        previous_model = self._get_model() if self.warm_start and self.__sklearn_is_fitted__() else None
        rows, y = self._validate_rows(X, y, sample_weight, groups, reset=previous_model is None)
        classes = find_classes(y)
        if previous_model and classes.tolist() != self.classes_.tolist():
            raise ValueError(
                f"warm_start requires the same classes as before: the classes were {self.classes_}, but y has {classes}"
            )

        is_same_task = previous_model and previous_model.is_multilabel == has_tags(y)
        initial_model = previous_model if is_same_task and can_warm_start(self, previous_model) else None
        options = self._make_fit_options(initial_model)
        if initial_model is None:
            self._set_classes(ClassEncoding.from_classes(classes))
        else:
            # X may repeat the rows of the previous fit, so the old model counts only as much as a tenth of X.
            options += [f"--forget={1 + len(y) // 10}", "--force"]

        warn_if_unconverged(self._train_classes(rows, y, options, initial_model))
        return self

    def partial_fit(
        self,
        X: Features,
        y: ArrayLike,
        classes: ArrayLike | None = None,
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
            New training samples.
        y : array-like of shape (n_samples,)
            Class labels, or a list of tags for each sample.
        classes : array-like of shape (n_classes,), default=None
            All classes that this and later calls will see. None uses the classes in y. Ignored once a model exists.
        sample_weight : array-like of shape (n_samples,), default=None
            Weight of each sample. A weight of 3 counts as three copies. None gives every sample the weight 1.
        groups : array-like of shape (n_samples,), default=None
            Group of each sample, such as its patient. Pass it in every call, or in none.
        force : bool, default=False
            Whether to learn the samples even if they contradict the model so far, or multiply the samples of a small
            class. That otherwise raises ValueError, and leaves the model as it was.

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
        if initial_model is None:
            self._set_classes(ClassEncoding.from_classes(find_classes(y if classes is None else np.asarray(classes))))

        result = self._train_classes(rows, y, self._make_partial_fit_options(initial_model, force), initial_model)
        if initial_model:
            warn_if_unconverged(result)
        return self
