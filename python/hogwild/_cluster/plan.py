"""Derives the settings that all nodes share from the estimator's parameters and the summaries of the shards."""

import base64
import math
import secrets
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import numpy as np
from sklearn.base import is_regressor

from .. import _options, _validation
from .._classes import ClassEncoding, find_classes
from .._data import Rows, open_rows
from .._messages import collect_warnings
from .._training import TrainingResult, train
from .summary import ShardSummary, concatenate_samples

# The driver reports a missing shard first, because it knows the reason.
_NODE_TIMEOUT_MARGIN_S = 5
# Enough for a model to find a column that leaks the label.
_TRIAL_UPDATES = 30_000


@dataclass(frozen=True)
class Plan:
    """The settings of a fit, which are the same for all tasks and runs.

    Attributes
    ----------
    options : list of str
        Flags for all nodes.
    key : bytes
        Content of the key file.
    encoding : ClassEncoding or None
        Labels of the classes. None for regression.
    label_name : str
        Name of the label column of a table.
    column_kinds : dict
        Kind of each column of a table. One shard may not show it. The nodes agree on the rest of the recipe.
    bucket_names : dict
        Names of the hashed features that occur in the sample, by bucket. Nodes with --shard keep no names.
    n_features : int
        Number of columns of X.
    means : list of float or None
        Means of the columns of a dense array.
    """

    options: list[str]
    key: bytes = field(repr=False)
    encoding: ClassEncoding | None
    label_name: str
    column_kinds: dict[str, str]
    bucket_names: dict[int, str] = field(repr=False)
    n_features: int
    means: list[float] | None = field(repr=False)


def make_plan(estimator: Any, label_name: str, summaries: list[ShardSummary]) -> Plan:
    """Plan the fit of `estimator` on shards that all have rows. Raise ValueError if they cannot be trained on."""
    if not summaries:
        raise ValueError("X has no rows, or all have the weight 0")
    widths = sorted(set().union(*(summary.widths for summary in summaries)))
    if len(widths) > 1:
        raise ValueError(f"the rows of X have different numbers of features, such as {widths[0]} and {widths[1]}")

    if is_regressor(estimator):
        encoding, label_options = None, []
    else:
        classes = np.concatenate([classes for summary in summaries for classes in summary.classes])
        encoding = ClassEncoding.from_classes(find_classes(classes))
        totals = np.array([[summary.class_totals[name] for name in encoding.classes.tolist()] for summary in summaries])
        label_options = _options.make_class_options(estimator, encoding, totals.sum(axis=0))
        label_options.append(_options.make_labels_option(encoding))

    epochs = _options.resolve_epochs(estimator)
    options = [*_options.make_learning_options(estimator, _options.resolve_alpha(estimator), epochs), *label_options]
    if summaries[0].sample is not None:
        trial = _train_on_sample(estimator, _pool_samples(summaries, encoding, label_name), encoding)
        recipe = trial.model.recipe
        kinds = {column.name: column.kind for column in recipe.input_columns} | _options.resolve_column_kinds(estimator)
        first_hashed = len(recipe.list_feature_names())
        names = {index - first_hashed: name for index, name in trial.feature_names.items() if index >= first_hashed}
        options += _options.make_recipe_options(estimator)
    elif estimator.column_kinds or estimator.crosses:
        raise ValueError("column_kinds and crosses need a table as X, not an array or a column of vectors")
    else:
        kinds, names = {}, {}

    options += [
        f"--expect={len(summaries)}",
        f"--join-timeout={math.ceil(estimator.timeout) + _NODE_TIMEOUT_MARGIN_S}s",
    ]
    key = base64.b64encode(secrets.token_bytes(32)) + b"\n"
    dense = [part for summary in summaries for part in summary.means]
    n_rows = sum(summary.n_rows for summary in summaries)
    is_dense = sum(count for _, count in dense) == n_rows
    means = (sum(mean * count for mean, count in dense) / n_rows).tolist() if is_dense else None
    return Plan(options, key, encoding, label_name, kinds, names, widths[0], means)


def _pool_samples(summaries: list[ShardSummary], encoding: ClassEncoding | None, label_name: str) -> Rows:
    """Return a sample of all rows, to which each shard contributes in proportion to its size."""
    rate = min(len(summary.sample.y) / summary.n_rows for summary in summaries)
    samples = [summary.sample.take(np.arange(max(1, round(rate * summary.n_rows)))) for summary in summaries]
    if rate < 1:
        samples += [witness for summary in summaries for witness in summary.witnesses]
    table, y, weights = concatenate_samples(samples)
    has_weights = any(summary.has_weights for summary in summaries)
    return Rows(table, encoding.encode(y) if encoding else y, weights if has_weights else None, label_name)


def _train_on_sample(estimator: Any, sample: Rows, encoding: ClassEncoding | None) -> TrainingResult:
    """Train briefly on `sample`, for the kinds, the names of the features, and the warnings that need these names."""
    _validation.validate_column_parameters(estimator, sample.X.column_names)
    options = [f"--loss={estimator._losses[estimator.loss]}", "--solver=sgd", "--threads=1", "--seed=1"]
    options += [f"--bias={int(estimator.fit_intercept)}", *_options.make_recipe_options(estimator)]
    if encoding:
        options.append(_options.make_labels_option(encoding))
    with open_rows([sample], column_kinds=_options.resolve_column_kinds(estimator)) as data:
        with suppress(RuntimeError):  # SGD alone may diverge
            train(data, [*options, f"--updates={_TRIAL_UPDATES}"])
        # Only features with a weight get a name. The strong penalty gives all of them one, and rules out divergence.
        with collect_warnings():
            return train(data, [*options, "--lambda=1000", "--epochs=1"])
