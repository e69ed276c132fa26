"""scikit-learn estimators for linear models, trained by the ``hogwild`` program on one machine or on a cluster.

The estimators take arrays, sparse matrices, and pandas, Polars and Arrow tables. They need scikit-learn, and are
imported on first use, so that you can install the program without it.
"""

from typing import TYPE_CHECKING

from ._extras import import_optional as _import_optional
from ._messages import HogwildWarning

__all__ = ["HogwildClassifier", "HogwildRegressor", "HogwildWarning"]
__version__ = "0.2.0"  # as in meson.build; a test compares it with the program's

_ESTIMATOR_MODULES = {
    "HogwildClassifier": "._classifier",
    "HogwildRegressor": "._regressor",
}

if TYPE_CHECKING:
    from ._classifier import HogwildClassifier
    from ._regressor import HogwildRegressor
else:

    def __getattr__(name: str) -> type:
        """Import an estimator on first use (PEP 562)."""
        if name not in _ESTIMATOR_MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(_import_optional(__name__ + _ESTIMATOR_MODULES[name], "sklearn", name), name)

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})
