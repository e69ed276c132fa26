"""A joiner says only where its rows are, and shards of a table agree on one recipe."""

import json
import random
import re
import shlex
import signal

import pytest

from support import hogwild, trained
from support.model_file import read_model
from support.upload_server import Target

HEADER = "size,shop,month,day,discount,review,status\n"
JOB = ["--label", "status", "--lambda", 0.001]


def make_rows(count, seed, month):
    """Returns rows whose shops and dates belong to one month. Discounts begin in the second month."""
    rng = random.Random(seed)
    rows = []
    for _ in range(count):
        size, shop, discount, mood = rng.gauss(0, 1), rng.randrange(3), rng.random() * (month > 1), rng.randrange(2)
        score = size + shop - month + 2 * discount + 2 * mood + rng.gauss(0, 1)
        review = " ".join([("poor", "great")[mood], *(f"word{rng.randrange(30)}" for _ in range(8))])
        day = f"{rng.randint(1, 12 if month == 1 else 28)}/{month}/2026"
        status = "stays" if score > 0 else "leaves"
        rows.append(f"{1000 + size},shop-{month}-{shop},{month},{day},{discount or ''},{review},{status}\n")
    return rows


ROWS = [row for month in (1, 2, 3) for row in make_rows(1000, month, month)]
TEST_ROWS = [row for month in (1, 2, 3) for row in make_rows(300, 10 + month, month)]
SHARDS = {
    "month": [ROWS[:1000], ROWS[1000:2000], ROWS[2000:]],
    "label": [[row for row in ROWS if label in row] for label in ("stays", "leaves")],
}


def write_table(swarm, name, rows):
    return swarm.write(f"{name}.csv", [HEADER, *rows])


def list_shard_arguments(swarm, shards):
    return [["--shard", "--train", write_table(swarm, f"shard-{i}", rows)] for i, rows in enumerate(shards)]


def start_job(swarm, arguments_per_node, *job):
    """Starts a node that states `job`, and joiners that know nothing of it."""
    own, *others = arguments_per_node
    first = swarm.start("first", *own, *job, "--expect", len(arguments_per_node))
    return [first, *(swarm.launch(f"joiner-{i}", *each, "--join", first.gossip) for i, each in enumerate(others))]


def get_result(swarm, nodes):
    return swarm.assert_same_result(nodes, accuracy=0.7)["result"]


@pytest.mark.parametrize("division", ["--split", "--shard"])
def test_the_printed_join_command_works_for_a_table(swarm, division):
    own = write_table(swarm, "own", ROWS)
    other = own if division == "--split" else write_table(swarm, "other", TEST_ROWS)
    first = swarm.start("first", division, "--train", own, *JOB, "--test", "20%", "--expect", 2)
    command = first.await_log('join_command="hogwild node (.*?)"')[1].replace("DATA", str(other))
    get_result(swarm, [first, swarm.launch("second", *shlex.split(command))])


@pytest.mark.parametrize("division", [[], ["--split"]])
@pytest.mark.parametrize(
    "options", ["--splines --cross size:shop --cross size:month", "--columns month=categorical --hash 10 --bias=false"]
)
def test_a_joiner_reads_its_copy_by_the_options_of_the_job(swarm, division, options):
    rows = ["--train", swarm.write("table", [HEADER, *ROWS])]
    job = [*JOB, "--from", "csv", *options.split(), "--test", write_table(swarm, "test", TEST_ROWS)]
    result = get_result(swarm, start_job(swarm, [rows, rows], *job, *division))
    assert result["objective"] == pytest.approx(trained(*rows, *job)["result"]["objective"], rel=0.002)


@pytest.mark.parametrize("option", ["--recipe", "--init"])
def test_a_joiner_receives_the_recipe_of_an_earlier_model(swarm, option):
    model = swarm.directory / "earlier.model"
    hogwild("train", write_table(swarm, "earlier", TEST_ROWS), *JOB, "--model", model)
    rows = ["--train", write_table(swarm, "all", ROWS)]
    get_result(swarm, start_job(swarm, [rows, rows], option, model, "--test", "20%"))


def test_a_joiner_reads_again_for_a_job_that_replaces_another(swarm):
    rows = ["--train", write_table(swarm, "all", ROWS)]
    mistaken = swarm.start("mistaken", *rows, "--label", "shop", "--expect", 3)
    joiner = swarm.start("joiner", *rows, "--join", mistaken.gossip, "--log-level", 2)
    joiner.await_log("data_loaded")
    mistaken.signal(signal.SIGTERM)
    mistaken.end()
    first = swarm.start("first", *rows, *JOB, "--test", "20%", "--expect", 2, "--join", joiner.gossip)
    get_result(swarm, [first, joiner])


def test_every_shard_holds_out_the_share_that_one_node_states(swarm):
    nodes = start_job(swarm, list_shard_arguments(swarm, SHARDS["label"]), *JOB, "--test", "20%")
    counts = [label["rows"] for label in get_result(swarm, nodes)["metrics"]["labels"]]
    assert sorted(counts) == pytest.approx(sorted(len(rows) / 5 for rows in SHARDS["label"]), abs=1)


@pytest.mark.parametrize("order", SHARDS)
@pytest.mark.parametrize("all_define_the_job", [False, True])
def test_sorted_shards_of_a_table_give_the_model_of_one_machine(swarm, order, all_define_the_job):
    job = [*JOB, "--test", write_table(swarm, "test", TEST_ROWS)]
    model = swarm.directory / "alone.model"
    expected = trained(write_table(swarm, "all", ROWS), *job, "--model", model)["result"]
    own, *others = list_shard_arguments(swarm, SHARDS[order])
    repeated = [*job, "--expect", len(SHARDS[order])] if all_define_the_job else []
    nodes = start_job(swarm, [own, *([*each, *repeated] for each in others)], *job)
    result = get_result(swarm, nodes)
    for figure in ["objective", "test_loss"]:
        assert result[figure] == pytest.approx(expected[figure], rel=0.002)
    ours, theirs = (read_model(path)["recipe"] for path in (nodes[-1].out / "model.bin", model))
    assert ours["classes"] == theirs["classes"]
    for field in ["kind", "categories", "date_order", "range"]:
        assert [column.get(field) for column in ours["columns"]] == [column.get(field) for column in theirs["columns"]]


# For a shard and a row number, these return a value and its effect on the label.
VALUES_BY_SHARD = {
    "two-digit years": lambda k, i: (f"{13 + i % 9}/03/{(40 + k % 2 * 50 + i % 25) % 100:02}", k % 2 * 5 + i % 25 / 10),
    "constant": lambda k, _: (k, 3 * (k % 2)),
    "unit": lambda k, i: (f"{i % 50}{' kg' * (k == 1)}", i % 50 / 10),
}


@pytest.mark.parametrize("values", VALUES_BY_SHARD)
def test_shards_agree_on_what_none_of_them_can_infer_alone(swarm, values):
    rng = random.Random(1)
    shards = []
    for k in range(3):
        rows = [(rng.random(), *VALUES_BY_SHARD[values](k, i)) for i in range(300)]
        lines = [f"{x},{value},{x + effect + rng.gauss(0, 0.1)}\n" for x, value, effect in rows]
        shards.append(["--shard", "--train", swarm.write(f"shard-{k}.csv", ["x,value,label\n", *lines])])
    first, *_ = start_job(swarm, shards, "--splines", "--test", "20%")
    first.assert_ends()
    assert json.loads((first.out / "report.json").read_text())["result"]["test_loss"] < 0.01


# For a shard and a row number, these return a value, a weight and a label.
RECORDS_BY_SHARD = {
    "repeated names": lambda k, i: (f"shop{i}", 1, i % 2),
    "repeated numbers": lambda k, i: (1000 + i * 7 % 300, 1, i % 2),
    "unique names": lambda k, i: (f"shop{k}x{i}", 1, i % 2),
    "named class in one shard": lambda k, i: ("abc"[i % 3], 1, "more" if k == 1 and i % 3 == 2 else i % 3),
    "a name among numbers": lambda k, i: ("abc"[i % 3], 1, "3+" if k == 0 and i % 3 == 2 else i % 2),
    "no label in one shard": lambda k, i: ("abc"[i % 3], 1, "" if k == 1 else i % 3 % 2),
    "no weight in one shard": lambda k, i: (i % 7 + 0.5, k, int(i % 7 > i % 5)),
}


@pytest.mark.parametrize("records", RECORDS_BY_SHARD)
def test_shards_read_ids_labels_and_weights_as_one_machine_does(swarm, records):
    header, rng = "x,shop_id,w,label\n", random.Random(1)
    make_record = RECORDS_BY_SHARD[records]
    parts = [["{},{},{},{}\n".format(rng.random(), *make_record(k, i)) for i in range(300)] for k in range(3)]
    whole = swarm.write("all.csv", [header, *parts[0], *parts[1], *parts[2]])
    job = ["--columns", "w=weight", "--lambda", 0.001, "--test", whole]
    shards = [["--shard", "--train", swarm.write(f"{k}.csv", [header, *part])] for k, part in enumerate(parts)]
    first, *_ = start_job(swarm, shards, *job)
    first.assert_ends()
    result = json.loads((first.out / "report.json").read_text())["result"]
    assert result["test_loss"] == pytest.approx(trained(whole, *job)["result"]["test_loss"], rel=0.02)
    assert b"id_hashes" not in (first.out / "model.bin").read_bytes()


@pytest.mark.parametrize("spell", [lambda i: 10115 + i, lambda i: f"{1900 + i}-01-05"], ids=["numbers", "dates"])
def test_values_that_repeat_only_in_all_shards_together_are_categories(swarm, spell):
    rng = random.Random(1)
    rows = [f"{spell(i % 100)},{i % 100 % 3 % 2}\n" for i in range(1200)] + ["K1A,1\n", "M5V,0\n"] * 10
    rng.shuffle(rows)
    shards = [["--shard", "--train", swarm.write(f"{k}.csv", ["code,label\n", *rows[k::4]])] for k in range(4)]
    first, *_ = start_job(swarm, shards)
    first.assert_ends()
    assert read_model(first.out / "model.bin")["recipe"]["columns"][0]["kind"] == "categorical"


@pytest.mark.parametrize("with_fractions", [0, 1])
def test_any_shard_shows_the_decimal_comma(swarm, with_fractions):
    parts = [[f"{i % 9}{',5' * (k == with_fractions)};{i % 2}\n" for i in range(100)] for k in range(2)]
    shards = [["--shard", "--train", swarm.write(f"{k}.csv", ["x;label\n", *part])] for k, part in enumerate(parts)]
    first, *_ = start_job(swarm, shards)
    first.assert_ends()
    assert read_model(first.out / "model.bin")["recipe"]["decimal_separator"] == ","


def test_a_restarted_shard_takes_the_recipe_of_the_run(swarm):
    own, other = list_shard_arguments(swarm, SHARDS["label"])
    job = [*JOB, "--test", "20%", "--epochs", 20]
    first, slow = start_job(swarm, [own, [*other, "--rate", 500]], *job, "--rate", 1e9)
    slow.await_started().await_own_updates()
    slow.signal(signal.SIGTERM)
    slow.end()
    get_result(swarm, [first, swarm.launch("again", *other, "--join", first.gossip, "--rate", 1e9)])


def test_a_column_with_numbers_in_one_shard_and_words_in_another_is_named_with_its_remedy(swarm):
    sizes_in_words = [re.sub("^[^,]*", ("small", "large")[i % 2], row) for i, row in enumerate(TEST_ROWS)]
    first, _ = start_job(swarm, list_shard_arguments(swarm, [ROWS, sizes_in_words]), *JOB)
    first.assert_ends(0, "3000 of 3900 values are numbers; use --columns 'size=numeric'")


def test_no_name_in_the_job_or_in_a_shard_is_uploaded(swarm):
    with Target([]) as target:
        shards = list_shard_arguments(swarm, SHARDS["label"])
        job = [*JOB, "--cross", "discount:shop", "--test", "20%", "--upload", target.url]
        get_result(swarm, start_job(swarm, shards, *job))
    assert "report.json" in target.stored
    assert [name for name, content in target.stored.items() if re.search(b'discount|shop-1|"stays"', content)] == []
