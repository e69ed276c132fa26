"""Records the last known `coef_` and `intercept_` of an estimator, which the user may edit at any time."""

from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from ._model import Model


class Coefficients(NamedTuple):
    """A copy of the coefficients. Comparing with it is much faster than deriving them from the model again."""

    coef: np.ndarray | None  # None stands for a `coef_` that has not been built
    intercept: np.ndarray
    edited_model: Model | None  # None if they are those of the fitted model

    def equals(self, coef: ArrayLike | None, intercept: ArrayLike) -> bool:
        """Return True if these are the coefficients that were copied."""
        has_same_coef = coef is self.coef if coef is None or self.coef is None else np.array_equal(coef, self.coef)
        return has_same_coef and np.array_equal(intercept, self.intercept)


class CoefficientCache:
    """Holds the `last` coefficients, so that prediction need not change the attributes of the estimator."""

    def __init__(self, intercept: ArrayLike) -> None:
        self.store(None, intercept, None)

    def store(self, coef: ArrayLike | None, intercept: ArrayLike, edited_model: Model | None) -> Coefficients:
        """Replace `last` by a copy of the coefficients, and return it."""
        self.last = copy = Coefficients(None if coef is None else np.array(coef), np.array(intercept), edited_model)
        return copy
