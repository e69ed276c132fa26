"""Categories work if each chunk of a column has its own dictionary, as when it comes from several Parquet files."""

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from hogwild import HogwildClassifier

READERS = {"arrow": pq.read_table, "pandas": lambda path: pd.read_parquet(path, dtype_backend="pyarrow")}


@pytest.fixture(scope="module")
def days(tmp_path_factory):
    """Returns a directory of three files. Each has 100 shops, which fit 8-bit codes, and together they have 180."""
    directory, rng = tmp_path_factory.mktemp("days"), np.random.default_rng(0)
    for day in range(3):
        shops = rng.integers(40 * day, 40 * day + 100, 1000)
        labels = np.where((shops % 2 == 0) == (rng.random(1000) < 0.9), "even", "odd")
        rows = pd.DataFrame({"shop": [f"s{shop}" for shop in shops], "y": labels}, dtype="category")
        rows.to_parquet(directory / f"{day}.parquet")
    return directory


def fit_and_score(X, y, **arguments):
    return HogwildClassifier(alpha=0.001, n_jobs=1, random_state=1).fit(X, y, **arguments).decision_function(X)


@pytest.mark.parametrize("weights", [None, np.arange(3000) % 5], ids=["unweighted", "some-zero-weights"])
@pytest.mark.parametrize("read", READERS.values(), ids=READERS)
def test_categories_from_several_files_give_the_scores_of_strings(days, read, weights):
    table = read(days)
    X = table.select(["shop"]) if isinstance(table, pa.Table) else table[["shop"]]
    assert pa.table(X).schema.field("shop").type.index_type == pa.int8()

    strings = pd.read_parquet(days).astype(str)
    expected = fit_and_score(strings[["shop"]], strings.y, sample_weight=weights)
    np.testing.assert_allclose(fit_and_score(X, table["y"], sample_weight=weights), expected, rtol=1e-6)


@pytest.mark.parametrize("nesting", ["struct", "list"])
def test_nested_categories_may_have_several_dictionaries_too(days, nesting):
    table = pq.read_table(days)

    def nest(shops):
        if nesting == "struct":
            return pa.StructArray.from_arrays([shops], ["name"])
        return pa.ListArray.from_arrays(pa.array(range(len(shops) + 1), pa.int32()), shops)

    X = pa.table({"shop": pa.chunked_array(map(nest, table["shop"].chunks))})
    kinds = {"shop.name": "categorical"} if nesting == "struct" else {"shop": "text"}
    y = table["y"].to_pylist()
    assert HogwildClassifier(column_kinds=kinds).fit(X, y).score(X, y) > 0.85
