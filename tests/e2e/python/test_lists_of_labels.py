"""The classifier with a list of labels for each row."""

import pickle

import pytest
from customers import np, pd
from scipy import sparse

from hogwild import HogwildClassifier
from support import hogwild

pa = pytest.importorskip("pyarrow")
pl = pytest.importorskip("polars")

TAGS = ["art", "law", "tax"]
MARKS = np.random.default_rng(1).integers(0, 2, (200, 3))
LISTS = [[tag for tag, mark in zip(TAGS, row) if mark] for row in MARKS]
FRAME = pd.DataFrame({"text": [" ".join([*tags, f"w{i % 11} x{i % 7} y{i % 5}"]) for i, tags in enumerate(LISTS)]})
INPUTS = {"frame": FRAME, "array": MARKS.astype(float), "sparse": sparse.csr_matrix(MARKS)}


def fit(X=FRAME, y=LISTS, **parameters):
    return HogwildClassifier(random_state=0, **parameters).fit(X, y)


@pytest.mark.parametrize("X", INPUTS.values(), ids=INPUTS)
def test_lists_give_a_model_that_can_be_stored_and_updated(tmp_path, X):
    model = fit(X, threshold=0.4)
    model.save(tmp_path / "my.model")
    single_rows = np.flatnonzero(MARKS.sum(axis=1) <= 1)
    later_X = X.iloc[single_rows] if X is FRAME else X[single_rows]

    for copy in pickle.loads(pickle.dumps(model)), HogwildClassifier.load(tmp_path / "my.model"):
        assert (copy.classes_.tolist(), copy.threshold) == (TAGS, 0.4)
        assert np.array_equal(copy.predict_proba(X), model.predict_proba(X))
        copy.partial_fit(later_X, [LISTS[row] for row in single_rows])
        assert np.array_equal(copy.predict(X), MARKS)


@pytest.mark.parametrize(
    "convert",
    [
        pd.Series,
        pl.Series,
        pa.array,
        lambda y: list(map(set, y)),
        lambda y: [tags[0] if len(tags) == 1 else tags * 2 for tags in y],
    ],
    ids=["pandas", "polars", "arrow", "sets", "untidy"],
)
def test_all_kinds_of_lists_give_the_same_model(convert):
    assert np.array_equal(fit(y=convert(LISTS)).coef_, fit().coef_)


def test_parquet_gives_the_tags_of_a_frame(tmp_path):
    FRAME.assign(label=LISTS).to_parquet(tmp_path / "rows.parquet")
    hogwild("train", "rows.parquet", "--model=my.model", cwd=tmp_path)
    model = HogwildClassifier.load(tmp_path / "my.model")
    assert (model.classes_.tolist(), model.score(FRAME, LISTS)) == (TAGS, 1)


def test_numbers_in_lists_of_equal_length_are_tags():
    model = fit(np.eye(2).repeat(20, axis=0), [[3, 7]] * 20 + [[7, 11]] * 20)
    assert (model.classes_.tolist(), model.predict(np.eye(2)).tolist()) == ([3, 7, 11], [[1, 1, 0], [0, 1, 1]])


def test_the_score_counts_whole_sets_and_unknown_tags():
    model = fit()
    assert model.score(FRAME, MARKS) == 1
    assert model.score(FRAME[:4], [[*LISTS[0], "new"], *([tag.upper() for tag in tags] for tags in LISTS[1:4])]) == 0.75


def test_a_threshold_and_class_weights_apply_to_each_tag():
    assert fit(alpha=1, threshold=0.01).predict(FRAME).all()
    weighted = fit(alpha=1, class_weight={"law": 20}).predict(FRAME)
    assert weighted[:, 1].all()
    assert not weighted[:, 0].all()


@pytest.mark.parametrize(
    ("y", "message"),
    [
        (MARKS, "pass a list of each row's labels"),
        (MARKS.tolist(), "pass a list of each row's labels"),
        ([None, *LISTS[1:]], "missing values"),
        ([[1, "art"], *LISTS[1:]], "both strings and other values"),
    ],
    ids=["indicators", "listed_indicators", "missing", "mixed"],
)
def test_unclear_labels_are_refused(y, message):
    with pytest.raises(ValueError, match=message):
        fit(y=y)
