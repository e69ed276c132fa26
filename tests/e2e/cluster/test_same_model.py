"""A cluster gives the model of `train`, however the rows are divided and whichever node dies."""

import random
import signal

import pytest

from support import synthetic_rows, trained


def make_trips(count, seed, to_label):
    """Returns svmlight rows whose label depends on the difference of two similar columns, which SGD barely finds."""
    rng = random.Random(seed)
    trips = [(rng.uniform(0, 200), rng.uniform(0, 6)) for _ in range(count)]
    return [f"{to_label(trip + rng.gauss(0, 1))} 1:{start:.3f} 2:{start + trip:.3f}\n" for start, trip in trips]


def write_sorted_parts(swarm, rows):
    """Sorts `rows` by label, and writes them to three files of very different sizes."""
    rows = sorted(rows, key=lambda row: float(row.split()[0]))
    ends = [0, len(rows) // 20, len(rows) // 3, len(rows)]
    return [swarm.write(f"part-{i}.svm", rows[ends[i] : ends[i + 1]]) for i in range(3)]


def start_divided(swarm, division, parts, *arguments):
    sources = parts if division == "--shard" else [swarm.directory / "part-*.svm"] * len(parts)
    return swarm.start_together(*([division, "--train", source, "--log-level", 2, *arguments] for source in sources))


def await_result(nodes):
    for node in nodes:
        node.assert_ends()
    assert len({node.digest() for node in nodes}) == 1
    return nodes[0].report()["result"]


@pytest.mark.parametrize("division", ["--split", "--shard"])
@pytest.mark.parametrize(
    ("loss", "mode", "to_label"),
    [
        ("squared", "async", float),
        ("huber", "sync", float),
        ("poisson", "async", lambda value: int(2**value)),
        ("poisson", "sync", lambda value: int(2**value)),
        ("logistic", "sync", lambda value: (value > 2) + (value > 4)),
        ("hinge", "async", lambda value: int(value > 3)),
        ("squared-hinge", "async", lambda value: int(value > 3)),
    ],
)
def test_sorted_and_unequal_parts_give_the_small_model_of_train(swarm, division, loss, mode, to_label):
    parts = write_sorted_parts(swarm, make_trips(3000, 1, to_label))
    options = ["--loss", loss, "--test", swarm.write("test.svm", make_trips(1000, 2, to_label))]
    result = await_result(start_divided(swarm, division, parts, *options, "--mode", mode))
    expected = trained("--train", swarm.directory / "part-*.svm", *options)["result"]
    for key in ["test_loss", "train_loss", "objective"]:
        assert result[key] == pytest.approx(expected[key], rel=1e-3), key


@pytest.mark.parametrize(("division", "victim"), [("--shard", None), ("--split", 0), ("--split", 2)])
def test_sorted_text_gives_the_loss_of_train_even_if_a_node_dies_in_the_refinement(swarm, division, victim):
    rows = synthetic_rows(9000)
    options = ["--loss", "logistic", "--test", swarm.write("test.svm", rows[6000:])]
    nodes = start_divided(swarm, division, write_sorted_parts(swarm, rows[:6000]), *options)
    if victim is not None:
        nodes[0].await_log(r"event=exact_pass pass=6\b|event=result ")
        nodes.pop(victim).signal(signal.SIGKILL)
    expected = trained("--train", swarm.directory / "part-*.svm", *options)["result"]
    assert await_result(nodes)["test_loss"] == pytest.approx(expected["test_loss"], rel=0.02)


def compare_shards_with_train(swarm, parts, test_rows, *options):
    """Asserts that the shards `parts` give the test loss of `train`, and returns their result."""
    options = [*options, "--test", swarm.write("test.svm", test_rows)]
    result = await_result(start_divided(swarm, "--shard", parts, *options))
    expected = trained("--train", swarm.directory / "part-*.svm", *options)["result"]
    assert result["test_loss"] == pytest.approx(expected["test_loss"], rel=1e-3)
    return result


@pytest.mark.parametrize("l2", [0, "auto"])
def test_sorted_shards_give_the_wide_sparse_model_of_train(swarm, l2):
    rows = synthetic_rows(4000)
    compare_shards_with_train(swarm, write_sorted_parts(swarm, rows[:3000]), rows[3000:], "--l1", 1e-4, "--lambda", l2)


def test_shards_with_one_target_each_keep_its_digits(swarm):
    rng = random.Random(1)
    groups = [[f"{2460000.1 + i / 20} 1:{rng.gauss(i, 0.3)}\n" for _ in range(100)] for i in range(3)]
    parts = [swarm.write(f"part-{i}.svm", rows) for i, rows in enumerate(groups)]
    compare_shards_with_train(swarm, parts, groups[0] + groups[2])
