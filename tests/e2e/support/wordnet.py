"""Locates WordNet, the example data of run.sh. tests/run.sh unpacks it, so that no test has to download it."""

import pathlib

import pytest

from .process import REPOSITORY

INSTALLED_WORDNET = pathlib.Path("/usr/share/wordnet/data.noun")
UNPACKED_WORDNET = REPOSITORY / "build/wordnet" / INSTALLED_WORDNET.relative_to("/")

needs_wordnet = pytest.mark.skipif(
    not (INSTALLED_WORDNET.exists() or UNPACKED_WORDNET.exists()),
    reason="Debian's package wordnet-base is neither installed nor unpacked into build/wordnet",
)


def read_noun_topics():
    """Returns (topic, definition) for each of the 82,115 nouns. Lines that begin with a blank hold the licence."""
    path = INSTALLED_WORDNET if INSTALLED_WORDNET.exists() else UNPACKED_WORDNET
    lines = [line for line in path.read_text().splitlines() if not line.startswith(" ")]
    return [(f"topic-{line.split()[1]}", line.partition(" | ")[2].strip()) for line in lines]
