"""Starts Vowpal Wabbit from its Python package."""

import importlib.util
import re
import sys
from pathlib import Path

from bench.harness import run

COMMAND = [sys.executable, "-m", "vowpalwabbit", "--loss_function", "logistic"]


def is_installed() -> bool:
    return importlib.util.find_spec("vowpalwabbit") is not None


def run_pass(arguments: str) -> None:
    """Run Vowpal Wabbit in this process, with the logistic loss."""
    import vowpalwabbit

    vowpalwabbit.Workspace(f"--quiet --loss_function logistic {arguments}").finish()


def measure_test_loss(model: str | Path, lines: Path) -> float:
    """Return the log loss of a model on a file in Vowpal Wabbit's format."""
    tested = run([*COMMAND, "--data", lines, "--initial_regressor", model, "--testonly", "--predict_only_model"])
    return float(re.search(r"average loss = (\S+)", tested.stdout + tested.stderr)[1])
