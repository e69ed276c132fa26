"""A job that fits into the memory with 18 hash bits does not fail because more bits would suit its data."""

import random

import pytest

from support import SGD, hogwild, memory_limit
from support.model_file import read_model

LIMIT_BYTES = 150 << 20


@pytest.fixture
def job(swarm):
    """Returns the options of a job with 1.5 million different words."""
    texts = (" ".join(f"w{50 * row + i:x}" for i in range(50)) for row in range(30_000))
    rows = swarm.write("rows.csv", ["label,text\n", *(f"{i % 2},kind{i % 2} {text}\n" for i, text in enumerate(texts))])
    return ["--train", rows, "--columns", "text=text", "--lambda", 1e-3]


def limited(swarm):
    return {"preexec_fn": swarm.enter(memory_limit(LIMIT_BYTES))}


def test_train_uses_only_the_bits_that_fit(swarm, job):
    model = swarm.directory / "model"
    completed = hogwild("train", *job, "--threads", 1, "--model", model, **limited(swarm))
    assert read_model(model)["recipe"]["hash_bits"] == 18
    assert "18 bits instead of 22" in " ".join((completed.stdout + completed.stderr).split())


@pytest.mark.parametrize("route", ["--split", "--shard"])
def test_the_node_with_the_least_memory_limits_the_bits(swarm, job, route):
    large = swarm.start("large", route, *job, "--expect", 2)
    own_id = ["--shard-id", 2] if route == "--shard" else []
    small = swarm.start("small", route, *job, *own_id, "--join", large.gossip, **limited(swarm))
    swarm.assert_same_result([large, small], accuracy=None)
    assert read_model(small.out / "model.bin")["recipe"]["hash_bits"] == 18


def test_a_sample_with_many_ids_fits(swarm):
    rng = random.Random(1)
    lines = (f"{i % 2},u{rng.randrange(200_000)},i{rng.randrange(200_000)}\n" for i in range(1_100_000))
    rows = swarm.write("ids.csv", ["label,user,item\n", *lines])
    model = swarm.directory / "model"
    hogwild("train", rows, "--threads", 2, *SGD, "--epochs", 1, "--model", model, **limited(swarm))
    assert [len(column["categories"]) for column in read_model(model)["recipe"]["columns"]] == [10_000, 10_000]
