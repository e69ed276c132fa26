"""Without --hash, the number of hashed features suits the data."""

import gzip
import pathlib
import re

import pytest

from support import hogwild, run, small_sizes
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
def test_categories_that_the_recipe_does_not_list_raise_the_bits(swarm):
    rows = pd.DataFrame({"user": [f"u{i}" for i in range(230_000)], "label": [0, 1] * 115_000})
    assert train_bits(swarm, rows, "--columns=user=categorical") == (19, False)


def make_long_tail(words=350_000, rows=7000):
    """Returns rows in which each of the `words` occurs once. Any sample of them fits into 2¹⁸ buckets."""
    length = words // rows
    texts = [f"kind{row % 2} " + " ".join(f"w{row * length + i}" for i in range(length)) for row in range(rows)]
    return pd.DataFrame({"text": texts, "label": [row % 2 for row in range(rows)]})


QUICK = ("--solver=sgd", "--epochs=1")


@pytest.mark.extended(except_for=["csv"])
@pytest.mark.filterwarnings("ignore:the labels are predicted almost")
@pytest.mark.parametrize("ending", ["csv", "csv.gz", "jsonl", "parquet", "frame"])
def test_the_sample_and_the_size_give_the_bits_in_every_format(swarm, ending):
    from hogwild import HogwildClassifier

    rows, path, model = make_long_tail(), swarm.directory / f"rows.{ending}", swarm.directory / "model"
    with small_sizes(64):
        if ending == "frame":
            estimator = HogwildClassifier(solver="sgd", max_iter=1, column_kinds=TEXT)
            estimator.fit(rows[["text"]], rows.label).save(model)
        else:
            if ending == "parquet":
                rows.to_parquet(path, row_group_size=500)
            else:
                text = rows.to_json(orient="records", lines=True) if ending == "jsonl" else rows.to_csv(index=False)
                path.write_bytes(gzip.compress(text.encode(), 1) if ending == "csv.gz" else text.encode())
            hogwild("train", path, "--columns=text=text", *QUICK, "--model", model)
    assert read_model(model)["recipe"]["hash_bits"] == 20


@pytest.mark.extended(except_for=["whole"])
@pytest.mark.parametrize("options", [[], ["--split"]], ids=["whole", "split"])
def test_automatic_bits_cost_no_second_reading(swarm, options):
    table = swarm.write("rows.csv", make_long_tail().to_csv(index=False))
    bytes_read = []
    for bits in [], ["--hash=20"]:
        with small_sizes(64):
            node = swarm.start("node", table, "--columns=text=text", *QUICK, *options, *bits, "--on-finish=serve")
        node.await_finished()
        bytes_read.append(int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{node.process.pid}/io").read_text())[1]))
        assert read_model(node.out / "model.bin")["recipe"]["hash_bits"] == 20
    assert bytes_read[0] - bytes_read[1] < 0.2 * table.stat().st_size


@pytest.mark.extended
@pytest.mark.parametrize(
    ("make_row", "options", "expected"),
    [
        pytest.param(lambda i: (f"u{i // 2}", "b"), [], 20, id="sorted ids"),
        pytest.param(lambda i: (f"u{i % 701}", f"v{i % 1009}"), [], 18, id="few ids"),
        pytest.param(lambda i: (f"u{i % 701}", f"v{i % 1009}"), ["--cross=a:b"], 21, id="crossed ids"),
    ],
)
def test_the_bits_allow_for_categories_and_crosses_outside_the_sample(swarm, make_row, options, expected):
    rows = pd.DataFrame(map(make_row, range(700_000)), columns=["a", "b"]).assign(label=[0, 1] * 350_000)
    with small_sizes(64):
        assert train_bits(swarm, rows, "--columns=a=categorical", *options) == (expected, False)


def test_an_update_keeps_the_bits(swarm):
    first, updated = swarm.directory / "first", swarm.directory / "updated"
    few, many = (swarm.write(f"{words}.csv", make_texts(words).to_csv(index=False)) for words in (2000, 220_000))
    run("train", few, "--columns=text=text", "--model", first)
    run("train", many, "--init", first, "--model", updated)
    assert read_model(updated)["recipe"]["hash_bits"] == 18
