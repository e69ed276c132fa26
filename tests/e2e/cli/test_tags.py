"""Several labels per row give a multi-label model, in every format and on every route."""

import csv
import io
import json
import random
import re

import pytest

from support import ENDLESS, SIGTERM, hogwild, small_sizes, trained

TAGS = ["art", "it's", "thé"]
QUESTION = "art tea\nown\nplain\n"
ANSWER = "art,thé\nit's\n\n"
WORDS = dict(zip(TAGS, ["art", "own", "tea"]))


def make_rows(count=240, sizes=(0, 1, 2, 3)):
    """Returns pairs of tags and a text, in which one word stands for each tag."""
    rng = random.Random(1)
    lists = [rng.sample(TAGS, sizes[i % len(sizes)]) for i in range(count)]
    return [
        (tags, " ".join([*map(WORDS.get, tags), "plain", f"w{rng.randrange(40)} x{i % 9}"]))
        for i, tags in enumerate(lists)
    ]


def to_jsonl(rows):
    return [json.dumps({"label": tags, "text": text}) + "\n" for tags, text in rows]


def to_csv(rows, format_list=json.dumps):
    text = io.StringIO()
    csv.writer(text).writerows([("label", "text"), *((format_list(tags), words) for tags, words in rows)])
    return text.getvalue()


def to_fasttext(rows, pattern="{labels} {text}\n"):
    return [pattern.format(labels=" ".join(f"__label__{tag}" for tag in tags), text=text) for tags, text in rows]


def train(path, *options):
    model = path.with_name(path.name + ".model")
    hogwild("train", path, *options, "--threads=1", "--model", model)
    return model


def predict(model, *options, texts=QUESTION):
    is_table = "text" in {column["name"] for column in describe(model)["columns"]} and ".txt" not in model.name
    return hogwild("predict", model, "-", *options, input="text\n" * is_table + texts).stdout


def describe(model):
    return json.loads(hogwild("info", model, "--json").stdout)


def describe_task(report):
    return report["task"], report["data"]["classes"]


@pytest.fixture
def model(swarm):
    return train(swarm.write("t.jsonl", to_jsonl(make_rows())))


@pytest.mark.parametrize(
    "format_list",
    [
        json.dumps,
        str,
        lambda tags: "[" + "\n ".join(map(repr, tags)) + "]",
        lambda tags: "[" + ", ".join(f"np.str_({tag!r})" for tag in tags) + "]",
        lambda tags: tags[0] if len(tags) == 1 else json.dumps([*tags, None, *(f" {tag} " for tag in tags)]),
    ],
    ids=["json", "pandas", "numpy", "numpy_scalars", "untidy"],
)
def test_lists_in_csv_give_the_model_of_json_lines(swarm, model, format_list):
    assert predict(model) == ANSWER
    assert train(swarm.write("t.csv", to_csv(make_rows(), format_list))).read_bytes() == model.read_bytes()


@pytest.mark.parametrize(
    "pattern",
    ["{labels}\t{text}\n", "{text} {labels}\n", "{text}\t{labels}\n", "\ufeff {labels}  {text} \r\n\r\n"],
    ids=["tab", "last", "last_after_tab", "untidy"],
)
def test_fasttext_lines_give_the_same_model_however_they_are_written(swarm, pattern):
    rows = make_rows(sizes=(1, 2))
    usual = train(swarm.write("usual.txt", to_fasttext(rows)))
    assert predict(usual, texts="tea\tart\n") == "art,thé\n"
    assert predict(usual, texts="__label__art own\nown\n") == "it's\n" * 2
    assert train(swarm.write("other.txt", to_fasttext(rows, pattern))).read_bytes() == usual.read_bytes()


@pytest.mark.parametrize("space", ["\u00a0", "\u3000"], ids=["no_break", "ideographic"])
def test_other_spaces_also_end_a_label_of_fasttext(swarm, space):
    lines = to_fasttext(make_rows(sizes=(1, 2)))
    other = swarm.write("other.txt", [line.replace(" ", space) for line in lines])
    assert train(other).read_bytes() == train(swarm.write("usual.txt", lines)).read_bytes()


def test_one_label_per_row_is_a_class(swarm):
    rows = make_rows(sizes=[1])
    repeated = [(tags * 2, text) for tags, text in rows]
    for name, lines in ("t.txt", to_fasttext(repeated)), ("t.jsonl", to_jsonl(rows)), ("t.csv", to_csv(repeated)):
        assert describe_task(trained(swarm.write(name, lines))) == ("classification", TAGS)


def test_the_numbers_of_fasttext_are_classes_even_if_they_look_like_targets(swarm):
    lines = [f"__label__{100 + 7 * (i % 30)} w{i % 30}\n" for i in range(300)]
    assert trained(swarm.write("t.txt", lines), "--test=20%")["result"]["test_accuracy"] == 1


def test_a_text_that_mentions_a_label_of_fasttext_keeps_its_own_label(swarm):
    path = swarm.write("t.txt", "help\twhat is __label__a for\nother\tgood morning\n" * 20)
    assert describe_task(trained(path, "--from=text")) == ("classification", ["help", "other"])


@pytest.mark.parametrize(
    "classes", [["(10,20]", "(20,30]", "[0,10]"], ["[A, B]", "[C]", "[UNK]"]], ids=["cut", "words"]
)
def test_classes_in_brackets_are_no_lists(swarm, classes):
    path = swarm.write("t.csv", to_csv([(name, f"w{i}") for i, name in enumerate(classes)] * 20, str))
    assert describe_task(trained(path)) == ("classification", classes)


def test_a_model_whose_classes_are_lists_predicts_them_and_can_be_updated(swarm):
    rows = [('["a", "b"]', "w0"), ('["b", "c"]', "w1"), ('["c", "a"]', "w2")] * 20
    model = train(swarm.write("t.csv", to_csv([*rows, ("(0,1]", "w3")], str)))  # The interval prevents tags.
    updated = train(swarm.write("new.csv", to_csv(rows, str)), "--init", model)
    assert predict(updated, texts="w0\nw2\n") == '["a", "b"]\n["c", "a"]\n'


def test_rows_without_tags_are_trained_and_tested_but_rows_without_a_label_are_not(swarm):
    path = swarm.write("t.jsonl", to_jsonl([*make_rows(), *[(None, "art tea")] * 50]))
    report = trained(path, "--test", path, "--model", swarm.directory / "model")
    predicted = hogwild("predict", swarm.directory / "model", path, "--output", swarm.directory / "out", "--json")
    for metrics in report["result"]["metrics"], json.loads(predicted.stdout)["metrics"]:
        assert (metrics["rows"], metrics["micro_f1"]) == (240, 1)


def test_each_unknown_tag_counts_as_an_error_even_beside_two_known_tags(swarm):
    rows = [(["a", "b"], "one"), (["a"], "two")] * 20
    test = swarm.write("test.jsonl", to_jsonl([*rows[:3], (["a", "x", "y"], "two")]))
    model = swarm.directory / "model"
    result = trained(swarm.write("t.jsonl", to_jsonl(rows)), "--test", test, "--model", model)["result"]
    prediction = hogwild("predict", model, test, "--output", swarm.directory / "out", "--json")
    predicted = json.loads(prediction.stdout)
    assert '2 tags that training did not have, such as "x" in line 4' in prediction.stderr
    assert (result["test_accuracy"], predicted["unknown_labels"]) == (0.75, 2)
    for metrics in result["metrics"], predicted["metrics"]:
        assert metrics["micro_f1"] == pytest.approx(2 * 6 / (2 * 6 + 2))  # Six tags are found, and two are missed.


def test_cross_validation_reports_the_f1_of_all_rows(swarm):
    report = hogwild("train", swarm.write("t.csv", to_csv(make_rows())), "--cv=3").stdout
    assert "micro-F1 1" in report


def test_a_threshold_applies_to_each_tag(swarm, model):
    assert predict(model, "--threshold=1e-30") == "art,it's,thé\n" * 3
    strict = train(swarm.write("t.txt", to_fasttext(make_rows(sizes=(1, 2)))), "--threshold=1")
    assert predict(strict) == "\n" * 3
    assert "exceeds 1" in hogwild("info", strict).stdout
    assert swarm.serve(strict).predict(["art"])["predictions"][0]["label"] == []


def test_a_table_of_predictions_has_lists_or_the_most_likely_tags(swarm, model):
    def read(*options):
        return list(csv.reader(predict(model, "--keep=text", *options).splitlines()))[1:]

    assert [json.loads(tags) for _, tags in read()] == [["art", "thé"], ["it's"], []]
    assert sorted(read("--top=2")[0][1::2]) == ["art", "thé"]


def test_the_server_answers_with_lists(swarm, model):
    answers = swarm.serve(model).predict([{"text": text} for text in QUESTION.splitlines()])["predictions"]
    assert [answer["label"] for answer in answers] == [["art", "thé"], ["it's"], []]


def test_an_update_needs_no_row_with_several_tags(swarm, model):
    rows = [(["art"], "paint w1"), ([], "plain w2")] * 100
    updated = train(swarm.write("new.jsonl", to_jsonl(rows)), "--init", model)
    assert predict(updated, texts=QUESTION + "paint\n") == ANSWER + "art\n"


def test_several_labels_are_refused_or_counted_as_wrong_where_one_is_expected(swarm):
    classes = train(swarm.write("one.jsonl", to_jsonl(make_rows(sizes=[1]))))
    path = swarm.write("t.jsonl", to_jsonl(make_rows(sizes=[1, 2])))
    assert re.search(r"t.jsonl:2:.* expected one, ", hogwild("train", path, "--init", classes, code=3).stderr)
    assert "120 of 240 labels did not occur in training" in hogwild("predict", classes, path).stderr

    numbers = swarm.write("numbers.jsonl", to_jsonl([([1], "a"), ([1, 2], "b")]))
    assert re.search(r":2:.* expected one number", hogwild("train", numbers, "--loss=squared", code=3).stderr)


def test_too_many_tags_are_refused(swarm):
    rows = [([f"t{100 * i + k}" for k in range(100)], "word") for i in range(656)]
    assert "more than 65536 different tags" in hogwild("train", swarm.write("t.txt", to_fasttext(rows)), code=3).stderr


def write_late_tags(swarm, to_lines, name):
    """Writes two files. Only one row, which a small sample misses, has a second label, and that label is new."""
    rows = [([TAGS[i % 3]], f"w{i % 3} and some more words") for i in range(2400)]
    rows[1777] = (["art", "zoo"], "w0 zoo")
    (swarm.directory / "rows").mkdir()
    return [swarm.write(f"rows/{i}.{name}", to_lines(part)) for i, part in enumerate([rows[:1200], rows[1200:]])]


@pytest.mark.parametrize("route", ["train", "--split", "--shard"])
@pytest.mark.parametrize(("to_lines", "name"), [(to_csv, "csv"), (to_fasttext, "txt")], ids=["csv", "fasttext"])
def test_a_second_label_that_the_sample_misses_makes_all_labels_tags(swarm, route, to_lines, name):
    parts = write_late_tags(swarm, to_lines, name)
    options = ["--test", parts[1], "--threshold=0.4", "--lambda=1e-4"]
    with small_sizes():
        if route == "train":
            report = trained(parts[0].parent, *options)
        else:
            inputs = parts if route == "--shard" else [parts[0].parent] * 2
            report = swarm.assert_same_result(
                swarm.start_together(*([route, "--train", each, *options] for each in inputs))
            )
    assert describe_task(report) == ("multilabel", [*TAGS, "zoo"])
    assert report["result"]["test_accuracy"] > 0.99


def test_numeric_tags_are_found_even_if_the_sample_looks_like_a_regression(swarm):
    rows = [([100 + i], f"w{i // 600}") for i in range(2400)]
    options = "--solver=sgd", "--epochs=1"
    with small_sizes():
        assert trained(swarm.write("t.jsonl", to_jsonl(rows)), *options)["task"] == "regression"
        rows[1777] = ([100, 107], "w0")
        assert trained(swarm.write("t.jsonl", to_jsonl(rows)), *options)["task"] == "multilabel"


def start_shards(swarm, *shards):
    parts = [swarm.write(f"{i}.jsonl", to_jsonl(rows)) for i, rows in enumerate(shards)]
    return swarm.start_together(*(["--shard", "--train", part] for part in parts))


@pytest.mark.parametrize("sizes", [(0, 1), (0,)], ids=["single_tags", "no_tags"])
def test_a_shard_without_several_labels_keeps_its_rows_without_tags(swarm, sizes):
    nodes = start_shards(swarm, make_rows(sizes=sizes), make_rows(sizes=(1, 2)))
    assert swarm.assert_same_result(nodes, accuracy=None)["run"]["rows"] == 480
    assert predict(nodes[0].out / "model.bin") == ANSWER


def test_a_shard_finds_tags_although_its_sample_has_only_empty_lists(swarm):
    rare = make_rows(4800, sizes=[0])
    rare[1777] = (["art", "zoo"], "art zoo")
    with small_sizes():
        report = swarm.assert_same_result(start_shards(swarm, rare, make_rows(sizes=[1])), accuracy=None)
    assert (describe_task(report), report["run"]["rows"]) == (("multilabel", [*TAGS, "zoo"]), 5040)


def test_a_shard_of_empty_lists_is_empty_if_the_labels_are_classes(swarm):
    _, node = start_shards(swarm, make_rows(sizes=[0]), make_rows(sizes=[1]))
    node.assert_ends(0)
    assert (describe_task(node.report()), node.report()["run"]["rows"]) == (("classification", TAGS), 240)


def test_a_row_file_keeps_the_tags_and_has_a_version_that_says_so(swarm, model):
    rows = swarm.directory / "rows.hwd"
    hogwild("data", "convert", swarm.write("one.jsonl", to_jsonl(make_rows(sizes=(0, 1)))), rows, "--recipe", model)
    assert int.from_bytes(rows.read_bytes()[8:12], "little") == 14
    assert describe_task(trained(rows, "--recipe", model)) == ("multilabel", TAGS)


def test_a_run_with_tags_resumes_from_its_checkpoint(swarm):
    options = ["--train", swarm.write("t.csv", to_csv(make_rows())), "--state", swarm.directory / "state", *ENDLESS]
    first = swarm.start("a", *options)
    run = first.await_own_updates()["run"]["id"]
    first.signal(SIGTERM)
    first.end()

    second = swarm.start("a", *options)
    assert second.await_own_updates()["run"]["resumed_from"] == run
    second.await_status(lambda status: status["training"]["epoch"] >= 8, "SGD has learned the tags")
    second.stop_run()
    second.end()
    assert predict(second.out / "model.bin") == ANSWER
