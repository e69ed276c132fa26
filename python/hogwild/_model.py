"""Reads and writes the binary model format (sgd/model/binary_model.hpp).

The program converts all other formats to and from this one; see _model_files.py.
"""

import enum
import io
import re
import struct
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from xxhash import xxh3_64_intdigest

from ._recipe import Recipe

_PREFIX = b"\x89HWM\r\n\x1a\n" + struct.pack("<2I", 2, 0x01020304)  # magic number, version, byte order mark
_LOSSES = {0: "hinge", 1: "logistic", 2: "squared-hinge", 3: "squared", 4: "huber"}


class _Flag(enum.IntEnum):
    """The bits of the header that announce the optional parts of a file."""

    MULTILABEL = 1
    INTERCEPT = 2
    RECIPE = 8
    ROWS = 16
    STATE = 32
    SETTINGS = 64
    AUTOMATIC_LAMBDA = 128
    CLASS_NAMES = 256
    ARRAY_COLUMNS = 512
    THRESHOLD = 1024


class Settings(NamedTuple):
    """The regularization and the class weights that a model was trained with."""

    l2: float
    l1: float
    class_weights: str  # as for --class-weight
    is_l2_automatic: bool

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
        Settings of the training. None for models that LIBLINEAR wrote.
    class_names : tuple of str
        Names of the labels 1, 2, … of a model without a recipe. Empty if the labels are numbers.
    array_columns : int
        Width of the training data if it was a dense array, and otherwise 0.
    state : bytes
        Serialized state of the optimizer. Empty unless the model was trained with ``--keep-state``.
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
    state: bytes

    def __reduce__(self):
        return parse_model, (self.content,)

    @cached_property
    def content(self) -> bytes:
        """The model in the binary format."""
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


class _Reader(io.BytesIO):
    """A cursor over the little-endian fields of a model file."""

    def read_array(self, dtype: str, count: int) -> np.ndarray:
        return np.frombuffer(self.read(count * np.dtype(dtype).itemsize), dtype, count)

    def read_count(self) -> int:
        return int.from_bytes(self.read(8), "little")

    def read_string(self) -> bytes:
        return self.read(self.read_count())

    def read_features(self, count: int) -> np.ndarray:
        """Read ascending indices, which are stored as gaps in LEB128 varints. A byte below 128 ends a varint."""
        if count == 0:
            return np.zeros(0, np.int64)
        start = self.tell()
        ends = np.flatnonzero(np.frombuffer(self.read(5 * count), "u1") < 128)[:count] + 1
        self.seek(start)
        starts, digits = np.append(0, ends[:-1]), self.read_array("u1", ends[-1]).astype(np.int64)
        position = np.arange(len(digits)) - np.repeat(starts, ends - starts)
        return np.cumsum(np.add.reduceat((digits & 127) << 7 * position, starts) + 1) - 1

    def read_weights(self, count: int) -> np.ndarray:
        """Read weights, which are stored as a bitmap of the nonzero ones and their values."""
        bitmap = self.read_array("u1", -(-count // 64) * 8)
        is_nonzero = np.unpackbits(bitmap, count=count, bitorder="little").astype(bool)
        weights = np.zeros(count)
        weights[is_nonzero] = self.read_array("<f8", int(np.count_nonzero(is_nonzero)))
        return weights


def parse_model(content: bytes) -> Model:
    """Parse a binary model that the program has just written or validated. The checksum is not verified."""
    if not content.startswith(_PREFIX):
        raise ValueError("the model is not in the binary format of this version of hogwild")
    file = _Reader(content)
    flags, loss, n_labels, n_outputs, n_features, n_used = struct.unpack("<16x6I", file.read(40))
    labels = file.read_array("<f4", n_labels)
    intercept = file.read_array("<f8", n_outputs) if flags & _Flag.INTERCEPT else None
    threshold = file.read_array("<f8", 1).item() if flags & _Flag.THRESHOLD else None
    recipe = Recipe(file.read_string()) if flags & _Flag.RECIPE else None
    n_rows = file.read_count() if flags & _Flag.ROWS else 0
    settings = None
    if flags & _Flag.SETTINGS:
        l2, l1 = file.read_array("<f8", 2).tolist()
        settings = Settings(l2, l1, file.read_string().decode(errors="replace"), bool(flags & _Flag.AUTOMATIC_LAMBDA))
    n_names = n_labels if flags & _Flag.CLASS_NAMES else 0
    class_names = tuple(file.read_string().decode(errors="replace") for _ in range(n_names))
    array_columns = int(file.read_array("<u4", 1)[0]) if flags & _Flag.ARRAY_COLUMNS else 0
    features = file.read_features(n_used)
    weights = file.read_weights(n_used * n_outputs).reshape(n_used, n_outputs)
    model = Model(
        loss=_LOSSES[loss],
        labels=labels,
        is_multilabel=bool(flags & _Flag.MULTILABEL),
        n_features=n_features,
        features=features,
        weights=weights,
        intercept=intercept,
        threshold=threshold,
        recipe=recipe,
        n_rows=n_rows,
        settings=settings,
        class_names=class_names,
        array_columns=array_columns,
        state=file.read()[:-8],  # the checksum follows
    )
    vars(model)["content"] = content  # fills the cache
    return model


def _serialize(model: Model) -> bytes:
    """Return `model` in the binary format."""
    flags = {
        _Flag.MULTILABEL: model.is_multilabel,
        _Flag.INTERCEPT: model.intercept is not None,
        _Flag.THRESHOLD: model.threshold,
        _Flag.RECIPE: model.recipe,
        _Flag.ROWS: model.n_rows,
        _Flag.STATE: model.state,
        _Flag.SETTINGS: model.settings,
        _Flag.AUTOMATIC_LAMBDA: model.settings and model.settings.is_l2_automatic,
        _Flag.CLASS_NAMES: model.class_names,
        _Flag.ARRAY_COLUMNS: model.array_columns,
    }
    flag_bits = sum(flag for flag, is_set in flags.items() if is_set)
    loss = next(code for code, name in _LOSSES.items() if name == model.loss)
    n_used, n_outputs = model.weights.shape
    parts = [_PREFIX, struct.pack("<6I", flag_bits, loss, len(model.labels), n_outputs, model.n_features, n_used)]
    parts.append(model.labels.astype("<f4").tobytes())
    if model.intercept is not None:
        parts.append(model.intercept.astype("<f8").tobytes())
    if model.threshold:
        parts.append(struct.pack("<d", model.threshold))
    if model.recipe:
        parts.append(_pack_string(model.recipe.text))
    if model.n_rows:
        parts.append(struct.pack("<Q", model.n_rows))
    if settings := model.settings:
        parts += [struct.pack("<2d", settings.l2, settings.l1), _pack_string(settings.class_weights.encode())]
    parts += [_pack_string(name.encode()) for name in model.class_names]
    if model.array_columns:
        parts.append(struct.pack("<I", model.array_columns))
    parts += [_pack_features(model.features), _pack_weights(model.weights.ravel()), model.state]
    content = b"".join(parts)
    return content + struct.pack("<Q", xxh3_64_intdigest(content))


def _pack_string(text: bytes) -> bytes:
    return struct.pack("<Q", len(text)) + text


def _pack_features(features: np.ndarray) -> bytes:
    """The inverse of _Reader.read_features()."""
    gaps = np.diff(features, prepend=-1) - 1
    remaining = gaps[:, np.newaxis] >> 7 * np.arange(5)  # the bits from each of the 5 possible bytes on
    is_written = remaining > 0
    is_written[:, 0] = True
    return (remaining & 127 | (remaining > 127) << 7)[is_written].astype("u1").tobytes()


def _pack_weights(weights: np.ndarray) -> bytes:
    """The inverse of _Reader.read_weights()."""
    bitmap = np.packbits(weights != 0, bitorder="little").tobytes()
    return bitmap + bytes(-len(bitmap) % 8) + weights[weights != 0].astype("<f8").tobytes()
