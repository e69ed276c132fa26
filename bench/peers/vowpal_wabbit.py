"""Starts Vowpal Wabbit from its Python package, and converts data for it."""

import importlib.util
import sys
from pathlib import Path

COMMAND = [sys.executable, "-m", "vowpalwabbit"]
TRAIN_SVM = [*COMMAND, "--quiet", "--loss_function", "hinge", "--holdout_off"]


def is_installed() -> bool:
    return importlib.util.find_spec("vowpalwabbit") is not None


def convert_svmlight(source: Path, target: Path) -> Path:
    """Write an svmlight file with two classes in Vowpal Wabbit's format, and return `target`."""
    with source.open("rb") as lines, target.open("wb") as converted:
        for line in lines:
            label, _, features = line.rstrip().partition(b" ")
            converted.write(b"%d | %s\n" % (1 if float(label) > 0 else -1, features))
    return target
