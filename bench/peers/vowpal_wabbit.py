"""Starts Vowpal Wabbit from its Python package."""

import importlib.util
import sys

COMMAND = [sys.executable, "-m", "vowpalwabbit"]


def is_installed() -> bool:
    return importlib.util.find_spec("vowpalwabbit") is not None


def run_pass(arguments: str) -> None:
    """Run Vowpal Wabbit in this process, with the logistic loss."""
    import vowpalwabbit

    vowpalwabbit.Workspace(f"--quiet --loss_function logistic {arguments}").finish()
