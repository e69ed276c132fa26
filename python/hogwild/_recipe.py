"""Reads and amends recipes, which tell the program how to convert a table to features (docs/reference/formats.md).

The program fits and applies recipes. Python only needs to know the columns, and to add names.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple
from urllib.parse import unquote

import numpy as np

from ._archive import escape

NUMBER_KINDS = ("numeric", "date")
_FEATURE_KINDS = (*NUMBER_KINDS, "categorical", "text", "embedding")
_CALENDAR_FEATURES = 24 + 7 + 12  # a date column has a feature for each hour, weekday and month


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


def _read_column(fields: dict[str, Any]) -> Column:
    mean, deviation = float(fields.get("mean", 0)), float(fields.get("deviation", 0))
    is_undecided = bool(fields.get("is_empty") or len(fields.get("value_hashes", ())))
    return Column(unquote(fields["name"]), fields["kind"], mean, deviation, is_undecided)


@dataclass(frozen=True, eq=False)
class Recipe:
    """The field ``recipe`` of a model file. Its strings stay escaped, because they need not be valid UTF-8."""

    fields: dict[str, Any]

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

    @property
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

    @property
    def number_columns(self) -> list[Column]:
        """The numeric and date columns, whose values are the first features."""
        return [column for column in self.columns if column.kind in NUMBER_KINDS]

    @cached_property
    def scales(self) -> Scales:
        """The scales of `number_columns`, of the elements of embeddings, and of the indicators of sparse columns.

        A constant has the divisor 1. The indicator of a sparse column is lowered by 1, as if that were its mean.
        """
        numbers = self.number_columns
        features = list(range(len(numbers)))
        means, divisors = [column.mean for column in numbers], [column.deviation for column in numbers]
        for column, fields, first in self._locate_listed_features():
            if column.kind == "embedding":
                features.extend(range(first, first + fields["length"]))
                means.extend(fields["means"] if fields["is_centred"] else np.zeros(fields["length"]))
                divisors.extend(fields["divisors"])

        lowered = self._name_lowered_indicators()
        features.extend(lowered)
        means.extend([1.0] * len(lowered))
        divisors = [divisor or 1.0 for divisor in divisors] + [1.0] * len(lowered)

        order = np.argsort(features)
        return Scales(np.array(features, np.int64)[order], np.array(means)[order], np.array(divisors)[order])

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
        # The first features are the values of the numbers and dates.
        value_features = {column.name: feature for feature, column in enumerate(self.number_columns)}
        names = {feature: name for name, feature in value_features.items()}

        for column, fields, first in self._locate_listed_features():
            knots = fields.get("knots", ())
            if len(knots) > 0:
                parts = ["ramp", *(f"peak at {knot:.12g}" for knot in knots[1:-1])]
                names[value_features[column.name]] += "~line"
                names |= {feature: f"{column.name}~{part}" for feature, part in enumerate(parts, first)}
            elif column.kind == "embedding":
                names |= {first + index: f"{column.name}[{index}]" for index in range(fields["length"])}
        return names | self._name_lowered_indicators()

    def _name_lowered_indicators(self) -> dict[int, str]:
        """Return the names of the features that indicate an empty value in a sparse column, by zero-based feature."""
        numbers = self.number_columns
        missing_features = {column.name: feature for feature, column in enumerate(numbers, len(numbers))}
        return {
            missing_features.get(column.name, first): f"{column.name}="
            for column, fields, first in self._locate_listed_features()
            if fields.get("is_sparse")
        }

    def _locate_listed_features(self) -> Iterator[tuple[Column, dict[str, Any], int]]:
        """Yield each column, its fields, and the first feature of its categories, curve parts or elements."""
        # Skip the numbers and dates, their indicators of missing values, and the calendar features.
        date_count = sum(column.kind == "date" for column in self.columns)
        first = 2 * len(self.number_columns) + _CALENDAR_FEATURES * date_count

        for column, fields in zip(self.columns, self.fields["columns"]):
            yield column, fields, first
            if column.kind == "embedding":
                first += fields["length"] + 1  # the last feature indicates a missing list
            else:
                first += len(fields.get("categories", ())) + len(fields.get("knots", ())[1:])

    def _format_factor(self, factor: dict[str, Any]) -> str:
        name = self.columns[factor["column"]].name
        return name if factor["view"] == "whole" else f"{name}@{factor.get('max_bins', factor['view'])}"

    def with_class_names(self, names: Iterable[str]) -> "Recipe":
        """Return a copy in which the labels 1, 2, … have the ascending `names`, or are numbers if there are none."""
        return Recipe(self.fields | {"classes": [escape(name) for name in names]})

    def with_weight_column(self, name: str) -> "Recipe":
        """Return a copy that reads the sample weights from an additional column."""
        return Recipe(self.fields | {"columns": [*self.fields["columns"], {"name": escape(name), "kind": "weight"}]})
