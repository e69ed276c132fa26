"""JSON Lines whose rows have few of many keys: rows cost only the keys that they have, and explanations stay right."""

import csv
import io
import json
import random
import re

import pytest

from support import hogwild, needs_tool, shell, trained
from support.model_file import read_model

COLOURS = {"red": 1.0, "green": 0.0, "blue": -2.0}
KEYS = [f"{kind}{i}" for kind in ("count", "colour") for i in range(20)]
JOB = ["--loss", "squared", "--threads", 1]


def make_rows(count, seed=1):
    """Returns rows with an age, one of 20 counts and one of 20 colours, each of which adds to the label."""
    rng = random.Random(seed)
    rows = []
    for _ in range(count):
        age, number, colour = rng.randrange(60), rng.randrange(1, 5), rng.choice(list(COLOURS))
        i, j = rng.randrange(20), rng.randrange(20)
        label = age / 20 + number * (i % 3) + COLOURS[colour] + j % 4 + rng.gauss(0, 0.1)
        rows.append({"age": age, f"count{i}": number, f"colour{j}": colour, "label": round(label, 3)})
    return rows


def write_lines(swarm, name, rows):
    return swarm.write(name, [json.dumps(row) + "\n" for row in rows])


def write_csv(swarm, name, rows):
    text = io.StringIO()
    writer = csv.DictWriter(text, ["age", *KEYS, "label"])
    writer.writeheader()
    writer.writerows(rows)
    return swarm.write(name, text.getvalue())


def predict(model, source):
    return [float(line) for line in hogwild("predict", model, source).stdout.split()]


@pytest.fixture
def model(swarm):
    path = swarm.directory / "model"
    table = write_lines(swarm, "train.jsonl", make_rows(3000))
    hogwild("train", table, *JOB, "--model", path, "--weights-csv", swarm.directory / "weights.csv")
    assert sum(column.get("is_sparse", False) for column in read_model(path)["recipe"]["columns"]) == len(KEYS)
    return path


@pytest.mark.parametrize("values", [[1, 2, 3], ["red", "green"], ["one two three four", "five six seven eight"]])
def test_the_nonzeros_follow_the_keys_of_a_row(swarm, values):
    rng = random.Random(1)
    rows = [
        {"label": i % 2} | {f"e{key}": rng.choice(values) for key in rng.sample(range(500), 3)} for i in range(3000)
    ]
    info = hogwild("data", "info", write_lines(swarm, "rows.jsonl", rows)).stdout
    assert 3 * len(rows) <= int(re.search(r"^nonzeros +(\d+)", info, re.MULTILINE)[1]) <= 12 * len(rows)


def test_json_and_csv_give_the_same_accurate_predictions(swarm, model):
    rows = make_rows(300, seed=2)
    for i, row in enumerate(rows[:2]):
        write_lines(swarm, f"few-{i}.jsonl", [row])
    assert "missing" not in hogwild("predict", model, swarm.directory / "few-*.jsonl").stderr

    scores = predict(model, write_lines(swarm, "new.jsonl", rows))
    assert scores == pytest.approx([row["label"] for row in rows], abs=0.5)
    assert scores == predict(model, write_csv(swarm, "new.csv", rows))
    assert scores == [row["label"] for row in swarm.serve(model).predict(rows)["predictions"]]

    hogwild("train", write_csv(swarm, "train.csv", make_rows(3000)), *JOB, "--model", swarm.directory / "csv.model")
    assert predict(swarm.directory / "csv.model", swarm.directory / "new.jsonl") == pytest.approx(scores, abs=0.02)


def test_unlabeled_and_weightless_rows_texts_and_errors_keep_their_places(swarm):
    rows = make_rows(2500)
    for i, row in enumerate(rows):
        row |= {"share": i % 3, "label": None if i % 7 == 0 else row["label"]}
        if i % 11 == 0:
            row["note"] = f"the item{i % 50} was fine all day"
    columns = ["age", *KEYS, "share", "note", "label"]
    rows[0] = dict.fromkeys(columns) | rows[0]  # This gives both formats the same order of columns.
    padded = [dict.fromkeys(columns) | row for row in rows]

    def convert(name, records):
        job = ["--loss", "squared", "--columns", "share=weight,note=text", "--cross", "age:colour3"]
        hogwild("train", write_lines(swarm, name, records), *job, "--threads", 1, "--model", swarm.directory / "model")
        return read_model(swarm.directory / "model")

    sparse, dense = convert("sparse.jsonl", rows), convert("dense.jsonl", padded)
    assert sparse["features"] == dense["features"]
    assert sparse["recipe"]["document_frequencies"] == dense["recipe"]["document_frequencies"]
    assert sparse["weights"] == pytest.approx(dense["weights"], abs=1e-3)

    wrong = write_lines(swarm, "wrong.jsonl", [*rows[:1500], {"count3": "many", "label": 1, "share": 1}])
    assert "wrong.jsonl:1501" in hogwild("train", wrong, "--init", swarm.directory / "model", code=3).stderr


def test_contributions_add_up_and_an_unseen_category_counts_as_the_average(swarm, model):
    rows = make_rows(3000)
    unseen = [row | {"colour0": "pink"} for row in rows[:50]]
    output = swarm.directory / "out.csv"

    def explain(records):
        hogwild("predict", model, write_csv(swarm, "new.csv", records), "--contributions", "--output", output)
        lines = list(csv.DictReader(output.read_text().splitlines()))
        parts = [{key: float(value) for key, value in line.items() if key.startswith("contrib")} for line in lines]
        scores = predict(model, swarm.directory / "new.csv")
        assert [sum(part.values()) for part in parts] == pytest.approx(scores, abs=1e-5)
        return parts

    parts = explain(rows)
    for name in "contribution_count1", "contribution_colour0":
        assert sum(part[name] for part in parts) / len(parts) == pytest.approx(0, abs=1e-4)
    assert [part["contribution_colour0"] for part in explain(unseen)] == pytest.approx([0] * 50, abs=1e-6)

    # The test rows of a training run get the same average.
    new = write_lines(swarm, "unseen.jsonl", unseen)
    errors = [(score - row["label"]) ** 2 for score, row in zip(predict(model, new), unseen)]
    result = trained(swarm.directory / "train.jsonl", *JOB, "--test", new)["result"]
    assert result["test_loss"] == pytest.approx(sum(errors) / len(errors) / 2, rel=1e-3)


def test_the_weight_table_gives_the_scores_by_the_usual_rules(swarm, model):
    rows = [*make_rows(20, seed=2), {"age": 1}, {"age": 1, "colour0": "pink"}]
    hogwild("export", model, swarm.directory / "exported.csv")

    def compute_score(lines, row):
        def weigh(name):
            return float(lines[name]["weight"]) if name in lines else 0.0

        score = weigh("")
        for key in "age", *KEYS:
            value = row.get(key, "")
            if isinstance(value, int):
                score += weigh(key) * (value - float(lines[key]["mean"])) / float(lines[key]["deviation"])
            else:
                score += weigh(f"{key}@unseen" if value == "pink" else f"{key}={value}")
        return score

    expected = predict(model, write_lines(swarm, "new.jsonl", rows))
    for name in "weights.csv", "exported.csv":
        lines = {line["name"]: line for line in csv.DictReader((swarm.directory / name).read_text().splitlines())}
        assert [compute_score(lines, row) for row in rows] == pytest.approx(expected, abs=1e-3)


@pytest.mark.parametrize("route", ["--init", "--split", "--shard"])
def test_updates_and_clusters_learn_sparse_columns(swarm, route):
    files = [write_lines(swarm, f"part-{seed}.jsonl", make_rows(1500, seed)) for seed in (1, 2)]
    model = swarm.directory / "model"
    if route == "--init":
        hogwild("train", files[0], *JOB, "--model", swarm.directory / "old.model")
        hogwild("train", files[1], "--init", swarm.directory / "old.model", "--model", model)
    else:
        sources = files if route == "--shard" else [swarm.directory / "part-*.jsonl"] * 2
        for node in swarm.start_together(*([route, "--train", source, "--loss", "squared"] for source in sources)):
            node.assert_ends()
            model = node.out / "model.bin"

    rows = make_rows(200, seed=3)
    assert sum(column.get("is_sparse", False) for column in read_model(model)["recipe"]["columns"]) == len(KEYS)
    assert predict(model, write_lines(swarm, "new.jsonl", rows)) == pytest.approx([r["label"] for r in rows], abs=0.5)


@needs_tool("liblinear-predict")
def test_the_liblinear_export_predicts_unseen_categories_alike(swarm, monkeypatch):
    monkeypatch.chdir(swarm.directory)
    rows = [row | {"label": int(row["label"] > 5)} for row in make_rows(3000)]
    hogwild("train", write_lines(swarm, "train.jsonl", rows), "--threads", 1, "--model", "m")
    hogwild("export", "m", "m.liblinear")

    new = write_lines(
        swarm, "new.jsonl", [row | {f"colour{i % 40 // 2}": "pink"} if i % 2 else row for i, row in enumerate(rows)]
    )
    hogwild("data", "convert", new, "new.svm", "--recipe", "m")
    labels = shell("liblinear-predict -q new.svm m.liblinear /dev/stdout").split()
    assert sum(a != b for a, b in zip(labels, hogwild("predict", "m", new).stdout.split(), strict=True)) == 0
