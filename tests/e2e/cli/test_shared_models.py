"""The model file in other hands: its training state, `info`, and its positive class."""

import json
import math
import random

import pytest

from support import REPOSITORY, hogwild, shell, trained
from support.model_file import read_model

PENGUINS = REPOSITORY / "docs/examples/penguins.csv"


def describe(model):
    return json.loads(hogwild("info", model, "--json").stdout)


def write_patients(swarm, classes=("ill", "well"), name="patients.csv"):
    """Writes a table in which the first class has a fifth of the rows, and the larger values of x."""
    rng = random.Random(name)
    rows = [f"{name[0]}{i},{rng.gauss(2 * (i % 5 == 0), 1):.3f},{classes[i % 5 > 0]}\n" for i in range(500)]
    return swarm.write(name, ["email,x,label\n", *rows])


def test_an_exported_model_predicts_the_same_without_the_training_state(swarm):
    rows = write_patients(swarm)
    full, shared, copy = (swarm.directory / f"{name}.model" for name in ("full", "shared", "copy"))
    hogwild("train", rows, "--model", full)
    hogwild("export", full, shared)
    hogwild("export", full, copy, "--keep-state")
    assert copy.read_bytes() == full.read_bytes()
    assert [describe(model)["has_training_state"] for model in (full, shared)] == [True, False]
    fields = read_model(shared)
    assert fields["state"] is None
    assert [len(each["recipe"]["columns"][0]["value_hashes"]) > 0 for each in (read_model(full), fields)] == [
        True,
        False,
    ]
    assert hogwild("predict", shared, rows, "--scores").stdout == hogwild("predict", full, rows, "--scores").stdout


def test_an_exported_sparse_model_is_small(swarm):
    rng = random.Random(1)
    rows = [f"{i % 2} {1 + i % 2}:1 {3 + rng.randrange(100_000)}:1\n" for i in range(20_000)]
    full, shared = swarm.directory / "full.model", swarm.directory / "shared.model"
    hogwild("train", swarm.write("rows.svm", rows), "--l1", 0.001, "--model", full)
    hogwild("export", full, shared)
    assert shared.stat().st_size < 1000 < 100_000 < full.stat().st_size


@pytest.mark.parametrize("path", ["model.bin", "report/model.bin"])
def test_a_node_hands_out_the_training_state_only_for_its_token(swarm, path):
    token = swarm.write("token", ["0123456789abcdef0123456789abcdef\n"])
    token.chmod(0o600)
    node = swarm.start("node", write_patients(swarm), "--on-finish", "serve", "--http-token-file", token)
    node.await_log("event=result")
    got, shared = swarm.directory / "got.model", swarm.directory / "shared.model"
    hogwild("export", node.out / "model.bin", shared)
    download = f"curl -s -w '%{{http_code}}' -o {got} {node.http}/v1/{path}"
    assert shell(download) == "200"
    assert got.read_bytes() == shared.read_bytes()
    assert shell(f"{download} -H 'Authorization: Bearer wrong'") == "401"
    assert shell(f"{download} -H 'Authorization: Bearer {token.read_text().strip()}'") == "200"
    assert got.read_bytes() == (node.out / "model.bin").read_bytes()


def test_info_fits_on_one_screen(swarm):
    model = swarm.directory / "m.model"
    hogwild("train", PENGUINS, "--label", "species", "--cross", "island:sex", "--lambda", 0.01, "--model", model)
    lines = hogwild("info", model).stdout.splitlines()
    assert lines[0] == 'predicts  "species": one of Adelie, Chinstrap, Gentoo; with probabilities'
    assert "trained   on 344 rows, with the logistic loss, lambda 0.01" in lines
    assert "options   --cross island:sex" in lines
    assert describe(model)["objective"]["lambda"] == 0.01
    wide = swarm.write(
        "wide.csv", [",".join(f"c{j}" for j in range(900)) + ",label\n", "1," * 900 + "1\n", "2," * 900 + "0\n"]
    )
    hogwild("train", wide, "--model", model)
    assert len(hogwild("info", model).stdout) < 800


@pytest.mark.parametrize(
    ("classes", "options", "positive"),
    [
        (("ill", "well"), ["--positive", "ill"], "ill"),
        (("negative", "positive"), [], "positive"),
        (("no", "YES"), [], "YES"),
        (("ill", "well"), ["--positive", "well"], "well"),
        (("no", "yes"), [], "yes"),
        (("0", "1"), [], "1"),
        (("0", "1"), ["--positive", 0], "0"),
    ],
    ids=str,
)
def test_metrics_scores_and_the_threshold_mean_the_same_class(swarm, classes, options, positive):
    rows, model, newer = write_patients(swarm, classes), swarm.directory / "m.model", swarm.directory / "n.model"
    metrics = trained(rows, *options, "--test", rows, "--threshold", 0.3, "--model", model)["result"]["metrics"]
    assert metrics["positive_class"] == describe(model)["positive_class"] == positive
    lines = [line.split() for line in hogwild("predict", model, rows, "--scores").stdout.splitlines()]
    assert all((label == positive) == (float(score) > math.log(0.3 / 0.7)) for label, score in lines)
    actual = [line.rpartition(",")[2] for line in rows.read_text().splitlines()[1:]]
    found = [truth for truth, (label, _) in zip(actual, lines) if label == positive]
    assert metrics["precision"] == pytest.approx(found.count(positive) / len(found))
    assert next(row for row in metrics["thresholds"] if row["threshold"] == 0.3)["precision"] == metrics["precision"]
    again = json.loads(hogwild("predict", model, rows, "--output", "/dev/null", "--report", "-").stdout)["metrics"]
    for metric in "precision", "recall", "roc_auc", "average_precision", "log_loss":
        assert again[metric] == pytest.approx(metrics[metric], rel=1e-4)

    # In the new rows, the other class is the rare one.
    header, *more = write_patients(swarm, classes, "more.csv").read_text().splitlines(True)
    day = swarm.write("day.csv", [header, *more[::5], more[1]])
    after = trained(day, "--init", model, "--test", rows, "--model", newer)["result"]["metrics"]
    assert (describe(newer)["positive_class"], describe(newer)["threshold"]) == (positive, 0.3)
    assert after["roc_auc"] == pytest.approx(metrics["roc_auc"], abs=0.02)
    assert after["log_loss"] < 1.15 * metrics["log_loss"]


@pytest.mark.parametrize("classes", [("ill", "well"), ("sick", "healthy")], ids=str)
@pytest.mark.parametrize("command", ["train", "local async 2 --first-port 0 --split --train"])
def test_the_rare_class_is_a_guess_on_which_no_threshold_may_rest(swarm, classes, command):
    rows, model = write_patients(swarm, classes), swarm.directory / "m.model"
    refused = hogwild(*command.split(), rows, "--threshold", 0.3, "--model", model, code=3, cwd=swarm.directory)
    assert f"--positive '{classes[0]}'" in refused.stderr
    assert not model.exists()

    hogwild(*command.split(), rows, "--model", model, cwd=swarm.directory)
    assert describe(model)["positive_class"] == classes[0]


def test_an_unknown_positive_class_is_an_error(swarm):
    assert "expected ill or well" in hogwild("train", write_patients(swarm), "--positive", "sick", code=3).stderr
    assert "two classes" in hogwild("train", PENGUINS, "--label", "species", "--positive", "Adelie", code=3).stderr
