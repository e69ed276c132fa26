"""Without --loss, numbers that name classes give a classifier, and quantities give a regression."""

import json
import random

import pytest

from support import hogwild, trained

CODES = random.Random(4).sample(range(10, 3000), 30)


def describe_class(rng, label):
    return [f"topic{label}x{rng.randrange(4)}" for _ in range(2)]


def describe_quantity(rng, label):
    return [f"size{round(label / 5 + rng.gauss(0, 1))}"]


def draw_texts(labels, describe):
    """Returns a pair of a label and its words for each of `labels`."""
    rng = random.Random(1)
    return [(label, [*describe(rng, label), *(f"word{rng.randrange(300)}" for _ in range(5))]) for label in labels]


def write_texts(swarm, name, rows):
    return swarm.write(name, ["label,text\n", *(f"{label},{' '.join(words)}\n" for label, words in rows)])


def write_sparse(swarm, name, rows):
    ids = {}
    features = (sorted({ids.setdefault(word, len(ids) + 1) for word in words}) for _, words in rows)
    lines = (f"{label} " + " ".join(f"{j}:1" for j in row) + "\n" for (label, _), row in zip(rows, features))
    return swarm.write(name, lines)


def write_table(swarm, rows):
    header = ",".join(["label", *(f"x{i}" for i in range(len(rows[0]) - 1))])
    return swarm.write(
        "table.csv", [f"{header}\n", *(",".join(f"{value:.6g}" for value in row) + "\n" for row in rows)]
    )


def guess_loss(data, is_unclear=False):
    report = trained(data, "--solver", "sgd", "--epochs", 1, "--test", "20%")
    assert ("is_task_unclear" in report["run"]) == is_unclear
    return report["settings"]["loss"]


@pytest.mark.parametrize(
    "draw_labels",
    [
        lambda rng: rng.choices(range(101, 128), k=1500),
        lambda rng: rng.choices(CODES, k=1500),
        lambda rng: rng.choices(range(60), k=300),
        lambda rng: rng.choices(range(60), [1 / (rank + 3) for rank in range(60)], k=5000),
    ],
    ids=["from-101", "codes", "few-rows", "ranked"],
)
def test_texts_in_numbered_classes_are_classified(swarm, draw_labels):
    rows = draw_texts(draw_labels(random.Random(1)), describe_class)
    assert guess_loss(write_texts(swarm, "texts.csv", rows)) == "logistic"
    assert guess_loss(write_sparse(swarm, "texts.svm", rows)) == "logistic"


@pytest.mark.parametrize(
    "draw_label",
    [
        lambda rng: int(rng.gammavariate(2, 4)),
        lambda rng: rng.randint(18, 80),
        lambda rng: rng.randint(1990, 2020),
        lambda rng: 5 * rng.randint(1, 30) - 1,
    ],
    ids=["counts", "ages", "years", "prices"],
)
def test_quantities_of_texts_stay_numbers(swarm, draw_label):
    rng = random.Random(1)
    rows = draw_texts([draw_label(rng) for _ in range(2000)], describe_quantity)
    assert guess_loss(write_texts(swarm, "texts.csv", rows)) == "squared"
    assert guess_loss(write_sparse(swarm, "texts.svm", rows)) == "squared"


def test_the_features_of_a_table_tell_codes_from_prices(swarm):
    rng = random.Random(1)
    centres = {code: [rng.gauss(0, 1) for _ in range(6)] for code in CODES}
    rows = [(code, *(rng.gauss(centre, 1) for centre in centres[code])) for code in rng.choices(CODES, k=900)]
    assert guess_loss(write_table(swarm, rows), is_unclear=True) == "logistic"

    # The same products, with a size that explains their price.
    assert guess_loss(write_table(swarm, [(*row, rng.gauss(row[0], 500)) for row in rows])) == "squared"


def test_a_few_rows_with_different_prices_are_a_regression(swarm):
    rng = random.Random(1)
    prices = rng.sample(range(100, 900), 18)
    assert guess_loss(write_table(swarm, [(price, rng.gauss(price, 50)) for price in prices])) == "squared"
    assert guess_loss(write_table(swarm, [(price, rng.gauss(price, 50)) for price in prices * 5])) == "logistic"


def test_the_summary_begins_with_the_doubt_if_the_features_cannot_tell(swarm):
    rng, report = random.Random(1), swarm.directory / "report.json"
    table = write_table(swarm, [(code, rng.random(), rng.random()) for code in rng.choices(CODES, k=900)])

    def read_first_row(*options):
        summary = hogwild("train", table, "--test", "20%", "--report", report, *options).stdout.split("\n\n")[-1]
        return summary.splitlines()[0]

    assert read_first_row() == "task      regression is a guess; if the labels are classes, use --loss logistic"
    assert "the codes of classes" in json.loads(report.read_text())["train"]["data_warnings"][0]
    assert read_first_row("--loss", "squared").startswith("RMSE")


def test_the_summary_begins_with_the_doubt_if_the_prices_of_a_few_products_pass_for_classes(swarm):
    def read_first_row(labels):
        table = swarm.write("sales.csv", ["product,label\n", *(f"p{i % 30},{labels[i % 30]}\n" for i in range(900))])
        return hogwild("train", table, "--test", "20%").stdout.split("\n\n")[-1].splitlines()[0]

    doubt = "task      classification is a guess; if the labels are quantities, use --loss squared"
    assert read_first_row(CODES) == doubt
    assert read_first_row(range(30)).startswith("accuracy")


@pytest.mark.parametrize("route", ["--shard", "--split"])
@pytest.mark.parametrize(("describe", "loss"), [(describe_class, "logistic"), (describe_quantity, "squared")])
def test_nodes_agree_on_the_task_although_each_has_too_few_labels_to_tell(swarm, route, describe, loss):
    rows = draw_texts(sorted(random.Random(1).choices(range(101, 128), k=900)), describe)
    files = [write_texts(swarm, f"part-{i}.csv", rows[300 * i : 300 * (i + 1)]) for i in range(3)]
    sources = files if route == "--shard" else [swarm.directory / "part-*.csv"] * 3

    for node in swarm.start_together(*([route, "--train", source] for source in sources)):
        node.assert_ends()
        assert json.loads((node.out / "report.json").read_text())["settings"]["loss"] == loss


def test_an_update_keeps_the_task_of_its_model(swarm):
    rows = draw_texts(random.Random(1).choices(CODES, k=1200), describe_class)
    first, second = write_texts(swarm, "first.csv", rows[:600]), write_texts(swarm, "second.csv", rows[600:])
    model = swarm.directory / "model"
    hogwild("train", first, "--loss", "squared", "--model", model)
    assert trained(second, "--init", model)["settings"]["loss"] == "squared"
