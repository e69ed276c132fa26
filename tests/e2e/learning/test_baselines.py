"""Every test result is compared with a constant prediction, and the advice claims only what it has compared."""

import json
import math
import random
import re

import pytest

from support import hogwild, trained


@pytest.fixture
def fraud(swarm):
    """A table whose rare class can be ranked, but is never the more likely one."""
    rng = random.Random(1)
    risks = [rng.random() for _ in range(5000)]
    lines = [f"{x:.3f},{rng.randint(18, 80)},{int(rng.random() < 1 / (1 + math.exp(7 - 6 * x)))}\n" for x in risks]
    return swarm.write("fraud.csv", ["risk,age,label\n", *lines])


def test_a_good_ranking_is_blamed_only_for_its_accuracy(fraud):
    result = trained(fraud, "--test", "20%")["result"]
    assert result["advice"].startswith("the accuracy is no better")
    assert result["metrics"]["log_loss"] < result["metrics"]["null_log_loss"]


def test_overconfident_probabilities_get_a_warning(swarm):
    rng = random.Random(1)
    lines = ["score,site,advert,label\n"]
    for _ in range(3000):
        score = rng.gauss(0, 1)
        site, advert, click = rng.randrange(400), rng.randrange(400), rng.random() < 1 / (1 + math.exp(-score))
        lines.append(f"{score:.3f},s{site},a{advert},{click:d}\n")
    clicks = swarm.write("clicks.csv", lines)
    assert trained(clicks, "--test", "20%")["result"]["advice"] is None
    lasso = trained(clicks, "--test", "20%", "--l1", 1e-5, "--lambda", 0)
    assert "the log loss is no better" in lasso["result"]["advice"]


def test_the_constant_of_predict_omits_unknown_classes_as_the_log_loss_does(swarm, fraud):
    model = swarm.directory / "fraud.model"
    trained(fraud, "--model", model)
    rows = swarm.write("new.csv", "risk,age,label\n0.1,30,0\n0.9,30,1\n0.5,30,2\n")
    assert re.search(r"(?m)^log loss  \S+ \(best constant: 0.6931\)$", hogwild("predict", model, rows).stderr)


def test_folds_of_a_useless_model_stand_beside_a_constant(swarm, fraud):
    file = swarm.directory / "report.json"
    output = hogwild("train", fraud, "--columns", "risk=ignored", "--cv", 5, "--report", file).stdout
    lines = re.findall(r"(?m)^.* on 5 folds \(best constant: .*", output)
    assert [line[:8] for line in lines] == ["accuracy", "log loss"]
    assert all(len(line) <= 80 for line in lines)
    assert json.loads(file.read_text())["result"]["advice"].startswith("on the folds, the accuracy ")


@pytest.mark.parametrize(
    ("loss", "offset", "metric", "constant"),
    [
        ("logistic", 0, "accuracy", "majority_accuracy"),
        ("logistic", 0, "log_loss", "null_log_loss"),
        ("squared", 0, "rmse", "null_rmse"),
        ("squared", 10**9, "rmse", "null_rmse"),
        ("poisson", 0, "deviance", "null_deviance"),
    ],
)
def test_folds_of_single_rows_share_the_constant_of_all_rows(swarm, loss, offset, metric, constant):
    lines = [f"{i % 5}.5,{1 + i % 2},{offset + i // 4}\n" for i in range(13)]
    rows = swarm.write("rows.csv", ["x,w,label\n", *lines])
    options = [rows, "--columns", "w=weight", "--loss", loss]
    baseline = trained(*options, "--cv", 13)["train"]["cross_validation"][metric]["baseline"]
    assert baseline == pytest.approx(trained(*options, "--test", rows)["result"]["metrics"][constant], rel=1e-5)
