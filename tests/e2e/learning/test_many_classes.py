"""A large model of many classes has weights only for the likely pairs of a feature and a class, on every route."""

import csv
import json
import random
import subprocess
import sys

import pytest

from support import HOGWILD, hogwild, trained

CLASSES = 150
FREQUENT_WORDS = range(1995, 2000)
JOB = "--lambda", 1e-4, "--loss", "logistic"


def draw_rows(seed, count, classes=CLASSES):
    """Returns pairs of a class and its words. One word belongs to the class, one is frequent, and most are rare."""
    rng = random.Random(seed)
    return [
        (c, [1 + 3 * c + rng.randrange(3), rng.choice(FREQUENT_WORDS), *sorted(rng.sample(range(2001, 30_000), 7))])
        for c in (i % classes for i in range(count))
    ]


def write_svmlight(swarm, name, rows):
    return swarm.write(f"{name}.svm", (f"{c} {' '.join(f'{word}:0.3' for word in words)}\n" for c, words in rows))


def write_texts(swarm, name, rows):
    lines = (f"c{c},{' '.join(f'w{word}x' for word in words)}\n" for c, words in rows)
    return swarm.write(f"{name}.csv", ["label,text\n", *lines])


def read_pairs(model):
    """Returns the pairs of a feature and a class whose weight is not 0."""
    path = model.with_name("weights.csv")
    hogwild("export", model, path)
    with path.open() as file:
        rows = [row for row in csv.DictReader(file) if float(row["weight"]) != 0]
    return {(row["id"], row["label"]) for row in rows if row["id"] != "0"}


def train_pairs(swarm, *arguments):
    hogwild("train", *arguments, *JOB, "--model", swarm.directory / "alone.model")
    return read_pairs(swarm.directory / "alone.model")


def await_pairs(swarm, nodes):
    swarm.assert_same_result(nodes, accuracy=None)
    return read_pairs(nodes[0].out / "model.bin")


ROWS = draw_rows(1, 1800)


@pytest.mark.parametrize("solver", ["auto", "sgd"])
def test_rare_words_have_weights_only_for_their_classes(swarm, solver):
    train, test = write_svmlight(swarm, "train", ROWS), write_svmlight(swarm, "test", draw_rows(2, 300))
    model, report = swarm.directory / "model", swarm.directory / "predicted.json"
    result = trained(train, "--test", test, *JOB, "--solver", solver, "--model", model)["result"]
    assert result["test_accuracy"] > 0.85

    seen = {(str(word), str(c)) for c, words in ROWS for word in words}
    pairs = read_pairs(model)
    expected = seen | {(str(word), str(c)) for word in FREQUENT_WORDS for c in range(CLASSES)}
    assert pairs <= expected
    # SGD adds up integers, which can cancel to 0.
    assert len(expected - pairs) <= (20 if solver == "sgd" else 0)
    hogwild("predict", model, test, "--report", report)
    assert json.loads(report.read_text())["metrics"]["log_loss"] == pytest.approx(result["test_loss"], rel=1e-5)


def test_a_model_below_a_million_pairs_keeps_all_weights(swarm):
    rows = ROWS[:600]
    features = {word for _, words in rows for word in words}
    assert len(train_pairs(swarm, write_svmlight(swarm, "train", rows))) == len(features) * CLASSES


@pytest.mark.extended(except_for=["split", "shard"])
@pytest.mark.parametrize("route", ["replicated", "download", "split", "shard"])
def test_nodes_derive_the_same_pairs(swarm, route):
    rows = write_svmlight(swarm, "train", ROWS)
    halves = [write_svmlight(swarm, f"part-{i}", ROWS[i::2]) for i in range(2)]
    first, joiner = {
        "replicated": [["--train", rows, "--mode", "sync"], ["--train", rows]],
        "download": [["--train", rows], []],
        "split": [["--split", "--train", swarm.directory / "part-*.svm"]] * 2,
        "shard": [["--shard", "--train", half] for half in halves],
    }[route]
    assert await_pairs(swarm, swarm.start_together([*first, *JOB], joiner)) == train_pairs(swarm, rows)


@pytest.mark.extended
def test_shards_of_text_derive_the_same_pairs_after_their_recipe(swarm):
    shards = [["--shard", "--train", write_texts(swarm, f"part-{i}", ROWS[i::2]), "--label=label"] for i in range(2)]
    pairs = await_pairs(swarm, swarm.start_together([*shards[0], *JOB], shards[1]))
    assert pairs == train_pairs(swarm, write_texts(swarm, "train", ROWS), "--label=label")


@pytest.mark.extended
def test_test_rows_never_shape_the_pairs(swarm):
    for first in range(0, len(ROWS), 250):
        write_svmlight(swarm, f"part-{first:04}", ROWS[first : first + 250])
    data = "--train", swarm.directory / "part-*.svm"
    alone = train_pairs(swarm, *data, "--test", "20%")
    assert len(alone) < 0.85 * len(train_pairs(swarm, *data))
    assert await_pairs(swarm, swarm.start_together([*data, "--split", "--test", "20%", *JOB], data, data)) == alone


def test_a_dense_test_file_is_scored_by_the_same_weights(swarm):
    words = sorted({word for _, row in ROWS for word in row})
    test, model = write_svmlight(swarm, "test", [(3, words), (4, words[::2])]), swarm.directory / "model"
    result = trained(write_svmlight(swarm, "train", ROWS), "--test", test, *JOB, "--model", model)["result"]

    hogwild("predict", model, test, "--report", swarm.directory / "predicted.json")
    metrics = json.loads((swarm.directory / "predicted.json").read_text())["metrics"]
    assert metrics["log_loss"] == pytest.approx(result["test_loss"], rel=1e-4)


@pytest.mark.extended(except_for=[1800])
@pytest.mark.parametrize("first_rows", [600, 1800])
def test_an_update_keeps_the_earlier_pairs_and_adds_those_of_its_rows(swarm, first_rows):
    old, new, test = ROWS[:first_rows], draw_rows(3, 900), write_svmlight(swarm, "test", draw_rows(2, 600))
    model, updated = swarm.directory / "model", swarm.directory / "updated"
    hogwild("train", write_svmlight(swarm, "old", old), *JOB, "--model", model)
    result = trained(write_svmlight(swarm, "new", new), "--test", test, "--init", model, *JOB, "--model", updated)

    assert read_pairs(updated) == read_pairs(model) | {(str(word), str(c)) for c, words in new for word in words}
    at_once = trained(write_svmlight(swarm, "all", old + new), "--test", test, *JOB)
    assert result["result"]["test_loss"] < 1.05 * at_once["result"]["test_loss"]


@pytest.mark.extended
def test_a_rare_word_can_argue_against_a_frequent_class(swarm):
    """Half of the rows are "other". Each of 700 rare words says only that its row has one of the remaining classes."""

    def write(seed):
        rng, lines = random.Random(seed), ["label,text\n"]
        for _ in range(8000):
            c = 0 if rng.random() < 0.5 else rng.randrange(1, 300)
            words = [f"own{c}w{rng.randrange(4)}x"] if c and rng.random() < 0.4 else []
            words += [f"n{int(3000 ** rng.random())}x" for _ in range(4)]
            words.append(f"veto{rng.randrange(700)}x" if c else f"n{rng.randrange(3000)}x")
            lines.append(f"{f'c{c}' if c else 'other'},{' '.join(words)}\n")
        return swarm.write(f"{seed}.csv", lines)

    # With weights for only the pairs that occur, and all weights for widespread words, the loss is about 3.2.
    assert trained(write(1), "--test", write(2), "--label", "label", "--threads", 1)["result"]["test_loss"] < 3.0


@pytest.mark.extended
def test_memory_follows_the_pairs_that_occur(swarm):
    def measure_peak_mib(*arguments):
        # A child inherits its parent's peak RSS, so start it from a small process.
        measure = "import resource, subprocess, sys; subprocess.check_call(sys.argv[1:]);"
        measure += "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)"
        command = [sys.executable, "-S", "-c", measure, HOGWILD, *arguments, "--threads=1"]
        return int(subprocess.run(command, capture_output=True, check=True).stdout.split()[-1]) / 1024

    # The 14 million pairs would take 110 MB in one vector of doubles.
    rows, model = draw_rows(1, 10_000, classes=500), swarm.directory / "model"
    assert measure_peak_mib("train", write_texts(swarm, "train", rows), "--label=label", "--model", model) < 100
    assert measure_peak_mib("predict", model, write_texts(swarm, "one", rows[:1]), "--output=/dev/null") < 30
