"""What a model predicts beyond its training range, and when it says that it no longer follows a value."""

import csv
import random
from datetime import date, timedelta

import numpy as np
import pytest

from support import hogwild, trained


def predict(swarm, model, header, rows):
    """Returns the predictions for `rows`, and the messages."""
    completed = hogwild("predict", model, swarm.write("new.csv", (f"{row}\n" for row in [header, *rows])))
    return list(map(float, completed.stdout.split())), completed.stderr


@pytest.fixture
def parabola(swarm):
    """Returns a table whose label rises from 0 to 200, ever faster, while the week goes from 0 to 100."""
    return swarm.write("old.csv", ["week,label\n", *(f"{i % 101},{(i % 101) ** 2 / 50}\n" for i in range(2020))])


@pytest.fixture
def model(swarm):
    return swarm.directory / "m.model"


def test_a_curve_continues_with_the_slope_of_each_end_for_half_of_its_width(swarm, parabola, model):
    hogwild("train", parabola, "--splines", "--model", model)
    weeks = [-1e9, -50, -10, 0, 50, 100, 125, 150, 151, 1e9]
    scores, _ = predict(swarm, model, "week", weeks)
    # The slopes of the first and the last eighth are 0.25 and 3.75.
    assert scores == pytest.approx([-12.5, -12.5, -2.5, 0, 50, 200, 294, 385, 385, 385], abs=5)

    hogwild("export", model, table := swarm.directory / "weights.csv")
    weights = {line["name"]: float(line["weight"]) for line in csv.DictReader(table.read_text().splitlines())}
    corners = {float(name[5:]): weight for name, weight in weights.items() if name.startswith("week@")}
    assert weights[""] + np.interp(weeks, list(corners), list(corners.values())) == pytest.approx(scores, abs=1e-2)


@pytest.mark.parametrize("vertex", [20, 70, 85])
def test_a_curve_does_not_turn_back_beyond_either_end_of_a_u(swarm, model, vertex):
    rng = random.Random(1)
    rows = (f"{i % 101},{(i % 101 - vertex) ** 2 / 50 + rng.gauss(0, 1):.2f}\n" for i in range(2020))
    hogwild("train", swarm.write("old.csv", ["week,label\n", *rows]), "--splines", "--model", model)
    for weeks in [0, -1, -20, -1000], [100, 101, 120, 1000]:
        scores, _ = predict(swarm, model, "week", weeks)
        assert np.all(np.diff(scores) > 0)


def test_a_steep_end_of_a_skewed_column_is_continued_only_a_short_way(swarm, model):
    rows = (f"{2 ** (i / 100):.3f},{i / 100}\n" for i in range(1600))
    hogwild("train", swarm.write("old.csv", ["size,label\n", *rows]), "--splines", "--model", model)
    assert predict(swarm, model, "size", [-9999])[0] == pytest.approx([-8], abs=1)


def test_a_cross_continues_its_slope_and_keeps_the_nearest_level(swarm, model):
    rows = (f"{i % 11},s{i % 2},{i % 11 * (1 + 2 * (i % 2))}\n" for i in range(2200))
    table = swarm.write("old.csv", ["week,shop,label\n", *rows])
    for cross, gap in ("week:shop", 28), ("week@values:shop", 20):
        hogwild("train", table, "--loss=squared", "--splines", "--cross", cross, "--model", model)
        (slow, fast), _ = predict(swarm, model, "week,shop", ["14,s0", "14,s1"])
        assert fast - slow == pytest.approx(gap, abs=0.5)


def test_a_number_is_reported_once_its_curve_has_stopped_following_it(swarm, parabola, model):
    later = swarm.write("later.csv", ["week,label\n", "101,202\n", "155,310\n", "170,340\n"])
    warning = '1 of 3 values are far outside the training range of 0 to 100, such as "170" in line 4; they are clamped'
    completed = hogwild("train", parabola, "--splines", "--test", later, "--model", model)
    assert warning in completed.stdout + completed.stderr
    assert warning in hogwild("predict", model, later).stderr

    # A straight line follows any value.
    hogwild("train", parabola, "--model", model)
    assert "outside" not in hogwild("predict", model, later).stderr


@pytest.mark.parametrize(("days", "quiet", "reported"), [(2, 1, 5), (1000, 90, 110)])
def test_tomorrow_is_an_ordinary_date_but_a_much_later_one_is_reported(swarm, model, days, quiet, reported):
    last = date(2025, 6, 30)
    rows = (f"{last - timedelta(i % days)},{i % 7 / 7 - i % days}\n" for i in range(2000))
    hogwild("train", swarm.write("old.csv", ["day,label\n", *rows]), "--columns=day=date", "--model", model)
    assert "outside" not in predict(swarm, model, "day", [last + timedelta(quiet)])[1]
    assert "they are clamped" in predict(swarm, model, "day", [last + timedelta(reported)])[1]


@pytest.mark.parametrize("options", [[], ["--splines"]], ids=["line", "curve"])
def test_a_far_value_is_named_whether_it_is_held_out_or_not(swarm, options):
    rng = random.Random(1)
    rains = [round(rng.expovariate(0.2), 1) for _ in range(1000)]
    lines = ["rain,label\n", *(f"{rain},{3000 - 30 * rain + rng.gauss(0, 100):.1f}\n" for rain in rains)]
    assert "held-out value" not in str(trained(swarm.write("rain.csv", lines), "--test=50%", *options))

    held_out = 0
    for line in range(900, 906):
        table = swarm.write("rain.csv", [*lines[: line - 1], "9999,2900\n", *lines[line:]])
        completed = hogwild("train", table, "--test=50%", *options)
        output = " ".join((completed.stdout + completed.stderr).split())
        if 'the held-out value 9999 of column "rain"' in output:
            assert f"rain.csv:{line}:" in output
            held_out += 1
        else:
            assert "(for example, 9999)" in output
    assert 0 < held_out < 6
