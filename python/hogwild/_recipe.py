"""Reads and amends recipes, which tell the program how to convert a table to features (docs/reference/formats.md).

The program fits and applies recipes. Python only needs to know the columns, and to add names.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, NamedTuple
from urllib.parse import unquote

import numpy as np

from ._archive import escape

NUMBER_KINDS = ("numeric", "date")
_FEATURE_KINDS = (*NUMBER_KINDS, "categorical", "text", "embedding")


class Column(NamedTuple):
    """A column of a recipe. The feature of a number or a date is (value − mean)/deviation."""

    name: str
    kind: str
    mean: float = 0.0
    deviation: float = 0.0
    is_undecided: bool = False  # the column is ignored only until an update has enough values to decide its kind


class Term(NamedTuple):
    """A column with features, or a pair of columns."""

    name: str
    columns: tuple[str, ...]


class Scales(NamedTuple):
    """The ascending zero-based `features` that are standardized as (value − mean)/divisor."""

    features: np.ndarray
    means: np.ndarray
    divisors: np.ndarray


class _ScaledFeature(NamedTuple):
    feature: int
    name: str
    mean: float
    divisor: float


def _read_column(fields: dict[str, Any]) -> Column:
    mean, deviation = float(fields.get("mean", 0)), float(fields.get("deviation", 0))
    is_undecided = bool(fields.get("is_empty") or len(fields.get("value_hashes", ())))
    return Column(unquote(fields["name"]), fields["kind"], mean, deviation, is_undecided)


@dataclass(frozen=True, eq=False)
class Recipe:
    """The fields ``recipe`` and ``feature_starts`` of a model file.

    The strings stay escaped, because they need not be valid UTF-8.
    """

    fields: dict[str, Any]
    feature_starts: dict[str, np.ndarray]

    @property
    def is_for_text(self) -> bool:
        """Whether the input is lines of text instead of a table."""
        return self.fields["format"] == "text"

    @property
    def has_decimal_comma(self) -> bool:
        """Whether the numbers of the training file had a decimal comma."""
        return self.fields.get("decimal_separator") == ","

    @property
    def label(self) -> str | None:
        """The name of the label column."""
        return unquote(self.fields["label_column"]) or None

    @cached_property
    def class_names(self) -> tuple[str, ...]:
        """The names of the labels 1, 2, …. Empty if the labels are numbers."""
        return tuple(map(unquote, self.fields["classes"]))

    @cached_property
    def columns(self) -> list[Column]:
        """All columns except the label."""
        return [_read_column(column) for column in self.fields["columns"]]

    @property
    def input_columns(self) -> list[Column]:
        """The columns of X: all except the label, the sample weights and the groups."""
        return [column for column in self.columns if column.kind not in ("weight", "group")]

    @property
    def update_columns(self) -> list[Column]:
        """The columns that an update reads if it has them, although prediction does not."""
        return [column for column in self.columns if column.kind == "group" or column.is_undecided]

    @cached_property
    def scales(self) -> Scales:
        """The scales of numbers and dates, of the elements of embeddings, and of the indicators of sparse columns.

        A constant has the divisor 1. The indicator of a sparse column is lowered by 1, as if that were its mean.
        """
        scaled = sorted(self._iterate_scaled_features())
        return Scales(
            features=np.array([each.feature for each in scaled], np.int64),
            means=np.array([each.mean for each in scaled], np.float64),
            divisors=np.array([each.divisor or 1.0 for each in scaled], np.float64),
        )

    @property
    def weight_column(self) -> str | None:
        """The name of the column with the sample weights."""
        return next((column.name for column in self.columns if column.kind == "weight"), None)

    @property
    def categories(self) -> dict[str, list[str]]:
        """The listed values of each categorical column, in the order of their features."""
        listed = [column for column in self.fields["columns"] if "categories" in column]
        return {unquote(column["name"]): list(map(unquote, column["categories"])) for column in listed}

    @property
    def crosses(self) -> list[tuple[str, ...]]:
        """The factors of each cross, such as ``("hour@24", "workday")``."""
        return [tuple(map(self._format_factor, cross["factors"])) for cross in self.fields["crosses"]]

    @property
    def terms(self) -> dict[int, Term]:
        """The terms that have contributions, by their index among all columns and crosses."""
        terms = {
            index: Term(column.name or "text", (column.name,))
            for index, column in enumerate(self.columns)
            if column.kind in _FEATURE_KINDS
        }

        # A cross within one column, such as its bins, is not a separate term.
        for index, (cross, factors) in enumerate(zip(self.fields["crosses"], self.crosses), len(self.columns)):
            columns = tuple(self.columns[factor["column"]].name for factor in cross["factors"])
            if columns[0] != columns[-1]:
                terms[index] = Term(":".join(factors), columns)
        return terms

    def name_number_features(self) -> dict[int, str]:
        """Return the names of the features in `scales`, and of the parts of curves, by zero-based feature."""
        names = {each.feature: each.name for each in self._iterate_scaled_features()}
        for column, fields, first in zip(self.columns, self.fields["columns"], self.feature_starts["listed"].tolist()):
            if len(knots := fields.get("knots", ())) > 0:
                parts = ["ramp", *(f"peak at {knot:.12g}" for knot in knots[1:-1])]
                names |= {feature: f"{column.name}~{part}" for feature, part in enumerate(parts, first)}
        return names

    def _iterate_scaled_features(self) -> Iterator[_ScaledFeature]:
        """Yield the features in `scales`, column by column."""
        starts = (self.feature_starts[block].tolist() for block in ("values", "missing", "listed"))
        for column, fields, value, missing, listed in zip(self.columns, self.fields["columns"], *starts):
            is_number = column.kind in NUMBER_KINDS
            if is_number:
                name = f"{column.name}~line" if len(fields.get("knots", ())) > 0 else column.name
                yield _ScaledFeature(value, name, column.mean, column.deviation)
            elif column.kind == "embedding":
                means = fields["means"] if fields["is_centred"] else np.zeros(fields["length"])
                for index, (mean, divisor) in enumerate(zip(means.tolist(), fields["divisors"].tolist())):
                    yield _ScaledFeature(listed + index, f"{column.name}[{index}]", mean, divisor)

            if fields.get("is_sparse"):  # The empty category is the first one.
                yield _ScaledFeature(missing if is_number else listed, f"{column.name}=", mean=1.0, divisor=1.0)

    def _format_factor(self, factor: dict[str, Any]) -> str:
        name = self.columns[factor["column"]].name
        return name if factor["view"] == "whole" else f"{name}@{factor.get('max_bins', factor['view'])}"

    def with_class_names(self, names: Iterable[str]) -> Recipe:
        """Return a copy in which the labels 1, 2, … have the ascending `names`, or are numbers if there are none."""
        return replace(self, fields=self.fields | {"classes": [escape(name) for name in names]})

    def with_weight_column(self, name: str) -> Recipe:
        """Return a copy that reads the sample weights from an additional column."""
        columns = [*self.fields["columns"], {"name": escape(name), "kind": "weight"}]
        return replace(self, fields=self.fields | {"columns": columns})
