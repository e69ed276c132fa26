"""Recognizes other spellings of the names of columns. The program contains this module, for its reader of Parquet."""

import unicodedata
from collections import Counter
from collections.abc import Iterable


def find_spellings(present: Iterable[str], known: Iterable[str]) -> dict[str, str]:
    """Map the `present` names that differ from a `known` name only in case or normalization to that name.

    As in the program, an exact match comes first, and neither side may have a second spelling of the name.
    """

    def list_unique(names: Iterable[str]) -> dict[str, str]:
        folded = {name: unicodedata.normalize("NFKC", unicodedata.normalize("NFKC", name).casefold()) for name in names}
        counts = Counter(folded.values())
        return {key: name for name, key in folded.items() if counts[key] == 1}

    targets = list_unique(known)
    return {name: targets[key] for key, name in list_unique(present).items() if targets.get(key, name) != name}
