"""Two properties of `--init`, on a grid of signals, sizes and models. They decide which λ an update may use.

1. More rows of the same kind do not make a model worse.
2. A first file with little or no signal does not keep the model from learning a later one.
"""

import itertools
import math
import random
from statistics import fmean
from typing import NamedTuple

import pytest

from support import trained

# The standard deviation of the effects of the shops. That of the noise is 1.
ABSENT, WEAK, STRONG = 0.0, 0.15, 1.0
SMALL, LARGE = 50, 2000  # shops; only a small model stores its Hessian


class Cell(NamedTuple):
    first_rows: int
    updates: int
    loss: str
    shops: int

    def __str__(self):
        return "-".join(map(str, self))

    @property
    def seeds(self):
        """Chance in a small first file changes the loss by more than the limit, so it needs more seeds."""
        return range({200: 16, 2000: 12}.get(self.first_rows, 2))


def make_grid(losses):
    cells = itertools.starmap(Cell, itertools.product([200, 2000, 6000, 20_000], [1, 10], losses, [SMALL, LARGE]))
    # A small hinge model misses a later signal in 400 rows: with eight labels per shop, the score is
    # about 1.5 times that of noise, and the test needs 1.6.
    cells = [cell for cell in cells if (cell.first_rows, cell.loss, cell.shops) != (200, "hinge", SMALL)]
    return pytest.mark.parametrize("cell", cells, ids=str)


class Outcome(NamedTuple):
    first_loss: float
    updated_loss: float
    best_loss: float  # of a model that is trained on all rows at once


def read_loss(result):
    """The Huber loss depends on each model's width, so all regressions are compared by their squared error."""
    return result["test_rmse"] ** 2 if result["test_rmse"] else result["test_loss"]


def run_series(directory, cell, first_signal, later_signal, seed):
    """Trains on a first file, adds as many rows again in updates, and returns the losses on rows like the later ones."""
    rng = random.Random(seed)
    effects = [rng.gauss(0, 1) for _ in range(cell.shops)]
    to_label = float if cell.loss in ("squared", "huber") else lambda score: int(score > 0)

    def write(name, rows, signal):
        shops = rng.choices(range(cell.shops), k=rows)
        lines = (f"s{shop},{to_label(signal * effects[shop] + rng.gauss(0, 1)):.3g}\n" for shop in shops)
        (directory / name).write_text("shop,label\n" + "".join(lines))
        return directory / name

    test = "--test", write("test.csv", 10_000, later_signal)
    options = *test, "--columns=shop=categorical", "--loss", cell.loss, "--threads=1"
    models = [directory / f"{day}.model" for day in range(cell.updates + 1)]
    first = trained(write("day-0.csv", cell.first_rows, first_signal), *options, "--model", models[0])["result"]

    updates = []
    for day in range(1, cell.updates + 1):
        rows = write(f"day-{day}.csv", cell.first_rows // cell.updates, later_signal)
        files = "--init", models[day - 1], "--model", models[day], *(test if day == cell.updates else ())
        updates.append(trained(rows, *files, "--threads=1")["result"])

    best = trained(directory / "day-*.csv", *options)["result"]
    return Outcome(*map(read_loss, (first, updates[-1], best)))


@pytest.mark.extended(except_for=["20000-1-squared-2000-weak"])
@pytest.mark.parametrize("signal", [ABSENT, WEAK, STRONG], ids=["absent", "weak", "strong"])
@make_grid(["squared", "logistic"])
def test_more_rows_of_the_same_kind_do_not_raise_the_loss(tmp_path, cell, signal):
    outcomes = [run_series(tmp_path, cell, signal, signal, seed) for seed in cell.seeds]
    assert fmean(each.updated_loss / each.first_loss for each in outcomes) <= 1.003


def assert_learned(outcome, share=0.5):
    """Requires this share of the improvement that all rows at once achieve, less an allowance for chance."""
    assert outcome.updated_loss < 1.02 * (outcome.first_loss - share * (outcome.first_loss - outcome.best_loss))


@pytest.mark.extended(except_for=["6000-1-squared-2000-weak", "6000-1-squared-50-absent"])
@pytest.mark.parametrize("signal", [ABSENT, WEAK], ids=["absent", "weak"])
@make_grid(["squared", "logistic", "huber", "hinge"])
def test_a_later_signal_is_learned(tmp_path, cell, signal):
    # A wide hinge has too little curvature to show most signals. docs/reference/learning.md names this limit.
    share = 0.25 if (cell.loss, cell.shops) == ("hinge", LARGE) else 0.5
    for seed in range(2):
        assert_learned(run_series(tmp_path, cell, signal, STRONG, seed), share)


def test_a_later_signal_is_learned_even_if_each_update_is_tiny(tmp_path):
    assert_learned(run_series(tmp_path, Cell(6000, 60, "squared", LARGE), ABSENT, STRONG, seed=0))


def test_unequal_weights_are_not_taken_for_a_signal(swarm):
    rng = random.Random(1)

    def write(name):
        rows = (f"s{rng.randrange(LARGE)},{rng.expovariate(1)},{rng.gauss(0, 1)}\n" for _ in range(10_000))
        return swarm.write(name, ["shop,w,label\n", *rows])

    model = swarm.directory / "first.model"
    first = trained(write("first.csv"), "--columns=shop=categorical,w=weight", "--model", model)["settings"]
    second = trained(write("second.csv"), "--init", model)["settings"]
    assert second["lambda"] == pytest.approx(first["lambda"] / 2, rel=0.05)


@pytest.mark.parametrize("later_signal", [ABSENT, STRONG], ids=["absent", "strong"])
@pytest.mark.parametrize(
    "options",
    [
        pytest.param(["--columns=shop=categorical"], id="beside_a_useful_number"),
        pytest.param(["--columns=shop=categorical,x=ignored", "--bias=false"], id="without_intercept"),
        pytest.param(["--columns=shop=categorical,x=exposure", "--loss=poisson"], id="with_exposures"),
    ],
)
def test_other_models_learn_a_later_signal_but_no_noise(swarm, options, later_signal):
    rng = random.Random(1)
    effects = [rng.gauss(0, 1) for _ in range(1000)]

    def draw_row(signal):
        shop, x = rng.randrange(len(effects)), rng.lognormvariate(0, 1)
        score = signal * effects[shop]
        if "--loss=poisson" in options:
            arrivals = itertools.accumulate(rng.expovariate(math.exp(score + 1)) for _ in itertools.count())
            label = next(count for count, time in enumerate(arrivals) if time > x)
        else:
            x = rng.gauss(0, 1)
            label = score + rng.gauss(0, 1) + (0 if "--bias=false" in options else 2 * x)
        return f"s{shop},{x:.4f},{label:.6g}\n"

    def write(name, signal):
        return swarm.write(name, ["shop,x,label\n", *(draw_row(signal) for _ in range(6000))])

    model, test = swarm.directory / "first.model", ["--test", write("test.csv", later_signal)]
    first = trained(write("first.csv", ABSENT), *options, *test, "--model", model)["result"]
    updated = trained(write("second.csv", later_signal), "--init", model, *test)["result"]
    assert updated["test_loss"] < (0.8 if later_signal == STRONG else 1.003) * first["test_loss"]
