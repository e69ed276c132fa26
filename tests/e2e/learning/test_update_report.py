"""An update tests the model that `predict` would use, and a refusal names its cause."""

import datetime
import json
import math
import random

import pytest

from support import REPOSITORY, hogwild, trained

HEADER = "when,size,shop,note,later,w,label\n"
FEATURES = ["--splines", "--cross", "when:shop", "--cross", "size@4:shop", "--columns", "w=weight,note=text"]


def write_sales(swarm, name, loss, is_new):
    """Writes a table. New rows have later dates, larger and missing sizes, further shops and words, and one more column."""
    rng = random.Random(name)
    lines = [HEADER]
    for _ in range(400):
        day, size, shop = rng.randrange(40), rng.uniform(0, 4 + 2 * is_new), rng.randrange(4 + 2 * is_new)
        score = day / 20 + math.sin(size) + shop % 2 + rng.gauss(0, 0.5)
        labels = {"logistic": ["stay", "churn"][score > 2], "hinge": "abc"[(score > 1) + (score > 2)]}
        fields = [
            datetime.date(2025, 3, 1) + datetime.timedelta(day + 30 * is_new),
            "" if is_new and rng.random() < 0.1 else size,
            f"s{shop}",
            f"w{rng.randrange(9 + 9 * is_new)} k{round(score + rng.gauss(0, 2))}",
            rng.random() if is_new else "",
            rng.randrange(3),
            labels.get(loss, round(math.exp(score))),
        ]
        lines.append(",".join(map(str, fields)) + "\n")
    return swarm.write(f"{name}.csv", lines)


def fit(swarm, *arguments):
    hogwild("train", *arguments, "--model", swarm.directory / "old.model")
    return swarm.directory / "old.model"


def assert_equals_predict(result, model, rows):
    report = json.loads(hogwild("predict", model, rows, "--output", "/dev/null", "--report", "-").stdout)
    metrics = report["metrics"]
    if report["accuracy"] is None:
        expected = {"init_rmse": metrics["rmse"], "init_baseline_rmse": metrics["null_rmse"]}
    else:
        expected = {"init_accuracy": report["accuracy"], "init_baseline_accuracy": metrics["majority_accuracy"]}
    if metrics.get("log_loss"):
        expected["init_loss"] = metrics["log_loss"]
    if metrics.get("deviance"):
        expected |= {"init_loss": metrics["deviance"] / 2, "init_baseline_loss": metrics["null_deviance"] / 2}
    assert {name: result[name] for name in expected} == pytest.approx(expected, rel=1e-6)


@pytest.mark.parametrize(
    "options",
    ["logistic --class-weight balanced", "logistic --threshold 0.2 --positive churn", "hinge", "huber", "poisson"],
)
def test_the_figures_equal_those_of_predict_for_every_kind_of_column(swarm, options):
    loss, *others = options.split()
    old = fit(swarm, write_sales(swarm, "old", loss, is_new=False), "--loss", loss, *others, *FEATURES)
    new = write_sales(swarm, "new", loss, is_new=True)
    assert_equals_predict(trained(new, "--init", old, "--test", "20%")["result"], old, new)


@pytest.mark.parametrize("route", ["download", "split", "shard"])
def test_nodes_report_the_same_figures_although_only_one_has_the_model(swarm, route):
    old = fit(swarm, write_sales(swarm, "old", "poisson", is_new=False), "--loss", "poisson", *FEATURES)
    halves = [write_sales(swarm, f"new-{i}", "poisson", is_new=True) for i in range(2)]
    new = swarm.directory / "new-*.csv"
    first, joiner = {
        "download": [["--train", new], []],
        "split": [["--split", "--train", new]] * 2,
        "shard": [["--shard", "--train", half] for half in halves],
    }[route]

    for node in swarm.start_together([*first, "--init", old], joiner):
        node.assert_ends(0)
        assert_equals_predict(json.loads((node.out / "report.json").read_text())["result"], old, new)


def test_the_trend_of_a_date_does_not_refuse_later_months(swarm):
    header, *lines = (REPOSITORY / "docs/examples/bikes.csv").read_text().splitlines(keepends=True)
    april = swarm.write("april.csv", [header, *(line for line in lines if line[5:7] == "04")])
    summer = swarm.write("summer.csv", [header, *(line for line in lines if line[5:7] in ("05", "06", "07"))])
    old = fit(swarm, april, "--label", "last", "--loss", "poisson", "--columns", "hour=categorical")
    assert_equals_predict(trained(summer, "--init", old)["result"], old, summer)


def write_trend(swarm, name, first_day, unit=1, extra=""):
    rng = random.Random(name)
    rows = [(first_day + i % 60, rng.uniform(1, 2)) for i in range(600)]
    start = datetime.date(2025, 1, 1)
    lines = [f"{start + datetime.timedelta(day)},{unit * x},{rng.gauss(day / 5 + 3 * x, 1)}\n" for day, x in rows]
    return swarm.write(f"{name}.csv", ["when,x,label\n", *lines, extra])


def test_a_steep_trend_may_go_on(swarm):
    old = fit(swarm, write_trend(swarm, "old", 0))
    assert trained(write_trend(swarm, "new", 180), "--init", old)["result"]["init_rmse"] > 20


@pytest.mark.parametrize(("fault", "column"), [({"unit": 1000}, "x"), ({"extra": "1970-01-01,1,15\n"}, "when")])
@pytest.mark.parametrize("command", ["train", "local async 2 --first-port 0 --split --train"])
def test_clamping_does_not_hide_absurd_values(swarm, command, fault, column):
    old = fit(swarm, write_trend(swarm, "old", 0), "--splines")
    new = write_trend(swarm, "new", 10, **fault)
    refused = hogwild(*command.split(), new, "--init", old, code=3, cwd=swarm.directory)
    assert f'column "{column}"' in refused.stdout + refused.stderr


def test_a_useless_model_stands_beside_the_better_constant(swarm):
    old = fit(swarm, swarm.write("old.svm", [f"{int(i % 4 == 0 and i > 600)} 1:{i / 1000}\n" for i in range(1000)]))
    new = swarm.write("new.svm", [f"{int(i % 10 == 0)} 1:{i / 1000}\n" for i in range(1000)])
    result = trained(new, "--init", old)["result"]
    assert result["init_baseline_loss"] == pytest.approx(-0.1 * math.log(0.1) - 0.9 * math.log(0.9))
    assert result["init_loss"] > result["init_baseline_loss"]
    assert "(best constant: 0.3251)" in hogwild("train", new, "--init", old).stdout


@pytest.mark.parametrize(
    ("ending", "typo", "fragments"),
    [
        ("csv", (4050, 100, 2975), ['column "built": 1 of 100 values', '"2975" in line 42', "2975 in the column"]),
        ("csv", (405000, 100, 1975), ["new.csv:42", "the label 405000"]),
        ("svm", (4050, 100, 2975), ["new.svm:41", "2975 in feature 2"]),
    ],
    ids=["column", "label", "svmlight"],
)
def test_a_refusal_names_the_typing_error(swarm, ending, typo, fragments):
    rng = random.Random(1)
    houses = [(rng.randrange(50, 150), rng.randrange(1920, 2020)) for _ in range(1100)]
    rows = [(area + 2 * built + rng.gauss(0, 30), area, built) for area, built in houses]
    rows[40] = typo
    header, line = ("label,area,built\n", "{},{},{}\n") if ending == "csv" else ("", "{} 1:{} 2:{}\n")
    lines = [line.format(*row) for row in rows]

    old = fit(swarm, swarm.write(f"old.{ending}", [header, *lines[100:]]))
    printed = hogwild("train", swarm.write(f"new.{ending}", [header, *lines[:100]]), "--init", old, code=3).stderr
    refusal = printed.partition("the update was refused")[2]
    assert [fragment for fragment in fragments if fragment not in refusal] == []
