"""A category or a class is the same, whichever program has written it."""

import unicodedata

import pytest

from support import hogwild, trained
from support.model_file import read_model

PANDAS = ["17.0", "017", "True", "1.1", "1.10", "-3.00", f"{2**60}.0", f"{2**60 + 1}.0"]
SQL = ["17", "017", "true", "1.1", "1.10", "-3", f"{2**60}", f"{2**60 + 1}"]
JOB = ["--columns", "shop=categorical", "--cross", "shop:x"]


def write_shops(swarm, name, shops, classes):
    rows = (f"{shop},{x},{classes[i % 2]}\n" for x in range(30) for i, shop in enumerate(shops))
    return swarm.write(name, ["shop,x,label\n", *rows])


@pytest.mark.parametrize("route", ["one file", "two files", "--init", "--split", "--shard"])
def test_both_spellings_give_the_same_scores_and_the_classes_of_training(swarm, route):
    files = [
        write_shops(swarm, "a.csv", PANDAS, ["False", "True"]),
        write_shops(swarm, "b.csv", SQL, ["false", "true"]),
    ]
    both, model = swarm.directory / "*.csv", swarm.directory / "m.bin"
    if route in ("--split", "--shard"):
        sources = files if route == "--shard" else [both] * 2
        for node in swarm.start_together(*([route, "--train", source, *JOB] for source in sources)):
            node.assert_ends()
            model = node.out / "model.bin"
    else:
        hogwild("train", both if route == "two files" else files[0], *JOB, "--model", model)
    if route == "--init":
        hogwild("train", files[1], "--init", model.rename(swarm.directory / "old.model"), "--model", model)
    assert read_model(model)["recipe"]["columns"][0]["categories"] == sorted(SQL)
    first, second = (hogwild("predict", model, file, "--scores") for file in files)
    assert first.stdout == second.stdout
    # Classes keep the spelling of the first file. Shards are ordered by their hashes, so either may come first.
    spellings = [["False", "True"], ["false", "true"]] if route == "--shard" else [["False", "True"]]
    assert first.stdout.split()[::2] in [classes * 120 for classes in spellings]
    assert "did not occur" not in first.stderr + second.stderr


@pytest.mark.parametrize(
    ("written", "stated"),
    [
        (["False", "True"], ["FALSE", "TRUE"]),
        (["other", "17.0"], ["other", "17"]),
        (["17", "017"], ["17", "017"]),
        (PANDAS[-2:], SQL[-2:]),
    ],
)
def test_options_name_a_class_in_any_spelling(swarm, written, stated):
    table, model = write_shops(swarm, "a.csv", ["same"] * 3, written), swarm.directory / "m.bin"
    for labels, expected in ([], written[1]), (["--labels", ",".join(stated)], stated[1]):
        hogwild("train", table, *labels, "--class-weight", f"{stated[1]}=9", "--model", model)
        assert set(hogwild("predict", model, table).stdout.split()) == {expected}


def decompose(text):
    return unicodedata.normalize("NFD", text)


def write_customers(swarm, name, spell=str):
    """Writes a table in which each of the two columns decides the label. `spell` rewrites all values."""
    rows = [("Célibataire", "très déçu de İzmir", "Yes"), ("Married", "génial et réussi", "No")] * 40
    return swarm.write(name, ["status,note,label\n", *(",".join(map(spell, row)) + "\n" for row in rows)])


@pytest.mark.parametrize("columns", ["note=ignored", "status=ignored,note=text"])
def test_case_and_decomposed_accents_do_not_change_a_prediction(swarm, columns):
    clean, model = write_customers(swarm, "a.csv"), swarm.directory / "m.bin"
    job = ["--columns", columns, "--char-ngrams", "--threads", 1]
    hogwild("train", clean, *job, "--model", model)
    expected = hogwild("predict", model, clean, "--scores")
    assert expected.stdout.split()[:4:2] == ["Yes", "No"]

    for spell in str.upper, str.lower, decompose:
        other = write_customers(swarm, "b.csv", spell)
        predicted = hogwild("predict", model, other, "--scores")
        assert set(predicted.stdout.splitlines()) == set(expected.stdout.splitlines())
        assert predicted.stderr == expected.stderr
        assert trained(clean, *job, "--test", other)["result"]["test_accuracy"] == 1


@pytest.mark.parametrize("route", ["one file", "two files", "--init", "--split", "--shard"])
def test_training_merges_the_spellings_and_shows_the_first(swarm, route):
    files = [
        write_customers(swarm, "a.csv", str.lower),
        write_customers(swarm, "b.csv", lambda value: decompose(value.upper())),
    ]
    both, model = swarm.directory / "*.csv", swarm.directory / "m.bin"
    if route in ("--split", "--shard"):
        sources = files if route == "--shard" else [both] * 2
        for node in swarm.start_together(*([route, "--train", source] for source in sources)):
            node.assert_ends()
            model = node.out / "model.bin"
    elif route == "--init":
        hogwild("train", files[0], "--model", swarm.directory / "old.model")
        hogwild("train", files[1], "--init", swarm.directory / "old.model", "--model", model)
    else:
        source = swarm.write("joined.tsv", [file.read_text() for file in files]) if route == "one file" else both
        hogwild("train", source, "--positive", "Yes", "--model", model)

    recipe = read_model(model)["recipe"]
    shown = (recipe["classes"], recipe["columns"][0]["categories"])
    first, second = (["no", "yes"], ["célibataire", "married"]), (["NO", "YES"], [decompose("CÉLIBATAIRE"), "MARRIED"])
    assert shown in ([first, second] if route == "--shard" else [first])
    assert recipe["columns"][0]["has_all_categories"]


def test_shards_may_spell_their_headers_differently(swarm):
    rows = "Rome,1.5,yes\nOslo,2.5,no\n" * 30
    files = [swarm.write("a.csv", "city,size,label\n" + rows), swarm.write("b.csv", "CITY,SIZE,LABEL\n" + rows)]
    nodes = swarm.start_together(*(["--shard", "--train", file, "--columns", "size=categorical"] for file in files))
    for node in nodes:
        node.assert_ends()
    columns = read_model(nodes[0].out / "model.bin")["recipe"]["columns"]
    assert [(column["name"].lower(), len(column["categories"])) for column in columns] == [("city", 2), ("size", 2)]


def test_genotypes_and_listed_classes_stay_apart(swarm):
    table = swarm.write("a.csv", "gene,label\n" + "AA,Red\nAa,red\naa,RED\n" * 30)
    model = swarm.directory / "m.bin"
    hogwild("train", table, "--labels", "Red,red,RED", "--model", model)
    assert hogwild("predict", model, table).stdout.split()[:3] == ["Red", "red", "RED"]


def test_an_unlisted_category_is_hashed_alike_in_any_case(swarm):
    old, model = swarm.directory / "old.model", swarm.directory / "m.bin"
    hogwild("train", swarm.write("a.csv", "city,label\n" + "Rome,1.5\nOslo,2.5\nBern,2\n" * 30), "--model", old)
    hogwild("train", swarm.write("b.csv", "city,label\n" + "Lima,3\n" * 90), "--init", old, "--model", model)
    predicted = hogwild("predict", model, swarm.write("c.csv", "city\nLima\nLIMA\nlima\n"))
    assert list(map(float, predicted.stdout.split())) == pytest.approx([3] * 3, abs=0.1)
    assert predicted.stderr == ""


def test_spellings_of_a_key_are_one_column_unless_a_row_has_both(swarm):
    rows = '{"size": 1.5, "p": 1.5, "P": 2.5, "label": "a"}\n{"Size": 2.5, "p": 2.5, "P": 0.5, "Label": "b"}\n'
    model = swarm.directory / "m.bin"
    hogwild("train", swarm.write("a.jsonl", rows * 30), "--model", model)
    recipe = read_model(model)["recipe"]
    assert ([column["name"] for column in recipe["columns"]], recipe["classes"]) == (["size", "p", "P"], ["a", "b"])
