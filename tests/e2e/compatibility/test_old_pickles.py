"""The pickled estimators of released versions open whole, as docs/reference/compatibility.md promises.

If a test fails, fix the package. Never regenerate the files in pickles/; see make_files.py.
"""

import copy
import pickle
import pickletools

import pytest
from pickled_estimators import describe, load_rows, np, update
from stored_files import assert_contains, for_each, read_json

from hogwild import HogwildClassifier, HogwildRegressor

joblib = pytest.importorskip("joblib")


def assert_is_whole(estimator, path):
    """Checks the parameters, the attributes, the predictions, the report and an update against the record of `path`."""
    record = read_json(path.with_suffix(".json"))
    form, label, updated_score = map(record.pop, ["form", "label", "updated_score"])
    assert_contains(describe(estimator, form, label), record)
    if record.get("has_report"):
        assert "rows from Python" in estimator.report_.to_html()
    # Training may improve, so the limit is wide.
    assert update(estimator, form, label) == pytest.approx(updated_score, abs=0.03)


@for_each("path", "pickles/*/*.pickle", quick=["ca059aef-classifier-frame", "ca059aef-regressor-array"])
def test_an_old_pickle_opens_whole(path):
    assert_is_whole(pickle.loads(path.read_bytes()), path)


@for_each("path", "pickles/*/*.joblib", quick=["ca059aef-classifier-array"])
def test_an_old_dump_of_joblib_opens_whole(path):
    assert_is_whole(joblib.load(path), path)


@for_each("path", "pickles/*/*.pickle", quick=["ca059aef-classifier-loaded", "ca059aef-regressor-edited"])
def test_a_new_pickle_has_nothing_private_and_opens_whole(path):
    estimator = pickle.loads(path.read_bytes())
    pickled = pickle.dumps(estimator)
    texts = {argument for _, argument, _ in pickletools.genops(pickled) if isinstance(argument, str)}
    assert {text for text in texts if text.startswith("hogwild.")} == {type(estimator).__module__}
    assert not texts & {name for name in vars(estimator) if name.startswith("_")}
    assert_is_whole(pickle.loads(pickled), path)


def test_a_copy_keeps_edited_weights_and_foreign_attributes_and_shares_nothing():
    X, y = load_rows("later", "array", "is_sold")
    original = HogwildClassifier(random_state=0).fit(X, y)
    original.coef_[0, 1], original.intercept_, original._owner = 7.0, 0.5, ["ann"]
    duplicate = copy.deepcopy(original)
    assert np.array_equal(duplicate.decision_function(X), original.decision_function(X))
    assert (duplicate.intercept_, duplicate._owner) == (0.5, ["ann"])

    duplicate.coef_[0, 1] = 0.0
    assert original.coef_[0, 1] == 7.0


def test_an_estimator_whose_second_fit_has_failed_stays_unfitted():
    X, y = load_rows("later", "array", "amount")
    estimator = HogwildRegressor().fit(X, y)
    with pytest.raises(ValueError, match="samples|rows"):
        estimator.fit(X, y[:5])
    assert not pickle.loads(pickle.dumps(estimator)).__sklearn_is_fitted__()
