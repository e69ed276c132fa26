"""--split: all nodes are given the same files, and each node reads only its share.

tests/sim/split_sim_test.cpp covers more failures.
"""

import csv
import gzip
import io
import pathlib
import random
import re

import pytest

from support import COMPARED_BYTES, ENDLESS, SGD, SIGKILL, TEST, TRAIN, hogwild, synthetic_rows, trained

# A short async run exchanges few deltas, so thread scheduling changes its loss by several percent. Sync runs with these
# options are deterministic.
REPEATABLE = ("--mode", "sync", "--broadcast-interval", "1000i")


def generate_table(rows, to_label, seed):
    """Returns svmlight lines with a year, a small feature, a large feature, and a huge feature in the last rows only."""
    rng = random.Random(seed)
    lines = []
    for row in range(rows):
        a, b, c = (rng.gauss(0, 1) for _ in range(3))
        huge = " 4:1e9" if row >= 59_990 else ""
        lines.append(
            f"{to_label(a + b - c + rng.gauss(0, 0.3))} 1:{2000 + 5 * a:.3f} 2:{b:.3f} 3:{1e5 * c:.0f}{huge}\n"
        )
    return lines


def generate_csv(rows, seed):
    """Returns the lines of a CSV file. Each record has a quoted field whose second line looks almost like a record."""
    rng = random.Random(seed)
    lines = ["x,color,note,label\n"]
    for _ in range(rows):
        x, color, word = rng.gauss(0, 1), rng.choice(["red", "blue"]), rng.choice(["good", "bad"])
        label = "yes" if x + (color == "red") - (word == "bad") > 0 else "no"
        lines.append(f'{x:.3f},{color},"a {word} day for item{rng.randrange(50)}\n1,red,""so"" it goes",{label}\n')
    return lines


def write(swarm, name, lines):
    """Writes a file, compressed if its name ends in .gz, and returns its path."""
    return swarm.write(name, gzip.compress("".join(lines).encode(), 1) if name.endswith(".gz") else lines)


def start_split(swarm, count, train, *arguments, test=TEST):
    return swarm.start_swarm(count, "--split", *arguments, data=("--train", train, "--test", test))


def count_bytes_read(node):
    return int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{node.process.pid}/io").read_text())[1]) - COMPARED_BYTES


def test_each_node_reads_only_its_share_of_sorted_text_and_the_model_fits_all_rows(swarm):
    text = write(swarm, "sorted.svm", sorted(synthetic_rows(20000), key=lambda row: row[0]))
    nodes = start_split(swarm, 4, text, *SGD, "--epochs", 10, "--on-finish", "serve")
    for node in nodes:
        status = node.await_finished()
        assert count_bytes_read(node) < 0.35 * text.stat().st_size  # one pass over a quarter
    assert (status["run"]["rows"], status["training"]["updates_total"]) == (20000, 200000)
    expected = trained("--threads", 1, "--train", text, "--test", TEST, *SGD, "--epochs", 10)
    assert status["training"]["test_loss"] < 1.05 * expected["result"]["test_loss"]


def test_nodes_learn_the_features_that_sorted_rows_confine_to_one_of_them(swarm):
    # All rows have feature 1, and each of the other features occurs in 10 consecutive rows.
    rng = random.Random(1)
    effects = [rng.gauss(0, 1) for _ in range(4000)]
    lines = []
    for row in range(40_000):
        x, shop = rng.gauss(0, 1), row // 10
        lines.append(f"{x + effects[shop] + rng.gauss(0, 0.1):.4f} 1:{x:.4f} {2 + shop}:1\n")
    train, test = write(swarm, "sorted.svm", lines), write(swarm, "test.svm", lines[::20])

    options = ["--solver", "sgd", "--loss", "squared", "--epochs", 1]
    expected = trained("--threads", 1, "--train", train, "--test", test, *options)
    nodes = start_split(swarm, 6, train, *options, *REPEATABLE, test=test)
    assert [node.end() for node in nodes] == [0] * 6, nodes[0].log
    # The ratio is 1.3, and 1.8 if all features have the full look-ahead.
    assert nodes[0].report()["result"]["test_loss"] < 1.5 * expected["result"]["test_loss"]


@pytest.mark.extended(except_for=["text-async"])
@pytest.mark.parametrize(("source", "mode"), [("text", "async"), ("row_file", "sync")])
def test_no_block_is_missed_when_a_node_dies_and_another_joins(swarm, source, mode):
    train = TRAIN
    if source == "text":
        rows, train = synthetic_rows(9000), swarm.directory / "part-*.gz"
        for index in range(12):
            write(swarm, f"part-{index}.gz", rows[index::12])
    options = ["--mode", mode, *SGD, "--max-time", "10m", "--rate", 10000, "--threads", 3, "--log-level", 2]
    first, *others = start_split(swarm, 3, train, *options)
    for node in others:
        node.await_training()
    first.signal(SIGKILL)
    late = swarm.start("late", "--split", "--train", train, *options, "--join", others[0].gossip)
    joined_in = late.await_own_updates()["training"]["epoch"]
    if source == "text":  # The joiner parses its share first, while the others train on it.
        late.await_log("(?s)event=segments_taken.*event=training_started")
    # A block counts as missed while its delta is under way, but a block that nobody has trained on counts forever.
    others[0].await_status(
        lambda s: (
            s["training"]["sampling"]["epochs"] > joined_in + 1 and s["training"]["sampling"]["missed_blocks"] == 0
        ),
        "the epochs of the death and of the join are complete",
    )
    late.stop_run()
    swarm.assert_same_result([*others, late], accuracy=0.9)


@pytest.mark.parametrize(
    ("loss", "to_label"),
    [
        ("squared", lambda z: round(500 + 100 * z, 2)),
        ("logistic", lambda z: 1 + (z > -1) + (z > 1)),
    ],
    ids=["squared", "logistic"],
)
@pytest.mark.slow
def test_features_of_different_scales_train_as_well_as_on_one_machine(swarm, loss, to_label):
    text = write(swarm, "table.svm", generate_table(60_000, to_label, 1))
    test = write(swarm, "test.svm", generate_table(2000, to_label, 2))
    row_file = swarm.directory / "table.hwd"
    hogwild("data", "convert", text, row_file)
    expected = trained("--threads", 1, "--train", text, "--test", test, "--loss", loss, *SGD, "--epochs", 10)
    for train in [text, row_file]:
        nodes = start_split(swarm, 2, train, "--loss", loss, *SGD, "--epochs", 10, *REPEATABLE, test=test)
        assert [node.end() for node in nodes] == [0, 0], nodes[0].log
        assert nodes[0].report()["result"]["test_loss"] < 1.05 * expected["result"]["test_loss"], train.name


@pytest.mark.parametrize(
    "train", ["table.csv", pytest.param("plain-*.csv", marks=pytest.mark.slow), "compressed-*.csv.gz"]
)
def test_each_csv_record_is_read_once_and_the_model_predicts_the_table(swarm, train):
    header, *records = generate_csv(30_000, 1)
    table, test = write(swarm, "table.csv", [header, *records]), write(swarm, "test.csv", generate_csv(500, 2))
    for index in range(6):
        write(swarm, f"plain-{index}.csv", [header, *records[index::6]])
        write(swarm, f"compressed-{index}.csv.gz", [header, *records[index::6]])
    labels = [row["label"] for row in csv.DictReader(io.StringIO(table.read_text()))]
    nodes = start_split(swarm, 3, swarm.directory / train, *SGD, "--epochs", 3, *REPEATABLE, test=test)
    report = swarm.assert_same_result(nodes, accuracy=0.95)
    assert (report["run"]["rows"], report["result"]["updates"]) == (30000, 90000)
    for node in nodes:
        assert "each node reads all rows" not in node.log
    predicted = hogwild("predict", table, "--model", nodes[-1].out / "model.bin").stdout.split()
    assert len(predicted) == len(labels)
    assert sum(a == b for a, b in zip(predicted, labels)) > 0.95 * len(labels)


@pytest.mark.parametrize(
    ("bad", "reason"),
    [("1 5:x\n", "15001:5: found"), ("5:1\n", "15001:1: the row has no label")],
    ids=["value", "label"],
)
def test_a_bad_row_is_reported_with_its_line_number_in_the_file(swarm, bad, reason):
    rows = synthetic_rows(1000)
    node = swarm.launch("one", "--split", "--train", write(swarm, "bad.svm", [*rows * 15, bad, *rows * 5]))
    node.assert_ends(3, f"bad.svm:{reason}")


def test_a_node_with_different_files_is_refused(swarm):
    (first,) = start_split(swarm, 1, write(swarm, "right.svm", synthetic_rows(2000)), *ENDLESS)
    first.await_training()
    rows = synthetic_rows(2000)
    for name, changed in {"shorter": rows[:-1], "reversed": rows[::-1], "other-end": rows[:100] + rows[:99:-1]}.items():
        other = swarm.launch(name, "--split", "--train", write(swarm, "other.svm", changed), "--join", first.gossip)
        other.assert_ends(4, "files here differ from those in the run")


def test_a_node_that_rejects_split_is_refused_before_the_statistics_pass_and_test_data_is_optional(swarm):
    text = write(swarm, "right.svm", synthetic_rows(4000))
    first = swarm.start(
        "first", "--split", "--train", text, "--test", TEST, "--expect", 2, *SGD, "--epochs", 2, "--log-level", 2
    )
    first.await_status(lambda s: "more node" in (s["node"]["waiting_for"] or ""), "the node has listed its files")
    other = swarm.launch("other", "--split=false", "--train", text, "--join", first.gossip)
    other.assert_ends(4, "--split is false here")
    swarm.assert_same_result([first, swarm.start("second", "--split", "--train", text, "--join", first.gossip)])
    assert first.log.count("event=statistics_pass_started") == 1
    assert "seconds=-" not in first.log
    assert "split_unbalanced" not in first.log


@pytest.mark.parametrize("route", ["--split", "--shard"])
def test_the_labels_of_all_nodes_together_decide_the_task(swarm, route):
    rows = [f"{1990 + row // 500} 1:{row}\n" for row in range(15_000)]  # either half alone looks like 15 classes
    parts = [write(swarm, "part-1.svm", rows[:7500]), write(swarm, "part-2.svm", rows[7500:])]
    everything = swarm.directory / "part-*.svm"
    nodes = swarm.start_together(*([route, "--train", part if route == "--shard" else everything] for part in parts))
    report = swarm.assert_same_result(nodes, accuracy=None)
    assert report["settings"]["loss"] == "squared"
    assert report["result"]["train_rmse"] == pytest.approx(trained(everything)["result"]["train_rmse"], rel=1e-3)
    assert "this is a regression" in nodes[1].log


def test_too_few_files_get_a_warning(swarm):
    start_split(swarm, 2, write(swarm, "all.gz", synthetic_rows(1000)), "--epochs", 1)[0].await_log(
        "split_unbalanced.*too few files"
    )


def test_equal_seeds_give_identical_states(swarm):
    text = write(swarm, "rows.svm", synthetic_rows(3000))
    digests = set()
    for _ in range(3):
        nodes = start_split(
            swarm, 3, text, "--mode", "sync", "--broadcast-interval", "100i", "--seed", 1, *SGD, "--epochs", 3
        )
        digests.add(swarm.assert_same_result(nodes)["result"]["state_digest"])
    assert len(digests) == 1


@pytest.mark.extended
@pytest.mark.parametrize("option", ["holdout", "init", "weights"])
def test_no_option_makes_a_node_parse_all_rows_and_the_result_is_that_of_one_machine(swarm, option):
    text = write(swarm, "all.svm", synthetic_rows(20000))
    data = ["--train", text, "--test", "10%" if option == "holdout" else TEST, "--lambda", 1e-4]
    if option == "init":
        data += ["--init", swarm.directory / "old.bin"]
        hogwild("train", text, *SGD, "--epochs", 1, "--model", data[-1])
    if option == "weights":
        write(swarm, "all.svm.weight", [f"{1 + row % 3}\n" for row in range(20000)])
    data += ["--seed", 1]
    expected = trained(*data, "--threads", 1)["result"]
    for node in swarm.start_swarm(4, "--split", "--on-finish", "serve", data=data):
        status = node.await_finished()
        assert "each node reads all rows" not in node.log
        assert status["result"]["test_loss"] == pytest.approx(expected["test_loss"], rel=2e-3)
        if option != "weights":  # To find its weights, a node counts the lines before its own.
            assert count_bytes_read(node) < 0.5 * text.stat().st_size


def test_the_memory_for_statistics_does_not_grow_with_the_threads(swarm):
    rng = random.Random(1)
    ids = (sorted(rng.sample(range(1, 4_000_000), 20)) for _ in range(30_000))
    text = write(swarm, "wide.svm", [f"{row[0] % 2} {':1 '.join(map(str, row))}:1\n" for row in ids])
    peaks = []
    for threads in [1, 32]:
        node = swarm.start(f"node-{threads}", "--split", "--train", text, "--threads", threads, *ENDLESS)
        node.await_own_updates()
        status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
        peaks.append(1024 * int(re.search(r"VmHWM:\s*(\d+)", status)[1]))
    bytes_per_worker = 16 * 600_000
    assert peaks[1] - peaks[0] < 1.3 * 32 * bytes_per_worker
