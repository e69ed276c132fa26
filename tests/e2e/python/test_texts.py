"""The estimators take lists of strings, and show the words behind their predictions."""

import pyarrow as pa
import pytest
from customers import np, pd

from hogwild import HogwildClassifier, HogwildRegressor
from hogwild._archive import read_archive, write_archive

pytestmark = pytest.mark.filterwarnings("ignore::hogwild.HogwildWarning")

# The texts are so few and short that a table's column of them would count as categorical.
TEXTS = ["card arrived", "cash withdrawal", "fee charged"] * 20
TOPICS = np.array([text.split()[0] for text in TEXTS])
NEW = ["Arrived!", "charged charged withdrawal"]


@pytest.fixture(scope="module")
def model():
    return HogwildClassifier(alpha=0.001).fit(TEXTS, TOPICS)


@pytest.mark.parametrize(
    "convert", [tuple, np.array, pd.Series, pd.Categorical, pa.array], ids=lambda each: each.__name__
)
def test_any_sequence_of_strings_is_a_text(model, convert):
    assert model.predict(convert(NEW)).tolist() == ["card", "fee"]
    assert model.predict(convert([None, *NEW]))[1:].tolist() == ["card", "fee"]


def test_a_series_gives_its_name_to_the_column_and_an_update_takes_a_list():
    model = HogwildClassifier(alpha=0.001).fit(pd.Series(TEXTS, name="message", index=range(60, 0, -1)), TOPICS)
    assert model.get_weights("card")["message:arrived"] > 0
    assert np.array_equal(model.predict_proba(NEW), model.predict_proba(pd.DataFrame({"message": NEW})))
    assert model.partial_fit(TEXTS, TOPICS).score(NEW, ["card", "fee"]) == 1
    assert model.predict([]).tolist() == []


def test_strings_that_cannot_be_the_rows_get_advice(model):
    with pytest.raises(ValueError, match="single string"):
        model.predict("card")
    wide = HogwildRegressor(alpha=0.001).fit(pd.DataFrame({"topic": TOPICS, "size": np.arange(60) % 7}), range(60))
    with pytest.raises(ValueError, match="reads 2 columns.*'topic', 'size'"):
        wide.predict(NEW)
    with pytest.raises(ValueError, match="reads no text"):
        wide.predict_contributions(pd.DataFrame({"topic": ["card"], "size": [1]}), words=1)
    with pytest.raises(ValueError, match="from 1 to 1000"):
        model.predict_contributions(NEW, words=0)


@pytest.mark.parametrize(
    "y", [TOPICS, np.where(TOPICS == "card", 7, -2), TOPICS != "card"], ids=["three", "numbers", "booleans"]
)
def test_the_words_add_up_to_the_part_of_the_text_for_the_predicted_class(y):
    model = HogwildClassifier(alpha=0.001).fit(TEXTS, y)
    words = pd.DataFrame(model.predict_contributions(NEW, words=1))
    predicted = model.predict(NEW)
    assert words.label.tolist() == predicted[words["sample"]].tolist()
    assert words.word.tolist()[:3] == ["arrived", "(rest)", "charged"]

    parts = model.predict_contributions(NEW)["text"]
    by_class = parts if parts.ndim == 2 else np.column_stack([-parts, parts])
    expected = by_class[[0, 1], np.searchsorted(model.classes_, predicted)]
    assert words.groupby("sample").part.sum().tolist() == pytest.approx(expected)


def test_the_samples_keep_their_positions_across_batches():
    model = HogwildRegressor(alpha=0.001, n_jobs=2).fit(TEXTS, 5.0 * (TOPICS == "card"))
    words = pd.DataFrame(model.predict_contributions(["arrived", "", "fee"] * 300, words=1000))  # 262 rows per batch
    assert list(words) == ["sample", "column", "word", "part"]
    assert words["sample"][words.word == "(rest)"].tolist() == list(range(900))
    assert words["sample"][words.word == "arrived"].tolist() == list(range(0, 900, 3))


def test_a_multilabel_model_explains_each_predicted_label(model, tmp_path):
    model.save(path := tmp_path / "tags.model")
    changes = {"is_multilabel": True, "intercepts": np.full(3, -0.1), "state": None, "state_pattern": None}
    path.write_bytes(write_archive(read_archive(path.read_bytes()) | changes))

    words = pd.DataFrame(HogwildClassifier.load(path).predict_contributions(["unheard", "arrived charged"], words=1))
    best = words.groupby("label").first()
    assert set(words["sample"]) == {1}
    assert best.word.to_dict() == {"card": "arrived", "fee": "charged"}
