"""Rows that belong together: --columns NAME=group."""

import json
import random

import pytest

from support import hogwild, trained

GROUP = "--columns", "author=group"


def write_authors(swarm, name, authors, texts):
    """The label belongs to the author, who has words of their own. A hint is right for 70 % of the texts."""
    rng, lines = random.Random(name), ["author,text,label\n"]
    for author in authors:
        label, habits = rng.randrange(2), [rng.randrange(1500) for _ in range(8)]
        for _ in range(texts):
            words = " ".join(f"w{w}" for w in rng.sample(habits, 5) + [rng.randrange(1500) for _ in range(4)])
            lines.append(f"a{author},hint{label if rng.random() < 0.7 else 1 - label} {words},{label}\n")
    return swarm.write(f"{name}.csv", lines)


def write_subjects(swarm, name, subjects, repeats):
    """A small table whose 40 columns identify the subject. Only the first says something about the label."""
    rng, lines = random.Random(name), ["author," + "".join(f"x{j}," for j in range(40)) + "label\n"]
    for subject in subjects:
        centre = [rng.gauss(0, 1) for _ in range(40)]
        label = int(centre[0] + rng.gauss(0, 1.5) > 0)
        for _ in range(repeats):
            lines.append(f"s{subject}," + "".join(f"{x + rng.gauss(0, 0.1):.3f}," for x in centre) + f"{label}\n")
    return swarm.write(f"{name}.csv", lines)


@pytest.mark.extended(except_for=["small"])
@pytest.mark.parametrize(("write", "count"), [(write_authors, 300), (write_subjects, 80)], ids=["text", "small"])
def test_lambda_and_the_test_figures_hold_for_new_groups(swarm, write, count):
    rows, new = write(swarm, "train", range(count), 20), write(swarm, "new", range(1000, 3000), 1)
    assert trained(rows, "--columns", "author=ignored", "--test", new)["result"]["test_loss"] > 0.9
    assert trained(rows, *GROUP, "--test", new)["result"]["test_loss"] < 0.7
    assert trained(rows, "--columns", "author=ignored", "--test", "20%")["result"]["test_loss"] < 0.45
    assert 0.55 < trained(rows, *GROUP, "--test", "20%")["result"]["test_loss"] < 0.8
    assert trained(rows, *GROUP, "--cv", 3)["train"]["cross_validation"]["accuracy"]["pooled"] < 0.75


@pytest.mark.extended(except_for=["--split"])
@pytest.mark.parametrize("route", ["download", "--split", "--shard", "row file"])
def test_every_route_holds_out_the_same_groups(swarm, route):
    parts = [write_authors(swarm, f"part-{k}", range(100), 10) for k in range(2)]
    whole, job = swarm.directory / "part-*.csv", [*GROUP, "--test", "20%"]
    expected = trained(whole, *job)
    if route == "row file":
        hogwild("data", "convert", whole, swarm.directory / "rows.hwd", *GROUP)
        report = trained(swarm.directory / "rows.hwd", "--test", "20%")
    else:
        sources = {"download": [[whole], []], "--split": [[whole, route]] * 2, "--shard": [[p, route] for p in parts]}
        first = swarm.start("node-1", *sources[route][0], *job, "--expect", 2)
        for node in swarm.launch("node-2", *sources[route][1], "--join", first.gossip), first:
            node.assert_ends()
        report = json.loads((first.out / "report.json").read_text())
    assert report["result"]["metrics"]["rows"] == expected["result"]["metrics"]["rows"]
    assert expected["result"]["metrics"]["rows"] % 20 == 0
    if route != "row file":  # Its recipe was fitted to the test rows too.
        assert report["result"]["test_loss"] == pytest.approx(expected["result"]["test_loss"], rel=0.02)


def test_the_group_is_no_feature_and_only_training_needs_it(swarm):
    rows, model = write_authors(swarm, "train", range(50), 4), swarm.directory / "m.model"
    hogwild("train", rows, *GROUP, "--model", model)
    without = swarm.write("without.csv", [line.partition(",")[2] for line in rows.read_text().splitlines(True)])
    assert hogwild("predict", model, without, "--scores").stdout == hogwild("predict", model, rows, "--scores").stdout
    assert "are missing the group column" in hogwild("train", without, "--init", model, code=3).stderr
    assert "groups" in hogwild("data", "convert", rows, swarm.directory / "rows.svm", *GROUP, code=1).stderr


def test_too_few_groups_and_missing_ones_are_errors(swarm):
    few, six = write_authors(swarm, "few", range(4), 50), write_authors(swarm, "six", range(6), 50)
    assert "only 4 groups" in hogwild("train", few, *GROUP, code=3).stderr
    assert "6 groups are too few for --cv 7" in hogwild("train", six, *GROUP, "--cv", 7, code=3).stderr
    assert "too few groups" in hogwild("train", six, *GROUP, "--test", "0.1%", code=3).stderr
    assert (
        len(trained(six, *GROUP, "--cv", 6, "--labels", "0,1")["train"]["cross_validation"]["accuracy"]["folds"]) == 6
    )
    six.write_text(six.read_text() + ",some words,1\n")
    assert "no value in the group column" in hogwild("train", six, *GROUP, code=3).stderr
