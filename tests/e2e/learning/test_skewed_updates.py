"""Updates whose rows were collected for one class either work, or are refused with advice."""

import random

import pytest

from support import hogwild, trained

ADVICE = "Train a new model on the earlier and the new rows together"
CLASSES = list(range(10))
OTHERS = CLASSES[1:]


def write_texts(swarm, name, classes):
    rng = random.Random(name)

    def draw_word(topic):
        if rng.random() > 0.45:
            return f"common{int(150 ** rng.random())}"
        return f"w{topic if rng.random() < 0.7 else rng.choice(CLASSES)}x{int(60 ** rng.random())}"

    lines = [" ".join(draw_word(topic) for _ in range(8)) + f",topic{topic}\n" for topic in classes]
    return swarm.write(f"{name}.csv", ["text,label\n", *lines])


@pytest.fixture
def old(swarm):
    """Returns a model of 104 texts, whose class 0 is weak."""
    model = swarm.directory / "old.model"
    hogwild("train", write_texts(swarm, "part-0", [0] * 5 + OTHERS * 11), "--model", model)
    return model


@pytest.mark.parametrize("classes", [[0] * 80, [0] * 80 + OTHERS * 2, [0, 1, 2] * 80], ids=["alone", "mixed", "three"])
def test_many_rows_of_a_small_class_are_refused_with_advice_that_works(swarm, old, classes):
    more, new = write_texts(swarm, "part-1", classes), swarm.directory / "new.model"
    assert ADVICE in hogwild("train", more, "--init", old, "--model", new, code=3).stderr
    assert not new.exists()

    test = write_texts(swarm, "test", CLASSES * 100)
    assert trained(swarm.directory / "part-*.csv", "--test", test)["result"]["test_accuracy"] > 0.35


@pytest.mark.parametrize(
    ("earlier", "later", "options"),
    [
        (OTHERS * 5, [0] * 10, []),
        ([1] * 30, [0] * 40 + [1] * 2, []),
        ([0] * 2 + OTHERS * 100, [0] * 80, []),
        ([0] * 120 + [1] * 3000, [0] * 900 + [1] * 300, ["--class-weight=balanced"]),
    ],
    ids=["new class", "second class", "nearly as large", "balanced"],
)
def test_other_floods_are_refused(swarm, earlier, later, options):
    model, labels = swarm.directory / "model", ",".join(f"topic{k}" for k in {0, *earlier})
    hogwild("train", write_texts(swarm, "earlier", earlier), *options, "--labels", labels, "--model", model)
    assert ADVICE in hogwild("train", write_texts(swarm, "later", later), "--init", model, code=3).stderr


def test_downsampling_does_not_hide_a_flood(swarm):
    rng, model = random.Random(1), swarm.directory / "model"

    def write_clicks(name, clicks, others):
        rows = [f"{rng.gauss(y, 1)},{1 if y else 20},{y}\n" for y in [1] * clicks + [0] * others]
        return swarm.write(name, ["x,w,label\n", *rows])

    hogwild("train", write_clicks("first.csv", 4, 90), "--columns", "w=weight", "--model", model)
    hogwild("train", write_clicks("ordinary.csv", 9, 90), "--init", model)
    assert ADVICE in hogwild("train", write_clicks("flood.csv", 35, 11), "--init", model, code=3).stderr


def test_a_forced_update_does_not_raise_lambda(swarm, old):
    before = trained(swarm.directory / "part-0.csv")["settings"]["lambda"]
    after = trained(write_texts(swarm, "part-1", [0] * 80), "--init", old, "--force")["settings"]["lambda"]
    assert after * 184 <= 1.01 * before * 104


@pytest.mark.parametrize(
    "classes", [[0] * 8, CLASSES * 30, [0] * 400 + OTHERS * 40], ids=["catching up", "balanced", "enough of all"]
)
def test_other_updates_are_nearly_as_good_as_retraining(swarm, old, classes):
    test = write_texts(swarm, "test", CLASSES * 100)
    updated = trained(write_texts(swarm, "part-1", classes), "--init", old, "--test", test)["result"]
    retrained = trained(swarm.directory / "part-*.csv", "--test", test)["result"]
    assert updated["test_accuracy"] > retrained["test_accuracy"] - 0.06


@pytest.mark.parametrize("route", [[], ["--split"], ["--shard"]], ids=str)
def test_a_cluster_counts_the_new_rows_of_all_nodes(swarm, old, route):
    parts = [write_texts(swarm, f"more-{i}", [0] * 15) for i in range(2)]  # Either file alone would be accepted.
    sources = parts if route == ["--shard"] else [swarm.directory / "more-*.csv"] * 2
    first = swarm.start("node-1", sources[0], *route, "--init", old, "--expect", 2)
    for node in swarm.launch("node-2", sources[1], *route, "--join", first.gossip), first:
        node.assert_ends(3, "update_refused")
        assert ADVICE in (node.out / "report.json").read_text()
