"""The estimators split their scores into the parts of the columns."""

import html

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
    assert list(parts) == [*X.columns, "age:plan", "intercept"]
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


@pytest.mark.filterwarnings("ignore:the labels are predicted almost")
def test_the_importances_are_the_shares_of_the_variance_and_survive_a_file(tmp_path):
    table = pd.DataFrame(np.random.default_rng(1).normal(size=(8000, 3)), columns=["a", "b", "c"])
    HogwildRegressor(crosses=[("a", "b")]).fit(table, table.a * (2 + table.b)).save(tmp_path / "pair.model")
    model = HogwildRegressor.load(tmp_path / "pair.model")

    assert model.term_importances_ == pytest.approx({"a": 0.8, "b": 0, "c": 0, "a:b": 0.2}, abs=0.02)
    assert model.feature_importances_ == pytest.approx([0.9, 0.1, 0], abs=0.02)
    assert not hasattr(model, "report_")
    assert not hasattr(HogwildRegressor().fit(table.to_numpy(), table.a), "feature_importances_")


@pytest.mark.filterwarnings("ignore:the labels are predicted almost")
def test_each_weight_of_a_curve_has_a_name():
    table = pd.DataFrame({"shop": ["a", "b"] * 60, "size": [1, 2, 5] * 40})
    model = HogwildRegressor(splines=True).fit(table, (table["size"] == 2) + (table.shop == "a") / 2)
    assert list(model.coef_names_) == ["size~line", "shop=a", "shop=b", "size~ramp", "size~peak at 2"]


def test_the_report_names_the_classes_and_can_be_displayed(tmp_path, capfd):
    report = HogwildClassifier().fit(X, np.where(SCORE > 0, "stays", "leaves")).report_
    report.save(tmp_path / "report.html")

    page = (tmp_path / "report.html").read_text()
    assert '"term":"plan"' in page
    assert '"series":[{"label":"stays"' in page
    assert html.escape(page) in report._repr_html_()
    assert capfd.readouterr().out == ""
