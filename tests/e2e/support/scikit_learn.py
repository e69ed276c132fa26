"""Hides a difference between the versions of scikit-learn that the tests support."""

import pytest


def make_logistic_regression(alpha, **parameters):
    """Returns a LogisticRegression that adds alpha · |w|² / 2 to the sum of the losses.

    scikit-learn 1.10 has replaced the parameter C by alpha = 1 / C.
    """
    model = pytest.importorskip("sklearn.linear_model").LogisticRegression(**parameters)
    if "alpha" in model.get_params():
        return model.set_params(alpha=alpha)
    return model.set_params(C=1 / alpha)
