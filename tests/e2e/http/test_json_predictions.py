"""POST /v1/predict with JSON: a row gives the same prediction as in the format that the model was trained on."""

import csv
import io
import json
import random
import re

import pytest

from support import REPOSITORY, hogwild

PENGUINS = REPOSITORY / "docs/examples/penguins.csv"
AWKWARD = ["plain", "a, b", 'say "hi"', "two\nlines", "semi;colon", "tab\there", "é€😀", "back\\slash", "city"]


def to_csv(rows, columns, **dialect):
    text = io.StringIO()
    writer = csv.DictWriter(text, columns, extrasaction="ignore", **dialect)
    writer.writeheader()
    writer.writerows(rows)
    return text.getvalue()


def make_customers(count):
    rng = random.Random(1)
    for _ in range(count):
        row = {
            "city": rng.choice([*AWKWARD, None]),
            "amount": rng.choice([rng.gauss(0, 1), rng.gauss(0, 1), 1e-7, 2, None]),
            "member": rng.choice([True, False]),
            "plan": rng.choice([True, False, "trial"]),
            "code": rng.choice([1.0, 2.5, 3]),
            "since": f"202{rng.randrange(5)}-0{rng.randrange(1, 9)}-15",
            "note": rng.choice(AWKWARD) + " " + rng.choice(["good", "bad"]),
        }
        score = (row["amount"] or 0) + row["member"] + (row["plan"] is True) - row["code"] / 2 + rng.gauss(0, 1)
        yield row | {"label": "yes" if score + len(row["city"] or "") / 9 > 0 else "no"}


@pytest.fixture
def model(swarm):
    return swarm.directory / "model"


def serve_trained(swarm, model, *arguments):
    hogwild("train", *arguments, "--model", model, "--threads", 1)
    return swarm.serve(model)


def serve_customers(swarm, model):
    rows = list(make_customers(400))
    table = swarm.write("train.csv", to_csv(rows, list(rows[0])))
    return serve_trained(swarm, model, table, "--label", "label", "--columns", "code=categorical,note=text")


def predict_file(swarm, model, name, text, *options):
    """Returns the fields of each line that `hogwild predict` prints for `text`."""
    output = hogwild("predict", swarm.write(name, text), "--model", model, *options).stdout
    return [line.split(" ") for line in output.splitlines()]


def assert_scores(answer, lines):
    """Checks that `answer` has exactly the labels and scores in the `lines` of a model with two classes."""
    assert [(str(row["label"]), row["score"]) for row in answer["predictions"]] == [
        (label, float(score)) for label, score in lines
    ]


def test_every_kind_of_value_gives_the_score_of_the_same_row_in_csv(swarm, model):
    server = serve_customers(swarm, model)
    rows = list(make_customers(200))
    expected = predict_file(swarm, model, "new.csv", to_csv(rows, list(rows[0])), "--scores")
    answer = server.predict(rows)
    assert_scores(answer, expected)
    assert "warnings" not in answer
    assert_scores(server.predict(rows[0]), expected[:1])
    assert_scores(server.predict("\n".join(map(json.dumps, rows))), expected)
    without_nulls = [{key: value for key, value in reversed(row.items()) if value is not None} for row in rows]
    assert_scores(server.predict(without_nulls), expected)
    as_strings = [{key: str(value) for key, value in row.items()} for row in without_nulls]
    assert_scores(server.predict(as_strings), expected)
    # JavaScript writes 1.0 as 1, and pandas writes 3 as 3.0 in a column with other numbers.
    respelled = [row | {"code": {1.0: 1, 2.5: 2.5, 3: 3.0}[row["code"]]} for row in rows]
    assert_scores(server.predict(respelled), expected)


def test_json_numbers_suit_a_model_from_a_table_with_decimal_commas(swarm, model):
    rows = [{"x": f"{i / 8}".replace(".", ","), "y": i} for i in range(100)]
    table = swarm.write("t.csv", to_csv(rows, ["x", "y"], delimiter=";"))
    server = serve_trained(swarm, model, table, "--label", "y", "--loss", "squared")
    ((expected,),) = predict_file(swarm, model, "new.csv", "x;y\n2,125;\n")
    prediction = {"label": float(expected), "score": float(expected), "probabilities": None}
    assert server.predict([{"x": 2.125}, {"x": "2,125"}]) == {
        "predictions": [prediction] * 2,
        "digest": server.json("/v1/model")["digest"],
    }
    assert float(expected) == pytest.approx(17, abs=1)


def test_an_expected_count_is_the_exposure_times_the_rate(swarm, model):
    table = swarm.write("t.csv", "city,years,label\n" + "a,2,6\nb,0.5,4\na,0,0\n" * 20)
    server = serve_trained(swarm, model, table, "--loss", "poisson", "--columns", "years=exposure")
    answer = server.predict([{"city": "a", "years": 10}, {"city": "b", "years": 1}, {"city": "b", "years": 0}])
    assert [row["label"] for row in answer["predictions"]] == pytest.approx([30, 8, 0], rel=1e-3)


def test_doubtful_rows_get_warnings_and_invalid_rows_get_errors(swarm, model):
    server = serve_customers(swarm, model)
    row = next(make_customers(1)) | {"note": "good\nb\nc"}
    misspelled = {key.replace("amount", "amuont"): value for key, value in row.items()}
    unknown, absent = server.predict([misspelled | {"extra": [1], "meta": {"a": 1}}])["warnings"]
    assert re.search("were ignored: .amuont., .extra.$", unknown)
    assert re.search("count as missing: .amount.$", absent)
    (novel,) = server.predict([row, row, row | {"city": "Atlantis"}])["warnings"]
    assert re.search("did not occur in training, such as .Atlantis. in row 3", novel)
    for body, message in [
        ([row, row | {"amount": "much"}], 'row 2: found .much. in the numeric column "amount"'),
        ([row | {"amount": [1]}], "row 1: found a list in the numeric column .amount."),
        ('[{"amount": 1e999}]', "row 1: found .1e999."),
        ([row, [1, 2]], "row 2: expected an object"),
        ({"instances": [row]}, "does not use any of these keys: .instances."),
        ([], "no rows"),
        ("", "not valid JSON"),
        ('[{"amount": Infinity}]', "row 1: found .Infinity."),
        ('[{"amount": 1}]\n[{"amount": 2}]\n', "one array"),
        ("[" * 1000, "not valid JSON"),
    ]:
        assert re.search(message, server.predict(body, status=400)["detail"])
    assert "application/json" in server.text("/v1/predict?from=csv", "POST", json.dumps([row]), status=400)


def test_many_classes_have_scores_and_probabilities_by_name_on_servers_and_nodes(swarm, model):
    options = ["--label", "species", "--loss", "logistic"]
    node = swarm.start_finished(*options, data=["--train", PENGUINS])
    model.write_bytes((node.out / "model.bin").read_bytes())
    server = swarm.serve(model)
    rows = list(csv.DictReader(io.StringIO(PENGUINS.read_text())))
    answer = server.predict(rows)
    assert node.predict(rows) == answer
    for key in ["scores", "probabilities"]:
        expected = [
            (label, {name: float(value) for name, value in (pair.split(":") for pair in pairs)})
            for label, *pairs in predict_file(swarm, model, "new.csv", PENGUINS.read_text(), f"--{key}")
        ]
        assert [(row["label"], row[key]) for row in answer["predictions"]] == expected
    assert all(row["score"] == row["scores"][row["label"]] for row in answer["predictions"])
    for summary in [node.json("/v1/model"), server.json("/v1/model")]:
        assert summary["classes"] == ["Adelie", "Chinstrap", "Gentoo"]
        assert (summary["input_format"], summary["has_probabilities"]) == ("csv", True)
        assert [column["name"] for column in summary["columns"]] == list(rows[0])[1:]
        assert [column["kind"] for column in summary["columns"][:2]] == ["categorical", "numeric"]


def test_a_text_model_takes_objects_strings_and_plain_text(swarm, model):
    lines = [f"{label}\ta {word} day {i}\n" for i in range(50) for label, word in [("up", "good"), ("down", "bad")]]
    server = serve_trained(swarm, model, swarm.write("t.txt", lines), "--from", "text", "--ngrams", 2)
    expected = predict_file(swarm, model, "new.txt", "a good day\n\nbad day\n", "--from", "text", "--scores")
    texts = ["a\tgood\r\nday", "", "bad\nday"]
    assert_scores(server.predict(texts), expected)
    assert_scores(server.predict([{"text": text} for text in texts]), expected)
    assert re.search("with the keys .text.", server.predict([{"review": "good"}], status=400)["detail"])
    plain = server.request("/v1/predict", "POST", {"Content-Type": "text/plain"}, "a good day")[2]
    assert plain.split() == expected[0]


def test_an_svmlight_model_takes_feature_ids_or_arrays(swarm, model):
    server = serve_trained(swarm, model, swarm.write("t.svm", "1 1:1 2:1\n-1 2:1 3:2\n" * 20), "--loss", "hinge")
    expected = predict_file(swarm, model, "new.svm", "1 1:0.1 3:1\n1\n", "--scores")
    answer = server.predict([{"3": True, "1": 0.1, "2": None, "77": 5}, {}])
    assert_scores(answer, expected)
    assert (answer["predictions"][0]["label"], answer["predictions"][0]["probabilities"]) == (-1, None)
    assert server.predict([[0.1, 0, 1], [0, None, False]]) == answer
    assert "no weights for the extra columns" in server.predict([[1, 2, 3, 4]])["warnings"][0]
    assert server.json("/v1/model")["positive_class"] == "1"
    for body, message in [
        ([[1, 2]], "array of 2 columns, but the model expects sparse rows with ids up to 3"),
        ([{"1": 1}, {"0": 1}], "^row 2: "),
        ([{"1": "1 2:5"}], "feature 1: expected a number"),
        ([{"age": 1}], "feature ids as keys"),
    ]:
        assert re.search(message, server.predict(body, status=400)["detail"])


def test_a_multilabel_model_gives_a_list_of_labels(swarm, model):
    server = serve_trained(swarm, model, swarm.write("t.svm", "1,2 1:1\n3 2:1\n2 3:1\n" * 30))
    assert [row["label"] for row in server.predict([{"1": 1}, {"2": 1}])["predictions"]] == [[1, 2], [3]]


def test_a_text_model_never_scores_the_wrapping_of_a_request(swarm, model):
    lines = "good\tочень хорошо\nbad\tсовсем плохо\nbad\tужасно плохо\n" * 30
    server = serve_trained(swarm, model, swarm.write("t.txt", lines), "--from", "text")
    rows = "\n".join(json.dumps({"text": text}) for text in ["очень хорошо", "плохо"])
    for content_type in ["application/x-ndjson", "application/jsonl", "application/jsonlines"]:
        answer = json.loads(server.request("/v1/predict", "POST", {"Content-Type": content_type}, rows)[2])
        assert [row["label"] for row in answer["predictions"]] == ["good", "bad"]

    as_form = {"Content-Type": "application/x-www-form-urlencoded"}
    for body in ["text=%D0%BF%D0%BB%D0%BE%D1%85%D0%BE", '["a", "b",]', '{"message": "a"}']:
        status, _, text = server.request("/v1/predict", "POST", as_form, body)
        assert status == 400
        assert "?from=text" in text
    assert server.request("/v1/predict", "POST", as_form, "очень хорошо".encode())[2].startswith("good ")
