"""Locates WordNet, the example data of run.sh. tests/run.sh unpacks it, so that no test has to download it."""

import pathlib
import unittest

from .process import REPOSITORY

INSTALLED_WORDNET = pathlib.Path("/usr/share/wordnet/data.noun")
NOUNS = REPOSITORY / "build/wordnet-nouns.txt"

needs_wordnet = unittest.skipUnless(
    INSTALLED_WORDNET.exists() or NOUNS.exists() or (REPOSITORY / "build/wordnet").exists(),
    "Debian's package wordnet-base is neither installed nor unpacked into build/wordnet",
)
