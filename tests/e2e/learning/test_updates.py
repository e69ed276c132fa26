"""Updates that must be refused, and what the first file must not decide forever."""

import json
import random

import pytest

from support import hogwild, trained
from support.model_file import read_model


def write(swarm, name, header, rows):
    return swarm.write(f"{name}.csv", [header + "\n", *(",".join(map(str, row)) + "\n" for row in rows)])


def update(swarm, days, *options):
    """Trains on each file in turn, with `options` for the first. Returns the last model."""
    start = options
    for number, day in enumerate(days):
        model = swarm.directory / f"{number}.model"
        hogwild("train", day, *start, "--model", model)
        start = "--init", model
    return model


def measure(model, test):
    report = json.loads(hogwild("predict", model, test, "--output", "/dev/null", "--report", "-").stdout)["metrics"]
    return report.get("deviance") or report.get("rmse") or report["log_loss"]


def read_lambda(model):
    return json.loads(hogwild("info", model, "--json").stdout)["objective"]["lambda"]


def assert_like_all_rows(swarm, days, test, *options, limit=1.05):
    whole = swarm.directory / "all.model"
    hogwild("train", swarm.directory / "day-*.csv", *options, "--model", whole)
    assert measure(update(swarm, days, *options), test) < limit * measure(whole, test)


# ---- Test, then train ------------------------------------------------------------------------------------------------


def write_waits(swarm, name, count, x_unit=1, y_unit=1):
    rng = random.Random(name)
    waits = [rng.gauss(0, 20) for _ in range(count)]
    return write(swarm, name, "wait,label", [(x_unit * x, y_unit * (x + rng.gauss(0, 5))) for x in waits])


@pytest.fixture
def waits(swarm):
    return update(swarm, [write_waits(swarm, "first", 3000)])


def test_an_update_reports_the_old_model_on_the_new_rows(swarm, waits):
    day = write_waits(swarm, "day", 300)
    result = trained(day, "--init", waits)["result"]
    assert result["init_rmse"] == pytest.approx(measure(waits, day), rel=1e-4)
    assert result["init_loss"] == pytest.approx(result["init_rmse"] ** 2 / 2, rel=1e-3)
    assert result["init_baseline_loss"] == pytest.approx((20**2 + 5**2) / 2, rel=0.2)
    assert (
        f"old model had RMSE {result['init_rmse']:.6g} on the new rows" in hogwild("train", day, "--init", waits).stdout
    )


@pytest.mark.parametrize("rows", [5, 300])
@pytest.mark.parametrize("units", [(60, 1), (1, 60)], ids=["column", "label"])
def test_a_day_in_another_unit_is_refused(swarm, waits, units, rows):
    day, new = write_waits(swarm, "day", rows, *units), swarm.directory / "new.model"
    assert "--force" in hogwild("train", day, "--init", waits, "--model", new, code=3).stderr
    assert list(swarm.directory.glob("new*")) == []
    hogwild("train", day, "--init", waits, "--forget", 40, code=3)
    hogwild("train", day, "--init", waits, "--model", new, "--force")
    assert read_model(new)["rows"] == 3000 + rows


@pytest.mark.parametrize("route", [[], ["--split"], ["--shard"]], ids=str)
def test_a_cluster_refuses_the_same_day(swarm, waits, route):
    days = [write_waits(swarm, f"day-{i}", 200, x_unit=60) for i in range(2)]
    sources = days if route == ["--shard"] else [swarm.directory / "day-*.csv"] * 2
    new = swarm.directory / "new.model"
    first = swarm.start("node-1", sources[0], *route, "--init", waits, "--expect", 2, "--model", new)
    for node in swarm.launch("node-2", sources[1], *route, "--join", first.gossip), first:
        node.assert_ends(3, "update_refused")
    assert not new.exists()
    assert (first.out / "model.bin").read_bytes() == waits.read_bytes()


@pytest.mark.parametrize("loss", ["logistic", "hinge", "squared-hinge"])
def test_a_file_of_only_a_new_class_does_not_destroy_the_model(swarm, loss):
    rng = random.Random(1)

    def write_classes(name, classes):
        rows = [(*(rng.gauss(3 * (j == k), 1) for j in range(4)), "abcd"[k]) for k in classes]
        return write(swarm, name, "p,q,r,s,label", rows)

    old = update(swarm, [write_classes("first", [0, 1, 2] * 1000)], "--labels", "a,b,c,d", "--loss", loss)
    test, new = write_classes("test", [0, 1, 2, 3] * 250), swarm.directory / "new.model"
    hogwild("train", write_classes("alone", [3] * 40), "--init", old, "--model", new, code=3)
    mixed = write_classes("mixed", [3] * 40 + [0, 1, 2] * 70)
    assert trained(mixed, "--init", old, "--test", test)["result"]["test_accuracy"] > 0.85


@pytest.mark.parametrize("classes", ["ab", "abc"])
def test_a_day_with_swapped_labels_is_refused(swarm, classes):
    rng = random.Random(1)

    def write_classes(name, count, shift):
        rows = [(*(rng.gauss(j == k, 1) for j in range(3)), classes[k - shift]) for k in [*range(len(classes))] * count]
        return write(swarm, name, "p,q,r,label", rows)

    old = update(swarm, [write_classes("first", 1000, 0)])
    hogwild("train", write_classes("ordinary", 200, 0), "--init", old)
    result = json.loads(
        hogwild("train", write_classes("swapped", 200, 1), "--init", old, "--report", "-", code=3).stdout
    )["result"]
    assert result["init_loss"] < 4 * result["init_baseline_loss"]


@pytest.mark.parametrize("rows", [1, 5, 20])
def test_a_few_surprising_rows_do_not_change_lambda(swarm, rows):
    rng = random.Random(1)

    def write_texts(name, count, is_wrong=False):
        labels = [int(rng.random() < 0.3) for _ in range(count)]
        words = [[rng.randrange(6000) for _ in range(6)] + [2 * rng.randrange(150) + y] for y in labels]
        rows = [(" ".join(f"w{w}" for w in text), y ^ is_wrong) for text, y in zip(words, labels)]
        return write(swarm, name, "text,label", rows)

    old, test = update(swarm, [write_texts("first", 4000)]), write_texts("test", 1000)
    new = swarm.directory / "new.model"
    hogwild("train", write_texts("corrections", rows, is_wrong=True), "--init", old, "--force", "--model", new)
    assert read_lambda(new) == pytest.approx(read_lambda(old), rel=0.02)
    assert measure(new, test) < 0.3


@pytest.mark.parametrize("loss", ["logistic", "squared", "poisson"])
def test_ordinary_days_and_single_rows_are_accepted(swarm, loss):
    rng = random.Random(1)

    def make_row(day):
        x = rng.gauss(0, 1)
        score = 2 * x + day / 20 + rng.gauss(0, 1)
        return x, {"logistic": int(score > 0), "squared": score, "poisson": round(2 ** (score / 2))}[loss]

    sizes = [200, *[1, 2, 1, 30, 1, 3] * 5]
    days = [write(swarm, f"day-{d}", "x,label", [make_row(d) for _ in range(size)]) for d, size in enumerate(sizes)]
    assert read_model(update(swarm, days, "--loss", loss))["rows"] == sum(sizes)


def test_a_model_without_a_signal_refuses_neither_direction_of_a_real_one(swarm):
    rng = random.Random(1)
    old = update(swarm, [write(swarm, "noise", "x,label", [(rng.gauss(0, 1), i % 2) for i in range(300)])])
    for sign in 1, -1:
        day = write(swarm, "day", "x,label", [(sign * rng.gauss(2 * (i % 2) - 1, 1), i % 2) for i in range(2000)])
        assert trained(day, "--init", old)["result"]["train_accuracy"] > 0.8


def test_the_guessed_rows_of_an_exported_model_are_no_evidence_about_lambda(swarm, waits):
    exported = swarm.directory / "exported.model"
    hogwild("export", waits, exported)
    days = [write_waits(swarm, f"day-{i}", 20) for i in range(3)]
    expected = read_lambda(waits) * 3000 / 3060
    assert read_lambda(update(swarm, days, "--init", exported)) == pytest.approx(expected, rel=1e-3)


def test_the_options_of_the_first_day_may_be_repeated_but_not_changed(swarm):
    day = write(swarm, "day", "shop,member,label", [(f"s{i % 7}", i % 2, i % 3 % 2) for i in range(200)])
    model = update(swarm, [day], "--splines", "--hash", 12)
    hogwild("train", day, "--init", model, "--splines", "--hash", 12)
    for bits in 17, 18:
        assert "a different --hash" in hogwild("train", day, "--init", model, "--hash", bits, code=2).stderr


# ---- The first file decides nothing forever -------------------------------------------------------------------------


def write_shop_days(swarm, name_shop, count=10):
    rng = random.Random(1)
    levels = [rng.gauss(100, 30) for _ in range(80)]

    def write_day(name, repeats=1):
        rows = [(s, rng.gauss(0, 1), rng.choice("abc")) for s in range(80) for _ in range(repeats)]
        rows = [(name_shop(s), x, kind, levels[s] + 3 * x + 9 * (kind == "b") + rng.gauss(0, 5)) for s, x, kind in rows]
        return write(swarm, name, "shop_id,x,kind,label", rows)

    return [write_day(f"day-{d}") for d in range(count)], write_day("test", 10)


@pytest.mark.extended(except_for=["names"])
@pytest.mark.parametrize(
    "name_shop",
    ["s{}".format, "{:04}".format, str, lambda shop: 1000 + shop * 37 % 101],
    ids=["names", "codes", "row numbers", "numbers"],
)
def test_a_column_with_one_row_per_shop_and_day_is_taken_up(swarm, name_shop):
    assert_like_all_rows(swarm, *write_shop_days(swarm, name_shop, 15))


@pytest.mark.parametrize("kind", ["numeric", "categorical", "date", "text"])
def test_a_column_that_is_empty_on_the_first_day_is_taken_up(swarm, kind):
    rng = random.Random(1)
    spell = {
        "numeric": lambda x: 1000 + x,
        "categorical": lambda x: f"c{x}",
        "date": lambda x: f"2026-03-{x + 1:02}",
        "text": lambda x: f"w{x} " + " ".join(f"n{rng.randrange(30)}" for _ in range(4)),
    }[kind]

    def write_day(name, rows=300):
        triples = [(rng.randrange(10), rng.gauss(5, 1), rng.choice("ab")) for _ in range(rows)]
        return write(swarm, name, "x,z,shop,label", [
            ("" if name == "day-0" else spell(x), z, shop, x + 2 * z + 3 * (shop == "a") + rng.gauss(0, 1))
            for x, z, shop in triples
        ])  # fmt: skip

    assert_like_all_rows(swarm, [write_day(f"day-{d}") for d in range(10)], write_day("test", 2000))


def list_columns(model):
    return {column["name"]: column["kind"] for column in json.loads(hogwild("info", model, "--json").stdout)["columns"]}


def test_row_numbers_stay_ignored(swarm):
    rng = random.Random(1)
    days = [write(swarm, f"day-{d}", "row,x,label", [(i, rng.random(), i // 50) for i in range(100)]) for d in range(3)]
    assert list_columns(update(swarm, days)) == {"x": "numeric"}


def test_one_stray_value_does_not_decide_the_kind_of_an_empty_column(swarm):
    codes = [[""] * 100, ["1", *[""] * 99], ["1", "2", "3a", "b"] * 25]
    days = [
        write(swarm, f"day-{d}", "code,x,label", [(c, i % 7, i % 2) for i, c in enumerate(day)])
        for d, day in enumerate(codes)
    ]
    assert list_columns(update(swarm, days)) == {"code": "categorical", "x": "numeric"}


def test_true_ids_stay_ignored_even_if_a_few_return(swarm):
    rng = random.Random(1)
    days = [
        write(swarm, f"day-{d}", "id,x,label", [(f"o{95 * d + i}", rng.random(), i % 2) for i in range(100)])
        for d in range(4)
    ]
    assert list_columns(update(swarm, days)) == {"x": "numeric"}


@pytest.mark.parametrize("route", [[], ["--split"], ["--shard", "--columns=shop_id=categorical"]], ids=str)
def test_a_cluster_takes_up_a_column_like_one_machine(swarm, route):
    days, test = write_shop_days(swarm, "s{}".format, 3)
    job = ["--init", update(swarm, days[:1]), "--test", test]
    both = swarm.directory / "day-[12].csv"
    expected = trained(both, *job)["result"]["test_rmse"]
    sources = days[1:] if "--shard" in route else [both] * 2
    first = swarm.start("node-1", sources[0], *route, *job, "--expect", 2)
    for node in swarm.launch("node-2", sources[1], *route[:1], "--join", first.gossip), first:
        node.assert_ends()
    assert measure(first.out / "model.bin", test) == pytest.approx(expected, rel=0.02)
    assert expected < 10


@pytest.mark.parametrize("seed", range(3))
def test_rows_that_the_model_already_classifies_do_not_weaken_the_penalty(swarm, seed):
    rng = random.Random(seed)

    def write_day(name, positives, distance):
        labels = [1] * positives + [0] * (300 - positives)
        return write(swarm, name, "a,b,label", [(rng.gauss(distance * y, 1), rng.gauss(0, 1), y) for y in labels])

    first = update(swarm, [write_day("first", 30, 3)], "--loss", "hinge")
    second = swarm.directory / "second.model"
    easy = [(1.9, 0, 1), *((rng.gauss(-3, 0.5), rng.gauss(0, 1), 0) for _ in range(299))]
    hogwild("train", write(swarm, "second", "a,b,label", easy), "--init", first, "--model", second)
    assert read_lambda(second) == pytest.approx(read_lambda(first) / 2, rel=0.01)  # The rows have doubled.


@pytest.mark.extended
def test_updates_do_not_drive_the_lambda_of_a_classifier_towards_zero(swarm):
    rng = random.Random(1)

    def write_day(name, rows=300):
        labels = [rng.randrange(8) for _ in range(rows)]
        # The frequencies of the words follow Zipf's law, so new ones keep arriving.
        noise = [[int(2000 ** rng.random()) for _ in range(4)] for _ in labels]
        words = [common + [f"{y}x{int(300 ** rng.random())}" for _ in range(2)] for common, y in zip(noise, labels)]
        return write(
            swarm, name, "text,label", [(" ".join(f"w{w}" for w in text), y) for text, y in zip(words, labels)]
        )

    days = [write_day(f"day-{d}") for d in range(12)]
    first, last = (read_lambda(update(swarm, each)) for each in (days[:1], days))
    assert last * 3600 > 0.9 * min(0.01, first * 300)


@pytest.mark.parametrize(("shops", "strength", "new_rows"), [(800, 0.1, 5), (800, 0.1, 300), (3000, 0.5, 30)])
def test_a_small_update_keeps_the_strong_penalty_of_a_weak_signal(swarm, shops, strength, new_rows):
    rng = random.Random(3)
    effects = [rng.gauss(0, strength) for _ in range(shops)]

    def write_day(name, count):
        visited = (rng.randrange(shops) for _ in range(count))
        return write(swarm, name, "shop,label", [(f"s{shop}", effects[shop] + rng.gauss(0, 1)) for shop in visited])

    days = [write_day("day-0", 5 * shops), write_day("day-1", new_rows)]
    assert_like_all_rows(swarm, days, write_day("test", 4000), "--columns", "shop=categorical", limit=1.01)
