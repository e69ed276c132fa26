"""A model file records where the features of each column begin, and Python reads the ids from there."""

import csv
from itertools import pairwise
from pathlib import Path

import pytest
from customers import make_customers, np, pd

from hogwild import HogwildRegressor
from hogwild._model import Model
from support import REPOSITORY, hogwild
from support.model_file import read_model

STORED = REPOSITORY / "tests/e2e/compatibility/models/ca059aef"


def test_the_starts_enclose_the_features_that_the_weight_table_names(tmp_path: Path) -> None:
    X, score = make_customers(300)
    X["vector"] = [[value, value**2] for value in X.age.fillna(0)]
    X.assign(y=score).to_json(tmp_path / "rows.jsonl", orient="records", lines=True, date_format="iso")
    options = ["--label=y", "--cross=plan:member", "--cross=age:plan", "--model=my.model", "--weights-csv=weights.csv"]
    hogwild("train", "rows.jsonl", *options, cwd=tmp_path)

    starts = read_model(tmp_path / "my.model")["feature_starts"]
    with open(tmp_path / "weights.csv") as file:
        names = {int(line["id"]) - 1: line["name"] for line in csv.DictReader(file) if line["id"]}

    def list_features(block: str) -> list[list[str]]:
        return [[names.get(feature, "") for feature in range(*ends)] for ends in pairwise(starts[block])]

    assert list_features("values") == [["age"], [], [], [], ["joined"], ["member"], []]
    assert list_features("missing") == [["age="], [], [], [], [""], [""], []]
    assert [len(features) for features in list_features("calendar")] == [0, 0, 0, 0, 43, 0, 0]
    assert list_features("calendar")[4][24] == "joined=Monday"

    _, plan, _, review, _, _, vector = list_features("listed")
    assert (plan, review, vector) == (["plan=basic", "plan=plus", "plan=pro"], [], ["vector[0]", "vector[1]", ""])
    assert [{name.partition("=")[0] for name in cells} for cells in list_features("crosses")] == [
        {"plan:member"},
        {"age:plan"},
    ]
    assert min(feature for feature, name in names.items() if name.startswith("review:")) >= starts["crosses"][-1]


def test_the_coefficients_of_sparse_columns_give_the_predictions() -> None:
    # Each row has one of many numbers and one of many categories, so most values are missing.
    rng = np.random.default_rng(0)
    rows = [{f"n{i % 60}": rng.normal(), f"c{i % 59}": str(rng.choice(["a", "b"]))} for i in range(3000)]
    X = pd.DataFrame(rows)
    y = X.n0.fillna(3) + (X.c0 == "a") - X.c1.isna() + rng.normal(size=len(X))
    estimator = HogwildRegressor(alpha=1e-3).fit(X, y)
    assert all(column["is_sparse"] for column in estimator._model.recipe.fields["columns"])

    weights, means = estimator.get_weights(), X.mean(numeric_only=True)
    expected = estimator.intercept_
    for name, value in X.iloc[0].items():
        if pd.isna(value):
            expected = expected + weights[f"{name}="] + means.get(name, 0) * weights.get(name, 0)
        else:
            expected = expected + (weights[f"{name}={value}"] if isinstance(value, str) else value * weights[name])
    assert estimator.predict(X[:1]) == pytest.approx(expected, abs=1e-4)


def test_only_a_file_without_the_starts_is_rewritten(tmp_path: Path) -> None:
    hogwild("export", "--keep-state", STORED / "columns.model", tmp_path / "current.model")
    current = (tmp_path / "current.model").read_bytes()
    assert Model((STORED / "columns.model").read_bytes()).content == current
    assert Model(current).content is current
