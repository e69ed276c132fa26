"""The integers of a DataFrame get the kinds that they get in a file, and those of a matrix are always numbers."""

import numpy as np
import pandas as pd
import pytest

from hogwild import HogwildClassifier, HogwildRegressor, HogwildWarning
from support import hogwild
from support.model_file import read_model

KINDS = {"shop_id": "categorical", "id": "ignored", "row": "ignored", "paid": "numeric", "x": "numeric"}


def make_sales():
    """Returns rows that are sorted by label, so that their numbers would leak it."""
    rng = np.random.default_rng(1)
    sales = pd.DataFrame({"shop_id": rng.integers(0, 40, 1500), "paid": rng.integers(0, 900, 1500)})
    sales["x"] = rng.normal(size=1500)
    sales["label"] = np.where(rng.normal(0, 2, 40)[sales.shop_id] + sales.x + rng.normal(size=1500) > 0, "yes", "no")
    return sales.sort_values("label").assign(id=range(7001, 8501), row=range(1500))


def read_kinds(estimator, directory):
    estimator.save(directory / "fitted.model")
    return {column["name"]: column["kind"] for column in read_model(directory / "fitted.model")["recipe"]["columns"]}


@pytest.mark.parametrize("dtype", ["int64", "Int32", "float64", "uint64[pyarrow]"])
def test_a_frame_gives_the_model_of_its_csv_file(tmp_path, dtype):
    sales = make_sales()
    sales.to_csv(tmp_path / "sales.csv", index=False)
    hogwild("train", tmp_path / "sales.csv", "--lambda", 0.001, "--model", tmp_path / "csv.model")

    X = sales.drop(columns="label").astype(dict.fromkeys(["shop_id", "id", "row"], dtype))
    with pytest.warns(HogwildWarning, match="read as categories|so it is ignored"):
        fitted = HogwildClassifier(alpha=0.001, random_state=1).fit(X, sales.label)

    assert read_kinds(fitted, tmp_path) == KINDS
    expected = HogwildClassifier.load(tmp_path / "csv.model").predict_proba(X)
    np.testing.assert_allclose(fitted.predict_proba(X), expected, atol=0.01)


@pytest.mark.parametrize("has_nan", [False, True])
def test_a_column_of_a_matrix_that_counts_up_is_a_number(has_nan):
    steps = np.arange(200.0)
    X = np.column_stack([steps, np.where(has_nan & (steps == 5), np.nan, steps % 7)])
    y = 3 * steps + np.sin(steps**2) * 40
    assert HogwildRegressor(splines=not has_nan).fit(X, y).score(X, y) > 0.9


@pytest.mark.parametrize("dtype", [object, "UInt64"])
def test_huge_integers_with_a_missing_value_are_numbers(tmp_path, dtype):
    X = pd.DataFrame({"nanoseconds": pd.Series([None] + [2**63 + (i % 50) * 10**15 for i in range(199)], dtype=dtype)})
    fitted = HogwildRegressor(alpha=0.01).fit(X, np.sin(np.arange(200)))
    assert read_kinds(fitted, tmp_path) == {"nanoseconds": "numeric"}


def test_a_matrix_has_no_dates(tmp_path):
    X = np.column_stack([20240301 + np.arange(200) % 28, np.where(np.arange(200) % 9, np.arange(200) % 7, np.nan)])
    fitted = HogwildRegressor(alpha=0.01).fit(X, np.sin(np.arange(200)))
    assert read_kinds(fitted, tmp_path) == {"x0": "numeric", "x1": "numeric"}


def test_a_declaration_keeps_a_time_index():
    X = pd.DataFrame({"step": range(200)})
    y = 3 * X.step + np.sin(X.step**2) * 40
    assert HogwildRegressor(column_kinds={"step": "numeric"}).fit(X, y).score(X, y) > 0.9
