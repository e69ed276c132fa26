"""Derives the settings that all nodes share from the estimator's parameters and the summaries of the shards."""

import base64
import math
import secrets
from dataclasses import dataclass, field
from typing import Any

import numpy as np
from sklearn.base import is_regressor

from .. import _options, _validation
from .._classes import ClassEncoding, find_classes
from .._data import Rows, open_rows
from .._messages import collect_warnings
from .._model import Model
from .._positive_class import PositiveClass, choose_positive
from .._tags import TagLists
from .._training import find_hashed_names, train
from .summary import ShardSummary, align_table, pool_fields, pool_samples

# Nodes wait this much longer than the driver, which knows why a shard is missing and should report it first.
_NODE_TIMEOUT_MARGIN_S = 5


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
        Kinds that the user has set for columns of a table. The nodes agree on the rest of the recipe.
    n_features : int
        Number of columns of X.
    fields : list of pyarrow.Field
        Columns of a table, which every shard must give to its node. Empty for a matrix.
    positive : PositiveClass or None
        The positive one of two classes.
    is_multilabel : bool
        Whether the labels are tags.
    """

    options: list[str]
    key: bytes = field(repr=False)
    encoding: ClassEncoding | None
    label_name: str
    column_kinds: dict[str, str]
    n_features: int
    fields: list[Any] = field(default_factory=list)
    positive: PositiveClass | None = None
    is_multilabel: bool = False

    def encode(self, y: np.ndarray) -> np.ndarray | TagLists:
        """Return y as the program reads it."""
        return self.encoding.encode(y, self.is_multilabel) if self.encoding else y


def _choose_features(estimator: Any, sample: Rows, options: list[str]) -> list[str]:
    """Return the flags for the features that `auto_features` chooses on `sample`. No shard could do that alone."""
    # Only the recipe of this fit is used, so its training is as short as possible.
    options = [*_options.make_learning_options(estimator, None, epochs=1, solver="sgd", min_count=1), *options]
    with open_rows([sample], None, _options.resolve_column_kinds(estimator)) as data, collect_warnings():
        return _options.repeat_automatic_features(estimator, train(data, options).model.recipe)


def _plan_classes(
    estimator: Any, summaries: list[ShardSummary], is_multilabel: bool
) -> tuple[ClassEncoding, PositiveClass | None, list[str]]:
    """Return the encoding of the classes of all shards, the positive class, and the flags for the classes."""
    all_classes = np.concatenate([classes for summary in summaries for classes in summary.classes] or [[]])
    encoding = ClassEncoding.from_classes(find_classes(all_classes))

    totals = np.array([[summary.class_totals[name] for name in encoding.classes.tolist()] for summary in summaries])
    positive = choose_positive(estimator, encoding, totals.sum(axis=0), None, is_multilabel)
    options = _options.make_class_options(estimator, encoding, totals.sum(axis=0), positive, None, is_multilabel)
    return encoding, positive, [*options, _options.make_labels_option(encoding)]


def make_plan(estimator: Any, label_name: str, summaries: list[ShardSummary]) -> Plan:
    """Plan the fit of `estimator` on shards that all have rows. Raise ValueError if they cannot be trained on."""
    if not summaries:
        raise ValueError("X has no rows, or all rows have weight 0")
    widths = sorted(set().union(*(summary.widths for summary in summaries)))
    if len(widths) > 1:
        raise ValueError(f"the rows of X have different numbers of features, such as {widths[0]} and {widths[1]}")

    is_multilabel = any(summary.has_tags for summary in summaries)
    if is_regressor(estimator):
        encoding, positive, label_options = None, None, []
    else:
        encoding, positive, label_options = _plan_classes(estimator, summaries, is_multilabel)

    epochs = _options.resolve_epochs(estimator)
    options = [*_options.make_learning_options(estimator, _options.resolve_alpha(estimator), epochs), *label_options]

    is_table = summaries[0].sample is not None
    fields = pool_fields(summaries) if is_table else []
    if is_table:
        _validation.validate_column_parameters(estimator, [column.name for column in fields])
        recipe_options = _options.make_recipe_options(estimator)
        if estimator.auto_features:
            table, y, sample_weights = pool_samples(summaries)
            rows = Rows(
                align_table(table, fields),
                encoding.encode(y, is_multilabel) if encoding else y,
                sample_weights,
                label_name,
            )
            recipe_options = _choose_features(estimator, rows, [*label_options, *recipe_options])
        options += recipe_options
    elif estimator.column_kinds or estimator.crosses:
        raise ValueError("column_kinds and crosses require X to be a table, not an array or a column of vectors")
    else:
        _options.warn_of_text_parameters(estimator)

    options += [
        f"--expect={len(summaries)}",
        f"--join-timeout={math.ceil(estimator.timeout) + _NODE_TIMEOUT_MARGIN_S}s",
    ]
    key = base64.b64encode(secrets.token_bytes(32)) + b"\n"
    n_features = len(fields) if is_table else widths[0]
    return Plan(
        options,
        key,
        encoding,
        label_name,
        _options.resolve_column_kinds(estimator),
        n_features,
        fields,
        positive,
        is_multilabel,
    )


def name_features(model: Model, plan: Plan, summaries: list[ShardSummary]) -> dict[int, str]:
    """Return the names of the features of `model` that occur in the sample. Nodes with --shard keep no names."""
    if model.recipe is None:
        return {}
    samples = (summary.sample for summary in summaries)
    parts = (Rows(align_table(table, plan.fields), plan.encode(y)) for table, y, _ in samples)
    return find_hashed_names(parts, model)
