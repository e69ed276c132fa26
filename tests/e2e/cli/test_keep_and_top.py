"""`predict --keep` copies columns unchanged, and `--top` ranks the classes, also over HTTP."""

import csv
import gzip
import io
import json

import pytest

from support import hogwild

IDS = ["007", "18446744073709551615", "9007199254740993", "NA", "", "1.50", " a ", ' "b", c ', "two\nlines", "-x1"]
# For each colour, the counts of the classes a, b and c.
COUNTS = {"red": [60, 30, 10], "blue": [30, 10, 60]}


def train(swarm, name, rows, *options):
    path = swarm.directory / f"{name}.model"
    hogwild("train", swarm.write(name, rows), "--model", path, "--threads", 1, "--lambda", 1e-6, *options)
    return path


@pytest.fixture
def model(swarm):
    rows = [f"{colour},{label}\n" * count for colour in COUNTS for label, count in zip("abc", COUNTS[colour])]
    return train(swarm, "train.csv", ["colour,label\n", *rows])


def parse_csv(text):
    return list(csv.reader(io.StringIO(text)))


def predict_text(model, text, *options):
    return hogwild("predict", model, "-", *options, input=text).stdout


@pytest.mark.parametrize("quoting", [csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
def test_kept_values_are_unchanged_and_features_are_still_trimmed(model, quoting):
    text = io.StringIO()
    csv.writer(text, quoting=quoting).writerows([["colour", "other", "id"], *([" blue", "x", id_] for id_ in IDS)])
    output = parse_csv(predict_text(model, text.getvalue(), "--keep", "id,colour"))
    assert output == [["id", "colour", "predicted_label"], *([id_, " blue", "c"] for id_ in IDS)]


def test_kept_values_of_parquet_are_unchanged(swarm, model):
    pa, pq = pytest.importorskip("pyarrow"), pytest.importorskip("pyarrow.parquet")
    count, path = len(IDS), swarm.directory / "new.parquet"
    numbers = {"signed": [1 - 2**63] * count, "unsigned": pa.array([2**64 - 1] * count, pa.uint64())}
    pq.write_table(pa.table({"id": IDS, "colour": ["red"] * count, **numbers}), path)
    output = parse_csv(hogwild("predict", model, path, "--keep", "id,signed,unsigned").stdout)
    assert output[1:] == [[id_, str(1 - 2**63), str(2**64 - 1), "a"] for id_ in IDS]


def test_ids_stay_with_their_rows_across_chunks_and_files(swarm, model):
    rows = [(f"{i:06}", "red" if i % 7 else "blue") for i in range(30_000)]
    swarm.write("new-1.csv", ["id,colour,note\n", *(f"{id_},{colour},{'x' * 100}\n" for id_, colour in rows)])
    swarm.write("new-2.csv", "colour,id\nblue,last\n")
    output = swarm.directory / "scores.csv.gz"
    command = ["predict", model, swarm.directory / "new-*", "--keep", "id", "--threads", 3, "--output", output]
    hogwild(*command)
    expected = [[id_, "a" if colour == "red" else "c"] for id_, colour in [*rows, ("last", "blue")]]
    assert parse_csv(gzip.decompress(output.read_bytes()).decode())[1:] == expected

    output.unlink()
    swarm.write("new-3.csv", "colour,ids\nblue,1\n")
    assert 'no column "id", which is listed in --keep; the columns are ids, colour' in hogwild(*command, code=3).stderr
    assert not output.exists()


@pytest.mark.parametrize("top", [1, 2, 99])
def test_top_gives_the_likeliest_classes_in_tables_lines_and_responses(swarm, model, top):
    text = "colour\nblue\n"
    labels, probabilities = ["c", "a", "b"][:top], pytest.approx([0.6, 0.3, 0.1][:top], abs=0.01)

    table = predict_text(model, text, "--keep", "colour", "--top", top)
    header, row = parse_csv(table)
    assert header[1:] == [name + rank for rank in ["", "_2", "_3"][:top] for name in ["predicted_label", "probability"]]
    assert (row[1::2], list(map(float, row[2::2]))) == (labels, probabilities)

    line = predict_text(model, text, "--top", top).replace(":", " ").split()
    assert (line[0], line[1::2], list(map(float, line[2::2]))) == ("c", labels, probabilities)

    server = swarm.serve(model)
    assert server.text(f"/v1/predict?top={top}", "POST", text) == table
    (everything,) = server.predict({"colour": "blue"})["predictions"]
    (answer,) = json.loads(server.text(f"/v1/predict?top={top}", "POST", '{"colour": "blue"}'))["predictions"]
    for key in "scores", "probabilities":
        assert list(answer[key].items()) == [(label, everything[key][label]) for label in labels]


def test_top_starts_with_the_class_that_the_threshold_chooses(swarm):
    model = train(swarm, "t.csv", "colour,label\n" + ("red,no\n" * 3 + "red,yes\nblue,no\nblue,yes\n") * 30)
    for threshold, label, probability in (0.5, "no", 0.75), (0.1, "yes", 0.25):
        _, row = parse_csv(predict_text(model, "colour\nred\n", "--keep=colour", "--top=1", "--threshold", threshold))
        assert (row[1], float(row[2])) == (label, pytest.approx(probability, abs=0.01))


def test_top_ranks_sets_of_labels_and_keeps_the_order_of_ties(swarm):
    model = train(swarm, "t.svm", ("2,3,4 1:1\n" * 3 + "1,4 1:1\n1 2:1\n") * 30)
    predicted, *pairs = predict_text(model, "1:1\n", "--probabilities").split()
    assert pairs[1][2:] == pairs[2][2:]
    assert predict_text(model, "1:1\n", "--top", 2).split() == [predicted, pairs[3], pairs[1]]


def test_a_node_answers_with_the_top_classes(swarm):
    node = swarm.start_finished()
    expected = predict_text(node.out / "model.bin", "1:1\n", "--top", 1)
    assert expected.count(":") == 1
    assert node.text("/v1/predict?top=1", "POST", "1:1\n") == expected
    for invalid in "0", "-1", "x", "":
        assert "top" in node.text(f"/v1/predict?top={invalid}", "POST", "1:1\n", status=400)


@pytest.mark.parametrize("loss", ["hinge", "squared"])
def test_top_needs_probabilities_and_keep_needs_a_table(swarm, loss):
    model = train(swarm, "t.svm", "1 1:1\n-1 2:1\n" * 20, "--loss", loss)
    assert "cannot predict probabilities" in hogwild("predict", model, "-", "--top", 1, code=3).stderr
    assert "cannot predict probabilities" in swarm.serve(model).text("/v1/predict?top=1", "POST", "1:1\n", status=400)
    assert "not trained on a table" in hogwild("predict", model, "-", "--keep", "id", code=3).stderr


@pytest.mark.parametrize("options", ["--top 0", "--top 1 --scores", "--keep id --binary-scores"])
def test_invalid_options_are_usage_errors(options):
    assert options.split()[0] in hogwild("predict", "m.model", "-", *options.split(), code=2).stderr
