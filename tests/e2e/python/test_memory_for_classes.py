"""A question about one class needs no memory for rows × classes or for features × classes."""

import pickle
import random
import tracemalloc

import pytest
from customers import np, pd
from scipy import sparse

from hogwild import HogwildClassifier
from hogwild._archive import read_archive, write_archive
from support import hogwild

pytestmark = pytest.mark.filterwarnings("ignore::hogwild.HogwildWarning")

CLASSES, ROWS = 1000, 6000
MAX_BYTES = ROWS * CLASSES * 8 // 4  # The model also has about ROWS features.


@pytest.fixture(scope="module")
def titles():
    rng = random.Random(1)
    codes = [row % CLASSES for row in range(ROWS)]
    texts = [" ".join(f"w{6 * code + word}" for word in rng.sample(range(6), 3)) for code in codes]
    return pd.DataFrame(
        {"title": texts, "price": [code % 7 + 50 for code in codes], "code": [f"c{code}" for code in codes]}
    )


@pytest.fixture(scope="module")
def path(titles, tmp_path_factory):
    directory = tmp_path_factory.mktemp("many_classes")
    titles.to_csv(directory / "titles.csv", index=False)
    options = ["--columns=title=text", "--label=code", "--solver=sgd", "--epochs=1", "--threads=1"]
    hogwild("train", directory / "titles.csv", *options, "--model", directory / "my.model")
    return directory / "my.model"


def call_within_limit(function, *arguments):
    tracemalloc.start()
    try:
        result = function(*arguments)
        assert tracemalloc.get_traced_memory()[1] < MAX_BYTES
    finally:
        tracemalloc.stop()
    return result


def test_predict_holds_the_scores_of_one_batch_and_warns_once(path, titles):
    model, rows = HogwildClassifier.load(path), titles.copy()
    rows.loc[::2, "price"] = 5000
    expected = model.classes_[model.decision_function(rows).argmax(axis=1)]
    with pytest.warns(match="price") as warnings:
        assert call_within_limit(model.predict, rows).tolist() == expected.tolist()
    assert len(warnings) == 1


def test_predict_holds_the_scores_of_one_block_of_a_matrix(path, tmp_path):
    fields = read_archive(path.read_bytes())
    without_table = dict.fromkeys(["recipe", "term_means", "column_shares", "state"])
    (tmp_path / "matrix.model").write_bytes(write_archive(fields | without_table))
    model = HogwildClassifier.load(tmp_path / "matrix.model")

    columns = np.resize(fields["features"], ROWS)
    X = sparse.csr_matrix((np.ones(ROWS), columns, np.arange(ROWS + 1)), (ROWS, fields["feature_count"]))
    expected = model.classes_[model.decision_function(X).argmax(axis=1)]
    assert call_within_limit(model.predict, X).tolist() == expected.tolist()


def test_the_score_of_tags_holds_the_predictions_of_one_batch(path, titles, tmp_path):
    fields = read_archive(path.read_bytes())
    (tmp_path / "tags.model").write_bytes(write_archive(fields | {"is_multilabel": True, "state": None}))
    model = HogwildClassifier.load(tmp_path / "tags.model")
    model.intercept_ -= np.median(model.decision_function(titles).max(axis=1))  # A row then gets few tags.

    tags = [tuple(model.classes_[marks == 1]) for marks in model.predict(titles)]
    tags[::4] = [("new", "tags")] * (ROWS // 4)
    assert call_within_limit(model.score, titles, tags) == 0.75


def test_the_weights_of_one_class_need_no_other_class(path):
    model = HogwildClassifier.load(path)
    weights = call_within_limit(model.get_weights, "c7")
    row = model.classes_.tolist().index("c7")
    assert list(weights.values()) == model.coef_[row].tolist()
    assert model.coef_.nbytes > 3 * MAX_BYTES

    model.coef_[row, 0] = 5
    assert model.get_weights("c7")["price"] == 5


@pytest.mark.parametrize("has_read_coef", [False, True])
def test_an_edited_intercept_keeps_the_model_sparse(path, titles, tmp_path, has_read_coef):
    model, rows = HogwildClassifier.load(path), titles[:3]
    expected, pickle_bytes = model.decision_function(rows) + np.arange(CLASSES), len(pickle.dumps(model))
    model.intercept_ += np.arange(CLASSES)
    if has_read_coef:
        assert len(model.coef_) == CLASSES
    else:
        call_within_limit(model.predict, rows)

    model.save(tmp_path / "edited.model")
    assert (tmp_path / "edited.model").stat().st_size < 1.1 * path.stat().st_size
    assert len(pickle.dumps(model)) < 1.1 * pickle_bytes
    for edited in model, pickle.loads(pickle.dumps(model)), HogwildClassifier.load(tmp_path / "edited.model"):
        np.testing.assert_allclose(edited.decision_function(rows), expected, atol=1e-9)
