"""liblinear-predict agrees with `hogwild predict` on every row, or the export is refused."""

import random

import pytest

from support import SGD, hogwild, needs_tool, shell, synthetic_rows


@pytest.fixture(autouse=True)
def directory(swarm, monkeypatch):
    monkeypatch.chdir(swarm.directory)


def predict_with_liblinear(rows):
    return shell(f"liblinear-predict -q {rows} m.liblinear /dev/stdout").split()


def write_table(swarm, name, labels, is_new=False):
    """Writes rows whose label depends on all columns. New rows also have unseen categories and missing dates."""
    rng = random.Random(name)
    lines = ["x,shop,day,label\n"]
    for _ in range(1000):
        x, shop, day = rng.gauss(0, 1), rng.choice([0, 0, 0, 0, 1, 2]), rng.choice([4, 4, 4, 5, 9, 10])
        score = x + 2 * (shop == 0) + 2 * (day == 4) + rng.gauss(0, 0.5)
        label = labels[sum(score > edge for edge in [2.5, 3.5][: len(labels) - 1])]
        shop = "new" if is_new and rng.random() < 0.4 else f"s{shop}"
        day = "" if is_new and rng.random() < 0.4 else f"2027-01-{day + 7 * rng.randrange(3):02}"
        lines.append(f"{x:.3f},{shop},{day},{label}\n")
    swarm.write(name, lines)


@needs_tool("liblinear-predict")
@pytest.mark.parametrize(
    ("training", "decision"),
    [
        ([], []),
        (["--threshold", 0.7], []),
        ([], ["--threshold", 0.2]),
        (["--bias=false"], ["--threshold", 0.2, "--positive=-1"]),
    ],
    ids=["plain", "stored threshold", "given threshold", "no intercept"],
)
def test_sparse_rows_get_the_same_labels(swarm, training, decision):
    rows = synthetic_rows(1500)
    swarm.write("train.svm", rows[:500])
    swarm.write("new.svm", rows[500:])
    hogwild("train", "train.svm", *SGD, "--epochs", 2, *training, "--model", "m")
    hogwild("export", "m", "m.liblinear", *decision)
    assert predict_with_liblinear("new.svm") == hogwild("predict", "m", "new.svm", *decision).stdout.split()


@needs_tool("liblinear-predict")
@pytest.mark.parametrize("labels", [[0, 1], [-5, 2, 1000001]], ids=len)
def test_new_categories_and_missing_dates_get_the_same_labels(swarm, labels):
    write_table(swarm, "train.csv", labels)
    write_table(swarm, "new.csv", labels, is_new=True)
    hogwild("train", "train.csv", "--loss", "logistic", "--model", "m")
    hogwild("export", "m", "m.liblinear")
    hogwild("data", "convert", "new.csv", "new.svm", "--recipe", "m")
    assert predict_with_liblinear("new.svm") == hogwild("predict", "m", "new.csv").stdout.split()


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (["halves.svm", "--loss", "logistic"], "only integers as labels"),
        (["sets.svm"], "only one label"),
        (["table.csv", "--cross", "x:shop"], "in a cross"),
    ],
    ids=["labels", "multilabel", "cross"],
)
def test_a_model_that_liblinear_cannot_express_is_refused(swarm, arguments, reason):
    swarm.write("halves.svm", "0.5 1:1\n1.5 2:1\n" * 20)
    swarm.write("sets.svm", "1,2 1:1\n3 2:1\n" * 20)
    write_table(swarm, "table.csv", [0, 1])
    hogwild("train", *arguments, "--model", "m")
    assert reason in hogwild("export", "m", "m.liblinear", code=1).stderr
    assert not (swarm.directory / "m.liblinear").exists()
