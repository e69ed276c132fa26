"""Conversion, training and prediction on CSV and plain text, with the recipe that is stored in the model."""

import csv
import gzip
import io
import json
import random
import re

import pytest

from support import hogwild, trained
from support.model_file import read_model

BOTH_CLASSES = r"\A.*[,;]predicted_\w+\n.*[,;]positive\n.*[,;]negative\n\Z"
WORDS = {
    "ham": ["meeting", "lunch", "report", "see you", "thanks for it"],
    "spam": ["pills", "winner", "click here", "free", "offer now"],
}


def generate_mails(count, seed):
    """Returns `count` pairs of a label, ham or spam, and a text."""
    rng = random.Random(seed)
    mails = []
    for _ in range(count):
        label = rng.choice(["ham", "spam"])
        words = [rng.choice(WORDS[label]) for _ in range(3)] + [f"word{rng.randrange(50)}" for _ in range(4)]
        mails.append((label, " ".join(rng.sample(words, len(words)))))
    return mails


def test_a_model_trained_on_converted_text_predicts_plain_text(swarm):
    train, test = (
        swarm.write(name, [f"{label}\t{text}\n" for label, text in generate_mails(count, seed)])
        for name, count, seed in [("train.txt", 1000, 1), ("test.txt", 300, 2)]
    )
    recipe, rows, test_rows, report = (
        swarm.directory / name for name in ["recipe", "train.hwd", "test.svm.gz", "report.json"]
    )
    hogwild("data", "convert", "--from", "text", "--hash", 16, "--model", recipe, train, rows)
    hogwild("data", "convert", "--recipe", recipe, test, test_rows)
    for model in [swarm.directory / "m", swarm.directory / "m.bin"]:
        result = trained(
            rows,
            "--test",
            test_rows,
            "--recipe",
            recipe,
            "--seed",
            1,
            "--threads",
            1,
            "--model",
            model,
        )["result"]
        hogwild("predict", "--model", model, "--from", "text", "--data", test, "--report", report)
        assert json.loads(report.read_text())["metrics"] == result["metrics"]
        assert result["test_accuracy"] > 0.97

    # The input is compressed and has no labels. The empty line gets a prediction too.
    compressed = swarm.write(
        "new.txt.gz", gzip.compress(b"Free pills, winner: CLICK HERE\nthe report of the meeting\n\n")
    )
    completed = hogwild("predict", "--model", model, "--from", "text", "--data", compressed, "--probabilities")
    assert re.search(r"^spam spam:\S+ ham:\S+\nham spam:\S+ ham:\S+\n\w+ spam:\S+ ham:\S+\n$", completed.stdout)
    assert completed.stderr == '1 of 3 texts have no known word, such as "" in line 3\n'
    spam, ham = ([float(p) for p in re.findall(rf"{name}:(\S+)", completed.stdout)] for name in ["spam", "ham"])
    assert min(spam[0], ham[1]) >= 0.6
    assert max(ham[0], spam[1]) < 0.4

    # A node that joins without a recipe receives the run's recipe. A node with a different recipe stays out.
    data = ["--train", rows, "--epochs", 3, "--on-finish", "serve"]
    for node in swarm.start_together([*data, "--recipe", recipe], data):
        node.await_finished()
        assert read_model(node.out / "model.bin")["recipe"] == read_model(recipe)["recipe"]
    other = swarm.directory / "other"
    hogwild("data", "convert", "--from", "text", "--ngrams", 2, "--model", other, train, "-")
    swarm.launch("wrong", "--train", rows, "--recipe", other, "--join", node.gossip).await_log("different settings")


def test_words_that_occur_in_every_text_do_not_reduce_the_accuracy(swarm):
    """Centering leaves these words with tiny values, which must not set the scale of the other features."""
    rows = "".join(
        f"{label},please note that this is what we have found for you today {text}\n"
        for label, text in generate_mails(600, 3)
    )
    mails = swarm.write("mails.csv", "kind,text\n" + rows)
    assert (
        trained(mails, "--label", "kind", "--columns", "text=text", "--test", "20%")["result"]["test_accuracy"] > 0.98
    )


def write_reviews(swarm, rows):
    """Writes a spreadsheet export with missing values, dates and quotes. Returns the options to train on it."""
    rng = random.Random(5)
    lines = ["date;review;price;sentiment"]
    for _ in range(rows):
        sentiment = rng.choice(["positive", "negative"])
        words = [
            rng.choice(["good", "fast"] if sentiment == "positive" else ["bad", "slow"]),
            *(f"word{rng.randrange(90)}" for _ in range(4)),
        ]
        price = f"{rng.gauss(80, 9):.2f}".replace(".", ",") if rng.random() < 0.9 else ""
        lines.append(f'{rng.randrange(1, 29)}.11.2026;"{" ".join(words)}; ""{rng.randrange(9)}""";{price};{sentiment}')
    return [
        "--train",
        swarm.write("reviews.csv", "\r\n".join(lines)),
        "--label",
        "sentiment",
        "--columns",
        "date=ignored",
    ]


def test_nodes_train_on_a_table_and_respond_with_class_names(swarm):
    data = [*write_reviews(swarm, 600), "--test", "20%"]
    nodes = swarm.start_swarm(2, "--epochs", 5, "--on-finish", "serve", data=data)
    nodes[0].await_finished()
    # A node without data downloads the training rows, the held-out rows and the recipe.
    weights = swarm.directory / "weights.csv"
    nodes.append(swarm.start("node-3", "--join", nodes[0].gossip, "--on-finish", "serve", "--weights-csv", weights))
    statuses = [node.await_finished() for node in nodes]
    assert len({status["replica"]["state_digest"] for status in statuses}) == 1
    assert statuses[0]["training"]["test_accuracy"] > 0.9
    assert 380 < statuses[0]["run"]["rows"] < 560, statuses[0]["run"]
    for node in nodes:
        assert re.search(
            BOTH_CLASSES, node.text("/v1/predict?from=csv", "POST", "price,review\n80,a good one\n,slow and bad\n")
        )
    assert nodes[0].request("/v1/predict?from=text", "POST", body="a good one\n")[0] == 400
    # On all nodes, the weight table names the columns and words. Only the local report has words of the data too.
    (table,) = {weights.read_text(), *(node.text("/v1/model.csv") for node in nodes)}
    assert table.startswith("id,weight,name,label,effect,mean,deviation\n"), table[:100]
    assert re.search(r"\n\d+,\d\S+,review:good,positive,\d", table)
    assert re.search(r"\n\d+,-\S+,review:slow,positive,-\d", table)
    assert {"review:good", "review:fast", "review:bad", "review:slow"} <= {
        effect["name"] for effect in nodes[2].json("/v1/report")["effects"]
    }
    files_with_words = {file.name for file in nodes[0].out.iterdir() if b"slow" in file.read_bytes()}
    assert files_with_words == {"report.html", "report.json"}
    assert trained(*data)["run"]["rows"] == statuses[0]["run"]["rows"], "`train` holds out different rows"


def test_local_nodes_read_a_table_once(swarm):
    out = swarm.directory / "out"
    completed = hogwild(
        "local", "async", "2", "2", *write_reviews(swarm, 300), "--test", "20%", "--epochs", "5", "--out", out
    )
    assert "text columns: review" in completed.stdout
    assert re.search(
        r'(?s)what predicts "positive".*  review:good\n.*what predicts "negative".*  review:slow\n', completed.stdout
    )
    completed = hogwild(
        "predict",
        "--model",
        out / "node-2" / "model.bin",
        "--data",
        swarm.write("new.csv", "review,price\na good one,80\nslow and bad,\n"),
    )
    assert completed.stdout == "positive\nnegative\n"


def test_a_server_answers_with_a_saved_model_and_its_class_names(swarm):
    model = swarm.directory / "m"
    completed = hogwild(
        "train",
        *write_reviews(swarm, 300),
        "--model",
        model,
        "--weights-csv",
        swarm.directory / "w.csv",
        "--log-level",
        2,
    )
    assert "  review:good\n" in completed.stdout
    assert ",review:good,positive," in (swarm.directory / "w.csv").read_text()
    assert b"slow" not in model.read_bytes()
    node = swarm.serve(model)
    rows = "\ufeffreview;price\r\na good one;80\r\nslow and bad;\r\n".encode()  # as Excel writes it
    assert re.search(BOTH_CLASSES, node.text("/v1/predict?from=csv", "POST", rows))
    assert "?from=csv" in node.text("/v1/predict?from=text", "POST", rows, status=400)
    form = b'--x\r\nContent-Disposition: form-data; name="f"\r\n\r\n' + rows + b"\r\n--x--\r\n"
    assert "--data-binary" in node.request("/v1/predict?from=csv", "POST", body=form)[2]


def test_table_output_appends_the_predictions_to_each_row(swarm):
    """The input has a line break in a field, and decimal commas."""
    model, result = swarm.directory / "m", swarm.directory / "result.csv"
    hogwild("train", *write_reviews(swarm, 300), "--loss", "logistic", "--model", model)
    rows = '\ufeffreview;price;sentiment\r\n"a good\r\none";80,5;positive\r\nslow and bad;;\r\n'
    new = swarm.write("new.csv", rows)
    hogwild("predict", "--model", model, "--data", new, "--output", result, "--probabilities")
    table = result.read_text(encoding="utf-8")
    assert table.startswith("\ufeff")
    lines = list(csv.reader(io.StringIO(table[1:]), delimiter=";"))
    assert lines[0] == [
        "review",
        "price",
        "sentiment",
        "predicted_sentiment",
        "probability_positive",
        "probability_negative",
    ]
    assert [line[:4] for line in lines[1:]] == [
        ["a good\none", "80,5", "positive", "positive"],
        ["slow and bad", "", "", "negative"],
    ]
    for line in lines[1:]:
        assert sum(float(field.replace(",", ".")) for field in line[4:]) == pytest.approx(1, abs=5e-6)
    # Standard input has no file extension, so the format comes from the model's recipe.
    assert hogwild("predict", "--model", model, "--data", "-", input=rows).stdout == "positive\nnegative\n"
