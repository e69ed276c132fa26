"""scikit-learn estimators for linear models, trained by the ``hogwild`` program on one machine or on a cluster.

The estimators need scikit-learn. They are imported on first use, so that you can install the program without it.
"""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ._estimators import HogwildClassifier, HogwildClassifierCV, HogwildRegressor

__all__ = ["HogwildClassifier", "HogwildClassifierCV", "HogwildRegressor"]


def __getattr__(name: str) -> type:
    """Import an estimator on first use (PEP 562)."""
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from . import _estimators

    return getattr(_estimators, name)
