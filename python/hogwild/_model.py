"""Holds the bytes of a model file (docs/reference/formats.md), and shows its weights as coefficients."""

import re
from collections.abc import Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import unquote

import numpy as np
from scipy import sparse

from ._archive import escape, read_archive, write_archive
from ._program import create_memory_file, get_path, run_program
from ._recipe import Recipe, Term


class Settings(NamedTuple):
    """The regularization and the class weights that a model was trained with."""

    l2: float
    l1: float
    class_weights: str  # as for --class-weight
    score_factor: float = 1.0  # of temperature scaling; the weights include it

    @classmethod
    def from_fields(cls, fields: dict[str, Any]) -> Settings:
        """Read the field ``objective`` of a model file."""
        l2, l1 = float(fields["lambda"]), float(fields["l1"])
        return cls(l2, l1, unquote(fields["class_weight"]), float(fields.get("score_factor", 1)))

    @property
    def shifts_probabilities(self) -> bool:
        """Whether some class has a weight other than 1."""
        weights = re.findall(r"=([-+.e\d]+)(?:,|$)", self.class_weights)
        return self.class_weights == "balanced" or any(weight != "1" for weight in weights)


class Model:
    """A model file that the program has written or validated, with read-only views of the fields that Python needs.

    Attributes
    ----------
    content : bytes
        The file. The program rewrites an older file that lacks what Python needs.
    loss : str
        The program's name of the loss.
    link : {"identity", "logit", "log"}
        Function of the prediction that a score estimates.
    labels : ndarray of shape (n_labels,)
        Numeric class labels, in the order of the outputs. A single output favours the first. Empty for regression.
    is_multilabel : bool
        Whether each label is predicted independently.
    n_features : int
        Size of the feature space.
    features : ndarray of shape (n_used,)
        Ascending zero-based indices of the features that have weights.
    n_outputs : int
        Number of scores per row.
    weights : {ndarray, CSR matrix} of shape (n_used, n_outputs)
        Weights of these features. They are sparse if the file lists only some pairs of a feature and an output.
    intercept : ndarray of shape (n_outputs,) or None
        Intercepts.
    threshold : float or None
        Probability above which ``labels[0]``, the positive one of two labels, is predicted.
    max_rate : float or None
        Upper bound on the predicted rate under the log link.
    recipe : Recipe or None
        Conversion of tables or text to features.
    settings : Settings or None
        Settings of the training. None if the file does not record them.
    class_names : tuple of str
        Names of the labels 1, 2, … of a model without a recipe. Empty if the labels are numbers.
    array_columns : int
        Width of the training data if it was a dense array, and otherwise 0.
    has_term_penalties : bool
        Whether the columns and crosses of a table differ in their penalties, or may do so after an update.
    """

    def __init__(self, content: bytes) -> None:
        fields = read_archive(content)
        if _is_outdated(fields):
            with create_memory_file(content) as file:
                content = rewrite_model_file(get_path(file), [file.fileno()])
            fields = read_archive(content)

        self.content = content
        self.loss = fields["loss"]
        self.link = fields["link"]
        self.labels = fields["labels"]
        self.is_multilabel = fields["is_multilabel"]

        self.n_features = fields["feature_count"]
        self.features = fields["features"].astype(np.int64)
        self.n_outputs = len(self.labels) if self.is_multilabel or len(self.labels) > 2 else 1
        self.weights = _read_weights(fields, self.n_outputs)
        self.intercept = fields["intercepts"] if len(fields["intercepts"]) else None

        self.threshold = fields["threshold"] and float(fields["threshold"])
        self.max_rate = float(fields["max_rate"]) if fields.get("max_rate") else None
        self.recipe = fields["recipe"] and Recipe(fields["recipe"], fields["feature_starts"])
        self.settings = fields["objective"] and Settings.from_fields(fields["objective"])
        self.class_names = tuple(map(unquote, fields["class_names"]))
        self.array_columns = fields["array_columns"]
        self.has_term_penalties = _has_term_penalties(fields)

    def __reduce__(self):
        return Model, (self.content,)

    def with_fields(self, **fields: Any) -> Model:
        """Return the model with new values for `fields` of its file. The other fields stay, known or not."""
        return Model(write_archive(read_archive(self.content) | fields))

    @property
    def alpha(self) -> float | None:
        """The sum of the L2 and L1 strengths, if the file records them."""
        return self.settings.l2 + self.settings.l1 if self.settings else None

    @property
    def score_factor(self) -> float:
        """The factor that temperature scaling has applied to the weights and the intercepts."""
        return self.settings.score_factor if self.settings else 1.0

    @property
    def label_names(self) -> tuple[str, ...]:
        """The names of the labels 1, 2, …, wherever the file stores them."""
        return self.recipe.class_names if self.recipe else self.class_names

    def compute_importances(self) -> dict[Term, float]:
        """Return the share of each term of the recipe. Terms that have a share together get equal parts of it."""
        terms = self.recipe.terms
        if len(terms) == 1:
            return dict.fromkeys(terms.values(), 1.0)

        groups = read_archive(self.content).get("column_shares") or []
        shares = {int(term): float(group["share"]) / len(group["terms"]) for group in groups for term in group["terms"]}
        return {term: shares.get(index, 0.0) for index, term in terms.items()}

    def with_label_names(self, names: Sequence[str]) -> Model:
        """Return the model with ascending `names` for the labels 1, 2, …, or with numeric labels if there are none."""
        if tuple(names) == self.label_names:
            return self
        if self.recipe is None:
            return self.with_fields(class_names=list(map(escape, names)))

        # The program reads the class weights of a table model by name.
        numbers = [str(number + 1) for number in range(len(names or self.label_names))]
        renamed = dict(zip(self.label_names or numbers, names or numbers))
        if objective := read_archive(self.content)["objective"]:
            objective["class_weight"] = escape(_rename_classes(self.settings.class_weights, renamed))
        return self.with_fields(recipe=self.recipe.with_class_names(names).fields, objective=objective)

    def list_coefficient_features(self, n_columns: int) -> np.ndarray:
        """Return the feature of each coefficient, for an X with `n_columns` columns.

        A matrix has one coefficient per column. A table has one per number, date and element of an embedding, and one
        for each other feature that has a weight.
        """
        if self.recipe is None:
            return np.arange(n_columns)
        # Merge only the start, because millions of hashed features may follow, which are already sorted.
        scaled = self.recipe.scales.features
        end = np.searchsorted(self.features, scaled.max(initial=-1), side="right")
        return np.append(np.union1d(scaled, self.features[:end]), self.features[end:])

    def to_coefficients(self, n_columns: int, output: int | None = None) -> np.ndarray:
        """Return the coefficients in the units of X, with a row for each output, or only for the given `output`."""
        weights = self.weights if output is None else self.weights[:, [output]]
        n_coefficients, positions = n_columns, self.features
        if self.recipe is not None:
            features = self.list_coefficient_features(n_columns)
            n_coefficients, positions = len(features), np.searchsorted(features, self.features)

        coef = np.zeros((weights.shape[1], n_coefficients))
        if sparse.issparse(weights):
            pairs = weights.tocoo()
            coef[pairs.col, positions[pairs.row]] = pairs.data
        else:
            coef[:, positions] = weights.T

        # Undo the standardization: w·(x − mean)/deviation = coef·x − coef·mean, where coef = w/deviation.
        scaled, _, deviations = self._locate_scales(n_columns)
        coef[:, scaled] /= deviations
        return coef

    def to_intercepts(self) -> np.ndarray:
        """Return the intercepts that go with `to_coefficients`."""
        intercept = np.zeros(self.n_outputs) if self.intercept is None else self.intercept
        return intercept - self._score_means()

    def _score_means(self) -> np.ndarray:
        """Return coef·mean for each output, which is what standardizing the numbers adds to the intercepts."""
        if self.recipe is None:
            return np.zeros(self.n_outputs)

        scaled, means, deviations = self.recipe.scales
        has_weights = np.isin(scaled, self.features[: np.searchsorted(self.features, scaled.max(initial=-1)) + 1])
        weights = self.weights[np.searchsorted(self.features, scaled[has_weights])]
        coef = np.zeros((len(scaled), self.n_outputs))
        coef[has_weights] = weights.toarray() if sparse.issparse(weights) else weights
        return (coef.T / deviations) @ means

    @cached_property
    def sparse_weights_by_column(self) -> sparse.csr_matrix:
        """The sparse `weights` of a model of a matrix, with a row for each column up to the last that has weights."""
        row_sizes = np.zeros(self.features.max(initial=-1) + 1, np.int64)
        row_sizes[self.features] = np.diff(self.weights.indptr)
        starts = np.append(0, row_sizes.cumsum())
        return sparse.csr_matrix((self.weights.data, self.weights.indices, starts), (len(row_sizes), self.n_outputs))

    def with_intercepts(self, intercept: np.ndarray) -> Model:
        """Return the model with the same weights, for which `to_intercepts` gives `intercept`."""
        return self.with_fields(**self._make_intercept_fields(intercept + self._score_means()))

    def _make_intercept_fields(self, intercept: np.ndarray) -> dict[str, Any]:
        """Return the fields of the file that change if the standardized features get this `intercept`."""
        has_intercept = self.intercept is not None or intercept.any()
        fields = {"intercepts": np.asarray(intercept if has_intercept else [], "<f8")}
        if self.max_rate:  # The bound suits only the scale of the trained model.
            fields["max_rate"] = None
        return fields

    def with_coefficients(self, coef: np.ndarray, intercept: np.ndarray) -> Model:
        """Return the model for which `to_coefficients` gives `coef`, and `to_intercepts` gives `intercept`."""
        # Standardize the numbers: coef·x = w·(x − mean)/deviation + coef·mean, where w = coef·deviation.
        scaled, means, deviations = self._locate_scales(coef.shape[1])
        weights = coef.T.astype(np.float64)
        intercept = intercept + means @ weights[scaled]
        weights[scaled] *= deviations[:, np.newaxis]

        # The file lists only the features that have a nonzero weight.
        is_used = weights.any(axis=1)
        features = self.list_coefficient_features(coef.shape[1])[is_used]
        fields = self._make_intercept_fields(intercept) | {
            "feature_count": max(self.n_features, int(features.max(initial=-1)) + 1),
            "features": features.astype("<u4"),
            "pattern": None,
            "weights": weights[is_used].astype("<f8"),
        }

        # The pattern of the state may borrow its outputs from the pattern of the weights, which is dropped.
        stored = read_archive(self.content)
        if (pattern := stored.get("state_pattern")) and len(pattern["outputs"]) < pattern["starts"][-1]:
            fields["state_pattern"] = pattern | {"outputs": stored["pattern"]["outputs"]}

        # The statistics of the terms hold only for the trained weights.
        if not np.array_equal(coef, self.to_coefficients(coef.shape[1])):
            fields |= {"term_means": None, "column_shares": None}
        return self.with_fields(**fields)

    def with_one_weight_per_feature(self) -> Model:
        """Return a model that has the same features and recipe, but a single weight of 1 for each feature."""
        count = len(self.features)
        pattern = {"starts": np.arange(count + 1, dtype="<u4"), "outputs": np.zeros(count, "<u2")}
        dropped = dict.fromkeys(["state", "state_pattern", "term_means", "column_shares"])
        return self.with_fields(pattern=pattern, weights=np.ones(count, "<f8"), **dropped)

    def _locate_scales(self, n_columns: int) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """Return the positions of the standardized features among the coefficients, their means and their divisors."""
        if self.recipe is None:
            return np.zeros(0, np.int64), np.zeros(0), np.ones(0)
        features, means, divisors = self.recipe.scales
        return np.searchsorted(self.list_coefficient_features(n_columns), features), means, divisors


def rewrite_model_file(path: str, fds: Sequence[int] = ()) -> bytes:
    """Return the model file at `path` as the program writes it today. Raise ValueError if it is invalid.

    The file may be compressed, and `path` may refer to one of the descriptors `fds`.
    """
    with create_memory_file() as output:
        run_program(["export", "--keep-state", path, get_path(output)], [*fds, output.fileno()])
        return Path(get_path(output)).read_bytes()


def _is_outdated(fields: dict[str, Any]) -> bool:
    """Return True for the `fields` of an older file, as in a pickle, that has masked weights or no feature ids."""
    return isinstance(fields["weights"], dict) or (bool(fields["recipe"]) and "feature_starts" not in fields)


def _read_weights(fields: dict[str, Any], n_outputs: int) -> np.ndarray | sparse.csr_matrix:
    """Return `Model.weights` for the `fields` of a model file."""
    weights, shape = fields["weights"], (len(fields["features"]), n_outputs)
    if pattern := fields.get("pattern"):
        return sparse.csr_matrix((weights, pattern["outputs"], pattern["starts"]), shape, dtype=np.float64)
    return weights.astype(np.float64, copy=False).reshape(shape)


def _has_term_penalties(fields: dict[str, Any]) -> bool:
    """Return `Model.has_term_penalties` for the `fields` of a model file."""
    # The state for updates has a second-order expansion of the loss. Its head covers all parameters of a small model.
    expansion = fields["recipe"] and fields["state"] and fields["state"]["expansion"]
    if not expansion:
        return False

    spreads = expansion["spreads"]
    is_small_model = isinstance(spreads, np.ndarray) and expansion["head_size"] == len(spreads)
    return is_small_model or len(expansion["penalty_scales"]) > 0


def _rename_classes(class_weights: str, renamed: Mapping[str, str]) -> str:
    """Replace the classes in a list such as ``no=1,yes=5``."""
    return re.sub(r"(?s)(.+?)(=[-+.e\d]+(?:,|$))", lambda item: renamed.get(item[1], item[1]) + item[2], class_weights)
