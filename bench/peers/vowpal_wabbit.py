"""Starts Vowpal Wabbit from its Python package."""

import importlib.util
import sys

COMMAND = [sys.executable, "-m", "vowpalwabbit"]


def is_installed() -> bool:
    return importlib.util.find_spec("vowpalwabbit") is not None
