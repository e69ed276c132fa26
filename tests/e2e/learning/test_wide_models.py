"""Models with more than 512 parameters, whose files have rounded weights and omit the slopes of the loss."""

import json

import numpy as np
import pytest

from support import run
from support.model_file import read_model


def train(swarm, name, x, y, *options):
    """Trains on arrays, and tests on them too. Returns the model's path, the source of the rows, and the result."""
    paths = [swarm.directory / f"{name}.{suffix}" for suffix in ("x.npy", "y.npy", "model", "json")]
    np.save(paths[0], x.astype(np.float32))
    np.save(paths[1], y.astype(np.float32))
    rows = f"{paths[0]},{paths[1]}"
    completed = run("train", rows, "--test", rows, "--model", paths[2], "--report", paths[3], "--seed", 1, *options)
    assert completed.returncode == 0, completed.stderr
    return paths[2], rows, json.loads(paths[3].read_text())["result"]


def test_a_model_with_many_classes_takes_at_most_13_bytes_per_weight(swarm):
    rows = swarm.write("rows.svm", [f"{i % 40} {i % 40 + 1}:1 {i + 41}:1\n" for i in range(2000)])
    model = swarm.directory / "model"
    assert run("train", rows, "--lambda", 0.001, "--model", model).returncode == 0
    fields = read_model(model)
    assert fields["state"]
    assert len(fields["weights"]) == 2040 * 40
    assert model.stat().st_size <= 13 * len(fields["weights"])


def test_rounded_weights_predict_like_the_run_although_columns_are_far_from_zero(swarm):
    rng = np.random.default_rng(1)
    x = rng.integers(-3, 4, (1500, 520))
    model, rows, result = train(swarm, "far", x + 10**7, x @ rng.normal(size=520) + rng.normal(size=1500))
    weights = np.array(read_model(model)["weights"])
    assert np.array_equal(weights, weights.astype(np.float32))
    report = swarm.directory / "predicted.json"
    assert run("predict", "--model", model, "--data", rows, "--report", report).returncode == 0
    assert json.loads(report.read_text())["metrics"]["rmse"] == pytest.approx(result["test_rmse"], rel=1e-5)


@pytest.mark.parametrize(
    "options", [["--loss=squared"], ["--loss=poisson"], ["--loss=squared", "--l1=0.3"]], ids=" ".join
)
def test_a_model_stays_at_its_minimum_if_it_is_continued_on_the_same_rows(swarm, options):
    rng = np.random.default_rng(2)
    x = rng.normal(size=(1000, 520))
    y = rng.poisson(20 * np.exp(x[:, :40].sum(axis=1) / 10))
    scales = 10.0 ** rng.integers(-3, 4, 520)
    first, _, _ = train(swarm, "first", x * scales, y, "--lambda=1", *options)
    second, _, _ = train(swarm, "second", x * scales, y, "--init", first)

    def read_effects(path):
        fields, weights = read_model(path), np.zeros(520)
        weights[list(fields["features"])] = fields["weights"]
        return weights * scales

    before, after = read_effects(first), read_effects(second)
    assert np.linalg.norm(after - before) < 0.005 * np.linalg.norm(before)
