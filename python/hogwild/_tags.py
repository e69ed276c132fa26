"""Handles a y with several labels per row, which are called tags.

A validated y with lists is a vector of objects, each a tuple of distinct labels. Whether these are tags or classes is
decided later, from all rows or from the model, because one partition or one update may have no row with several labels.
"""

from dataclasses import dataclass
from itertools import chain
from typing import Any

import numpy as np

_LIST_TYPES = (list, tuple, set, frozenset, np.ndarray)


@dataclass(frozen=True)
class TagLists:
    """The tags of some rows, in the layout of a CSR matrix.

    Attributes
    ----------
    starts : ndarray of shape (n_samples + 1,)
        Row i has the tags ``values[starts[i] : starts[i + 1]]``.
    values : ndarray of shape (n_tags,)
        The tags of all rows: as y has them, or as the program's labels.
    """

    starts: np.ndarray
    values: np.ndarray

    @classmethod
    def from_targets(cls, y: np.ndarray) -> TagLists:
        """Create the lists of a validated y, in which a label on its own counts as a list of one."""
        rows = [row if isinstance(row, tuple) else (row,) for row in y.tolist()]
        return cls(np.cumsum([0, *map(len, rows)]), _to_vector(list(chain.from_iterable(rows))))

    @classmethod
    def concatenate(cls, parts: list[TagLists]) -> TagLists:
        """Return the rows of all `parts`."""
        lengths = np.concatenate([[0], *(np.diff(part.starts) for part in parts)])
        return cls(lengths.cumsum(), np.concatenate([part.values for part in parts]))

    @property
    def rows(self) -> np.ndarray:
        """The row of each element of `values`."""
        return np.repeat(np.arange(len(self.starts) - 1), np.diff(self.starts))

    def split_first(self) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """Return each row's first label or NaN, and the rows and the values of all further labels."""
        has_tags = np.diff(self.starts) > 0
        first_positions = self.starts[:-1][has_tags]
        first_labels = np.full(len(has_tags), np.nan)
        first_labels[has_tags] = self.values[first_positions]
        return first_labels, np.delete(self.rows, first_positions), np.delete(self.values, first_positions)


def _to_vector(labels: list[Any]) -> np.ndarray:
    """Return `labels` as numbers or booleans if they all are, and otherwise as objects."""
    is_text = [isinstance(label, str) for label in set(labels)]
    if any(is_text) and not all(is_text):
        raise ValueError("y has both strings and other values as labels; use one type for all")
    return np.array(labels, object if any(is_text) else None)


def is_missing(value: Any) -> bool:
    """Return True for None, NaN and pandas.NA."""
    try:
        return value is None or bool(value != value)
    except TypeError:  # pandas.NA is neither equal nor unequal to itself.
        return True


def _to_tuple(row: Any) -> tuple[Any, ...]:
    """Return the distinct labels of one element of y, without missing values."""
    if not isinstance(row, _LIST_TYPES):
        if is_missing(row):
            raise ValueError("y has missing values; drop those rows, or use an empty list for a row without tags")
        return (row,)

    try:
        labels = dict.fromkeys(row.tolist() if isinstance(row, np.ndarray) else row)
    except TypeError:
        raise ValueError(f"y contains {row!r}; expected a flat list of strings or numbers") from None
    return tuple(label for label in labels if isinstance(label, str) or not is_missing(label))


def read_lists(y: Any) -> np.ndarray | None:
    """Return y as a vector of tuples if some of its elements are lists of labels, and otherwise None.

    A matrix has no lists, and neither has a nested list that is a column vector or a matrix of indicators.
    """
    if isinstance(y, list | tuple):
        rows = y
    else:
        array = np.asarray(y)
        rows = array.tolist() if array.dtype == object and array.ndim == 1 else []
    if not any(issubclass(kind, _LIST_TYPES) for kind in set(map(type, rows))):
        return None

    lists = np.fromiter(map(_to_tuple, rows), object, len(rows))
    return None if rows is y and _is_matrix(rows, lists) else lists


def _is_matrix(rows: Any, lists: np.ndarray) -> bool:
    """Return True if the nested list `rows`, whose distinct labels are `lists`, has one column or only 0 and 1."""
    widths = {len(row) if isinstance(row, list | tuple | np.ndarray) else 0 for row in rows}
    if len(widths) > 1 or widths == {0}:
        return False
    return widths == {1} or set(chain.from_iterable(lists)) <= {0, 1}


def has_lists(y: np.ndarray) -> bool:
    """Return True if a validated y has lists."""
    return y.dtype == object and len(y) > 0 and isinstance(y[0], tuple)


def has_tags(y: np.ndarray) -> bool:
    """Return True if some row of a validated y has several labels."""
    return has_lists(y) and max(map(len, y.tolist())) > 1


def unwrap_lists(y: np.ndarray) -> np.ndarray:
    """Return a validated y with the label "spam" in place of each list ``("spam",)``. Raise ValueError for others."""
    if not has_lists(y):
        return y

    lists = TagLists.from_targets(y)
    lengths = np.diff(lists.starts)
    if lengths.max() > 1:
        raise ValueError(f"y contains the list {list(y[lengths.argmax()])}; expected one label per row")
    if lengths.min() == 0:
        raise ValueError("y has missing values or empty lists; drop those rows")
    return lists.values


def unwrap_labels(y: Any) -> Any:
    """Work like unwrap_lists(), but for a y that has not been validated."""
    lists = read_lists(y)
    return y if lists is None else unwrap_lists(lists)
