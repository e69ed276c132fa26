"""An answer of the server shows the words behind it and names its model, and /metrics counts the answers."""

import collections
import json
import re

import pytest

from support import ENDLESS, REPOSITORY, SIGHUP, hogwild
from support.model_file import make_model_file

PENGUINS = REPOSITORY / "docs/examples/penguins.csv"


def post(server, query, body, status=200):
    return server.text(f"/v1/predict?{query}", "POST", body.encode(), status=status)


def read_series(server, name):
    """Returns the samples of a metric that has one label, by the value of that label."""
    samples = re.findall(rf'^{name}{{\w+="(.*)"}} (\S+)$', server.text("/metrics"), re.MULTILINE)
    return {label: int(value) for label, value in samples}


def count_classes(server):
    return read_series(server, "hogwild_predicted_classes_total")


def train(swarm, *arguments):
    model = swarm.directory / "my.model"
    hogwild("train", *arguments, "--lambda=0.001", "--threads=1", "--model", model)
    return model


def test_the_spans_of_a_word_count_the_characters_of_the_text_as_it_was_sent(swarm):
    lines = ["good\tgrosse café file 好吃 :) well-made\n", "bad\tpoor thing\n"] * 30
    server = swarm.serve(train(swarm, swarm.write("t.txt", lines), "--from=text", "--ngrams=2", "--char-ngrams"))
    text = " \u00a0😀 GROẞE, Cafe\u0301 ﬁle\n很好吃 :) well-made Große"

    (prediction,) = json.loads(post(server, "words=50&contributions", json.dumps([text])))["predictions"]
    (explained,) = prediction["words"]
    marked = {each["word"]: [text[start:end] for start, end in each["spans"]] for each in explained["parts"]}
    assert (explained["label"], explained["column"]) == ("good", "text")
    assert marked == {
        "grosse": ["GROẞE", "Große"],
        "café": ["Cafe\u0301"],
        "file": ["ﬁle"],
        "grosse café": ["GROẞE, Cafe\u0301"],
        "café file": ["Cafe\u0301 ﬁle"],
        "好吃": ["好吃"],
        "好": ["好"],
        "吃": ["吃"],
        ":)": [":)"],
        "好吃 well": ["好吃 :) well"],
        "well": ["well"],
        "made": ["made"],
        "well made": ["well-made"],
    }
    total = sum(each["part"] for each in explained["parts"]) + explained["rest"]
    assert total == pytest.approx(abs(prediction["contributions"]["text"]))

    assert re.fullmatch(r"bad \S+\t(poor|thing):\S+ \(rest\):\S+\n", post(server, "words=1", "poor thing\n"))
    assert "from 1 to 1000" in post(server, "words=0", "poor\n", status=400)


def test_every_format_names_the_model_that_has_answered(swarm):
    model = swarm.write("my.model", make_model_file([1]))
    server = swarm.serve(model)

    def ask():
        digest = server.json("/v1/model")["digest"]
        assert server.predict([{"1": 1}])["digest"] == digest
        assert server.request("/v1/predict", "POST", body=b"0 1:1\n")[1]["Hogwild-Model-Digest"] == digest
        return digest

    first = ask()
    swarm.write("my.model", make_model_file([2]))
    server.signal(SIGHUP)
    server.await_log("model_reloaded")
    assert ask() != first
    assert sum(count_classes(server).values()) == 4, "the counts continue, because the classes are the same"
    assert "reads no text" in post(server, "words=1", "0 1:1\n", status=400)


def test_a_finished_node_names_the_digest_of_its_file(swarm):
    node = swarm.start("node-1", "--train", PENGUINS, "--label", "species", *ENDLESS, "--on-finish", "serve")
    node.await_training()
    assert count_classes(node) == {"0": 0, "1": 0, "2": 0}
    assert re.fullmatch("[0-9a-f]{16}", node.predict([{"sex": "male"}])["digest"])

    node.stop_run()
    node.await_finished()
    assert node.predict([{"sex": "male"}])["digest"] == swarm.serve(node.out / "model.bin").json("/v1/model")["digest"]
    assert sum(count_classes(node).values()) == 2


@pytest.mark.parametrize(
    "options", [["--label=species"], ["--label=sex", "--positive=male"], ["--label=sex", "--positive=female"]]
)
def test_the_metrics_count_the_answers_without_the_names_of_the_classes(swarm, options):
    server = swarm.serve(train(swarm, PENGUINS, *options))
    rows = [
        {"body_mass_g": 2500 + 100 * i, "bill_depth_mm": 14 + i % 8, "bill_length_mm": 35 + i % 17} for i in range(41)
    ]
    predictions = server.predict(rows)["predictions"]
    server.predict([*rows, {"body_mass_g": "heavy"}], status=400)

    classes, labels = server.json("/v1/model")["classes"], collections.Counter(each["label"] for each in predictions)
    assert count_classes(server) == {str(position): labels[name] for position, name in enumerate(classes)}
    buckets = read_series(server, "hogwild_prediction_score_bucket")
    assert buckets == {bound: sum(each["score"] <= float(bound) for each in predictions) for bound in buckets}
    assert len(set(buckets.values())) > 3
    assert not any(name in server.text("/metrics") for name in classes)

    post(server, "", PENGUINS.read_text())
    assert sum(count_classes(server).values()) == len(rows) + len(PENGUINS.read_text().splitlines()) - 1


def test_many_classes_share_a_hundred_series_and_another_task_starts_new_counts(swarm):
    lines = [f"c{i:03}\tword{i}\n" for i in range(130)] * 3
    server = swarm.serve(train(swarm, swarm.write("t.txt", lines), "--from=text"))
    server.predict(["word7", "word107", "word99"])
    assert count_classes(server) == dict.fromkeys(map(str, range(100)), 0) | {"7": 2, "99": 1}

    train(swarm, PENGUINS, "--label=body_mass_g", "--loss=squared")
    server.signal(SIGHUP)
    server.await_log("model_reloaded")
    server.predict([{"sex": "female"}])
    buckets = read_series(server, "hogwild_prediction_score_bucket")
    assert (count_classes(server), buckets["2000"], buckets["5000"], buckets["+Inf"]) == ({}, 0, 1, 1)


def test_the_metrics_count_each_label_of_a_row_and_the_rows_without_one(swarm):
    server = swarm.serve(
        train(swarm, swarm.write("t.svm", ["1,2 1:1\n", "2 2:1\n", "3 3:1\n", "1 4:1\n", "3 5:1\n"] * 20))
    )
    labels = [each["label"] for each in server.predict([{"1": 1}, {"2": 1}, {"9": 1}])["predictions"]]
    assert labels == [[1, 2], [2], []]
    assert count_classes(server) == {"0": 1, "1": 2, "2": 0, "none": 1}
