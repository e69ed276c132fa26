"""Listed categories and --splines: on every route, and as a model file alone describes them."""

import csv
import json
import math
import random

import numpy as np
import pytest

from support import hogwild
from support.model_file import read_model

SHOPS = {f"shop {i}": i * 7 % 30 for i in range(30)}
RECIPE = ["--label", "sales", "--splines", "--hash", 1]  # Hashed shops would share two weights.


def read_csv(path):
    with open(path, newline="") as file:
        return list(csv.DictReader(file))


def predict(swarm, model, rows):
    new = swarm.write("new.csv", ["shop,x\n", *(f"{shop},{x}\n" for shop, x in rows)])
    hogwild("predict", model, new, "--output", swarm.directory / "out.csv")
    return [float(list(row.values())[2]) for row in read_csv(swarm.directory / "out.csv")]


@pytest.fixture
def parts(swarm):
    """Writes two files without a common shop, and returns their pattern."""
    rng = random.Random(1)
    rows = [(shop, round(rng.uniform(0, 6), 3)) for shop in SHOPS for _ in range(60)]
    lines = [f"{shop},{x},{SHOPS[shop] + 10 * math.sin(x) + rng.gauss(0, 0.1):.3f}\n" for shop, x in rows]
    swarm.write("part-0.csv", ["shop,x,sales\n", *lines[:600]])
    swarm.write("part-1.csv", ["shop,x,sales\n", *lines[600:]])
    return swarm.directory / "part-*.csv"


@pytest.fixture
def model(swarm, parts):
    hogwild("train", parts, *RECIPE, "--model", swarm.directory / "m.model")
    return swarm.directory / "m.model"


@pytest.mark.parametrize("division", ["--split", "--shard"])
def test_divided_rows_give_the_true_model_as_train_does(swarm, parts, model, division):
    sources = [[parts, *RECIPE]] * 2
    if division == "--shard":
        recipe = swarm.directory / "recipe"
        hogwild("data", "convert", parts, swarm.directory / "all.svm", *RECIPE, "--model", recipe)
        sources = [[swarm.directory / f"part-{i}.csv", "--recipe", recipe] for i in range(2)]
    nodes = swarm.start_together(*([division, "--train", *source] for source in sources))
    for node in nodes:
        node.assert_ends()
    rows = [(shop, x) for shop in SHOPS for x in (0.5, 1.6, 3, 4.7)]
    expected = predict(swarm, model, rows)
    assert expected == pytest.approx([SHOPS[shop] + 10 * math.sin(x) for shop, x in rows], abs=0.3)
    assert predict(swarm, nodes[0].out / "model.bin", rows) == pytest.approx(expected, abs=0.02)
    assert {row["name"] for row in read_csv(nodes[0].export("weights.csv"))} >= {f"shop={shop}" for shop in SHOPS}


@pytest.mark.parametrize("route", ["converted", "--split", "--shard"])
def test_a_category_that_a_given_recipe_lacks_is_learnt_and_used(swarm, parts, route):
    recipe, converted, model = (swarm.directory / name for name in ["recipe.model", "rows.svm", "m.bin"])
    first, second = (swarm.directory / f"part-{i}.csv" for i in range(2))
    hogwild("data", "convert", first, converted, "--label", "sales", "--splines", "--model", recipe)
    if route == "converted":
        hogwild("data", "convert", parts, converted, "--recipe", recipe)
        hogwild("train", converted, "--recipe", recipe, "--model", model)
    else:
        sources = [first, second] if route == "--shard" else [parts] * 2
        for node in swarm.start_together(*([route, "--train", source, "--recipe", recipe] for source in sources)):
            node.assert_ends()
            model = node.out / "model.bin"
    assert predict(swarm, model, [(shop, math.pi) for shop in SHOPS]) == pytest.approx(list(SHOPS.values()), abs=0.3)


def test_the_exported_table_gives_the_scores_and_is_served(swarm, model):
    table = swarm.directory / "weights.csv"
    hogwild("export", model, table)
    lines = {row["name"]: row for row in read_csv(table)}
    weights = {name: float(row["weight"]) for name, row in lines.items()}
    knots, scores = zip(*((float(name[2:]), weight) for name, weight in weights.items() if name.startswith("x@")))

    def compute_score(shop, x):
        return weights[""] + weights.get(f"shop={shop}", weights.get("shop@unseen", 0)) + np.interp(x, knots, scores)

    rows = [("shop 3", -1), ("shop 4", 2.2), ("new", 4), ("shop 5", 8)]
    assert predict(swarm, model, rows) == pytest.approx([compute_score(*row) for row in rows], abs=1e-3)
    server = swarm.serve(model)
    assert server.text("/v1/model.csv") == table.read_text()
    summary = json.loads(server.text("/v1/model?format=json"))
    assert (summary["label_column"], summary["columns"][0]["categories"]) == ("sales", sorted(SHOPS))


def test_further_training_learns_a_new_category_and_says_that_it_is_hashed(swarm, model):
    def predict_lead():
        new, old = predict(swarm, model, [("new", 0), ("shop 2", 0)])
        return new - old

    before = predict_lead()
    more = swarm.write("more.csv", ["shop,x,sales\n", *["new,0,16\n", "shop 2,0,14\n"] * 2000])
    trained = hogwild("train", more, "--init", model.rename(swarm.directory / "old.model"), "--model", model)
    assert '"shop": 2000 of 4000 values did not occur in training' in trained.stdout + trained.stderr
    assert predict_lead() > before
    assert not read_model(model)["recipe"]["columns"][0]["has_all_categories"]


def test_a_model_takes_no_space_for_unused_hash_buckets(swarm, parts):
    model = swarm.directory / "m.model"
    hogwild("train", parts, "--label", "sales", "--cross", "shop:x", "--model", model)
    assert model.stat().st_size < 30_000
