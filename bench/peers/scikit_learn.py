"""Hides a difference between the versions of scikit-learn."""

from sklearn.linear_model import LogisticRegression


def make_logistic_regression(alpha: float, **parameters) -> LogisticRegression:
    """Return a model that adds `alpha` times the penalty to the sum of the losses. Before 1.10, that was C = 1 / alpha."""
    model = LogisticRegression(**parameters)
    return model.set_params(alpha=alpha) if "alpha" in model.get_params() else model.set_params(C=1 / alpha)
