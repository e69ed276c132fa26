"""Recognizes other spellings of columns and classes. The program contains this module, for its reader of Parquet."""

import itertools
import unicodedata
from collections import Counter
from collections.abc import Callable, Iterable


def _fold(text: str) -> str:
    """Return `text` in Unicode's NFKC_Casefold form, which also drops invisible characters such as a soft hyphen."""
    visible = "".join(character for character in text if unicodedata.category(character) != "Cf")
    return unicodedata.normalize("NFKC", unicodedata.normalize("NFKC", visible).casefold())


def _is_spelled_out(character: str) -> bool:
    """Return whether `character` is a sign that folding would turn into letters or digits, as it does ™ and ³."""
    category, decomposition = unicodedata.category(character), unicodedata.decomposition(character)
    is_sign = category.startswith("S") or category == "No" or decomposition.startswith(("<super>", "<sub>"))
    return is_sign and any(each.isascii() and each.isalnum() for each in _fold(character))


def fold_class(name: str) -> str:
    """Return the form in which classes are compared. It keeps signs, as sgd/rows/dataset/spelling.hpp does."""
    runs = ((is_sign, "".join(run)) for is_sign, run in itertools.groupby(name, _is_spelled_out))
    return "".join(run if is_sign else _fold(run) for is_sign, run in runs)


def find_spellings(present: Iterable[str], known: Iterable[str], fold: Callable[[str], str] = _fold) -> dict[str, str]:
    """Map the `present` names that differ from a `known` name only in case or normalization to that name.

    As in the program, an exact match comes first, and neither side may have a second spelling of the name.
    """

    def list_unique(names: Iterable[str]) -> dict[str, str]:
        folded = {name: fold(name) for name in names}
        counts = Counter(folded.values())
        return {key: name for name, key in folded.items() if counts[key] == 1}

    targets = list_unique(known)
    return {name: targets[key] for key, name in list_unique(present).items() if targets.get(key, name) != name}
