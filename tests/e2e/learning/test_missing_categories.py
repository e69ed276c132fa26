"""A missing category is the same, whichever program has written it."""

import pytest

from support import hogwild
from support.model_file import read_model
from support.routes import ROUTES, predict_numbers, train_by_route

pd = pytest.importorskip("pandas")
pytestmark = pytest.mark.filterwarnings("ignore:the labels are predicted almost perfectly")

SPELLINGS = ["", "NULL", "NaN", "NA", "N/A", "None", "?", "\\N"]


def make_rows(labels):
    """Returns rows in which each company has its label of the dictionary `labels`."""
    return pd.DataFrame({"company": list(labels) * 30, "label": list(labels.values()) * 30})


def predict_companies(swarm, model, companies):
    return predict_numbers(swarm, model, pd.DataFrame({"company": companies, "other": 0}))


@pytest.mark.parametrize("written", SPELLINGS)
def test_every_spelling_finds_the_missing_value_of_training(swarm, written):
    model = train_by_route(swarm, "train", [make_rows({"Acme": 0, "Globex": 1, written: 9})], "squared")
    assert predict_companies(swarm, model, SPELLINGS) == pytest.approx([9] * len(SPELLINGS), abs=0.1)


def test_json_and_pandas_find_it_without_a_warning(swarm):
    model = train_by_route(swarm, "train", [make_rows({"Acme": 0, "Globex": 1, "NA": 9})], "squared")
    response = swarm.serve(model).predict([{"company": None}, {"company": "NULL"}, {"company": "Acme"}])
    assert [each["label"] for each in response["predictions"]] == pytest.approx([9, 9, 0], abs=0.1)
    assert response.get("warnings", []) == []

    loaded = pytest.importorskip("hogwild").HogwildRegressor.load(model)
    assert loaded.predict(pd.DataFrame({"company": [float("nan"), "Acme"]})) == pytest.approx([9, 0], abs=0.1)


@pytest.mark.parametrize("route", ROUTES)
def test_training_merges_only_the_unmistakable_spellings(swarm, route):
    parts = [make_rows({"Acme": 0, "NULL": 9, "None": 3}), make_rows({"Acme": 0, "": 9, "N/A": 6})]
    model = train_by_route(swarm, route, parts, "squared")
    assert read_model(model)["recipe"]["columns"][0]["categories"] == ["", "Acme", "N/A", "None"]
    assert predict_companies(swarm, model, ["NULL", "", "None", "N/A", "?"]) == pytest.approx([9, 9, 3, 6, 9], abs=0.1)


@pytest.mark.parametrize(
    ("known", "new"),
    [(["DE", "FR", "NA"], ""), (["DE", "FR", ""], "NA"), (["+", "unclear", "-"], ""), (["Anna", "Ben", ""], "Nat")],
    ids=["Namibia in training", "Namibia later", "signs", "a name"],
)
def test_a_genuine_category_is_not_taken_for_a_missing_value(swarm, known, new):
    model = train_by_route(swarm, "train", [make_rows(dict(zip(known, [0, 0, 9])))], "squared")
    assert predict_companies(swarm, model, [new]) == pytest.approx([3], abs=0.1)


def test_an_update_continues_the_missing_value_in_another_spelling(swarm):
    first = train_by_route(swarm, "train", [make_rows({"Acme": 0, "Globex": 1, "NA": 8})], "squared")
    table = swarm.write("new.csv", make_rows({"Acme": 0, "Initech": 2, "": 10}).to_csv(index=False))
    hogwild("train", table, "--init", first, "--model", model := swarm.directory / "updated.model")
    assert predict_companies(swarm, model, ["NA", "", "NULL"]) == pytest.approx([9] * 3, abs=0.1)
