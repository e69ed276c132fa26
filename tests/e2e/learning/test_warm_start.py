"""Row weights, and incremental training with --init. A "day" is one batch of new rows."""

import functools
import json
import random

import numpy as np
import pytest

from support import SGD, run, synthetic_rows
from support.model_file import make_model_file, read_model


class Trainer:
    """Trains one model after another. `model` is the path of the latest one."""

    def __init__(self, swarm):
        self.swarm = swarm
        self.runs = 0
        self.model = None

    def train(self, rows, *arguments, code=0):
        """Trains a model and stores its path in self.model. Returns the report, or stderr if `code` is not 0."""
        self.runs += 1
        self.model = self.swarm.directory / f"model-{self.runs}"
        report = self.swarm.directory / "report.json"
        completed = run(
            "train", "--train", rows, "--model", self.model, "--report", report, "--seed", 1, "--threads", 1, *arguments
        )
        assert completed.returncode == code, completed.stderr
        return json.loads(report.read_text()) if code == 0 else completed.stderr

    def objective(self, rows, strength=1e-4):
        """Returns λ/2·‖w‖² plus the mean hinge loss of self.model on `rows`."""
        weights = read_model(self.model)["weights"]
        scored = run("predict", "--model", self.model, "--data", rows, "--scores").stdout.splitlines()
        labels = [float(line.split(" ", 1)[0]) for line in rows.read_text().splitlines()]
        losses = [max(0.0, 1 - label * float(line.split()[1])) for label, line in zip(labels, scored)]
        return strength / 2 * sum(weight**2 for weight in weights) + sum(losses) / len(losses)

    def train_days(self, days, *arguments):
        """Trains on each list of rows in turn, starting each time from the previous model."""
        start = []
        for number, day in enumerate(days):
            self.train(self.swarm.write(f"day-{number}.svm", day), *start, *arguments)
            start = ["--init", self.model]

    def predict(self, *lines):
        return [
            float(number)
            for number in run(
                "predict", "--model", self.model, "--data", self.swarm.write("new.svm", lines)
            ).stdout.split()
        ]

    def model_row_count(self):
        return read_model(self.model)["rows"]

    def get_weight(self, feature_id):
        model = read_model(self.model)
        return dict(zip(model["features"], model["weights"])).get(feature_id - 1, 0)


@pytest.fixture
def trainer(swarm):
    return Trainer(swarm)


# ---- Row weights ----------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_integer_weights_are_equivalent_to_repeated_rows(swarm, trainer):
    lines = synthetic_rows(4000)
    classes = [f"{i % 3} {line.split(' ', 1)[1].rstrip()} {50000 + i % 3}:0.1\n" for i, line in enumerate(lines)]
    for rows in [lines, classes]:
        weights = [i * 7 % 4 for i in range(len(rows))]
        repeated = swarm.write("repeated.svm", [line for line, weight in zip(rows, weights) for _ in range(weight)])
        weighted = swarm.write("weighted.svm", rows)
        swarm.write("weighted.svm.weight", [f"{weight}\n" for weight in weights])
        for loss in ["hinge", "logistic", "squared-hinge"]:
            options = ["--loss", loss, "--lambda", 1e-3, *SGD, "--epochs", 60]
            expected = trainer.train(repeated, *options)["result"]["objective"]
            assert trainer.train(weighted, *options)["result"]["objective"] == pytest.approx(
                expected, abs=0.001 * expected
            )
            assert trainer.model_row_count() == sum(weights)


def test_row_weights_are_transferred_to_joiners(swarm):
    lines = synthetic_rows(2000)
    rows = swarm.write("rows.svm", lines)
    swarm.write("rows.svm.weight", [f"{i % 3 + 0.5}\n" for i in range(len(lines))])
    first = swarm.start("node-1", "--train", rows, "--test", "10%", "--expect", 3, *SGD, "--epochs", 5)
    nodes = [
        first,
        swarm.start("node-2", "--join", first.gossip, "--expect", 3),
        swarm.start("node-3", "--join", first.gossip, "--train", rows, "--test", "10%"),
    ]
    swarm.assert_same_result(nodes, accuracy=0.7)


# ---- Incremental training -------------------------------------------------------------------------------------------


@functools.cache
def table_lines():
    rng = random.Random(1)
    strengths = [rng.gauss(0, 1) for _ in range(40)]
    lines = []
    for _ in range(40000):
        features = sorted(rng.sample(range(40), 8))
        label = 1 if sum(strengths[j] for j in features) + rng.gauss(0, 2) > 0 else -1
        lines.append(f"{label} " + " ".join(f"{j + 1}:0.35" for j in features) + "\n")
    return lines


@pytest.mark.slow
def test_a_day_with_one_class_is_weighted_by_its_row_count(swarm, trainer):
    lines = table_lines()
    for label, more in ("1", []), ("-1", ["--loss", "hinge"]):
        days = lines[:20000], [line for line in lines[20000:] if line.split()[0] == label][:2000]
        all_rows = swarm.write("all.svm", days[0] + days[1])
        trainer.train(all_rows, *more)
        expected = trainer.objective(all_rows)
        trainer.train_days(days, *more)
        assert trainer.objective(all_rows) < 1.02 * expected, label


def test_a_day_of_one_of_three_classes_does_not_displace_the_others(trainer):
    rng = random.Random(1)

    def day(classes, rows):  # each class prefers a third of 60 features
        return [
            f"{k} "
            + " ".join(f"{j}:1" for j in sorted({*rng.sample(range(1, 61), 10), *rng.sample(range(k, 61, 3), 4)}))
            + "\n"
            for k in rng.choices(classes, k=rows)
        ]

    mixed, single, new = day([1, 2, 3], 9000), day([1], 900), day([1, 2, 3], 3000)
    for loss in "hinge", "logistic":
        trainer.train_days([mixed, single], "--loss", loss)
        assert trainer.predict(*new).count(1) < 1200, loss  # 1,000 rows are of class 1


def test_rows_just_inside_the_margin_do_not_keep_a_model_from_learning(swarm, trainer):
    old = swarm.write("old", make_model_file([-0.95, 1.5], loss="hinge", rows=20000))
    day = ["-1 1:1\n"] * 2000 + ["1 2:1\n"] * 300 + ["1 1:0.7 3:0.7\n"] * 40  # feature 3 is new
    trainer.train(swarm.write("day.svm", day), "--init", old, "--bias=false", "--epochs", 5)
    assert trainer.get_weight(3) > 0.5


def test_a_model_keeps_its_loss_unless_another_is_given(swarm, trainer):
    rows = swarm.write("rows.svm", ["1 1:1\n", "-1 2:1\n"] * 10)
    trainer.train(rows, "--loss", "logistic")
    for more, code in ([], 0), (["--loss", "hinge"], 3):
        trainer.train(rows, "--init", trainer.model, *more)
        assert run("predict", rows, "--model", trainer.model, "--probabilities").returncode == code


@pytest.mark.extended
def test_ten_days_are_as_good_as_all_at_once(swarm, trainer):
    lines = table_lines()
    all_rows = swarm.write("all.svm", lines)
    trainer.train(all_rows)
    expected = trainer.objective(all_rows)
    trainer.train_days([lines[first : first + 4000] for first in range(0, 40000, 4000)])
    assert trainer.model_row_count() == 40000
    assert trainer.objective(all_rows) < 1.005 * expected


def test_regression_weights_the_last_day_like_earlier_days(trainer):
    def day(slope, level, rows):
        return [f"{level + slope * x} 1:{x}\n" for x in (-1, 1)] * (rows // 2)

    trainer.train_days([day(10, 100, 9000), day(20, 110, 1000)], "--loss", "squared")
    low, high = trainer.predict("0 1:-1\n", "0 1:1\n")
    assert (high - low) / 2 == pytest.approx(11, abs=0.01)  # least squares gives 11, and the last day alone 20
    assert (high + low) / 2 == pytest.approx(101, abs=0.01)


def test_a_contradicting_day_that_is_forced_does_not_overturn_the_model(swarm, trainer):
    agreeing, contrary = ["1 1:1\n", "-1 1:-1\n"], ["-1 1:1\n", "1 1:-1\n"]
    trainer.train_days([agreeing * 22500, agreeing * 2500, contrary * 2500], "--loss", "squared", "--force")
    assert trainer.predict("0 1:1\n")[0] == pytest.approx(9 / 11, abs=0.001)


def test_a_regression_day_may_have_a_single_target_value(trainer):
    trainer.train_days([["100 1:1\n", "300 2:1\n"] * 5000, ["110 1:1\n"]], "--loss", "squared")
    for actual, expected in zip(trainer.predict("0 1:1\n", "0 2:1\n"), [100, 300], strict=True):
        assert actual == pytest.approx(expected, abs=1)


def test_gradients_add_up_for_weights_that_l1_holds_at_zero(trainer):
    usual = ["1 1:1\n", "-1 2:1\n"] * 50
    days = [usual * 10] + [usual + ["1 3:1\n"] * 10] * 6  # feature 3 exceeds 2 % of the rows only over several days
    for count, is_used in (2, False), (7, True):
        trainer.train_days(days[:count], "--l1", 0.01, "--bias=false")
        assert (trainer.get_weight(3) > 0) == is_used


def test_a_day_may_add_features_omit_features_or_have_one_class(swarm, trainer):
    first = ["1 1:1 3:1\n", "-1 2:1 3:1\n"] * 50
    trainer.train_days([first, ["1 4:1\n", "-1 5:1\n"] * 20, ["1 6:1\n"] * 5])
    data = swarm.write("each.svm", ["1 1:1\n", "-1 2:1\n", "1 4:1\n", "-1 5:1\n", "1 6:1\n"])
    assert run("predict", "--model", trainer.model, "--data", data).stdout.split() == ["1", "-1", "1", "-1", "1"]


def test_a_csv_file_is_read_with_the_recipe_of_the_first_day(swarm, trainer):
    def day(name, sizes):
        return swarm.write(name, ["size,kind\n"] + [f"{size},{'large' if size >= 50 else 'small'}\n" for size in sizes])

    trainer.train(day("monday.csv", [*range(100)] * 2), "--label", "kind")
    start = ["--init", trainer.model]
    tuesday = day("tuesday.csv", range(20))  # with another mean, and without the first class
    assert "a different --label" in trainer.train(tuesday, *start, "--label", "size", code=2)
    assert "the model predicts classes" in trainer.train(tuesday, *start, "--loss", "squared", code=3)
    trainer.train(tuesday, *start)
    assert run("predict", "--model", trainer.model, "--data", day("new.csv", [40, 60])).stdout.split() == [
        "small",
        "large",
    ]


def test_old_rows_can_be_forgotten(swarm, trainer):
    before, after = (["1 1:1\n", "-1 2:1\n"] * 5000, ["-1 1:1\n", "1 2:1\n"] * 10)
    data = swarm.write("data.svm", after)
    for more, accuracy in [([], "accuracy 0.0"), (["--forget", 10], "accuracy 100.0")]:
        trainer.train(swarm.write("before.svm", before), "--loss", "hinge")
        trainer.train(data, "--init", trainer.model, "--epochs", 5, *more)
        assert accuracy in run("predict", "--model", trainer.model, "--data", data).stderr
    assert trainer.model_row_count() == 30


def write_days(swarm, task, count=10):
    """Writes a table for each day, and test.csv for all days. They have a time, a number that grows, and new shops."""
    rng = np.random.default_rng(1)

    def make_row(day):
        x, hour, shop = rng.normal(), rng.integers(24), rng.integers(3 + day)
        score = x + 2 * (day % 7 > 4) + hour / 12 + shop % 3 - 2.5 + rng.logistic()
        label = {"number": f"{1e6 + score:.3f}", "two": int(score > 0), "three": np.digitize(score, [-1, 1])}[task]
        return f"2026-06-{day + 1:02} {hour:02}:00,{x:.3f},{1000 * day + hour},s{shop},{label}\n"

    def write(name, days):
        return swarm.write(name, ["time,x,counter,shop,label\n", *map(make_row, days)])

    return [write(f"day-{day}.csv", [day] * 400) for day in range(count)], write("test.csv", [*range(count)] * 400)


@pytest.mark.extended(except_for=["two-[]"])
@pytest.mark.parametrize(
    ("task", "options"),
    [
        ("number", []),
        ("number", ["--loss=huber"]),
        ("number", ["--l1=0.003"]),
        ("two", []),
        ("two", ["--loss=hinge"]),
        ("two", ["--class-weight=balanced"]),
        ("three", []),
        ("three", ["--cross=time:shop"]),
    ],
    ids=str,
)
def test_daily_tables_are_as_good_as_all_at_once(swarm, trainer, task, options):
    days, test = write_days(swarm, task)
    expected = trainer.train(swarm.directory / "day-*.csv", "--test", test, *options)["result"]
    trainer.train(days[0], *options)
    for day in days[1:]:
        # On the second day, the counter is 40 times its range away. No check can tell that from another unit.
        result = trainer.train(day, "--init", trainer.model, "--test", test, f"--force={day == days[1]}".lower())[
            "result"
        ]
    loss, best = (each["metrics"].get("rmse") or each["test_loss"] for each in (result, expected))
    assert loss < 1.03 * best


@pytest.mark.parametrize("bias", ["true", "false"])
def test_least_squares_loses_nothing_although_scales_and_centres_change(swarm, trainer, bias):
    rng = np.random.default_rng(1)
    days = [
        [f"{a - 2 * b + noise} 1:{a} 2:{a + b}\n" for a, b, noise in rng.normal(3 * day, 1 + day, (rows, 3))]
        for day, rows in enumerate([10, 50, 1, 200, 20])
    ]
    options = "--loss=squared", "--lambda=0.1", f"--bias={bias}"
    trainer.train(swarm.write("all.svm", sum(days, [])), *options)
    expected = trainer.predict(*days[-1])
    trainer.train_days(days, *options)
    assert trainer.predict(*days[-1]) == pytest.approx(expected, abs=1e-3)


def test_a_model_of_sgd_alone_is_not_forgotten(swarm, trainer):
    lines = synthetic_rows(8000)
    test = ["--test", swarm.write("test.svm", lines[:2500])]
    before = trainer.train(swarm.write("old.svm", lines[3000:]), *SGD, *test)["result"]["test_loss"]
    day, start = swarm.write("day.svm", lines[2500:3000]), ["--init", trainer.model]
    assert "omit --solver" in trainer.train(day, *start, *SGD, code=2)
    assert trainer.train(day, *start, *test)["result"]["test_loss"] < 1.01 * before


def test_an_update_that_is_cut_short_is_incomplete_and_leaves_the_model_as_it_was(swarm, trainer):
    rows = swarm.write("rows.svm", synthetic_rows(8000))
    trainer.train(rows)
    old = trainer.model
    assert "incomplete" in trainer.train(rows, "--init", old, "--max-time=1ms", code=5)
    assert trainer.model.read_bytes() == old.read_bytes()


@pytest.mark.parametrize("route", [[], ["--split"], ["--shard"], ["--split", "--mode=sync"]], ids=str)
def test_a_cluster_continues_a_model_like_one_machine(swarm, trainer, route):
    days, test = write_days(swarm, "two", count=3)
    trainer.train(days[0])
    both, job = swarm.directory / "day-[12].csv", ["--init", trainer.model, "--test", test, "--force"]
    expected = trainer.train(both, *job)["result"]["test_loss"]
    sources = days[1:] if "--shard" in route else [both] * 2
    first = swarm.start("node-1", "--train", sources[0], *route, *job, "--expect", 2)
    nodes = [first, swarm.start("node-2", "--train", sources[1], *route[:1], "--join", first.gossip)]
    assert swarm.assert_same_result(nodes, accuracy=0.6)["result"]["test_loss"] == pytest.approx(expected, rel=1e-3)
    assert read_model(first.out / "model.bin")["rows"] == 1200
    assert len({(node.out / "model.bin").read_bytes() for node in nodes}) == 1
