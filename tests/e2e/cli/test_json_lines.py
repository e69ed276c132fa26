"""JSON Lines are read as a table: their keys, their nested values, their errors, and their agreement with HTTP."""

import csv
import gzip
import io
import json
import math
import random

import pytest

from support import hogwild, trained


def to_lines(rows, **options):
    return "".join(json.dumps(row, **options) + "\n" for row in rows)


def make_documents(count):
    """Yields rows whose label follows from the embedding, is hinted at by the text, and is given away by meta.url."""
    rng = random.Random(1)
    for number in range(count):
        vector = [rng.gauss(0, 1), rng.gauss(5e4, 1e3), rng.gauss(0, 1), 0.0]
        topic = "birds" if vector[0] + (vector[1] - 5e4) / 1e3 > 0 else "money"
        text = f"a page\nabout {rng.choice([topic, 'things', 'stuff'])} and word{rng.randrange(99)} 😀"
        yield {"id": f"d{number}", "text": text, "vector": vector, "meta": {"topic": topic, "url": f"{topic}.org"}}


DOCUMENTS = list(make_documents(400))


@pytest.fixture
def corpus(swarm):
    return swarm.write("corpus.jsonl", to_lines(DOCUMENTS))


@pytest.fixture
def model(swarm, corpus):
    path = swarm.directory / "model"
    hogwild("train", corpus, "--label", "meta.topic", "--model", path, "--threads", 1)
    return path


def describe(path, *options, code=0):
    completed = hogwild("data", "info", path, *options, code=code)
    return completed.stdout + completed.stderr


def predict_table(model, text, *options):
    output = hogwild("predict", model, "-", *options, input=text.encode(), text=False).stdout
    return list(csv.DictReader(io.StringIO(output.decode(), newline="")))


def test_all_containers_of_the_same_lines_give_the_same_model(swarm, corpus, model):
    text = corpus.read_text()
    packed = swarm.directory / "packed.json.gz"
    packed.write_bytes(gzip.compress(text.encode()))
    windows = swarm.write("windows.ndjson", "\ufeff\r\n" + text.replace("\n", "\r\n \r\n").rstrip())
    reordered = swarm.write("other.json", to_lines([DOCUMENTS[0], *(dict(reversed(r.items())) for r in DOCUMENTS[1:])]))

    other = swarm.directory / "other.model"
    renamed = [swarm.write("train.txt", "\ufeff" + text)], [swarm.write("part-0", packed.read_bytes())]
    for source in [packed], [windows], [reordered], *renamed, ["-", "--from", "jsonl"]:
        hogwild("train", *source, "--label", "meta.topic", "--model", other, "--threads", 1, input=text)
        assert other.read_bytes() == model.read_bytes(), source


def train_model(swarm, rows, *options):
    path = swarm.directory / "rows.model"
    hogwild("train", swarm.write("rows.jsonl", to_lines(rows)), *options, "--model", path, "--threads", 1)
    return path


@pytest.mark.parametrize(
    "labels",
    [['a "b", \\c', "é[]"], [3, 7], [True, False], [i / 8 for i in range(99)]],
    ids=lambda labels: str(labels[1]),
)
def test_a_label_in_a_list_of_one_is_that_label(swarm, labels):
    rows = [{"x": i % 6, "label": labels[i % len(labels)] if i % 25 else None} for i in range(200)]
    plain = train_model(swarm, rows).read_bytes()
    listed = [row | {"label": [] if row["label"] is None else [row["label"]]} for row in rows]
    assert train_model(swarm, listed).read_bytes() == plain


@pytest.mark.parametrize(
    "to_list", [str.split, lambda text: [{"content": [text], "name": None}]], ids=["tokens", "turns"]
)
def test_a_declared_text_may_be_a_list(swarm, to_list):
    options = "--label", "meta.topic", "--columns", "text=text", "--ngrams", 2
    plain = train_model(swarm, DOCUMENTS, *options).read_bytes()
    listed = [row | {"text": to_list(row["text"])} for row in DOCUMENTS]
    model = train_model(swarm, listed, *options)
    assert model.read_bytes() == plain

    server = swarm.serve(model)
    assert server.predict(listed[:9]) == server.predict(DOCUMENTS[:9])
    assert "use --columns 'text=text'" in describe(swarm.directory / "rows.jsonl", "--label", "meta.topic")


def test_nan_is_missing_and_infinity_matters_only_where_it_is_read(swarm):
    def make_rows(missing, unused):
        values = (missing if i % 5 == 0 else i % 4 / 3 for i in range(100))
        return [{"x": x, "c": '\\" NaN', "meta": {"ratio": unused}, "label": i % 2} for i, x in enumerate(values)]

    with_null, with_nan = make_rows(None, [1, 2]), make_rows(math.nan, [math.inf, -math.inf])
    plain = train_model(swarm, with_null).read_bytes()
    model = train_model(swarm, with_nan)
    assert model.read_bytes() == plain

    server = swarm.serve(model)
    assert server.predict(with_nan) == server.predict(with_null)
    assert "Infinity" in str(server.predict([{"x": math.inf}], status=400))
    assert "-Infinity" in hogwild("predict", model, "-", input='{"x": -Infinity}', code=3).stderr


def test_only_documentation_is_skipped_beside_the_shards(swarm, model):
    folder = swarm.directory / "set"
    (folder / "readme").mkdir(parents=True)
    for name in "license.jsonl", "readme/part-1":
        swarm.write(f"set/{name}", to_lines(DOCUMENTS))
    for name in "README.md", "LICENSE", "readme/Readme.txt":
        swarm.write(f"set/{name}", "# About\n")
    for source in folder, folder / "*":
        assert len(hogwild("predict", model, source, "--keep", "id").stdout.splitlines()) == 1 + 2 * len(DOCUMENTS)

    for name in "CITATION.cff", "setup.py":
        odd = swarm.write(f"set/{name}", "title: A set\nyear: 2026\n")
        assert name in hogwild("predict", model, folder, "--keep", "id", code=3).stderr
        assert name in hogwild("train", folder, "--label", "meta.topic", code=3).stderr
        odd.unlink()


def test_a_nested_field_gives_features_only_if_it_is_named(corpus):
    plain = describe(corpus, "--label", "meta.topic")
    assert "leaks the label: meta.url; use --columns 'meta.url=KIND'" in plain
    assert "categorical columns" not in plain
    named = describe(corpus, "--label", "meta.topic", "--columns", "meta.url=categorical")
    assert "categorical columns: meta.url" in named
    assert "meta.url" not in describe(corpus, "--label", "meta.topic", "--columns", "meta=ignored")


def test_an_embedding_is_learned_whatever_the_units_of_its_numbers(corpus):
    report = trained(corpus, "--label", "meta.topic", "--columns", "text=ignored", "--test", "25%")
    assert report["result"]["test_accuracy"] > 0.95


def test_the_weight_table_gives_the_contribution_of_an_embedding(swarm, model):
    hogwild("export", model, swarm.directory / "weights.csv")
    weights = {row["name"]: row for row in csv.DictReader((swarm.directory / "weights.csv").read_text().splitlines())}
    (row,) = predict_table(model, to_lines(DOCUMENTS[:1]), "--keep", "id", "--contributions")

    expected = 0
    for index, number in enumerate(DOCUMENTS[0]["vector"][:3]):
        line = weights[f"vector[{index}]"]
        expected += float(line["weight"]) * (number - float(line["mean"])) / float(line["deviation"])
    assert [name for name in row if "vector" in name] == ["contribution_vector"]
    assert float(row["contribution_vector"]) == pytest.approx(expected, rel=1e-4)


def test_a_row_gives_the_same_bits_in_a_file_and_over_http(swarm, model):
    rows = [*DOCUMENTS[:50], {"text": "cut \ud83d birds"}, {"vector": [1, 5e4, 0, 0], "text": None}, {}]
    lines = hogwild("predict", model, "-", "--scores", input=to_lines(rows)).stdout.splitlines()
    answer = swarm.serve(model).predict(rows)
    assert [row["score"] for row in answer["predictions"]] == [float(line.split()[1]) for line in lines]
    assert "meta" not in str(answer["warnings"])


def test_kept_values_stay_as_they_are_written(model):
    values = ["18446744073709551617", "-9007199254740993", "1.10", "1e400", "true", '["a\\"",{"b":[null,{}]},[]]']
    text = "".join(f'{{"text": "", "a": {{"b": {value}}}}}\n' for value in [*values, '" 007 "', "null"])
    assert [row["a.b"] for row in predict_table(model, text, "--keep", "a.b")] == [*values, " 007 ", ""]


@pytest.mark.parametrize("is_ascii", [True, False])
def test_long_strings_are_decoded_as_python_decodes_them(model, is_ascii):
    rng = random.Random(1)
    pieces = ["a", "words ", "\n", '"', "\\", "é", "猫", "😀", "\\ud83d", *(["\ud83d", "\udc00"] if is_ascii else [])]
    texts = ["".join(rng.choices(pieces, k=rng.randrange(5000))) for _ in range(200)]
    rows = predict_table(model, to_lines(({"text": text} for text in texts), ensure_ascii=is_ascii), "--keep", "text")
    for row, text in zip(rows, texts, strict=True):
        assert row["text"] == text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('{"text": "cut', "the line is not valid JSON"),
        ('{"text": "a"} {"text": "b"}', "expected one JSON object on each line"),
        ('["a"]', "expected one JSON object on each line"),
        ('{"text": 1NaN}', "the line is not valid JSON"),
        ('{"vector": [1, 2, -Infinity, 4]}', "a missing or infinite number"),
        ('{"text": ["a"]}', 'found a list in the text column "text"'),
        ('{"text": {"en": "a"}}', 'found an object in the text column "text"'),
        ('{"vector": [1, 2, 3]}', 'a list of length 3 in the embedding "vector"; expected a list of 4 numbers'),
        ('{"vector": []}', "a list of length 0"),
        ('{"vector": [1, 2, null, 4]}', "a missing or infinite number"),
        ('{"vector": [[1, 2], [3, 4]]}', "expected a list of 4 numbers"),
        ('{"vector": {"size": 4, "indices": [0], "values": [1.5]}}', "found an object"),
        ('{"text": "a", "meta": {"topic": [{"name": "birds"}]}}', 'the label "meta.topic" is a list'),
    ],
)
def test_a_bad_line_is_named_and_leaves_no_output(swarm, model, line, message):
    path = swarm.write("new.jsonl", to_lines(DOCUMENTS) * 20 + f"\n{line}\n")
    output = swarm.directory / "scores.csv"
    error = hogwild("predict", model, path, "--output", output, code=3).stderr
    assert "new.jsonl:8002:" in error
    assert message in error
    assert not output.exists()


def test_misspelled_keys_are_noticed(swarm, model):
    swarm.write("new-1.jsonl", to_lines(DOCUMENTS))
    swarm.write("new-2.jsonl", to_lines([{"id": 1, "content": "birds"}]))
    assert "new-2.jsonl: no row has a key" in hogwild("predict", model, swarm.directory / "new-*", code=3).stderr

    text = '{"text": "birds", "meta": {"url": "a"}}'
    assert 'count as missing: "vector"' in hogwild("predict", model, "-", input=text).stderr
    for name, message in ("url", 'no column "url"'), ("meta", '"meta" is an object'):
        assert message in hogwild("predict", model, "-", "--keep", name, input=text, code=3).stderr

    swarm.write("new-2.jsonl", to_lines([{"key": 1, "text": "birds"}]))
    warnings = hogwild("predict", model, swarm.directory / "new-*", "--keep", "id").stderr
    assert 'column "id" is absent from 1 of 2 files' in warnings


def test_a_directory_gives_its_value_to_the_rows_without_that_key(swarm, model):
    (swarm.directory / "lang=en").mkdir()
    path = swarm.write("lang=en/new.jsonl", to_lines([{"text": "a", "lang": "fr"}, {"text": "a"}]))
    lines = hogwild("predict", model, path, "--keep", "lang").stdout.splitlines()
    assert [line[:2] for line in lines[1:]] == ["fr", "en"]


def test_many_sorted_files_are_sampled_beyond_their_starts(swarm):
    rows = to_lines({"x": x, "label": int(500 < x < 800), "meta": {"padding": "x" * 400}} for x in range(1000))
    for part in range(64):
        (swarm.directory / f"part-{part:02}.jsonl.gz").write_bytes(gzip.compress(rows.encode(), 1))
    assert trained(swarm.directory / "part-*", "--splines", "--test", "10%")["result"]["test_accuracy"] > 0.97


def test_other_lists_and_sparse_vectors_are_never_read(swarm):
    rows = [
        {"x": i % 7, "label": i % 2, "tags": ["a"], "tokens": [5] * (i % 3 + 1), "v": {"indices": [i], "values": [1.5]}}
        for i in range(90)
    ]
    path = swarm.write("rows.jsonl", to_lines(rows))
    output = describe(path)
    assert "ignored columns: tags, tokens" in output
    assert 'column "tokens" is ignored, because its lists have different lengths' in output
    assert 'column "v" is not read' in output
    for declaration in "v.values=embedding", "tokens=embedding", "tags=embedding":
        describe(path, "--columns", declaration, code=3)


def test_embeddings_of_two_lengths_are_refused(swarm):
    path = swarm.write("rows.jsonl", to_lines({"v": [i / 7] * (3 + i // 50), "label": i % 2} for i in range(100)))
    assert "rows.jsonl:51:1: found a list of length 4" in describe(path, code=3)


def test_keys_that_the_sample_misses_are_learned_and_kept(swarm):
    # The file has 40 MB, so the sample takes 128 kB of every 630 kB. These rows lie between two of its places.
    rows = [{"label": i % 2, "x": i % 3, "late": None, "meta": {"padding": "x" * 940}} for i in range(40_000)]
    for row in rows[1560:1660]:
        row |= {"late": [row["label"] + 0.5, 1], "colour": ["red", "blue"][row["label"]]}
    path, model = swarm.write("rows.jsonl", to_lines(rows)), swarm.directory / "model"
    hogwild("train", path, "--model", model, "--lambda", 1e-7)

    probes = to_lines([{"colour": "red"}, {"colour": "blue"}, {"late": [0.5, 1]}, {"late": [1.5, 1]}])
    assert hogwild("predict", model, "-", input=probes).stdout.split() == ["0", "1", "0", "1"]
    assert hogwild("predict", model, path, "--keep", "colour").stdout.splitlines()[1561] == "red,0"
    warnings = hogwild("predict", model, path, "--output", swarm.directory / "all.csv").stderr
    assert 'these keys are omitted from the output, because the first rows do not have them: "colour"' in warnings
