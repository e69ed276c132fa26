"""`predict --words` splits the contribution of a text into the parts of its words."""

import csv
import random

import pytest

from support import REPOSITORY, hogwild

STORED = REPOSITORY / "tests/e2e/compatibility/models"
CUES = {"card": "arrived", "cash": "withdrawal", "fee": "charged"}
FILLERS = ["my", "not", "yet", "today", "why", "help", "=", ":)", "@"]


def make_messages(topics=tuple(CUES), count=300):
    """Returns pairs of a topic and a text, in which one word reveals the topic."""
    rng = random.Random(1)
    chosen = (topics[i % len(topics)] for i in range(count))
    return [(topic, " ".join([CUES[topic], *rng.sample(FILLERS, 3)])) for topic in chosen]


def train(directory, name, lines, *options):
    (directory / name).write_text("".join(lines))
    model = directory / "my.model"
    hogwild("train", directory / name, "--lambda=0.001", "--threads=1", "--model", model, *options)
    return model


def train_on_lines(directory, *options, topics=tuple(CUES)):
    lines = [f"{topic}\t{text}\n" for topic, text in make_messages(topics)]
    return train(directory, "train.txt", lines, "--from=text", *options)


def parse_pairs(text):
    pairs = (pair.rpartition(":") for pair in text.split())
    return {name: float(number.replace(",", ".")) for name, _, number in pairs}


def explain(model, text, *options):
    """Returns the predicted label of one text, the pairs after it, and the pairs of its words."""
    (new := model.with_name("new.txt")).write_text(text + "\n")
    prediction, words = hogwild("predict", model, new, *options).stdout.rstrip("\n").split("\t")
    label, _, pairs = prediction.partition(" ")
    return label, parse_pairs(pairs), parse_pairs(words)


def test_a_word_has_weight_times_value_of_its_feature_and_of_its_character_ngrams(tmp_path):
    weights = tmp_path / "weights.csv"
    model = train_on_lines(tmp_path, "--ngrams=2", "--char-ngrams", "--weights-csv", weights)
    label, contributions, words = explain(model, "Arrived, NOT yet yet :)", "--words=99", "--contributions")

    # The converted row has the values, and the table of the training run has the weights and their names.
    (tmp_path / "row.txt").write_text("card\tArrived, NOT yet yet :)\n")
    hogwild("data", "convert", tmp_path / "row.txt", tmp_path / "row.svm", "--from=text", "--recipe", model)
    values = parse_pairs((tmp_path / "row.svm").read_text().splitlines()[-1].partition(" ")[2])
    expected = {}
    for line in csv.DictReader(weights.read_text().splitlines()):
        if line["label"] == "card" and line["id"] in values:
            word = line["name"].replace(" ", "+")
            if word.startswith("["):
                word = next(each for each in ["arrived", "not", "yet", ":)"] if word[1:-1].strip("+") in each)
            expected[word] = expected.get(word, 0) + float(line["weight"]) * values[line["id"]]

    assert label == "card"
    assert sum(words.values()) == pytest.approx(contributions["card:text"], abs=1e-5)
    del words["(rest)"]
    assert words == pytest.approx(expected, abs=1e-5)
    assert {"arrived+not", "not+yet", ":)"} < set(words)
    assert list(words.values()) == sorted(words.values(), reverse=True)


@pytest.mark.parametrize(("topic", "other"), [("card", "cash"), ("cash", "card")])
def test_positive_parts_favour_the_predicted_one_of_two_classes(tmp_path, topic, other):
    model = train_on_lines(tmp_path, "--positive=card", topics=["card", "cash"])
    text = f"{CUES[topic]} {CUES[topic]} {CUES[topic]} {CUES[other]} my help why unheard"
    label, contributions, words = explain(model, text, "--words=1", "--contributions")

    assert (label, list(words)) == (topic, [CUES[topic], CUES[other], "(rest)"])
    assert words[CUES[topic]] > 0 > words[CUES[other]]
    assert sum(words.values()) == pytest.approx(contributions["text"] * (1 if topic == "card" else -1), abs=1e-5)


def test_top_explains_the_listed_classes(tmp_path):
    model = train_on_lines(tmp_path)
    _, everything, _ = explain(model, "charged charged arrived", "--words=1", "--contributions")
    _, listed, words = explain(model, "charged charged arrived", "--words=1", "--contributions", "--top=2")

    assert list(listed) == ["fee", "card", "fee:text", "fee:intercept", "card:text", "card:intercept"]
    assert all(listed[name] == everything[name] for name in list(listed)[2:])
    assert list(words) == ["fee:charged", "fee:arrived", "fee:(rest)", "card:arrived", "card:charged", "card:(rest)"]


def test_each_text_of_a_regression_has_its_own_words_with_the_decimal_mark_of_the_table(tmp_path):
    messages = make_messages()
    rows = [
        f"{title};{body};{i % 9},5;{10 * (topic == 'card') - 4 * (other == 'fee') + i % 9},25\n"
        for i, ((topic, title), (other, body)) in enumerate(zip(messages, sorted(messages)))
    ]
    options = ["--columns=title=text,body=text", "--label=price", "--loss=squared"]
    model = train(tmp_path, "train.csv", ["title;body;size;price\n", *rows], *options)
    (tmp_path / "new.csv").write_text("body;size;title\ncharged today;1,5;arrived today\n;2,5;\n")
    hogwild("predict", model, tmp_path / "new.csv", "--words=2", "--contributions", "--output", tmp_path / "out.csv")

    full, empty = csv.DictReader((tmp_path / "out.csv").read_text().splitlines(), delimiter=";")
    assert "." not in full["words"]
    assert parse_pairs(full["words"])["title:arrived"] > 2 > -1 > parse_pairs(full["words"])["body:charged"]
    assert list(parse_pairs(empty["words"])) == ["title:(rest)", "body:(rest)"]
    for row in full, empty:
        for column in "title", "body":
            parts = [part for name, part in parse_pairs(row["words"]).items() if name.startswith(column)]
            assert sum(parts) == pytest.approx(float(row[f"contribution_{column}"].replace(",", ".")), abs=1e-4)


def test_a_spreadsheet_does_not_take_the_words_for_a_formula(tmp_path):
    rows = [f"{sign} {sign} item{i % 5},{'ab'[sign == '=']}\n" for i in range(50) for sign in "=@"]
    model = train(tmp_path, "train.csv", ["note,label\n", *rows], "--columns=note=text", "--char-ngrams")
    (tmp_path / "new.csv").write_text("id,note\n1,a =\n2,a @\n")
    output = hogwild("predict", model, tmp_path / "new.csv", "--words=1", "--keep=id").stdout
    assert [row["words"][:3] for row in csv.DictReader(output.splitlines())] == ["'=:", "'@:"]


@pytest.mark.parametrize("version", ["0.1.0", "f07dc9b1"])
def test_the_words_of_a_stored_model_add_up_although_their_hashes_collide(version):
    model, rows = STORED / version / "ngrams.model", STORED / version / "ngrams.txt"
    for line in hogwild("predict", model, rows, "--words=1000", "--contributions").stdout.splitlines():
        prediction, words = line.split("\t")
        label, _, pairs = prediction.partition(" ")
        contributions = parse_pairs(pairs)
        expected = contributions.get(f"{label}:text", contributions.get("text"))
        assert abs(sum(parse_pairs(words).values())) == pytest.approx(abs(expected), abs=1e-4)


def test_words_need_a_text_and_a_readable_output(tmp_path):
    model = train(tmp_path, "train.csv", ["x,label\n", *(f"{i % 7},{i % 7 > 3}\n" for i in range(40))])
    command = ["predict", model, tmp_path / "train.csv"]
    assert "reads no text" in hogwild(*command, "--words=3", code=3).stderr
    assert "--binary-scores" in hogwild(*command, "--words=3", "--binary-scores", code=2).stderr
    assert "1000" in hogwild(*command, "--words=0", code=2).stderr
