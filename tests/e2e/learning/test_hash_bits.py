"""Without --hash, the number of hashed features suits the data."""

import pytest

from support import hogwild, run
from support.model_file import read_model
from support.routes import ROUTES, train_by_route

pd = pytest.importorskip("pandas")

TEXT = {"text": "text"}


def make_texts(words, first=0, classes=2):
    """Returns 400 rows that together have that many different `words`, and one that shows the label."""
    texts = [
        f"kind{row % classes} " + " ".join(f"w{word}" for word in range(first + row, first + words, 400))
        for row in range(400)
    ]
    return pd.DataFrame({"text": texts, "label": [row % classes for row in range(400)]})


def train_bits(swarm, rows, *options):
    """Returns the hash bits of a model of `rows`, and whether the run has advised more."""
    table, model = swarm.write("rows.csv", rows.to_csv(index=False)), swarm.directory / "model"
    completed = hogwild("train", table, "--model", model, "--solver=sgd", "--epochs=1", *options)
    return read_model(model)["recipe"]["hash_bits"], "--hash" in completed.stdout + completed.stderr


@pytest.mark.extended
@pytest.mark.filterwarnings("ignore:the labels are predicted almost")
@pytest.mark.parametrize("route", ROUTES)
def test_every_route_raises_the_bits_for_the_words_of_all_parts(swarm, route):
    parts = [make_texts(110_000, first) for first in (0, 110_000)]  # Neither part fills half of 2¹⁸ buckets.
    assert read_model(train_by_route(swarm, route, parts, "squared", TEXT))["recipe"]["hash_bits"] == 19


@pytest.mark.parametrize(
    ("words", "options", "expected"),
    [(150_000, [], (18, False)), (300_000, [], (20, False)), (300_000, ["--hash=18"], (18, True))],
)
def test_the_bits_follow_the_words_unless_they_are_given(swarm, words, options, expected):
    assert train_bits(swarm, make_texts(words), "--columns=text=text", *options) == expected


@pytest.mark.extended
def test_many_classes_limit_the_bits(swarm):
    rows = make_texts(300_000, classes=17).assign(label=lambda rows: "c" + rows.label.astype(str))
    assert train_bits(swarm, rows, "--columns=text=text")[0] == 19


@pytest.mark.extended
def test_categories_that_only_the_full_read_hashes_raise_the_bits(swarm):
    rows = pd.DataFrame({"user": [f"u{i}" for i in range(230_000)], "label": [0, 1] * 115_000})
    assert train_bits(swarm, rows, "--columns=user=categorical") == (19, False)


def test_an_update_keeps_the_bits(swarm):
    first, updated = swarm.directory / "first", swarm.directory / "updated"
    few, many = (swarm.write(f"{words}.csv", make_texts(words).to_csv(index=False)) for words in (2000, 220_000))
    run("train", few, "--columns=text=text", "--model", first)
    run("train", many, "--init", first, "--model", updated)
    assert read_model(updated)["recipe"]["hash_bits"] == 18
