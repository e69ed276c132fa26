"""Reads and amends recipes, which tell the program how to convert a table to features (docs/formats.md).

The program fits and applies recipes. Python only needs to know the columns, and to add names.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple
from urllib.parse import unquote

NUMBER_KINDS = ("numeric", "date")
MAX_CATEGORIES = 10_000  # that a fitted recipe lists per column
_CALENDAR_VALUES = (
    *(f"hour {hour}" for hour in range(24)),
    *("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"),
    *("January", "February", "March", "April", "May", "June"),
    *("July", "August", "September", "October", "November", "December"),
)


def escape_name(name: str) -> str:
    """Escape spaces, control characters and percent signs, as recipes do."""
    return re.sub(r"[\x00-\x20%\x7f]", lambda match: f"%{ord(match[0]):02x}", name)


class Column(NamedTuple):
    """A column of a recipe. The feature of a number or a date is (value − mean)/deviation."""

    name: str
    kind: str
    mean: float = 0.0
    deviation: float = 0.0
    zone: str | None = None  # the name of the time zone of a date


def _find_zone(flags: list[str]) -> str | None:
    return unquote(flags[flags.index("zone") + 1]) if "zone" in flags else None


@dataclass(frozen=True)
class Recipe:
    """A recipe in the program's text format."""

    text: bytes

    @classmethod
    def for_numbers(cls, means: Mapping[str, float], label: str) -> "Recipe":
        """Create a recipe whose feature i is column i minus its mean. `means` is keyed by column name."""
        lines = ["hogwild recipe 3", "form csv", f"label {escape_name(label)}", f"label-position {len(means)}"]
        lines += [f"column numeric {float(mean)!r} 1 {escape_name(name)}" for name, mean in means.items()]
        return cls("\n".join([*lines, "texts 1", "observed", ""]).encode())

    @property
    def is_for_text(self) -> bool:
        """Whether the input is lines of text instead of a table."""
        return self._find("form") != [["csv"]]

    @property
    def has_decimal_comma(self) -> bool:
        """Whether the numbers of the training file had a decimal comma."""
        return bool(self._find("decimal"))

    @property
    def label(self) -> str | None:
        """The name of the label column."""
        return next((unquote(name) for (name,) in self._find("label")), None)

    @property
    def class_names(self) -> tuple[str, ...]:
        """The names of the labels 1, 2, …. Empty if the labels are numbers."""
        return tuple(unquote(name) for (name,) in self._find("class"))

    @cached_property
    def columns(self) -> list[Column]:
        """All columns except the label."""
        return [
            Column(unquote(words[2]), kind, float(words[0]), float(words[1]), _find_zone(words[3:]))
            if kind in NUMBER_KINDS
            else Column(unquote(words[0]), kind)
            for kind, *words in self._find("column")
        ]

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
        lists = self._find_lists(b"categories")
        return {
            column.name: [unquote(word[1:].decode(errors="replace")) for word in lists.get(column.name, [])]
            for column in self.columns
            if column.kind == "categorical"
        }

    def list_feature_names(self) -> list[str]:
        """Return the names of the features before the hashed ones, in order."""
        numbers, categories, knots = self.number_columns, self.categories, self._find_lists(b"knots")
        names = [column.name for column in numbers] + [f"{column.name}=" for column in numbers]
        names += [f"{column.name}={value}" for column in numbers if column.kind == "date" for value in _CALENDAR_VALUES]
        for column in self.columns:
            names += [f"{column.name}={value}" for value in categories.get(column.name, [])]
            names += [f"{column.name}~{index}" for index in range(len(knots.get(column.name, [])) - 1)]
        return names

    def with_categories_of(self, other: "Recipe") -> "Recipe":
        """Return a copy without observations, in which the columns that `other` has too get its categories."""
        lists = other._find_lists(b"categories")
        lines = self.text.partition(b"\nobserved\n")[0].split(b"\n")
        for position, line in enumerate(lines):
            if line.startswith(b"categories "):
                key, index, *words = line.split(b" ")
                lines[position] = b" ".join([key, index, *lists.get(self.columns[int(index)].name, words)])
        return Recipe(b"\n".join([*lines, b"observed", b""]))

    def with_class_names(self, names: Iterable[str]) -> "Recipe":
        """Return a copy in which the labels 1, 2, … have the ascending `names`, or are numbers if there are none."""
        without_names = Recipe(re.sub(rb"\nclass [^\n]*", b"", self.text))
        return without_names._with_lines(f"class {escape_name(name)}" for name in names)

    def with_weight_column(self, name: str) -> "Recipe":
        """Return a copy that reads the sample weights from a further column."""
        return self._with_lines([f"column weight {escape_name(name)}"])

    def _with_lines(self, lines: Iterable[str]) -> "Recipe":
        head, separator, statistics = self.text.partition(b"\ntexts ")
        return Recipe(head + "".join(f"\n{line}" for line in lines).encode() + separator + statistics)

    @cached_property
    def _lines(self) -> list[list[str]]:
        """The words of each line before the statistics, which can be long."""
        head = self.text.partition(b"\ntexts ")[0].decode(errors="replace")
        return [line.split(" ") for line in head.split("\n")]

    def _find(self, key: str) -> list[list[str]]:
        return [words[1:] for words in self._lines if words[0] == key]

    def _find_lists(self, key: bytes) -> dict[str, list[bytes]]:
        """Return the words of the lines ``KEY COLUMN_INDEX WORD …``, by the name of the column."""
        found = re.findall(rb"\n%b (\d+) ([^\n]+)" % key, self.text)
        return {self.columns[int(index)].name: words.split(b" ") for index, words in found}
