"""--positive and --threshold for a model that is already trained."""

import random

import pytest

from support import REPOSITORY, SIGHUP, hogwild, trained, wait_until

DECISION = ["--positive", "malignant", "--threshold", 0.1]


def train_on_findings(swarm, percent):
    """Returns a model and its rows, of which `percent` are malignant. Above 55, "benign" is the guessed class."""
    rng = random.Random(1)
    findings = ["malignant" if i % 100 < percent else "benign" for i in range(1000)]
    lines = [f"{rng.gauss(1.5 * (finding == 'malignant'), 1):.3f},{finding}\n" for finding in findings]
    rows, model = swarm.write(f"{percent}.csv", ["size,label\n", *lines]), swarm.directory / f"{percent}.model"
    trained(rows, "--threads", 1, "--seed", 1, "--model", model)
    return model, rows


@pytest.mark.parametrize("percent", [53, 57])
def test_a_threshold_applies_only_to_a_named_class(swarm, percent):
    model, rows = train_on_findings(swarm, percent)
    low = swarm.directory / "low.model"
    for command in ["export", model, low], ["predict", model, rows], ["serve", model], ["train", rows, "--init", model]:
        assert "--positive 'malignant'" in hogwild(*command, "--threshold", 0.1, code=3).stderr
    assert not low.exists()

    predictions = hogwild("predict", model, rows, *DECISION).stdout
    assert predictions.count("malignant") > 850
    hogwild("export", model, low, *DECISION)
    assert hogwild("predict", low, rows).stdout == predictions
    assert hogwild("predict", low, rows, "--threshold", 0.1).stdout == predictions
    assert hogwild("predict", low, rows, "--positive", "benign").stdout == predictions


def test_naming_the_other_class_gives_the_model_of_training_with_it(swarm):
    model, rows = train_on_findings(swarm, 57)
    turned, named = swarm.directory / "turned.model", swarm.directory / "named.model"
    hogwild("export", model, turned, "--keep-state", *DECISION)
    trained(rows, "--threads", 1, "--seed", 1, "--model", named, *DECISION)
    assert turned.read_bytes() == named.read_bytes()


@pytest.mark.parametrize("command", ["train", "local 2 --first-port 0"])
def test_an_update_keeps_a_guess_as_a_guess(swarm, command):
    model, _ = train_on_findings(swarm, 57)
    _, rows = train_on_findings(swarm, 40)
    updated = swarm.directory / "updated.model"
    hogwild(*command.split(), rows, "--init", model, "--model", updated, cwd=swarm.directory)
    assert '"benign" (guessed)' in hogwild("info", updated).stdout


def test_a_server_keeps_the_named_class_when_the_guess_flips(swarm):
    model, _ = train_on_findings(swarm, 53)
    server = swarm.serve(model, *DECISION)
    before = server.predict([{"size": 0}])["predictions"][0]

    train_on_findings(swarm, 57)[0].replace(model)
    server.process.send_signal(SIGHUP)
    wait_until(lambda: server.predict([{"size": 0}])["predictions"][0] != before, "the model is reloaded")
    assert before["label"] == server.predict([{"size": 0}])["predictions"][0]["label"] == "malignant"


def test_the_threshold_1_survives_naming_the_other_class(swarm):
    model, rows = train_on_findings(swarm, 53)
    never, turned = swarm.directory / "never.model", swarm.directory / "turned.model"
    hogwild("export", model, never, "--positive", "malignant", "--threshold", 1)
    hogwild("export", never, turned, "--positive", "benign")
    assert set(hogwild("predict", turned, rows).stdout.split()) == {"benign"}


def test_the_named_class_must_be_one_of_two(swarm):
    model, rows = train_on_findings(swarm, 53)
    assert "expected benign or malignant" in hogwild("predict", model, rows, "--positive", "ill", code=3).stderr
    penguins = REPOSITORY / "docs/examples/penguins.csv"
    trained(penguins, "--label", "species", "--model", model)
    assert "two classes" in hogwild("predict", model, penguins, "--positive", "Adelie", code=3).stderr
