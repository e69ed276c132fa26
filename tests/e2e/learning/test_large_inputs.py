"""The kinds of the columns, and the sample, do not suffer from the size or the order of a large input."""

import math
import random

import pytest

from support import hogwild, small_sizes, trained
from support.model_file import read_model


def read_kinds(model):
    return {column["name"]: column["kind"] for column in read_model(model)["recipe"]["columns"]}


def train_by(route, swarm, header, lines, *options):
    """Trains on the CSV `lines`, and returns the kinds and the report. Each shard has half of the lines."""
    table, model = swarm.write("rows.csv", [header, *lines]), swarm.directory / "model"
    if route == "train":
        report = trained(table, "--model", model, "--threads", 1, *options)
        return read_kinds(model), report

    halves = lines[: len(lines) // 2], lines[len(lines) // 2 :]
    shards = [swarm.write(f"shard-{i}.csv", [header, *half]) for i, half in enumerate(halves)]
    files = shards if route == "shard" else [table] * 2
    nodes = swarm.start_together(*([f"--{route}", "--train", file, *options] for file in files))
    report = swarm.assert_same_result(nodes, accuracy=None)
    return read_kinds(nodes[0].out / "model.bin"), report


# ── Ids ──


def make_visits(users, spell=str):
    """Returns a line for each of `users`, whose label is the user's own number plus noise with the deviation 0.1."""
    rng = random.Random(1)
    return [f"{spell(user)},{rng.random():.2f},{math.sin(user * user) + rng.gauss(0, 0.1):.2f}\n" for user in users]


def test_more_users_than_the_profile_has_pairs_of_rows_are_categories(swarm):
    lines = make_visits(random.Random(2).choices(range(10_000), k=60_000))
    kinds, report = train_by("train", swarm, "user_id,x,label\n", lines, "--test", "10%")
    assert kinds == {"user_id": "categorical", "x": "numeric"}
    assert report["result"]["metrics"]["rmse"] < 0.2


@pytest.mark.parametrize(
    ("route", "spell"),
    [("train", str), ("train", "u{:x}".format), ("train", "{:07}".format), ("shard", str), ("split", str)],
)
def test_ids_that_repeat_only_outside_the_sample_are_categories(swarm, route, spell):
    # Each of ten monthly snapshots lists all users in order. No two places of the sample have the same user.
    lines = make_visits(list(range(1, 3001)) * 10, spell)
    with small_sizes():
        kinds, report = train_by(route, swarm, "user_id,x,label\n", lines, "--test", "10%")
    assert kinds["user_id"] == "categorical"
    assert report["result"]["metrics"]["rmse"] < 0.2


@pytest.mark.parametrize("duplicates", [0, 30])
def test_a_key_stays_ignored_despite_a_few_duplicated_rows(swarm, duplicates):
    lines = make_visits(random.Random(2).sample(range(10**9), 10_000))
    with small_sizes():
        kinds, report = train_by("train", swarm, "order_id,x,label\n", lines[3000 : 3000 + duplicates] + lines)
    assert kinds["order_id"] == "ignored"
    assert not any("treated as missing" in line or "was empty" in line for line in report["train"]["data_warnings"])


def test_a_mostly_empty_id_is_categorical_but_amounts_with_similar_names_are_numeric(swarm):
    lines = [f"{i % 13 if i % 50 == 7 else ''},{i * i % 997},{i * i % 991},{i % 3}\n" for i in range(5000)]
    with small_sizes():
        kinds, _ = train_by("train", swarm, "referrer_id,paid,bid,label\n", lines)
    assert kinds == {"referrer_id": "categorical", "paid": "numeric", "bid": "numeric"}


@pytest.mark.parametrize(("step", "kind"), [(1, "ignored"), (3, "numeric")])
def test_row_numbers_are_recognized_although_the_sample_has_many_gaps(swarm, step, kind):
    lines = [f"{step * i},{'x' * 20},{i % 3}\n" for i in range(3000)]
    with small_sizes():
        kinds, _ = train_by("train", swarm, "row,note,label\n", lines)
    assert kinds["row"] == kind


def test_the_sample_has_no_row_twice_if_rows_are_longer_than_its_places(swarm):
    lines = [f"k{i * 7919:x},{'x' * 600},{i % 3}\n" for i in range(40)]
    with small_sizes():
        kinds, _ = train_by("train", swarm, "key,note,label\n", lines)
    assert kinds["key"] == "ignored"


# ── Sorted values ──


@pytest.mark.parametrize(
    ("values", "kind"),
    [
        (["0"] * 2500 + [f"{i % 90 + 1} mm" for i in range(1500)], "numeric"),
        (["unknown yet"] * 300 + [f"{i / 8}" for i in range(3700)], "numeric"),
        (["1", "2", "3", "4 or more"] * 1000, "categorical"),
    ],
    ids=["zeros-without-unit", "some-words", "last-level"],
)
def test_the_first_values_of_a_column_do_not_decide_its_kind(swarm, values, kind):
    for ordered in sorted(values), sorted(values, reverse=True), random.Random(1).sample(values, len(values)):
        kinds, _ = train_by("train", swarm, "x,label\n", [f"{x},{i % 3}\n" for i, x in enumerate(ordered)])
        assert kinds == {"x": kind}


# ── Quotes ──


def make_curve(late_item, rows=6000):
    """Returns lines in the order of x. After the first tenth, every seventh line has `late_item`."""
    rng = random.Random(1)
    items = (late_item if i > rows // 10 and i % 7 == 0 else "desk lamp" for i in range(rows))
    return [
        f"{math.sin(10 * i / rows) + rng.gauss(0, 0.1):.3f},{10 * i / rows:.3f},{item}\n"
        for i, item in enumerate(items)
    ]


@pytest.mark.parametrize("item", ['screen 27" wide', 'screen 27"', 'Robert "Bob" King', "desk lamp,"])
def test_late_bare_quotes_and_trailing_delimiters_leave_the_sample_spread(swarm, item):
    with small_sizes():
        _, report = train_by("train", swarm, "label,x,item\n", make_curve(item), "--splines", "--test", "10%")
    assert report["result"]["metrics"]["r2"] > 0.97


def test_nodes_divide_a_file_with_late_inch_marks_evenly(swarm):
    with small_sizes():
        _, report = train_by(
            "split", swarm, "label,x,item\n", make_curve('screen 27" wide'), "--splines", "--test", "10%"
        )
    assert report["result"]["metrics"]["r2"] > 0.97
    assert not any("split_unbalanced" in node.log for node in swarm.nodes)


def test_a_late_row_with_another_field_is_reported_with_its_line(swarm):
    table = swarm.write("rows.csv", ["label,x,item\n", *make_curve("desk lamp,3")])
    with small_sizes():
        error = hogwild("train", table, code=3).stderr
    assert f"{table}:604:" in error
    assert "4 fields; expected 3" in error
