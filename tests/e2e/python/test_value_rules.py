"""The rules for spellings, date orders and sparse columns hold in Python too."""

import pytest
from customers import np, pd

from hogwild import HogwildClassifier, HogwildRegressor

pytestmark = pytest.mark.filterwarnings("ignore::hogwild.HogwildWarning")


def test_categories_are_folded_but_the_classes_are_those_of_y():
    X = pd.DataFrame({"status": ["Married", "single", "widowed"] * 30})
    y = ["Yes", "yes", "no"] * 30
    model = HogwildClassifier(random_state=0).fit(X, y)
    assert model.classes_.tolist() == ["Yes", "no", "yes"]
    assert model.predict(pd.DataFrame({"status": ["MARRIED", "Single", "Widowed"]})).tolist() == y[:3]


def test_each_table_decides_the_order_of_its_dates():
    days = pd.date_range("2024-01-01", "2024-12-31")
    model = HogwildRegressor(random_state=0).fit(pd.DataFrame({"day": days}), days.month)
    whole = pd.DataFrame({"day": ["01/03/2024", "23/09/2024"]})
    assert model.predict(whole).round().tolist() == [3, 9]
    with pytest.raises(ValueError, match="order of day and month is ambiguous"):
        model.predict(whole[:1])


def test_the_coefficients_of_sparse_columns_give_the_predictions():
    rng = np.random.default_rng(0)
    counts = {f"count{i}": np.where(rng.random(900) < 0.1, rng.integers(1, 5, 900), np.nan) for i in range(10)}
    colours = {f"colour{i}": rng.choice([None, "red", "blue"], 900, p=[0.8, 0.1, 0.1]) for i in range(10)}
    X = pd.DataFrame(counts | colours)
    y = X[list(counts)].sum(axis=1) + (X[list(colours)] == "red").sum(axis=1) + rng.normal(0, 0.1, 900)
    model = HogwildRegressor(random_state=0).fit(X, y)

    features = {name: X[name].fillna(X[name].mean()) for name in counts}
    features |= {f"{name}=": X[name].isna() for name in X}
    features |= {f"{name}={colour}": X[name] == colour for name in colours for colour in ("red", "blue")}
    scores = pd.DataFrame(features)[model.coef_names_].to_numpy(float) @ model.coef_ + model.intercept_
    assert scores == pytest.approx(model.predict(X), abs=1e-3)

    model.intercept_ = model.intercept_ + 1
    assert scores + 1 == pytest.approx(model.predict(X), abs=1e-3)
