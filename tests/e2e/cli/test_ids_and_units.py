"""The ids, sizes and lists of ids in click logs are not mistaken for numbers, and lose nothing."""

import json
import random

import pytest

from support import REPOSITORY, hogwild, trained
from support.model_file import read_model

FORMATS = pytest.mark.parametrize("suffix", ["csv", "jsonl", pytest.param("parquet", marks=pytest.mark.extended)])


def write_table(swarm, name, columns):
    """Writes a dictionary of columns in the format that the suffix of `name` selects."""
    rows = list(zip(*columns.values(), strict=True))
    if name.endswith(".csv"):
        return swarm.write(name, [",".join(map(str, row)) + "\n" for row in [columns, *rows]])
    if name.endswith(".jsonl"):
        return swarm.write(name, [json.dumps(dict(zip(columns, row))) + "\n" for row in rows])
    pytest.importorskip("pandas").DataFrame(columns).to_parquet(swarm.directory / name)
    return swarm.directory / name


def read_kinds(model):
    return {column["name"]: column["kind"] for column in read_model(model)["recipe"]["columns"]}


def make_lists(other_ids=range(10, 30)):
    """Returns lists of ids, whose label depends only on whether they have the id 7 or the id 8."""
    rng, labels = random.Random(1), [0, 1] * 150
    lists = ["|".join(map(str, [8 - label, *rng.sample(other_ids, 3)])) for label in labels]
    return {"segments": lists, "label": labels}


@FORMATS
def test_ids_and_sizes_are_categories_but_numbers_with_units_are_numeric(swarm, suffix):
    categories = {
        "domain": ["7801e8d9"] * 200,
        "kind": ["07d7df22", "07d7df22", "17d7df22", "f028772b"] * 50,
        "site": ["28905ebd", "31007ebd"] * 100,
        "banner": ["300x250", "970x250"] * 100,
        "photo": ["4 × 6", "5 × 6"] * 100,
        "network": ["4G"] * 199 + ["wifi"],
    }
    units = {"area": " m2", "plot": "m2", "engine": "00cc", "heat": "C", "zoom": "x", "file": "000000B"}
    numbers = {name: [f"75{unit}", f"20{unit}"] * 100 for name, unit in units.items()}
    table = write_table(swarm, f"t.{suffix}", categories | numbers | {"label": [0, 0, 1, 1, 1] * 40})
    model = swarm.directory / "model"

    completed = hogwild("train", table, "--model", model)
    assert "values are numbers" not in completed.stdout + completed.stderr
    assert read_kinds(model) == dict.fromkeys(categories, "categorical") | dict.fromkeys(numbers, "numeric")
    hogwild("predict", model, write_table(swarm, "new.csv", categories | numbers | {"domain": ["2347f47a"] * 200}))


def test_a_declared_number_keeps_its_unit_even_if_it_is_constant(swarm):
    table = write_table(swarm, "t.csv", {"area": ["75 m2"] * 20, "x": [1, 2] * 10, "label": [0, 1] * 10})
    hogwild("train", table, "--columns", "area=numeric", "--model", swarm.directory / "model")
    assert read_model(swarm.directory / "model")["recipe"]["columns"][0]["unit"] == "m2"


@pytest.mark.extended(except_for=["shard"])
@pytest.mark.parametrize("route", ["shard", "split"])
def test_nodes_decide_on_units_together_and_keep_single_digits(swarm, route):
    parts = [
        write_table(swarm, f"part-{n}.csv", make_lists() | {"term": [f"{n} months"] * 300, "network": ["4G"] * 300})
        for n in (36, 60)
    ]
    inputs = parts if route == "shard" else [swarm.directory / "part-*.csv"] * 2
    nodes = swarm.start_together(*([f"--{route}", "--train", path, "--test", "20%"] for path in inputs))
    swarm.assert_same_result(nodes, accuracy=0.99)
    assert read_kinds(nodes[0].out / "model.bin") == {"segments": "text", "term": "numeric", "network": "categorical"}


@FORMATS
@pytest.mark.parametrize("other_ids", [range(10, 30), range(7)], ids=["mixed", "short"])
def test_lists_keep_their_ids_of_one_digit(swarm, suffix, other_ids):
    table, model = write_table(swarm, f"t.{suffix}", make_lists(other_ids)), swarm.directory / "model"
    assert trained(table, "--test", "20%", "--model", model)["result"]["test_accuracy"] == 1
    response = swarm.serve(model).predict([{"segments": "7|25"}, {"segments": "8|25"}])
    assert [int(prediction["label"]) for prediction in response["predictions"]] == [1, 0]


@pytest.mark.filterwarnings("ignore:the labels are predicted almost perfectly")
def test_python_keeps_ids_of_one_digit_in_real_lists(tmp_path):
    pd, _ = map(pytest.importorskip, ["pandas", "sklearn"])
    from hogwild import HogwildClassifier

    table = pd.DataFrame(make_lists())
    X, y = table.segments.str.split("|").to_frame(), table.label
    HogwildClassifier(column_kinds={"segments": "text"}).fit(X[:200], y[:200]).save(tmp_path / "model")
    assert HogwildClassifier.load(tmp_path / "model").score(X[200:], y[200:]) == 1


def test_an_older_model_ignores_single_digits_also_after_an_update(swarm):
    old, updated = REPOSITORY / "tests/e2e/compatibility/models/0.1.0/words.model", swarm.directory / "model"
    hogwild("train", old.with_suffix(".update.txt"), "--from", "text", "--init", old, "--model", updated, "--force")
    for model in (old, updated):
        with_digit, without = hogwild(
            "predict", model, swarm.write("t.txt", "bad 7 good\nbad good\n"), "--from", "text", "--scores"
        ).stdout.splitlines()
        assert with_digit == without


def test_similar_columns_share_one_note(swarm):
    columns = {name: [f"K{i % 90}" for i in range(200)] for name in "abcd"}
    table = write_table(swarm, "t.csv", columns | {"row": range(200), "label": [0, 1] * 100})
    notes = hogwild("data", "convert", table, swarm.directory / "t.svm").stderr
    assert notes.count("has many different values") == 1
    assert "to learn from its spelling; the same applies to 3 more columns: b, c, d\n" in notes
    assert 'column "row" has a different value in each row' in notes
