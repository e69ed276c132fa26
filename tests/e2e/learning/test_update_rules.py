"""An update ends near the model of all rows at once, even if its rows differ from the earlier rows, on every route."""

import itertools
import json
import math
import random

import pytest

from support import hogwild, trained

COLUMNS = {"rate", "term", "region", "month", "x"}  # the columns whose shares are compared


def write_late_signal(swarm):
    """The shops have no effect in the first file, and a strong one later."""
    rng = random.Random(2)
    effects = [rng.gauss(0, 1) for _ in range(800)]
    for name, count, signal in ("day-1", 3000, 0), ("day-2a", 6000, 1), ("day-2b", 6000, 1), ("test", 5000, 1):
        shops = rng.choices(range(len(effects)), k=count)
        rows = [f"s{shop},{signal * effects[shop] + rng.gauss(0, 1):.3f}\n" for shop in shops]
        swarm.write(f"{name}.csv", ["shop,label\n", *rows])


def write_classes(swarm, counts_by_file):
    """Writes files with the given number of rows in each class. Only the last class differs from the others."""
    rng = random.Random(1)
    for name, counts in counts_by_file.items():
        labels = [label for label, count in enumerate(counts) for _ in range(count)]
        values = ([f"{rng.gauss(0.4 * (label == len(counts) - 1), 1):.3f}" for _ in "abcde"] for label in labels)
        rows = [f"{','.join(row)},{label}\n" for row, label in zip(values, labels)]
        swarm.write(f"{name}.csv", ["a,b,c,d,e,label\n", *rows])


def write_growing_class(swarm):
    write_classes(swarm, {"day-1": [1500, 6], "day-2a": [250, 5], "day-2b": [0, 45], "test": [17_500, 560]})


def write_growing_third_class(swarm):
    counts = {"day-1": [750, 750, 8], "day-2a": [120, 120, 150], "day-2b": [0, 0, 300], "test": [3480, 3480, 1832]}
    write_classes(swarm, counts)


def write_loans(swarm):
    """The later loans all have the short term, although the term matters most."""
    rng = random.Random(1)
    for name, count, long_share in ("day-1", 8000, 0.4), ("day-2a", 50, 0), ("day-2b", 50, 0), ("test", 500, 0.4):
        rows = ["rate,term,region,label\n"]
        for _ in range(count):
            rate, is_long, region = rng.uniform(5, 29), rng.random() < long_share, rng.randrange(4)
            score = -2.8 + 0.1 * (rate - 17) + 1.6 * is_long + 0.2 * region
            rows.append(
                f"{rate:.2f},{60 if is_long else 36},r{region},{int(rng.random() < 1 / (1 + math.exp(-score)))}\n"
            )
        swarm.write(f"{name}.csv", rows)


def read_shares(report):
    return {effect["name"]: effect["effect"] for effect in report["data"]["effects"] if effect["name"] in COLUMNS}


def read_error(report):
    return report["result"]["test_rmse"] or report["result"]["test_loss"]


def train_first_model(swarm, *options):
    model = swarm.directory / "first.model"
    hogwild("train", swarm.directory / "day-1.csv", *options, "--model", model)
    return model


def update(swarm):
    """Returns the report of the update of the first model with the later files."""
    directory = swarm.directory
    return trained(directory / "day-2*.csv", "--init", train_first_model(swarm), "--test", directory / "test.csv")


CASES = pytest.mark.parametrize(
    "write", [write_late_signal, write_growing_class, write_growing_third_class, write_loans]
)


@CASES
def test_an_update_is_nearly_as_good_as_all_rows_at_once(swarm, write):
    write(swarm)
    updated, at_once = update(swarm), trained(swarm.directory / "day-*.csv", "--test", swarm.directory / "test.csv")
    assert read_error(updated) < 1.08 * read_error(at_once)
    assert read_shares(updated) == pytest.approx(read_shares(at_once), abs=0.02)


@CASES
@pytest.mark.extended
@pytest.mark.parametrize("route", ["--split", "--shard"])
def test_divided_rows_give_the_update_of_one_machine(swarm, write, route):
    write(swarm)
    expected = update(swarm)

    files = ["day-2a.csv", "day-2b.csv"] if route == "--shard" else ["day-2*.csv"] * 2
    job = "--init", swarm.directory / "first.model", "--test", swarm.directory / "test.csv"
    first = swarm.start("node-1", swarm.directory / files[0], route, *job, "--expect", 2)
    second = swarm.launch("node-2", swarm.directory / files[1], route, "--join", first.gossip)
    for node in second, first:
        node.assert_ends()

    report = first.report()
    assert read_error(report) == pytest.approx(read_error(expected), rel=1e-3)
    assert report["settings"]["lambda"] == pytest.approx(expected["settings"]["lambda"], rel=0.02)
    assert read_shares(report) == pytest.approx(read_shares(expected), abs=1e-3)
    assert report["result"]["init_rows"] == expected["result"]["init_rows"]


@CASES
@pytest.mark.extended
@pytest.mark.filterwarnings("ignore:when testing the old model")
def test_python_gives_the_update_of_the_program(swarm, write):
    pd, package = pytest.importorskip("pandas"), pytest.importorskip("hogwild")
    write(swarm)
    expected = update(swarm)

    estimator = package.HogwildRegressor if write is write_late_signal else package.HogwildClassifier
    model = estimator.load(swarm.directory / "first.model")
    rows = pd.concat(pd.read_csv(swarm.directory / name) for name in ("day-2a.csv", "day-2b.csv"))
    model.partial_fit(rows.drop(columns="label"), rows["label"]).save(swarm.directory / "python.model")

    arguments = swarm.directory / "python.model", swarm.directory / "test.csv", "--output=/dev/null", "--report=-"
    metrics = json.loads(hogwild("predict", *arguments).stdout)["metrics"]
    assert (metrics.get("log_loss") or metrics["rmse"]) == pytest.approx(read_error(expected), rel=1e-3)
    for name, share in read_shares(expected).items():
        assert model.term_importances_[name] == pytest.approx(share, abs=1e-3)


@pytest.mark.parametrize("loss", ["hinge", "squared-hinge"])
def test_a_hinge_refuses_a_growing_class_but_not_a_steady_one(swarm, loss):
    write_classes(swarm, {"day-1": [1500, 6], "growing": [250, 50], "steady": [1500, 9]})
    model = train_first_model(swarm, "--loss", loss)
    assert "Train a new model" in hogwild("train", swarm.directory / "growing.csv", "--init", model, code=3).stderr
    hogwild("train", swarm.directory / "steady.csv", "--init", model)


def test_a_column_that_is_constant_in_each_file_gets_its_share(swarm):
    rng = random.Random(1)
    for month in range(6):
        xs = [rng.gauss(0, 1) for _ in range(300)]
        rows = [f"{month},{x:.3f},{0.4 * month + x + rng.gauss(0, 1):.3f}\n" for x in xs]
        swarm.write(f"month-{month}.csv", ["month,x,label\n", *rows])

    models = [swarm.directory / f"{month}.model" for month in range(1, 6)]
    trained(swarm.directory / "month-[01].csv", "--model", models[0])
    for earlier, model in itertools.pairwise(models):
        report = trained(model.with_name(f"month-{model.stem}.csv"), "--init", earlier, "--model", model)
    assert report["result"]["init_rows"] == 1500
    assert read_shares(report) == pytest.approx(read_shares(trained(swarm.directory / "month-*.csv")), abs=0.08)


def test_an_update_that_turns_a_table_into_text_keeps_its_accuracy(swarm):
    # The few frequent words of the first model are scaled like the columns of a table. With all words, none is scaled.
    model, test = swarm.directory / "first.model", ["--test", "synth:rcv1?n=1000&part=test"]
    first = trained("synth:rcv1?n=400", "--min-count=8", *test, "--model", model)["result"]
    updated = trained("synth:rcv1?n=200&seed=2", "--init", model, *test)["result"]
    assert updated["test_loss"] < 1.05 * first["test_loss"]
