"""Holds the contents of a model file (docs/formats.md), and converts them to and from coefficients."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, NamedTuple
from urllib.parse import unquote

import numpy as np

from ._archive import escape, read_archive, write_archive
from ._recipe import Recipe


class Settings(NamedTuple):
    """The regularization and the class weights that a model was trained with."""

    l2: float
    l1: float
    class_weights: str  # as for --class-weight
    is_l2_automatic: bool

    @classmethod
    def from_fields(cls, fields: dict[str, Any]) -> "Settings":
        """Read the field ``objective`` of a model file."""
        l2, l1 = float(fields["lambda"]), float(fields["l1"])
        return cls(l2, l1, unquote(fields["class_weight"]), fields["is_lambda_automatic"])

    def to_fields(self) -> dict[str, Any]:
        """Return the field ``objective`` of a model file."""
        strengths = {"lambda": str(self.l2), "l1": str(self.l1), "is_lambda_automatic": self.is_l2_automatic}
        return strengths | {"class_weight": escape(self.class_weights)}

    @property
    def shifts_probabilities(self) -> bool:
        """Whether some class has a weight other than 1."""
        weights = re.findall(r"=([-+.e\d]+)(?:,|$)", self.class_weights)
        return self.class_weights == "balanced" or any(weight != "1" for weight in weights)


@dataclass(frozen=True, eq=False)
class Model:
    """The contents of a model file.

    Attributes
    ----------
    loss : str
        The program's name of the loss.
    labels : ndarray of shape (n_labels,)
        Numeric class labels, in the order of the outputs. A single output favours the first. Empty for regression.
    is_multilabel : bool
        Whether each label is predicted independently.
    n_features : int
        Size of the feature space.
    features : ndarray of shape (n_used,)
        Ascending zero-based indices of the features that have weights.
    weights : ndarray of shape (n_used, n_outputs)
        Weights of these features.
    intercept : ndarray of shape (n_outputs,) or None
        Intercepts.
    threshold : float or None
        Probability above which the larger of two labels is predicted.
    recipe : Recipe or None
        Conversion of tables or text to features.
    n_rows : int
        Number of training rows, counted by their sample weights. 0 if it is unknown.
    settings : Settings or None
        Settings of the training. None if another program trained the model.
    class_names : tuple of str
        Names of the labels 1, 2, … of a model without a recipe. Empty if the labels are numbers.
    array_columns : int
        Width of the training data if it was a dense array, and otherwise 0.
    state : dict or None
        Arrays of the optimizer. None unless the model was trained with ``--keep-state``.
    """

    loss: str
    labels: np.ndarray
    is_multilabel: bool
    n_features: int
    features: np.ndarray
    weights: np.ndarray
    intercept: np.ndarray | None
    threshold: float | None
    recipe: Recipe | None
    n_rows: int
    settings: Settings | None
    class_names: tuple[str, ...]
    array_columns: int
    state: dict[str, np.ndarray] | None

    def __reduce__(self):
        return parse_model, (self.content,)

    @cached_property
    def content(self) -> bytes:
        """The bytes of the model file."""
        return _serialize(self)

    @property
    def alpha(self) -> float | None:
        """The sum of the L2 and L1 strengths, if the file records them."""
        return self.settings.l2 + self.settings.l1 if self.settings else None

    @property
    def label_names(self) -> tuple[str, ...]:
        """The names of the labels 1, 2, …, wherever the file stores them."""
        return self.recipe.class_names if self.recipe else self.class_names

    def with_label_names(self, names: Sequence[str]) -> "Model":
        """Return the model with ascending `names` for the labels 1, 2, …, or with numeric labels if there are none."""
        if tuple(names) == self.label_names:
            return self
        if self.recipe is None:
            return replace(self, class_names=tuple(names))
        # The program reads the class weights of a table model by name.
        numbers = [str(number + 1) for number in range(len(names or self.label_names))]
        renamed = dict(zip(self.label_names or numbers, names or numbers))
        settings = self.settings and self.settings._replace(
            class_weights=_rename_classes(self.settings.class_weights, renamed)
        )
        return replace(self, recipe=self.recipe.with_class_names(names), settings=settings)

    def with_columns(self, means: Mapping[str, float], label: str) -> "Model":
        """Return an equivalent model for tables. Feature i becomes the column i of `means`.

        The model then takes a missing value for the mean of its column, or for 0 if it has no intercept.
        """
        if self.intercept is None:
            return replace(self, recipe=Recipe.for_numbers(dict.fromkeys(means, 0.0), label), array_columns=0)
        shift = np.array(list(means.values()))[self.features] @ self.weights
        return replace(self, recipe=Recipe.for_numbers(means, label), intercept=self.intercept + shift, array_columns=0)

    def list_coefficient_features(self, n_columns: int) -> np.ndarray:
        """Return the feature of each coefficient, for an X with `n_columns` columns.

        A matrix has one coefficient per column. A table has one per number or date, and then one for each other feature
        that has a weight.
        """
        if self.recipe is None:
            return np.arange(n_columns)
        n_numbers = len(self.recipe.number_columns)
        return np.append(np.arange(n_numbers), self.features[self.features >= n_numbers])

    def to_coefficients(self, n_columns: int) -> tuple[np.ndarray, np.ndarray]:
        """Return the coefficients, of shape (n_outputs, n_coefficients), and the intercepts, in the units of X."""
        if self.recipe is None:
            coef = np.zeros((self.weights.shape[1], n_columns))
            coef[:, self.features] = self.weights.T
        else:
            features = self.list_coefficient_features(n_columns)
            coef = np.zeros((self.weights.shape[1], len(features)))
            coef[:, np.searchsorted(features, self.features)] = self.weights.T
        means, deviations = self._get_scales()
        coef[:, : len(means)] /= deviations
        return coef, (0.0 if self.intercept is None else self.intercept) - coef[:, : len(means)] @ means

    def with_coefficients(self, coef: np.ndarray, intercept: np.ndarray) -> "Model":
        """Return the model for which `to_coefficients` gives `coef` and `intercept`."""
        features = self.list_coefficient_features(coef.shape[1])
        means, deviations = self._get_scales()
        weights = coef.T.astype(np.float64)
        intercept = intercept + means @ weights[: len(means)]
        weights[: len(means)] *= deviations[:, np.newaxis]
        is_used = weights.any(axis=1)
        return replace(
            self,
            n_features=max(self.n_features, int(features[is_used].max(initial=-1)) + 1),
            features=features[is_used],
            weights=weights[is_used],
            intercept=intercept if self.intercept is not None or intercept.any() else None,
        )

    def _get_scales(self) -> tuple[np.ndarray, np.ndarray]:
        """Return the means and the deviations that the recipe standardizes the first features with."""
        columns = self.recipe.number_columns if self.recipe else []
        return np.array([column.mean for column in columns]), np.array([column.deviation or 1.0 for column in columns])


def _rename_classes(class_weights: str, renamed: Mapping[str, str]) -> str:
    """Replace the classes in a list such as ``no=1,yes=5``."""
    return re.sub(r"(?s)(.+?)(=[-+.e\d]+(?:,|$))", lambda item: renamed.get(item[1], item[1]) + item[2], class_weights)


def parse_model(content: bytes) -> Model:
    """Parse a model file that the program has written or validated."""
    fields = read_archive(content)
    labels, objective = fields["labels"], fields["objective"]
    n_outputs = len(labels) if fields["is_multilabel"] or len(labels) > 2 else 1
    model = Model(
        loss=fields["loss"],
        labels=labels,
        is_multilabel=fields["is_multilabel"],
        n_features=fields["feature_count"],
        features=fields["features"].astype(np.int64),
        weights=fields["weights"].reshape(-1, n_outputs),
        intercept=fields["intercepts"] if len(fields["intercepts"]) else None,
        threshold=fields["threshold"] and float(fields["threshold"]),
        recipe=fields["recipe"] and Recipe(fields["recipe"]),
        n_rows=fields["rows"],
        settings=objective and Settings.from_fields(objective),
        class_names=tuple(map(unquote, fields["class_names"])),
        array_columns=fields["array_columns"],
        state=fields.get("state"),
    )
    vars(model)["content"] = content  # fills the cache
    return model


def _serialize(model: Model) -> bytes:
    """Return the file from which `parse_model` reads `model`."""
    fields = {
        "loss": model.loss,
        "labels": np.asarray(model.labels, "<f4"),
        "is_multilabel": model.is_multilabel,
        "feature_count": model.n_features,
        "features": np.asarray(model.features, "<u4"),
        "weights": np.asarray(model.weights, "<f8"),
        "intercepts": np.asarray([] if model.intercept is None else model.intercept, "<f8"),
        "threshold": model.threshold and str(model.threshold),
        "recipe": model.recipe and model.recipe.fields,
        "rows": model.n_rows,
        "objective": model.settings and model.settings.to_fields(),
        "class_names": [escape(name) for name in model.class_names],
        "array_columns": model.array_columns,
        "state": model.state,
    }
    return write_archive(fields)
