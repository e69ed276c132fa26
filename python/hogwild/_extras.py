"""Imports optional dependencies, and names the extra that installs a missing one."""

import importlib
from types import ModuleType


def import_optional(module: str, extra: str, purpose: str) -> ModuleType:
    """Import `module`. If it is missing, raise an ImportError that says that `purpose` needs ``hogwild[extra]``."""
    try:
        return importlib.import_module(module)
    except ModuleNotFoundError as error:
        raise ModuleNotFoundError(
            f"{purpose} needs the module {error.name}; install it with: pip install 'hogwild[{extra}]'", name=error.name
        ) from error
