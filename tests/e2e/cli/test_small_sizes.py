"""`small_sizes()` lets a small input take the path of a large one. Without that, the tests that use it prove nothing."""

import pytest

from support import hogwild, small_sizes
from support.model_file import read_model

np = pytest.importorskip("numpy")
pd = pytest.importorskip("pandas")
package = pytest.importorskip("hogwild")

ROWS = 4000


def count_sampled_rows(swarm, route):
    """Trains on texts by `route`, and returns the number of rows whose words were counted for the recipe."""
    model = swarm.directory / f"{route}.model"
    rows = pd.DataFrame({"text": [f"the word is w{i % 50}" for i in range(ROWS)], "label": np.arange(ROWS) % 3 % 2})
    if route == "frame":
        package.HogwildClassifier(alpha=0.01).fit(rows[["text"]], rows.label).save(model)
    else:
        table = swarm.directory / f"rows.{route}"
        (rows.to_parquet if route == "parquet" else rows.to_csv)(table, index=False)
        hogwild("train", table, "--lambda", 0.01, "--model", model)
    return read_model(model)["recipe"]["document_count"]


@pytest.mark.parametrize("route", ["csv", "csv.gz", "parquet", "frame"])
def test_the_sample_shrinks_on_every_route(swarm, route):
    assert count_sampled_rows(swarm, route) == ROWS
    with small_sizes():
        assert ROWS / 50 < count_sampled_rows(swarm, route) < ROWS / 3
