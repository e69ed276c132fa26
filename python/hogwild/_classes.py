"""Maps the classes of y to the program's numeric labels, and back."""

import re
from dataclasses import dataclass
from itertools import pairwise
from numbers import Number

import numpy as np
from numpy.typing import ArrayLike
from sklearn.utils.multiclass import check_classification_targets

from ._model import Model
from ._npy import iterate_blocks
from ._spelling import find_spellings, fold_class
from ._tags import TagLists, has_lists, unwrap_lists

# From here on, distinct integers may be equal as float32, which is the type of the program's labels.
_MIN_INEXACT_LABEL = 2**24
# Labels are encoded in blocks, so that the temporary arrays stay in the CPU cache.
_ROWS_PER_BLOCK = 2**15


def find_classes(y: np.ndarray) -> np.ndarray:
    """Return the sorted distinct labels of y. Raise ValueError if they cannot be classes."""
    if has_lists(y):
        y = TagLists.from_targets(y).values
    if y.dtype == object:
        values = set(y.tolist())  # much faster than sorting all objects
        if all(isinstance(value, str) for value in values):
            return np.array(sorted(values), dtype=object)
        if any(not isinstance(value, str | Number | np.bool_) or value != value for value in values):
            raise ValueError("y has missing values, or values that are neither strings nor numbers; drop those rows")

    # Booleans and integers are always valid classes.
    if y.dtype.kind in "biu" and len(y):
        classes = _find_distinct_integers(y)
        # scikit-learn would search all of y again, only to warn if most of its values are distinct.
        if 2 * len(classes) <= len(y):
            return classes

    check_classification_targets(y)
    return np.unique(y)


def _find_distinct_integers(y: np.ndarray) -> np.ndarray:
    """Return ``np.unique(y)``. The usual labels 0 and 1 need no search, because no integer lies between them."""
    smallest, largest = y.min(), y.max()
    if int(largest) - int(smallest) <= 1:
        return np.unique([smallest, largest])
    return np.unique(np.concatenate([np.unique(block) for block in iterate_blocks(y)]))


@dataclass(frozen=True, eq=False)
class ClassEncoding:
    """The program's label for each class.

    Numbers that are exact in float32 are their own labels. Other classes have names, and the labels 1, 2, … in the
    order of these names, as in a recipe. The program trains on the labels; only saved models carry the names.

    Attributes
    ----------
    classes : ndarray of shape (n_classes,)
        Sorted classes.
    labels : ndarray of shape (n_classes,)
        The float32 label of each class.
    names : tuple of str
        Names of the labels 1, 2, …. Empty if the classes are their own labels.
    """

    classes: np.ndarray
    labels: np.ndarray
    names: tuple[str, ...] = ()

    @classmethod
    def from_classes(cls, classes: np.ndarray) -> ClassEncoding:
        """Create the encoding of sorted distinct `classes`. Raise ValueError if there are fewer than two."""
        if len(classes) < 2:
            raise ValueError(f"training needs at least two classes, but got only 1 class: {classes}")

        # Numbers that are exact in float32 serve as their own labels.
        if classes.dtype.kind in "iuf":
            labels = classes.astype(np.float32)
            if np.all((np.abs(labels) < _MIN_INEXACT_LABEL) & (labels == classes)):
                return cls(classes, labels)

        # Other classes get the labels 1, 2, … in the order of their names.
        names = [str(int(value) if classes.dtype.kind == "f" else value) for value in classes]
        label_of_name = {name: index + 1 for index, name in enumerate(sorted(names))}
        return cls(classes, np.array([label_of_name[name] for name in names], np.float32), tuple(label_of_name))

    @classmethod
    def from_model(cls, model: Model) -> ClassEncoding:
        """Create the encoding of the classes in a model file."""
        labels = np.sort(model.labels)
        if not model.label_names:
            if np.all(labels % 1 == 0):
                return cls(labels.astype(int), labels)
            # The detour through text turns the float32 nearest to 0.1 into 0.1.
            return cls(labels.astype(str).astype(float), labels)

        classes = _parse_names([model.label_names[int(label) - 1] for label in labels])
        order = classes.argsort()
        return cls(classes[order], labels[order], model.label_names)

    def find_indices(self, y: np.ndarray) -> np.ndarray:
        """Return the index in `classes` of each element of y. Raise ValueError if one is not a class."""
        if y.dtype.kind in "biuf" and self.classes.dtype.kind in "biuf":
            # Leaving out the last class keeps the index in range for a value above all classes.
            indices = np.searchsorted(self.classes[:-1], y)
            indices[self.classes[indices] != y] = -1
        else:
            index_of_class = {value: index for index, value in enumerate(self.classes.tolist())}
            indices = np.array([index_of_class.get(value, -1) for value in y.tolist()], dtype=np.intp)

        if np.any(indices < 0):
            raise ValueError(
                f"y has classes that were not declared in the first call, such as {y[indices < 0].tolist()[0]!r}; "
                f"list all classes in `classes` (known: {self.classes})"
            )
        return indices

    def respell(self, y: ArrayLike) -> ArrayLike:
        """Return y with each other spelling of a class replaced by that class."""
        labels, classes = np.asarray(y), self.classes.tolist()
        if labels.dtype.kind not in "OU" or labels.ndim != 1 or not isinstance(classes[0], str):
            return y

        unknown = [label for label in set(labels.tolist()).difference(classes) if isinstance(label, str)]
        spellings = {label: name for label in unknown for name in find_spellings([label], classes, fold_class).values()}
        return np.array([spellings.get(label, label) for label in labels.tolist()], object) if spellings else y

    def to_tag_sets(self, y: np.ndarray) -> np.ndarray:
        """Return a vector with the set of tags of each element of y, spelled as the classes are."""
        lists = TagLists.from_targets(y)
        tags = np.asarray(self.respell(lists.values)).tolist()
        return np.fromiter((set(tags[start:end]) for start, end in pairwise(lists.starts)), object, len(y))

    def encode(self, y: np.ndarray, is_multilabel: bool = False) -> np.ndarray | TagLists:
        """Return the label, or the labels, of each element of y. Raise ValueError if one is not a class."""
        return self.encode_and_count(y, None, is_multilabel)[0]

    def encode_and_count(
        self, y: np.ndarray, sample_weights: np.ndarray | None = None, is_multilabel: bool = False
    ) -> tuple[np.ndarray | TagLists, np.ndarray]:
        """Return the result of encode(), and the total sample weight of each class. By default, each row counts 1."""
        if not is_multilabel:
            return self._encode_classes(unwrap_lists(y), sample_weights)

        lists = TagLists.from_targets(y)
        labels, totals = self._encode_classes(
            lists.values, None if sample_weights is None else sample_weights[lists.rows]
        )
        return TagLists(lists.starts, labels), totals

    def _encode_classes(self, y: np.ndarray, sample_weights: np.ndarray | None) -> tuple[np.ndarray, np.ndarray]:
        labels, totals = np.empty(len(y), self.labels.dtype), np.zeros(len(self.classes))
        for first in range(0, len(y), _ROWS_PER_BLOCK):
            rows = slice(first, first + _ROWS_PER_BLOCK)
            indices = self.find_indices(y[rows])
            labels[rows] = self.labels[indices]
            totals += np.bincount(indices, None if sample_weights is None else sample_weights[rows], len(self.classes))
        return labels, totals

    def find_positive(self, model: Model) -> int:
        """Return the index in `classes` of the positive class of a binary `model`."""
        return int(model.labels[0] == self.labels[1])

    def match_outputs(self, model: Model) -> tuple[np.ndarray, float]:
        """Return the output of `model` for each row of ``coef_``, and the sign by which their scores differ."""
        if model.n_outputs == 1:
            return np.zeros(1, int), 1.0 if model.labels[0] == self.labels[1] else -1.0
        return np.searchsorted(model.labels, self.labels), 1.0


def _parse_names(names: list[str]) -> np.ndarray:
    """Return the classes that `names` stand for: booleans, integers that are too large for labels, or strings."""
    if sorted(name.lower() for name in names) == ["false", "true"]:
        return np.array([name.lower() == "true" for name in names])
    if all(re.fullmatch(r"0|-?[1-9][0-9]{0,17}", name) for name in names):
        integers = np.array([int(name) for name in names])
        if np.abs(integers).max() >= _MIN_INEXACT_LABEL:
            return integers
    return np.array(names, dtype=object)
