"""The parameter min_count."""

import numpy as np
import pandas as pd
import pytest
from scipy import sparse

from hogwild import HogwildClassifier, HogwildRegressor, HogwildWarning

# Column j is nonzero in 6 - j rows.
X = np.tril(np.random.default_rng(1).uniform(1, 2, (6, 6)))
Y = np.array([0, 1, 1, 0, 1, 0])


@pytest.mark.parametrize("convert", [np.asarray, sparse.csr_matrix, pd.DataFrame])
def test_rare_columns_get_no_weight(convert):
    model = HogwildRegressor(alpha=0.1, min_count=3).fit(convert(X), Y)
    reduced = HogwildRegressor(alpha=0.1).fit(X[:, :4], Y)
    assert model.predict(convert(X)) == pytest.approx(reduced.predict(X[:, :4]), abs=1e-4)


def test_partial_fit_keeps_the_features_of_the_model():
    model = HogwildRegressor(alpha=0.1, min_count=3).partial_fit(X, Y).partial_fit(X[-1:], Y[-1:])
    assert np.flatnonzero(model.coef_).tolist() == [0, 1, 2, 3]


@pytest.mark.parametrize(("count", "message"), [(0, "; expected an integer"), (7, " drops all features")])
def test_an_error_names_the_parameter(count, message):
    with pytest.raises(ValueError, match=f"min_count={count}{message}"):
        HogwildClassifier(min_count=count).fit(X, Y)


def test_a_large_model_of_mostly_rare_features_suggests_the_parameter():
    rows, classes = 55_000, 20
    x = sparse.hstack([np.ones((rows, 1)), sparse.identity(rows)]).tocsr()
    with pytest.warns(HogwildWarning, match="99% of the features occur in only one row; use min_count=2 to drop them"):
        HogwildClassifier(solver="sgd", max_iter=1).fit(x, np.arange(rows) % classes)
