"""The estimator chooses the positive class as the program does, and keeps the signs of scikit-learn."""

import pickle

import pytest
from customers import np, pd

from hogwild import HogwildClassifier
from support import hogwild, run

RNG = np.random.default_rng(1)
X = pd.DataFrame({"risk": RNG.normal(size=500).round(3), "region": RNG.choice(["north", "south"], 500)})
IS_RARE = RNG.random(500) < 1 / (1 + np.exp(2 - 2 * X.risk))


def name_classes(rare, common):
    return np.where(IS_RARE, rare, common)


def describe_positive(model):
    return [line for line in hogwild("info", model).stdout.splitlines() if "positive" in line]


@pytest.mark.parametrize("features", [X, X[["risk"]].to_numpy()], ids=["table", "matrix"])
def test_a_threshold_needs_pos_label_if_the_names_are_unclear(features):
    y = name_classes("Charged Off", "Fully Paid")
    with pytest.raises(ValueError, match="add pos_label='Charged Off' or pos_label='Fully Paid'"):
        HogwildClassifier(threshold=0.2).fit(features, y)

    model = HogwildClassifier(threshold=0.2, pos_label="Charged Off", random_state=0).fit(features, y)
    is_flagged = model.predict(features) == "Charged Off"
    assert np.array_equal(is_flagged, model.predict_proba(features)[:, 0] > 0.2)
    assert is_flagged.sum() > 50

    other = HogwildClassifier(pos_label="Fully Paid", random_state=0).fit(features, y)
    assert model.classes_.tolist() == ["Charged Off", "Fully Paid"]
    assert model.coef_[0, 0] < 0
    assert model.decision_function(features) == pytest.approx(other.decision_function(features))


@pytest.mark.parametrize(
    ("rare", "common"),
    [("default", "paid"), ("spam", "ham"), ("Positive", "unknown"), ("no", "yes"), (False, True), (0, 1), ("1", "0")],
)
def test_a_saved_model_has_the_positive_class_that_the_program_chooses(swarm, rare, common):
    y, rows = name_classes(rare, common), swarm.directory / "rows.csv"
    ours, theirs = swarm.directory / "python.model", swarm.directory / "program.model"
    X.assign(label=y).to_csv(rows, index=False)
    hogwild("train", rows, "--model", theirs)
    HogwildClassifier().fit(X, y).partial_fit(X, y).save(ours)

    assert describe_positive(ours) == describe_positive(theirs) != []
    codes = [run("predict", model, rows, "--threshold", 0.2).returncode for model in (ours, theirs)]
    assert codes[0] == codes[1]


@pytest.mark.parametrize("names", [("a", "A"), ("", "a"), ("NA", "b"), ("a\nb", 'c"')])
def test_names_that_a_file_cannot_hold_are_unclear_but_can_be_trained(names):
    y = name_classes(*names)
    assert HogwildClassifier().fit(X, y).score(X, y) > 0.8
    with pytest.raises(ValueError, match="unclear"):
        HogwildClassifier(threshold=0.2).fit(X, y)


@pytest.mark.parametrize("y", [name_classes("default", "paid"), np.arange(500) % 3])
def test_pos_label_must_be_one_of_two_classes(y):
    with pytest.raises(ValueError, match="pos_label=1; expected one of two classes"):
        HogwildClassifier(pos_label=1).fit(X, y)


def test_the_threshold_of_a_pickle_without_pos_label_stays_with_the_second_class():
    y = name_classes("default", "paid")
    fitted = HogwildClassifier(threshold=0.8, pos_label="paid").fit(X, y)
    state = pickle.loads(pickle.dumps(fitted.__getstate__()))
    del state["attributes"]["pos_label"]

    restored = HogwildClassifier.__new__(HogwildClassifier)
    restored.__setstate__(state)
    assert np.array_equal(restored.predict(X), fitted.predict(X))
    assert np.array_equal(restored.fit(X, y).predict(X) == "paid", restored.predict_proba(X)[:, 1] > 0.8)


def test_score_accepts_the_spellings_that_the_program_accepts():
    y = name_classes("default", "paid")
    model = HogwildClassifier().fit(X, y)
    mixed = np.where(np.arange(500) % 2, np.char.upper(y), np.char.title(y))
    assert model.score(X, mixed) == model.score(X, y) > 0.8


def test_score_does_not_take_a_superscript_for_a_digit():
    model = HogwildClassifier().fit(X, name_classes("103 cfu", "none"))
    assert model.score(X, name_classes("103 CFU", "none")) > 0.8 > model.score(X, name_classes("10³ cfu", "none"))
