"""Reads and amends recipes, which tell the program how to convert a table to features (docs/formats.md).

The program fits and applies recipes. Python only needs to know the columns, and to add names.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple
from urllib.parse import unquote

from ._archive import escape

NUMBER_KINDS = ("numeric", "date")
_CALENDAR_VALUES = (
    *(f"hour {hour}" for hour in range(24)),
    *("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"),
    *("January", "February", "March", "April", "May", "June"),
    *("July", "August", "September", "October", "November", "December"),
)


class Column(NamedTuple):
    """A column of a recipe. The feature of a number or a date is (value − mean)/deviation."""

    name: str
    kind: str
    mean: float = 0.0
    deviation: float = 0.0
    zone: str | None = None  # the name of the time zone of a date


def _read_column(fields: dict[str, Any]) -> Column:
    zone = unquote(fields["zone"]["name"]) if fields.get("zone") else ""
    mean, deviation = float(fields.get("mean", 0)), float(fields.get("deviation", 0))
    return Column(unquote(fields["name"]), fields["kind"], mean, deviation, zone or None)


@dataclass(frozen=True, eq=False)
class Recipe:
    """The field ``recipe`` of a model file. Its strings stay escaped, because they need not be valid UTF-8."""

    fields: dict[str, Any]

    @classmethod
    def for_numbers(cls, means: Mapping[str, float], label: str) -> "Recipe":
        """Create a recipe whose feature i is column i minus its mean. `means` is keyed by column name."""
        columns = [
            {"name": escape(name), "kind": "numeric", "mean": str(float(mean)), "deviation": "1"}
            for name, mean in means.items()
        ]
        label_fields = {"label_column": escape(label), "label_position": len(means), "classes": []}
        return cls({"format": "csv", "columns": columns, "document_count": 1, **label_fields})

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
        """The columns of X: all except the label and the sample weights."""
        return [column for column in self.columns if column.kind != "weight"]

    @property
    def number_columns(self) -> list[Column]:
        """The numeric and date columns, whose values are the first features."""
        return [column for column in self.columns if column.kind in NUMBER_KINDS]

    @property
    def weight_column(self) -> str | None:
        """The name of the column with the sample weights."""
        return next((column.name for column in self.columns if column.kind == "weight"), None)

    @property
    def categories(self) -> dict[str, list[str]]:
        """The listed values of each categorical column, in the order of their features."""
        return {name: list(map(unquote, values)) for name, values in self._find_lists("categories").items()}

    def list_feature_names(self) -> list[str]:
        """Return the names of the features before the hashed ones, in order."""
        numbers, categories, knots = self.number_columns, self.categories, self._find_lists("knots")
        names = [column.name for column in numbers] + [f"{column.name}=" for column in numbers]
        names += [f"{column.name}={value}" for column in numbers if column.kind == "date" for value in _CALENDAR_VALUES]
        for column in self.columns:
            names += [f"{column.name}={value}" for value in categories.get(column.name, [])]
            names += [f"{column.name}~{index}" for index in range(len(knots.get(column.name, [])) - 1)]
        return names

    def with_class_names(self, names: Iterable[str]) -> "Recipe":
        """Return a copy in which the labels 1, 2, … have the ascending `names`, or are numbers if there are none."""
        return Recipe(self.fields | {"classes": [escape(name) for name in names]})

    def with_weight_column(self, name: str) -> "Recipe":
        """Return a copy that reads the sample weights from a further column."""
        return Recipe(self.fields | {"columns": [*self.fields["columns"], {"name": escape(name), "kind": "weight"}]})

    def _find_lists(self, key: str) -> dict[str, Any]:
        """Return the field `key` of the columns that have it, by the name of the column."""
        return {unquote(column["name"]): column[key] for column in self.fields["columns"] if key in column}
