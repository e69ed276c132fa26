"""What the sample misses is corrected in the same way by `train`, by separate nodes and by `local --split`.

tests/sim/traces/corrections.txt covers nodes that fail during a correction.
"""

import gzip
import json
import random
import re

import pytest

from support import ENDLESS, SIGKILL, hogwild, small_sizes
from support.model_file import read_model

ROWS = 12_000
GAPS = 63  # between the places of a sample
JOB = ("--seed", 1, "--lambda", 1e-4)


@pytest.fixture(autouse=True)
def small_sample():
    with small_sizes(256):
        yield


def is_unsampled(row):
    """Returns true if `row` lies in the middle of a gap of the sample. All rows must be equally long."""
    return 0.35 < row / ROWS * GAPS % 1 < 0.75


def is_late(row):
    """Returns true for about 75 consecutive rows that the sample misses."""
    return is_unsampled(row) and int(row / ROWS * GAPS) == 40


def late_class(row, x, _rng):
    return {"x": x, "label": "legal" if is_late(row) else ["sales", "other"][x > 20]}


def late_name_among_numbers(row, x, _rng):
    return {"x": x, "label": "legal" if is_late(row) else int(x > 20)}


def late_values(row, x, rng):
    return {"x": x, "fault": rng.choice(["leak", "rust"]) if is_late(row) else "", "label": x + 50 * is_late(row)}


def late_words(row, x, rng):
    grade = rng.choice(["low", "top"]) if is_unsampled(row) else rng.choice([1, 2])
    return {"x": x, "grade": grade, "label": x + 20 * (grade == "top")}


def late_placeholder(row, x, _rng):
    return {"x": -9999 if is_late(row) else x, "label": 2 * x}


def late_scale(row, x, rng):
    dose = round(rng.uniform(1e5, 1e6)) if is_late(row) else 0
    return {"x": x, "dose": dose, "label": x + dose / 1e4}


def late_key(row, x, _rng):
    return {"x": x, **({"bonus": row % 9} if is_late(row) else {}), "label": x + (9 * (row % 9) if is_late(row) else 0)}


def write_rows(swarm, make_row, name="rows", rows=range(ROWS), seed=1):
    """Writes the `rows` of `make_row`, with blanks that make them equally long."""
    rng = random.Random(seed)
    records = [make_row(row, round(rng.uniform(10, 30), 2), rng) for row in rows]
    for record in records:
        if isinstance(record["label"], float):
            record["label"] = round(record["label"] + rng.gauss(0, 1), 2)

    if make_row is late_key:
        return swarm.write(f"{name}.jsonl", [f"{json.dumps(record):60}\n" for record in records])
    lines = (",".join(map(str, record.values())) for record in records)
    return swarm.write(f"{name}.csv", [",".join(records[0]) + "\n", *(f"{line:>24}\n" for line in lines)])


def write_job(swarm, make_row):
    """Writes training and test rows, and returns the options for them."""
    test = write_rows(swarm, make_row, "test", range(0, ROWS, 5), seed=2)
    return ["--train", write_rows(swarm, make_row), "--test", test, *JOB]


def describe(out):
    """Returns the decisions of the recipe in the directory `out`, and the test loss."""
    recipe = read_model(out / "model.bin")["recipe"]
    columns = {column["name"]: (column["kind"], list(column.get("placeholders", []))) for column in recipe["columns"]}
    loss = json.loads((out / "report.json").read_text())["result"]["test_loss"]
    return (recipe["classes"], columns), loss


def assert_equals_train(swarm, job, out, tolerance=2e-3):
    """Checks the result in `out` against `hogwild train`, and returns the classes and the columns."""
    hogwild("train", *job, "--threads", 1, "--out", swarm.directory / "train")
    (decisions, loss), (expected, expected_loss) = describe(out), describe(swarm.directory / "train")
    assert decisions == expected
    assert loss == pytest.approx(expected_loss, rel=tolerance)
    return decisions


X = {"x": ("numeric", [])}
CORRECTED = {
    late_class: (["legal", "other", "sales"], X),
    late_name_among_numbers: (["0", "1", "legal"], X),
    late_values: ([], X | {"fault": ("categorical", [])}),
    late_words: ([], X | {"grade": ("categorical", [])}),
    late_placeholder: ([], {"x": ("numeric", [-9999])}),
    late_scale: ([], X | {"dose": ("numeric", [])}),
    late_key: ([], X | {"bonus": ("numeric", [])}),
}


def count_rounds(node):
    return node.log.count("event=statistics_pass_started")


@pytest.mark.parametrize("make_row", CORRECTED)
def test_separate_nodes_correct_the_recipe_like_train(swarm, make_row):
    job = write_job(swarm, make_row)
    nodes = swarm.start_swarm(3, "--split", "--log-level", 2, data=job)
    swarm.assert_same_result(nodes, accuracy=None)
    assert assert_equals_train(swarm, job, nodes[0].out) == CORRECTED[make_row]
    assert count_rounds(nodes[0]) > 2  # The sample has really missed these rows.


@pytest.mark.extended(except_for=["late_placeholder"])
@pytest.mark.parametrize("make_row", [late_class, late_values, late_placeholder, late_scale])
def test_shards_correct_the_recipe_like_train(swarm, make_row):
    late, plain = write_rows(swarm, make_row, "part-1"), write_rows(swarm, make_row, "part-2", range(3000), seed=3)
    test = ["--test", write_rows(swarm, make_row, "test", range(0, ROWS, 5), seed=2), *JOB]
    nodes = swarm.start_together(*(["--shard", "--train", part, *test] for part in (plain, late)))
    swarm.assert_same_result(nodes, accuracy=None)
    job = ["--train", swarm.directory / "part-*.csv", *test]
    assert assert_equals_train(swarm, job, nodes[0].out, tolerance=0.02) == CORRECTED[make_row]


def test_an_update_gains_a_placeholder_like_train(swarm):
    old = swarm.directory / "old.model"
    hogwild("train", write_rows(swarm, late_placeholder, "old", range(2000)), "--model", old)
    job = [*write_job(swarm, late_placeholder), "--init", old]
    nodes = swarm.start_swarm(2, "--split", data=job)
    swarm.assert_same_result(nodes, accuracy=None)
    assert assert_equals_train(swarm, job, nodes[0].out) == CORRECTED[late_placeholder]


def test_local_nodes_divide_the_rows_and_show_each_note_once(swarm):
    job, out = write_job(swarm, late_class), swarm.directory / "out"
    completed = hogwild("local", 3, "--split", "--first-port", 0, *job, "--out", out)
    assert assert_equals_train(swarm, job, out / "node-1") == CORRECTED[late_class]
    assert completed.stdout.count("numeric columns: x") == 1

    details = hogwild("local", 3, "--split", "--first-port", 0, *job, "--out", out, "--log-level", 2)
    shares = re.findall(r"event=statistics_pass_started segments=(\d+) total=(\d+)", details.stdout + details.stderr)
    assert shares
    assert all(int(own) < int(total) / 2 for own, total in shares)


def test_local_nodes_report_a_bad_row_once(swarm):
    rows = write_rows(swarm, late_class)
    rows.write_text(rows.read_text() + "1,sales,surplus\n")
    completed = hogwild("local", 3, "--split", "--first-port", 0, rows, "--out", swarm.directory / "out", code=3)
    assert (completed.stdout + completed.stderr).count(f"rows.csv:{ROWS + 2}:9: 3 fields") == 1


def test_a_class_outside_labels_is_still_an_error(swarm):
    node = swarm.launch("one", "--split", write_rows(swarm, late_class), "--labels", "other,sales")
    node.assert_ends(3, r"rows.csv.*found the label \S+legal.*--labels")


def test_a_bad_test_row_is_reported_once_the_recipe_is_final(swarm):
    test = swarm.write("test.csv", "x,label\n12,sales\nmany,other\n")
    node = swarm.launch("one", "--split", write_rows(swarm, late_class), "--test", test)
    node.assert_ends(3, r"test.csv:3:1: found \S+many")


def test_joiners_take_the_corrected_recipe_from_the_run(swarm):
    job = write_job(swarm, late_class)
    (first,) = swarm.start_swarm(1, "--split", *ENDLESS, data=job)
    first.await_own_updates()
    tester = swarm.start("tester", *job[2:4], "--join", first.gossip)
    joiner = swarm.start("joiner", *job[:4], "--join", first.gossip)
    joiner.await_own_updates()
    tester.await_training()

    first.signal(SIGKILL)
    joiner.stop_run()
    swarm.assert_same_result([joiner, tester], accuracy=0.9)
    assert describe(joiner.out)[0] == CORRECTED[late_class]


@pytest.mark.parametrize("later_divisor", [256, 1], ids=["same sample", "other sample"])
@pytest.mark.parametrize("make_row", [late_name_among_numbers, late_values])
def test_a_corrected_run_resumes_even_if_the_sample_gives_another_recipe(swarm, make_row, later_divisor):
    _, rows, *job = write_job(swarm, make_row)
    rows = swarm.write("rows.csv.gz", gzip.compress(rows.read_bytes()))  # one segment with any sizes
    arguments = ["--split", rows, *job, *ENDLESS, "--state", swarm.directory / "state", "--log-level", 2]
    first = swarm.start("node", *arguments)
    run = first.await_own_updates()["run"]["id"]
    first.process.terminate()
    first.end()
    assert count_rounds(first) > 2

    with small_sizes(later_divisor):
        second = swarm.start("node", *arguments)
    second.await_log("event=run_resumed")
    assert second.await_own_updates()["run"]["id"] == run
