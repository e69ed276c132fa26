"""Encodings, limits, late escapes and the spelling of column names, on every route."""

import csv
import json
import pathlib
import subprocess

import pytest

from support import HOGWILD, LIMIT_SECONDS, clean_environment, hogwild, trained

MIB = 1 << 20
TEXTS = {
    "gbk": ("这个产品非常好用", "质量太差了不推荐"),
    "shift_jis": ("とても良い製品です", "品質が悪い"),
    "cp1252": ("très réussi", "déçu raté…"),
    "cp1251": ("очень хороший товар", "плохой и дорогой"),
}
# The name of a file, its header, the template of a row, and the options for training.
FORMATS = {
    "a.csv": ("label,text\n", "{},{}\n", ["--columns", "text=text"]),
    "a.jsonl": ("\n", '{{"label": "{}", "text": "{}"}}\n', ["--columns", "text=text"]),
    "a.txt": ("label\ttext\n", "{}\t{}\n", ["--from", "text"]),
}


@pytest.fixture(autouse=True)
def work_in_the_swarms_directory(swarm, monkeypatch):
    monkeypatch.chdir(swarm.directory)


@pytest.mark.parametrize(
    ("name", "encoding"), [*(("a.csv", each) for each in TEXTS), ("a.jsonl", "gbk"), ("a.txt", "cp1252")]
)
def test_text_that_is_not_utf8_is_refused_with_its_line(swarm, name, encoding):
    header, row, options = FORMATS[name]
    good, bad = TEXTS[encoding]
    text = header + row.format("good", "fine") + (row.format("good", good) + row.format("bad", bad)) * 30
    swarm.write(name, text)
    swarm.write(f"saved-{name}", text.encode(encoding))
    assert trained(name, *options, "--test", name, "--model", "m")["result"]["test_accuracy"] > 0.98

    for command in [
        ["train", f"saved-{name}", *options],
        ["train", name, *options, "--test", f"saved-{name}"],
        ["train", f"saved-{name}", *options, "--init", "m"],
        ["predict", "m", f"saved-{name}", *(options if name == "a.txt" else [])],
    ]:
        message = hogwild(*command, code=3).stderr
        assert f"saved-{name}:3:" in message
        assert "the text is not UTF-8; save it as UTF-8" in message

    status, _, answer = swarm.serve("m").request("/v1/predict", "POST", body=text.encode(encoding))
    assert status == 400
    assert "body:3:" in answer
    assert "the text is not UTF-8" in answer


def test_an_invalid_byte_far_into_a_divided_file_has_its_true_line(swarm):
    rows = b"".join(b"%d,%s\n" % (i % 2, b"plain words " * 20) for i in range(1000)) * 80
    swarm.write("a.csv", b"label,text\n" + rows[: len(rows) * 7 // 8] + b"1,caf\xe9\n" + rows[: len(rows) // 8])
    assert "a.csv:70002:6: the text is not UTF-8" in hogwild("train", "a.csv", code=3).stderr
    swarm.launch("a", "a.csv", "--split").assert_ends(3, logged="a.csv:70002:6: the text is not UTF-8")


def run_in_little_memory(*arguments):
    """Returns the message of a command that must refuse its data within 400 MiB of address space."""
    command = ["prlimit", f"--as={400 * MIB}", HOGWILD, *arguments, "--threads", "1"]
    done = subprocess.run(
        command, env=clean_environment(), capture_output=True, text=True, timeout=LIMIT_SECONDS, check=False
    )
    assert done.returncode == 3, done.stderr
    return done.stderr


@pytest.mark.parametrize(
    ("name", "start", "options"),
    [
        ("a.csv", "label,text\n1,a\n", []),
        ("a.jsonl", '{"label": 1, "text": "a"}\n\n', []),
        ("a.txt", "1\ta\n0\tb\n", ["--from", "text"]),
        ("a.svm", "1 1:1\n0 2:1\n", []),
    ],
)
def test_an_endless_line_is_refused_in_little_memory(swarm, name, start, options):
    with open(swarm.write(name, start + "x" * 1000), "ab") as file:
        file.truncate(1024 * MIB)  # The zeros take no room on the disk.
    assert f"{name}:3:1: the line is longer than the limit of 64 MiB" in run_in_little_memory("train", name, *options)


@pytest.mark.parametrize(
    ("name", "start", "field", "line"),
    [
        ("a.csv", "label,x\n1,2\n0,1", ",", 3),
        ("a.csv", "label,x\n1,2\n0,1", ',""', 3),
        ("a.csv", "label;x", ";", 1),
        ("a.jsonl", '{"label": 1, "x": 2}\n{"label": 0', ',"":0', 2),
    ],
)
def test_a_row_of_too_many_fields_is_refused_in_little_memory(swarm, name, start, field, line):
    swarm.write(name, start + field * 5_000_000 + "\n")
    message = run_in_little_memory("train", name)
    assert f"{name}:{line}:" in message
    assert "the row has more fields than the limit of 1000000" in message


@pytest.mark.parametrize(
    ("escaped", "meant"), [(r"it says \"pending\", again", 'it says "pending", again'), (r"5\", long", '5", long')]
)
def test_the_first_backslash_of_spark_may_come_late(swarm, escaped, meant):
    plain = [f'"well, this is the text of row {i % 97}",{i % 2}\n' for i in range(40_000)]
    swarm.write("late.csv", ["text,label\n", *plain, f'"{escaped}",1\n', *plain[:9]])
    assert trained("late.csv", "--model", "m")["run"]["rows"] == 40_010

    piped = pathlib.Path("late.csv").read_text()
    kept = hogwild("predict", "m", "-", "--keep", "text", input=piped).stdout
    assert list(csv.DictReader(kept.splitlines()))[40_000]["text"] == meant


def test_a_late_backslash_before_a_closing_quote_is_no_escape(swarm):
    plain = [f'"well, this is the text of row {i % 97}",{i % 2}\n' for i in range(40_000)]
    swarm.write("late.csv", ["text,label\n", *plain, '"see, C:\\",1\n', *plain[:9]])
    assert trained("late.csv")["run"]["rows"] == 40_010


def write_rows(swarm, name, keys, count=60):
    """Writes rows with three columns. The label follows the first one, and contradicts the second."""
    rows = [[i * 37 % 101, -(i * 37 % 101) + i % 7, int(i * 37 % 101 > 50)] for i in range(count)]
    if name.endswith(".csv"):
        return swarm.write(name, (",".join(map(str, row)) + "\n" for row in [keys, *rows]))
    return swarm.write(name, (json.dumps(dict(zip(keys, row))) + "\n" for row in rows))


@pytest.mark.parametrize("ending", [".csv", ".jsonl"])
def test_options_and_later_files_may_spell_a_column_differently(swarm, ending):
    write_rows(swarm, f"a{ending}", ["Größe", "Zone", "Late"])
    write_rows(swarm, f"b{ending}", ["GRÖSSE", "zone", "LATE"])
    options = ["--label", "late", "--columns", "ZONE=categorical", "--cross", "größe:zone"]
    assert "categorical columns: Zone\n" in hogwild("train", f"a{ending}", *options, "--model", "m").stdout
    assert trained(f"b{ending}", *options, "--init", "m", "--test", f"b{ending}")["result"]["test_accuracy"] > 0.9

    kept = [hogwild("predict", "m", name + ending, "--keep", "zONE", "--scores") for name in "ab"]
    assert kept[0].stdout == kept[1].stdout
    assert kept[1].stdout.splitlines()[2].startswith("-36,")
    assert kept[0].stderr == kept[1].stderr


@pytest.mark.parametrize("ending", [".csv", ".jsonl"])
def test_the_files_of_one_table_may_spell_a_column_differently(swarm, ending):
    for directory, keys in {"same": ["x", "z", "label"], "mixed": ["X", "Z", "LABEL"]}.items():
        pathlib.Path(directory).mkdir()
        write_rows(swarm, f"{directory}/1{ending}", ["x", "z", "label"])
        write_rows(swarm, f"{directory}/2{ending}", keys, count=30)
        hogwild("train", directory, "--threads", 1, "--model", f"{directory}.model")
        hogwild("predict", f"{directory}.model", directory, "--scores", "--output", f"{directory}.csv")
    assert pathlib.Path("mixed.csv").read_text() == pathlib.Path("same.csv").read_text()


def test_each_row_of_json_may_spell_its_keys_differently(swarm):
    hogwild("train", write_rows(swarm, "a.csv", ["x", "z", "label"]), "--model", "m")
    clean = [{"x": 90, "z": 3}, {"x": 10, "z": 2}, {"x": 60, "z": 1}]
    mixed = [{"X": 90, "z": 3}, {"x": 10, "Z": 2}, {"X": 60, "Z": 1}]
    with_extra_key = [{**row, "X": 0} for row in clean]

    server = swarm.serve("m")
    assert server.predict(mixed) == server.predict(clean)
    files = [
        swarm.write(f"{i}.jsonl", (json.dumps(row) + "\n" for row in rows))
        for i, rows in enumerate([clean, mixed, with_extra_key])
    ]
    assert len({hogwild("predict", "m", file, "--scores").stdout for file in files}) == 1


def test_columns_that_differ_only_in_case_do_not_replace_each_other(swarm):
    hogwild("train", write_rows(swarm, "a.csv", ["P95", "p95", "label"]), "--model", "m")
    assert 'no column "P95"' in hogwild("predict", "m", swarm.write("b.csv", "p95\n70\n"), code=3).stderr

    rows = ['{"p95": 70}\n', '{"p95": 70, "P95": null}\n']
    scores = {hogwild("predict", "m", swarm.write("b.jsonl", row), "--scores").stdout for row in rows}
    assert len(scores) == 1
