"""The estimators split their scores into the parts of the columns."""

import pytest
from customers import make_customers, np, pd, to_classes

from hogwild import HogwildClassifier, HogwildRegressor

X, SCORE = make_customers(400)


@pytest.mark.parametrize(
    "y",
    [to_classes(SCORE - 1), to_classes(SCORE + 1), pd.qcut(SCORE, 3, ["low", "middle", "high"]).astype(str)],
    ids=["rare second class", "rare first class", "three classes"],
)
def test_the_parts_add_up_to_the_decision_function(y):
    model = HogwildClassifier(alpha=0.01, crosses=[("age", "plan")]).fit(X, y)
    parts = model.predict_contributions(X)
    assert list(parts) == [*X.columns, "age*plan", "intercept"]
    np.testing.assert_allclose(sum(parts.values()), model.decision_function(X), atol=1e-5)


def test_a_column_changes_only_its_own_part():
    model = HogwildRegressor().fit(X, SCORE)
    before, after = (pd.DataFrame(model.predict_contributions(rows)) for rows in [X, X.assign(plan="plus")])
    assert list(before.columns[(before != after).any()]) == ["plan"]
    np.testing.assert_allclose(before.sum(axis=1), model.predict(X), atol=1e-5)
    with pytest.raises(ValueError, match="no rows"):
        model.predict_contributions(X[:0])


def test_a_model_of_a_matrix_points_to_its_coefficients():
    matrix = X[["age"]].fillna(40).to_numpy()
    with pytest.raises(ValueError, match="times coef_"):
        HogwildRegressor().fit(matrix, SCORE).predict_contributions(matrix)
