"""partial_fit with bad batches and late columns, and the argument `groups`."""

import pytest

from support import hogwild

pytest.importorskip("sklearn")
pytest.importorskip("pandas")

import numpy as np
import pandas as pd
from sklearn.metrics import log_loss

from hogwild import HogwildClassifier, HogwildRegressor

pytestmark = pytest.mark.filterwarnings("ignore::hogwild.HogwildWarning")


def test_a_batch_in_another_unit_is_refused_and_leaves_the_estimator_as_it_was():
    rng = np.random.default_rng(1)
    X = rng.normal(size=(500, 2))
    y = X[:, 0] + rng.normal(0, 0.3, 500)
    model = HogwildRegressor().partial_fit(X, y)
    before = model.predict(X)
    with pytest.raises(ValueError, match="force=True"):
        model.partial_fit(60 * X, y)
    assert (model.predict(X) == before).all()
    assert abs(model.partial_fit(60 * X, y, force=True).coef_[0]) < 0.1


def test_many_samples_of_a_small_class_are_refused_unless_forced():
    y = np.repeat([1, 2, 0], [30, 30, 85])
    X = np.random.default_rng(1).normal(2 * np.eye(3)[y])
    model = HogwildClassifier(loss="hinge").partial_fit(X[:65], y[:65])
    with pytest.raises(ValueError, match="new rows together, or use force=True"):
        model.partial_fit(X[65:], y[65:])
    model.partial_fit(X[65:], y[65:], force=True)


def test_partial_fit_takes_up_a_column_with_one_row_per_shop():
    rng = np.random.default_rng(1)
    levels, model = rng.normal(100, 30, 80), HogwildRegressor()
    for _ in range(6):
        X = pd.DataFrame({"shop": [f"s{i}" for i in range(80)], "x": rng.normal(size=80)})
        model.partial_fit(X, levels + 3 * X.x + rng.normal(0, 5, 80))
    assert np.std(model.predict(X) - levels - 3 * X.x) < 4


@pytest.mark.parametrize("form", ["array", "frame", "column"])
def test_with_groups_alpha_suits_new_subjects(form):
    rng = np.random.default_rng(1)
    centres = rng.normal(size=(2080, 40))
    y = centres[:, 0] + rng.normal(0, 1.5, len(centres)) > 0
    subjects = np.arange(80).repeat(20)
    X, new = centres[subjects] + rng.normal(0, 0.1, (1600, 40)), centres[80:]
    if form != "array":
        X, new = pd.DataFrame(X).add_prefix("x"), pd.DataFrame(new).add_prefix("x")
    assert log_loss(y[80:], HogwildClassifier().fit(X, y[subjects]).predict_proba(new)) > 0.9
    if form == "column":
        model = HogwildClassifier(column_kinds={"subject": "group"}).fit(X.assign(subject=subjects), y[subjects])
    else:
        model = HogwildClassifier().fit(X, y[subjects], groups=subjects.astype(str))
    assert log_loss(y[80:], model.predict_proba(new)) < 0.7
    model.partial_fit(X, y[subjects], groups=subjects)


def test_a_loaded_model_keeps_the_conventions_of_scikit_learn_whichever_class_is_positive(swarm):
    rng = np.random.default_rng(1)
    y = np.where(np.arange(500) % 5 == 0, "ill", "well")
    X = pd.DataFrame({"x": rng.normal(2 * (y == "ill"))})
    rows, path = swarm.directory / "rows.csv", swarm.directory / "m.model"
    X.assign(label=y).to_csv(rows, index=False)
    hogwild("train", rows, "--threshold", 0.2, "--positive", "ill", "--model", path)
    model = HogwildClassifier.load(path)
    assert model.classes_.tolist() == ["ill", "well"]
    assert model.coef_[0, 0] < 0
    assert (model.threshold, model.pos_label) == (0.2, "ill")
    for _ in range(2):
        assert model.predict(X).tolist() == hogwild("predict", path, rows).stdout.split()
        assert ((model.predict_proba(X)[:, 1] > 0.8) == (model.predict(X) == "well")).all()
        model.partial_fit(X, y).save(path)


def test_partial_fit_learns_a_signal_that_the_first_rows_lacked():
    rng = np.random.default_rng(1)
    effects, model = rng.normal(size=1000), HogwildRegressor(column_kinds={"shop": "categorical"})

    def update(signal):
        shops = rng.integers(len(effects), size=6000)
        model.partial_fit(pd.DataFrame({"shop": shops}), signal * effects[shops] + rng.normal(size=len(shops)))

    update(signal=0)
    update(signal=1)
    assert model.score(pd.DataFrame({"shop": range(len(effects))}), effects) > 0.5


def test_a_small_update_keeps_the_importances_of_correlated_columns():
    rng = np.random.default_rng(1)
    X = pd.DataFrame(rng.normal(size=(2020, 10))).add_prefix("x")
    X["x1"] = X.x0 + 0.05 * X.x1
    y = 20 * (X.x0 - X.x1) + 3 * X.x2 + rng.normal(0, 0.1, len(X))
    model = HogwildRegressor().fit(X[:2000], y[:2000]).partial_fit(X[2000:], y[2000:])
    assert model.feature_importances_[2] > 0.5
