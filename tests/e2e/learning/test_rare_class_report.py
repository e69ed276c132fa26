"""The summary, the folds and the charts of a table with a rare class."""

import math
import random
import re

import pytest

from support import hogwild, trained
from support.loans import make_loans, write_loans

OPTIONS = ["--label", "status", "--positive", "default"]


@pytest.fixture
def loans(swarm):
    return write_loans(swarm, "loans.csv", make_loans(2000))


def summarize(*arguments):
    return hogwild("train", *arguments, "--log-level", 0).stdout.splitlines()


def test_folds_report_all_that_a_test_reports(loans):
    options = [loans, *OPTIONS, "--threshold", 0.2]
    tested = trained(*options, "--test", loans)["result"]["metrics"]
    folds = trained(*options, "--cv", 5)["train"]["cross_validation"]
    pooled = folds["metrics"]

    assert pooled.keys() == tested.keys()
    for name in "precision", "recall", "average_precision", "roc_auc", "log_loss":
        assert pooled[name] == pytest.approx(tested[name], abs=0.04), name
    assert (pooled["rows"], pooled["positive_class"]) == (2000, "default")
    (hits, misses), (false_alarms, rest) = pooled["confusion"]
    assert (hits + misses, hits + rest) == (tested["labels"][0]["rows"], round(2000 * folds["accuracy"]["pooled"]))
    at_threshold = next(row for row in pooled["thresholds"] if row["threshold"] == 0.2)
    assert at_threshold["precision"] == pooled["precision"] == hits / (hits + false_alarms)
    assert sum(point["rows"] for point in pooled["calibration"]) == 2000


def test_folds_of_a_regression_report_all_that_a_test_reports(loans):
    options = [loans, "--label", "rate"]
    tested = trained(*options, "--test", loans)["result"]["metrics"]
    report = trained(*options, "--cv", 3)
    assert report["train"]["cross_validation"]["metrics"] == pytest.approx(tested, rel=0.02, abs=0.02)
    assert len(report["data"]["predictions"]) == 1000


@pytest.mark.parametrize("test", [["--test", "20%"], ["--cv", 3]], ids=["test", "folds"])
def test_the_accuracy_leads_only_without_a_threshold_and_class_weights(loans, test):
    def list_labels(*options):
        lines = summarize(loans, *test, *options)
        return [line[:9].strip() for line in lines if re.match('accuracy|log loss|"default" precision|classes', line)]

    assert list_labels(*OPTIONS) == ["accuracy", "log loss", '"default"']
    assert list_labels(*OPTIONS, "--threshold", 0.1) == ['"default"', "accuracy", "log loss"]
    assert list_labels(*OPTIONS, "--class-weight", "balanced") == ['"default"', "accuracy", "log loss"]
    assert list_labels("--label", "region", "--class-weight", "balanced") == ["classes", "accuracy", "log loss"]


@pytest.mark.parametrize(
    ("options", "line"),
    [
        (["--threshold", 0.1], r"old model had log loss \S+ on the new rows \(best constant: \S+\)"),
        (["--class-weight", "balanced"], r"old model had log loss \S+ on the new rows"),
    ],
)
def test_predict_and_an_update_do_not_lead_with_a_misleading_accuracy(swarm, loans, options, line):
    model, later = swarm.directory / "m.model", write_loans(swarm, "later.csv", make_loans(300, 2))
    hogwild("train", loans, *OPTIONS, *options, "--model", model)
    assert hogwild("predict", model, later).stderr.startswith('"default" precision ')
    assert re.fullmatch(line, summarize(later, "--init", model)[0])


def test_the_calibration_points_divide_the_rows_even_if_a_class_is_rare(swarm):
    loans = write_loans(swarm, "loans.csv", make_loans(8000, intercept=-5))
    points = trained(loans, *OPTIONS, "--test", "50%")["result"]["metrics"]["calibration"]
    assert len(points) >= 6
    assert max(point["rows"] for point in points) < 0.3 * sum(point["rows"] for point in points)
    assert sorted(points, key=lambda point: point["probability"]) == points


def train_charts(swarm, last_day, first_income):
    """Returns the levels of each chart by the name of its axis."""
    rng, lines = random.Random(1), ["month,income,status\n"]
    for i in range(3000):
        income = rng.randint(20_000, 150_000) if i else first_income
        date = f"{rng.randint(2010, 2015)}-{rng.randint(1, 12):02}-{rng.randint(1, last_day):02}"
        lines.append(f"{date},{income},{'default' if rng.random() < 1 / (1 + math.exp(income / 5e4)) else 'paid'}\n")
    charts = trained(swarm.write("loans.csv", lines), *OPTIONS)["data"]["charts"]
    return {chart["axes"][0]["name"]: [level["position"] for level in chart["axes"][0]["levels"]] for chart in charts}


def test_a_far_value_does_not_stretch_an_axis_and_months_have_no_weekdays(swarm):
    charts = train_charts(swarm, last_day=1, first_income=9_000_000)
    assert charts["income"] == pytest.approx([20_000, 150_000], rel=0.1)
    assert charts.keys() == {"income", "month", "month@month"}


def test_a_near_value_stays_on_the_axis_and_days_keep_their_weekdays(swarm):
    charts = train_charts(swarm, last_day=28, first_income=200_000)
    assert charts["income"][-1] == 200_000
    assert len(charts["month@weekday"]) == 7


def test_a_summary_does_not_pick_two_of_many_classes(swarm):
    def train(topics):
        texts = swarm.write("texts.tsv", [f"{topic}\tabout {topic}\n" for topic in topics] * 20)
        return "\n".join(summarize(texts, "--from", "text"))

    assert 'relies on dogs for "dogs"; cats for "cats"' in train(["cats", "dogs"])
    assert "relies on" not in train(["cats", "dogs", "fish"])
