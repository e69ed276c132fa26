"""The contributions of the terms add up to the scores, and the charts of a report show the same numbers."""

import bisect
import csv
import datetime
import itertools
import json
import math
import random
import struct

import pytest

from support import REPOSITORY, TRAIN, hogwild, trained

LABELS = {
    "amount": lambda score: score,
    "count": lambda score: round(20 * math.exp(score / 3)),
    "two classes": lambda score: "high" if score > 2 else "low",
    "three classes": lambda score: "high" if score > 2 else "middle" if score > 0 else "low",
}


def write_sales(swarm, kind="amount"):
    """Writes a table with each kind of column and with missing values, whose label is one of LABELS."""
    rng = random.Random(1)
    lines = ["id,age,size,shop,sold,note,label\n"]
    for number in range(600):
        age, size, shop, is_good = rng.uniform(20, 60), rng.randrange(1, 6), rng.randrange(3), rng.random() < 0.5
        sold = datetime.datetime(2025, 1, 1) + datetime.timedelta(hours=rng.randrange(2000))
        score = (shop - 1) * (age - 40) / 10 + abs(size - 3) + shop * (sold.weekday() > 4) - is_good + rng.gauss(0, 1)
        fields = ["" if rng.random() < 0.05 else value for value in [age, f"s{shop}", sold]]
        note = f"a {'good' if is_good else 'poor'} item w{number % 50}"
        lines.append(f"{number},{fields[0]},{size},{fields[1]},{fields[2]},{note},{LABELS[kind](score)}\n")
    return swarm.write("sales.csv", lines)


def train(table, *arguments):
    """Trains on a table of write_sales(), and returns the model's path and the `data` of the report."""
    model = table.with_suffix(".model")
    return model, trained(table, "--columns", "id=ignored,note=text", "--model", model, *arguments)["data"]


def explain_rows(model, table):
    output = model.with_name("explained.csv")
    hogwild("predict", model, table, "--contributions", "--scores", "--output", output)
    rows = list(csv.DictReader(output.read_text().splitlines()))
    assert len(rows) == len(table.read_text().splitlines()) - 1
    return rows


def get_parts(row, prefix="contribution_"):
    return {name.removeprefix(prefix): float(value) for name, value in row.items() if name.startswith(prefix)}


def locate(axis, row):
    """Returns the indices of the levels between which `row` lies on `axis`, each with its weight."""
    column, _, part = axis["name"].partition("@")
    value, names = row[column], [level["name"] for level in axis["levels"]]
    if value and part in ("hour", "weekday", "month"):
        value = datetime.datetime.fromisoformat(value).strftime({"hour": "%-H", "weekday": "%A", "month": "%B"}[part])
    if value in names or not value:
        return [(i, 1) for i, name in enumerate(names) if name == value]
    x = datetime.datetime.fromisoformat(value + "+00:00").timestamp() / 86400 if column == "sold" else float(value)
    positions = [level["position"] for level in axis["levels"] if level["name"]]
    if axis["kind"] == "steps":
        return [(bisect.bisect(positions, x, 1) - 1, 1)]
    right = bisect.bisect(positions, x, 1, len(positions) - 1)
    weight = (x - positions[right - 1]) / (positions[right] - positions[right - 1])
    return [(right - 1, 1 - weight), (right, weight)]


def read_chart(chart, row, output=0):
    """Returns the score that a reader finds for `row` in `chart`."""
    scores, (first, *second) = chart["series"][output]["scores"], chart["axes"]
    width, columns = (len(second[0]["levels"]), locate(second[0], row)) if second else (1, [(0, 1)])
    return sum(a * b * scores[i * width + j] for (i, a), (j, b) in itertools.product(locate(first, row), columns))


@pytest.mark.parametrize(
    ("kind", "arguments"),
    [
        ("amount", []),
        ("amount", ["--splines", "--cross", "age:shop,age:size,sold:shop"]),
        ("amount", ["--cross", "size@values,age@4,age@8:shop,sold@weekday:age,sold@4:size@values"]),
        ("count", ["--loss", "poisson", "--columns", "size=categorical", "--cross", "size:shop"]),
        ("two classes", ["--splines"]),
        ("three classes", ["--cross", "age@4:shop"]),
    ],
)
def test_the_charts_show_the_contributions(swarm, kind, arguments):
    table = write_sales(swarm, kind)
    model, data = train(table, "--lambda", 1e-3, *arguments)
    charts = data["charts"]
    outputs = [series["label"] for series in charts[0]["series"]]
    for row, (output, label) in itertools.product(explain_rows(model, table), enumerate(outputs)):
        parts = get_parts(row, f"contribution_{label}_" if len(outputs) > 1 else "contribution_")
        score = float(row[f"score_{label}" if label else "predicted_label"])
        assert sum(parts.values()) == pytest.approx(math.log(score) if kind == "count" else score, abs=1e-5)
        del parts["note"], parts["intercept"]
        drawn = {
            term: sum(read_chart(chart, row, output) for chart in charts if chart["term"] == term) for term in parts
        }
        assert drawn == pytest.approx(parts, abs=1e-5), row
    assert {word["name"].partition(":")[0] for word in data["words"]} == {"note"}


def test_terms_that_share_hash_buckets_keep_their_own_parts(swarm):
    texts = ["red", "green apple", "blue sky above", ""]
    lines = [f"{a},{b},{len(a) - len(b) / 3}\n" for a, b in itertools.product(texts, texts)]
    table, model = swarm.write("texts.csv", ["a,b,label\n", *lines * 10]), swarm.directory / "texts.model"
    hogwild("train", table, "--columns", "a=text,b=text", "--hash", 1, "--loss", "squared", "--model", model)
    rows = explain_rows(model, table)
    scores = {(row["a"], row["b"]): float(row["predicted_label"]) for row in rows}
    base = scores["", ""]
    assert len(set(scores.values())) > 4
    empty = get_parts(rows[-1])
    for row in rows:
        alone = {"a": scores[row["a"], ""] - base, "b": scores["", row["b"]] - base, "intercept": 0}
        assert {term: part - empty[term] for term, part in get_parts(row).items()} == pytest.approx(alone, abs=1e-5)


def test_the_exposure_contributes_its_logarithm(swarm):
    table = write_sales(swarm, "count")
    model, _ = train(table, "--loss", "poisson", "--columns", "size=exposure")
    for row in explain_rows(model, table):
        parts = get_parts(row)
        assert list(parts) == ["age", "shop", "sold", "note", "bound", "exposure", "intercept"]
        assert math.exp(parts["exposure"]) == pytest.approx(float(row["size"]))
        assert math.exp(sum(parts.values())) == pytest.approx(float(row["predicted_label"]), rel=1e-5)


def test_lines_binary_output_and_the_server_give_the_same_parts(swarm):
    model, _ = train(write_sales(swarm, "three classes"))
    row = {"age": "31", "size": "2", "shop": "s1", "sold": "2025-02-01 10:00:00", "note": "a good item"}
    table = swarm.write("new.csv", f"{','.join(row)}\n{','.join(row.values())}\n")
    _, *pairs = hogwild("predict", model, table, "--contributions").stdout.split()
    parts = {(label, term): float(part) for label, term, part in (pair.split(":") for pair in pairs)}
    in_table = get_parts(explain_rows(model, table)[0])
    assert in_table == pytest.approx({"_".join(key): part for key, part in parts.items()})

    binary = swarm.directory / "scores.out"
    hogwild("predict", model, table, "--contributions", "--binary-scores", "--output", binary)
    assert struct.unpack("<21d", binary.read_bytes())[3:] == tuple(parts.values())

    server = swarm.serve(model)
    (answer,) = json.loads(server.text("/v1/predict?contributions&from=json", "POST", json.dumps(row)))["predictions"]
    assert {(label, term): each[label] for term, each in answer["contributions"].items() for label in each} == parts
    lines = server.text("/v1/predict?contributions&from=csv", "POST", table.read_text()).splitlines()
    assert get_parts(next(csv.DictReader(lines))) == in_table
    assert "contributions" not in server.predict([row])["predictions"][0]


def test_a_node_splits_the_score_of_a_text(swarm):
    texts = swarm.write("texts.txt", "yes\ta good one\nno\ta poor one\n" * 50)
    node = swarm.start("node-1", "--train", texts, "--from", "text", "--on-finish", "serve")
    node.await_finished()
    (answer,) = json.loads(node.text("/v1/predict?contributions&from=json", "POST", '["good"]'))["predictions"]
    assert list(answer["contributions"]) == ["text", "intercept"]
    assert sum(answer["contributions"].values()) == pytest.approx(answer["score"])


def test_a_column_may_be_called_intercept(swarm):
    table = swarm.write("lines.csv", ["intercept,label\n", *(f"{i % 9},{i / 7 + i % 3}\n" for i in range(99))])
    model = swarm.directory / "lines.model"
    hogwild("train", table, "--model", model)
    assert list(get_parts(explain_rows(model, table)[0])) == ["intercept", "intercept_"]


def test_numeric_rows_have_no_contributions(swarm):
    model = swarm.directory / "rows.model"
    hogwild("train", TRAIN, "--solver", "sgd", "--epochs", 1, "--model", model)
    assert "a table or on text" in hogwild("predict", model, TRAIN, "--contributions", code=3).stderr
    assert "a table or on text" in swarm.serve(model).text("/v1/predict?contributions", "POST", "1:1\n", status=400)
    model, _ = train(write_sales(swarm))
    rows = swarm.write("rows.svm", "1 1:1\n")
    assert "numeric rows" in hogwild("predict", model, rows, "--recipe", model, "--contributions", code=3).stderr


def test_the_first_chart_of_the_bikes_shows_the_rush_hours():
    report = trained(REPOSITORY / "docs/examples/bikes.csv", "--label", "rentals", "--columns", "hour=categorical")
    first = report["data"]["charts"][0]
    assert [level["name"] for level in first["axes"][0]["levels"]] == [str(hour) for hour in range(24)]
    assert set(sorted(range(24), key=first["series"][0]["scores"].__getitem__)[-3:]) == {8, 17, 18}


def test_a_wide_table_gets_charts_of_the_terms_and_categories_that_matter_most(swarm):
    rng = random.Random(1)
    lines = ["".join(f"x{i}," for i in range(60)) + "copy,city,label\n"]
    for number in range(1000):
        x, city = [rng.gauss(0, 1) for _ in range(60)], number % 50
        label = 5 * x[59] + 20 * (city == 49) + x[58] + rng.gauss(0, 1)
        lines.append(",".join(map(str, [*x, x[59], f"c{city}", label])) + "\n")
    charts = trained(swarm.write("wide.csv", lines))["data"]["charts"]
    terms = [chart["term"] for chart in charts]
    assert (len(terms), set(terms[:2]), terms[2:4]) == (40, {"x59", "copy"}, ["city", "x58"])
    (cities,) = charts[2]["axes"]
    assert (len(cities["levels"]), cities["omitted"]) == (16, 34)
    assert "c49" in [level["name"] for level in cities["levels"]]
