"""The parameter `auto_features`, and the crosses that it reports."""

import pytest
from customers import np, pd

from hogwild import HogwildRegressor, HogwildWarning

RANDOM = np.random.default_rng(1)
X = pd.DataFrame({"a": RANDOM.integers(4, size=3000), "b": RANDOM.integers(4, size=3000)})
X["zip"] = RANDOM.integers(50, size=3000)
Y = 4 * (X["a"] == X["b"]) + np.sin(X["zip"] ** 2) + RANDOM.normal(size=3000)


def test_the_chosen_crosses_can_be_passed_again_and_survive_an_update():
    model = HogwildRegressor(auto_features=True, random_state=1).fit(X, Y)
    assert model.crosses_ == [("a@4", "b@4"), ("zip@values",)]
    again = HogwildRegressor(splines=True, crosses=model.crosses_, random_state=1).fit(X, Y)
    assert again.predict(X) == pytest.approx(model.predict(X))
    assert model.partial_fit(X[:20], Y[:20]).crosses_ == again.crosses_


def test_an_array_gets_crosses_too():
    model = HogwildRegressor(auto_features=True).fit(X.to_numpy(), Y)
    assert (model.predict(X.to_numpy()) - Y).std() < 1.05


@pytest.mark.filterwarnings("error::hogwild.HogwildWarning")
def test_samples_in_time_order_get_a_warning_unless_they_are_in_blocks():
    hours = np.arange(5000)
    table = pd.DataFrame({"week": hours // 168, "weekday": hours // 24 % 7})
    y = np.convolve(np.random.default_rng(1).normal(size=len(hours)), np.ones(30), "same") + 3 * table.weekday
    with pytest.warns(HogwildWarning, match='neighbouring rows.*column_kinds={"block": "group"}'):
        HogwildRegressor(auto_features=True).fit(table, y)
    HogwildRegressor(auto_features=True, column_kinds={"block": "group"}).fit(table.assign(block=hours // 100), y)
    HogwildRegressor(auto_features=True).fit(table, y, groups=hours // 100)


@pytest.mark.parametrize("features", [X, X.to_numpy()], ids=["table", "array"])
def test_a_parameter_for_texts_warns_if_there_is_no_text(features):
    with pytest.warns(HogwildWarning, match="^char_ngrams has no effect"):
        HogwildRegressor(char_ngrams=True).fit(features, Y)
