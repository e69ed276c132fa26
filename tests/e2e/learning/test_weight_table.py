"""The exported table gives the scores of `predict`, as docs/reference/formats.md describes it, or `export` says why not."""

import csv
import itertools
from datetime import date, timedelta

import pytest

from support import hogwild

FIRST_DAY = 20120  # 2025-02-01


def to_date(days):
    return date(1970, 1, 1) + timedelta(days)


@pytest.fixture
def sales(swarm):
    rows = (f"{to_date(FIRST_DAY + i // 10)},s{i % 3},{i % 7},{(i / 99) ** 2 + i % 3 * (i % 7)}\n" for i in range(1200))
    return swarm.write("sales.csv", ["day,shop,price,label\n", *rows])


def compute_score(lines, days, shop, price):
    def standardize(name, x):
        return (x - float(lines[name]["mean"])) / float(lines[name]["deviation"])

    first, last = (float(name[4:]) for name in lines if name.startswith("day@"))
    clamped = min(max(days, first), last)
    trend, price = standardize("day", clamped), standardize("price", price)
    values = {"": 1, "day": trend, "price": price, f"shop={shop}": 1}
    values |= {f"day:shop={shop}": trend, f"price:shop={shop}": price}
    for part in "%A", "%B":
        own, nearest = format(to_date(days), part), format(to_date(clamped), part)
        substitute = f"day>{own}" if days > last else f"day<{own}"
        if days != clamped and substitute in lines:
            values |= {substitute: 1, f"day:shop={nearest}*{shop}": 1}
        else:
            values |= {f"day={own}": 1, f"day:shop={own}*{shop}": 1}
    return sum(value * float(lines[name]["weight"]) for name, value in values.items() if name in lines)


@pytest.mark.parametrize("hash_bits", [4, 18])
def test_the_table_gives_the_scores_of_any_date_and_of_crosses(swarm, sales, hash_bits):
    model, written, exported = (swarm.directory / name for name in ["m.bin", "written.csv", "exported.csv"])
    crosses = ["--cross", "day:shop", "--cross", "price:shop", "--hash", hash_bits]
    hogwild("train", sales, *crosses, "--model", model, "--weights-csv", written)
    assert hogwild("export", model, exported).stderr == ""
    rows = list(itertools.product(range(FIRST_DAY - 400, FIRST_DAY + 600, 10), ["s1", "s2"], [5]))
    new = swarm.write("new.csv", ["day,shop,price\n", *(f"{to_date(days)},{shop},{x}\n" for days, shop, x in rows)])
    predicted = hogwild("predict", model, new)
    assert "170 of 200 values are far outside the training range of 2025-02-01 to 2025-05-31" in predicted.stderr
    for table in written, exported:
        lines = {line["name"]: line for line in csv.DictReader(table.read_text().splitlines())}
        scores = [compute_score(lines, *row) for row in rows]
        assert scores == pytest.approx(list(map(float, predicted.stdout.split())), abs=1e-3)


def test_export_counts_the_features_that_it_cannot_name(swarm, sales):
    hogwild("train", sales, "--columns", "day=ignored,shop=text", "--model", swarm.directory / "m.bin")
    exported = hogwild("export", swarm.directory / "m.bin", swarm.directory / "weights.csv")
    assert "3 of 4 features have no name" in exported.stderr
