"""Regression, with `hogwild train` and on a cluster."""

import json
import random
import re

import pytest

from support import ENDLESS, SGD, hogwild, synthetic_rows, trained


def houses(rows=900):
    """Yields CSV lines of house prices, with noise whose standard deviation is 20,000 dollars."""
    rng = random.Random(7)
    for _ in range(rows):
        area, year = rng.randint(30, 300), rng.randint(1950, 2025)
        price = 50_000 + 3_000 * area + 900 * (year - 1980) + rng.gauss(0, 20_000)
        yield f'{area},{year},"${price:,.2f}"\n'


@pytest.fixture
def data(swarm):
    return ["--train", swarm.write("houses.csv", ["area,year,price\n", *houses()]), "--label", "price", "--test", "20%"]


def assert_near_noise_level(rmse):
    assert abs(rmse - 20_000) < 3_000


def test_prices_are_learned_and_predicted(swarm, data):
    report, model = swarm.directory / "report.json", swarm.directory / "model"
    for loss in ["squared", "huber"]:
        stdout = hogwild("train", *data, "--loss", loss, "--model", model, "--report", report, "--log-level", 2).stdout
        metrics = json.loads(report.read_text())["result"]["metrics"]
        assert_near_noise_level(metrics["rmse"])
        assert metrics["r2"] > 0.99
        assert re.search("what predicts a higher value.*\n.* area\n", stdout)
        assert re.search(f"(?s)MAE {metrics['mae']:.6g}.*RMSE +{metrics['rmse']:.6g}", stdout)
    new = swarm.write("new.csv", "year,area\n1980,100\n2000,100\n")
    prices = [float(line) for line in hogwild("predict", "--model", model, "--data", new).stdout.split()]
    assert abs(prices[0] - 350_000) < 5_000
    assert abs(prices[1] - 368_000) < 5_000
    # One more update leaves the RMSE unchanged only if the model was loaded correctly.
    assert_near_noise_level(
        trained(*data, "--loss", "squared", "--init", model, "--updates", 1)["result"]["metrics"]["rmse"]
    )


def test_json_log_lines_include_the_rmse(data):
    lines = hogwild("train", *data, "--loss", "squared", "--log-format", "json").stdout.splitlines()
    last_events = {event["event"]: event for event in map(json.loads, lines)}
    for name in ["evaluation", "result"]:
        assert_near_noise_level(last_events[name]["test_rmse"])


def test_cross_validation_estimates_the_regression_error(data):
    assert_near_noise_level(trained(*data, "--cv", 3)["train"]["cross_validation"]["rmse"]["pooled"])


@pytest.mark.extended(except_for=["async"])
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_nodes_end_with_the_same_regression_model_in_both_modes(swarm, data, mode):
    serve = ["--on-finish", "serve"]
    nodes = swarm.start_together(
        [*data, "--loss", "squared", "--mode", mode, *SGD, "--epochs", 300, *serve], serve, serve
    )
    statuses = [node.await_finished() for node in nodes]
    assert len({status["replica"]["state_digest"] for status in statuses}) == 1
    for node, status in zip(nodes, statuses):
        assert_near_noise_level(status["result"]["test_rmse"])
        assert status["training"]["test_accuracy"] is None
        assert float(
            node.text("/v1/predict?from=csv", "POST", "area,year\n100,1980\n").split(",")[-1]
        ) == pytest.approx(350_000, abs=5_000)
    metrics = dict(re.findall(r'(?m)^hogwild_(\w+){set="test"} (\S+)', nodes[0].text("/metrics")))
    assert_near_noise_level(float(metrics["rmse"]))
    assert_near_noise_level(float(metrics["mae"]) / 0.8)
    assert float(metrics["r2"]) > 0.99
    assert_near_noise_level(nodes[0].json("/v1/training/history")["points"][-1]["test_rmse"])


@pytest.mark.slow
def test_six_nodes_do_not_overshoot_on_text(swarm):
    options = [
        "--train",
        swarm.write("text.svm", synthetic_rows(8000)),
        "--loss",
        "squared",
        *SGD,
        "--epochs",
        2,
        "--seed",
        1,
    ]
    # Sync mode makes the run deterministic.
    nodes = swarm.start_swarm(6, "--mode", "sync", "--broadcast-interval", "1000i", data=options)
    result = swarm.assert_same_result(nodes, accuracy=None)["result"]
    assert result["objective"] < 1.01 * trained(*options, "--threads", 1)["result"]["objective"]


def test_shards_train_one_regression_model(swarm):
    rng = random.Random(8)
    houses = [(rng.random(), rng.random(), rng.gauss(0, 10)) for _ in range(1000)]
    rows = [f"{1000 + 400 * size - 200 * age + noise:.6g} 1:{size:.4f} 2:{age:.4f}\n" for size, age, noise in houses]
    shards = [swarm.write("a.svm", rows[:500]), swarm.write("b.svm", rows[500:])]
    nodes = swarm.start_together(*(["--shard", "--train", shard, "--loss", "squared"] for shard in shards))
    swarm.assert_same_result(nodes, accuracy=None)
    predicted = hogwild("predict", "--model", nodes[0].out / "model.bin", "--data", shards[1]).stderr
    assert float(re.search(r"RMSE +([\d.]+)", predicted)[1]) == pytest.approx(10, abs=1)


def test_a_joiner_reads_its_labels_by_the_loss_of_the_run_unless_it_names_another(swarm):
    numbers = swarm.write("numbers.svm", [f"{i % 50} 1:{i % 50}\n" for i in range(500)])
    first = swarm.start("first", "--train", numbers, "--loss", "squared", *ENDLESS)
    joiner = ["--join", first.gossip, "--train", numbers]
    swarm.start("plain", *joiner).await_own_updates()
    swarm.launch("other", *joiner, "--loss", "logistic").assert_ends(4, "--loss is logistic here and squared")
