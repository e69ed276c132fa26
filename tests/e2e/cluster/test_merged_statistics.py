"""--shard and --split merge the statistics of their parts, so a run has the objective of one node with all rows."""

import itertools
import json
import math
import random

import pytest

from support import REPOSITORY, SGD, hogwild, trained

# Sync runs with these options are deterministic.
REPEATABLE = ("--mode", "sync", "--broadcast-interval", "200i", "--seed", 1)
# A strong penalty makes the optimum depend on the scales of the columns.
LOGISTIC = ("--loss", "logistic", "--lambda", 0.03)


def read_wine():
    """Returns the wine data as svmlight lines, sorted by their three classes."""
    records = (REPOSITORY / "tests/e2e/learning/data/wine.csv").read_text().splitlines()[1:]
    fields = [record.split(",") for record in records]
    return [" ".join([row[0], *(f"{i}:{x}" for i, x in enumerate(row[1:], 1))]) + "\n" for row in fields]


def generate_rows(count, to_label):
    """Returns svmlight lines with a year, a tiny feature and a large feature."""
    rng = random.Random(1)
    lines = []
    for _ in range(count):
        a, b, c = (rng.gauss(0, 1) for _ in range(3))
        label = to_label(a + b - c + rng.gauss(0, 1))
        lines.append(f"{label} 1:{2000 + 5 * a:.3f} 2:{b / 1000:.6f} 3:{1e5 * c:.0f}\n")
    return lines


def start_shards(swarm, shards, *arguments, suffix="svm"):
    paths = [swarm.write(f"part-{number}.{suffix}", rows) for number, rows in enumerate(shards)]
    return swarm.start_together(*(["--shard", "--train", path, *REPEATABLE, *arguments] for path in paths))


def assert_matches_one_node(swarm, nodes, whole, *arguments):
    """Checks that the cluster has the loss on the file `whole` that one node reaches on it. Returns the result."""
    alone = trained(whole, "--test", whole, *arguments)
    result = swarm.assert_same_result(nodes, accuracy=None)["result"]
    assert result["test_loss"] == pytest.approx(alone["result"]["test_loss"], rel=0.02)
    return result


@pytest.mark.parametrize(
    ("is_sorted", "epochs"), [(False, 300), pytest.param(True, 3000, marks=pytest.mark.slow)], ids=["mixed", "sorted"]
)
def test_wine_in_three_shards_matches_one_node_even_with_one_class_per_shard(swarm, is_sorted, epochs):
    rows = read_wine()
    whole = swarm.write("wine.svm", rows)
    if is_sorted:
        # Shards of one class each pull the model apart, so they need more epochs to reach the optimum.
        shards = [[row for row in rows if row.startswith(label)] for label in "012"]
    else:
        shards = [rows[i::3] for i in range(3)]
    nodes = start_shards(swarm, shards, "--test", whole, *LOGISTIC, *SGD, "--epochs", epochs)
    assert assert_matches_one_node(swarm, nodes, whole, *LOGISTIC)["test_accuracy"] == 1


def test_sample_weights_compare_between_shards(swarm):
    # The second shard contradicts the first, and only it has weights.
    first = generate_rows(600, lambda score: int(score > 0))
    second = generate_rows(600, lambda score: int(score < 0))
    whole = swarm.write("whole.svm", first + second)
    swarm.write("whole.svm.weight", ["1\n"] * 600 + ["9\n"] * 600)
    swarm.write("part-1.svm.weight", ["9\n"] * 600)
    nodes = start_shards(swarm, [first, second], "--test", whole, *LOGISTIC, *SGD, "--epochs", 50)
    assert_matches_one_node(swarm, nodes, whole, *LOGISTIC)


@pytest.mark.parametrize("division", ["shard", "split"])
def test_balanced_class_weights_use_the_classes_of_all_parts(swarm, division):
    rows = generate_rows(6000, lambda score: int(score > 2.5))
    whole = swarm.write("whole.svm", rows)
    options = [*LOGISTIC, "--class-weight", "balanced"]
    arguments = ["--test", whole, *options, *SGD, "--epochs", 10]
    if division == "shard":
        by_class = sorted(rows, key=lambda row: row[0])
        nodes = start_shards(swarm, [by_class[:3000], by_class[3000:]], *arguments)
    else:
        nodes = swarm.start_swarm(2, "--split", *REPEATABLE, *arguments, data=("--train", whole))
    assert_matches_one_node(swarm, nodes, whole, *options)
    assert "reads all rows" not in nodes[0].log


def test_regression_on_shards_that_are_sorted_by_a_column_matches_one_node(swarm):
    rows = generate_rows(1500, lambda score: f"{500 + 40 * score:.2f}")
    rows.sort(key=lambda row: row.split()[1])
    whole = swarm.write("whole.svm", rows)
    options = ["--loss", "squared", "--lambda", 0.3]
    nodes = start_shards(swarm, [rows[:300], rows[300:]], "--test", whole, *options, *SGD, "--epochs", 50)
    assert_matches_one_node(swarm, nodes, whole, *options)


def test_tables_share_a_recipe_from_other_rows_and_may_have_only_a_header(swarm):
    header, *records = (REPOSITORY / "tests/e2e/learning/data/wine.csv").read_text().splitlines(keepends=True)
    whole, recipe = swarm.write("whole.csv", [header, *records]), swarm.directory / "recipe"
    sample = swarm.write("sample.csv", [header, *records[::30]])
    hogwild("data", "convert", "--model", recipe, "--label", "label", sample, swarm.directory / "sample.svm")
    options = ["--recipe", recipe, *LOGISTIC]
    shards = [[header, *records[0::2]], [header, *records[1::2]], [header]]
    nodes = start_shards(swarm, shards, "--test", whole, *options, *SGD, "--epochs", 300, suffix="csv")
    assert_matches_one_node(swarm, nodes, whole, *options)
    assert "has no rows, so this node does not train" in nodes[2].log


def test_an_empty_test_file_is_an_error_for_a_shard(swarm):
    rows, empty = swarm.write("rows.svm", read_wine()), swarm.write("empty.svm", "")
    swarm.launch("node", "--shard", "--expect=1", "--train", rows, "--test", empty).assert_ends(3, "empty.svm: no rows")


def test_each_shard_holds_out_its_own_test_rows(swarm):
    rows = generate_rows(3000, lambda score: int(score > 0))
    alone = trained(swarm.write("whole.svm", rows), "--test", "10%")
    nodes = start_shards(swarm, [[], rows[:1000], rows[1000:]], "--test", "10%", *SGD, "--epochs", 10)
    report = swarm.assert_same_result(nodes, accuracy=0.75)
    assert report["run"]["rows"] == alone["run"]["rows"]
    assert report["run"]["test_fingerprint"] is None
    assert "fetching_data" not in "".join(node.log for node in nodes)


def make_exported_rows(rng, rows, first=1):
    """Returns lines with row numbers, postal codes of which only some have a leading zero, a curve and a class."""
    lines = []
    for number in range(first, first + rows):
        office, x = rng.randrange(3), rng.uniform(0, 10) + (0 if rng.random() < 0.93 else rng.uniform(10, 30))
        is_late = math.sin(1.5 * min(x, 10)) + (office == 1) + rng.gauss(0, 0.3) > 0.3
        prefix = "0213" if number % 1000 < 200 else "9411"
        label = "NA" if rng.random() < 0.02 else ["no", "yes"][is_late]
        lines.append(f"{number},{prefix}{office},{'NA' if number == first else f'{x:.3f}'},{label}\n")
    return lines


@pytest.mark.parametrize("order", ["label", "x"])
@pytest.mark.parametrize("seed", [1, 2])
def test_uneven_and_sorted_shards_of_a_table_get_the_kinds_and_the_loss_of_one_machine(swarm, order, seed):
    rng, header = random.Random(seed), "id,zip,x,label\n"
    fields = [line.split(",") for line in make_exported_rows(rng, 3000)]
    fields.sort(key=lambda row: row[3] if order == "label" else float(row[2].replace("NA", "0")))
    lines = [",".join([str(number), *row[1:]]) for number, row in enumerate(fields, 1)]
    cuts = [0, *sorted(rng.sample(range(2700, 2990), 2)), 3000]
    test = swarm.write("test.csv", [header, *make_exported_rows(rng, 1000, first=3001)])
    job = ["--splines", "--test", test]
    shards = [[header, *lines[first:last]] for first, last in itertools.pairwise(cuts)]
    nodes = start_shards(swarm, shards, *job, "--log-level", 1, suffix="csv")
    report = swarm.assert_same_result(nodes, accuracy=None)
    alone = trained(swarm.write("all.csv", [header, *lines]), *job, "--model", swarm.directory / "one.model")
    assert report["run"]["rows"] == alone["run"]["rows"]
    assert report["result"]["test_loss"] == pytest.approx(alone["result"]["test_loss"], rel=0.03)
    for model in nodes[0].out / "model.bin", swarm.directory / "one.model":
        recipe = json.loads(model.read_bytes().split(b"\n")[1])["recipe"]
        assert [column["kind"] for column in recipe["columns"]] == ["ignored", "categorical", "numeric"]
        assert recipe["classes"] == ["no", "yes"]
