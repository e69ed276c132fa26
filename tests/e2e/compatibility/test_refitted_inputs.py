"""A stored run resumes even if this version would fit another recipe to its files, or would refuse them.

refitted/ca059aef/CASE.N is the checkpoint of node N after the end of the run, and refitted/ab9cf55f/CASE.N during
SGD. Never regenerate these files.
"""

import functools
import json
import random
import shutil

import pytest
from stored_files import ROOT

from support import hogwild

STORED = ROOT / "refitted/ca059aef"


def write_ambiguous_dates(swarm):
    draw = random.Random(1).random
    rows = (f"{i % 12 + 1}/{i % 11 + 1}/2020,{draw() + i % 2:.3f},{i % 2}\n" for i in range(100))
    return swarm.write("dates.csv", "day,x,label\n" + "".join(rows))


def write_sparse_keys(swarm, shard):
    draw = random.Random(shard).random
    rows = ({f"k{int(30 * draw())}": round(draw() + i % 2, 3), "label": i % 2} for i in range(3000))
    return swarm.write(f"{shard}.jsonl", "".join(json.dumps(row) + "\n" for row in rows))


def run_node(swarm):
    swarm.start("node-1", write_ambiguous_dates(swarm), *list_options(swarm, 1)).assert_ends()


def run_local_split(swarm):
    table = swarm.write("a.csv", "city,label\n" + "Rome,1\nROME,0\nOslo,0\n" * 30)
    state, out = swarm.directory / "state", swarm.directory
    hogwild("local", 2, table, "--split", "--cluster", "refitted", "--state", state, "--out", out)


def write_later_forms(swarm, shard):
    """Writes dates and units that ab9cf55f has read as numbers and categories."""
    draw = random.Random(shard).random
    amounts = ["0", *(f"{1 + int(20 * draw())} kg" for _ in range(299))]
    rows = (f"202403{i % 28 + 1:02},2024年{i % 12 + 1}月1日,{amount},{i % 2}\n" for i, amount in enumerate(amounts))
    return swarm.write(f"{shard}.csv", "day,month,amount,label\n" + "".join(rows))


def run_shards(swarm, write=write_sparse_keys, options=()):
    arguments = (["--shard", "--train", write(swarm, n), *options, *list_options(swarm, n)] for n in (1, 2))
    first = swarm.start("node-1", *next(arguments), "--expect", 2)
    second = swarm.start("node-2", *next(arguments), "--join", first.gossip)
    first.assert_ends()
    second.assert_ends()


def list_options(swarm, number):
    return "--state", swarm.directory / f"state/node-{number}", "--cluster", "refitted"


CASES = {"dates": run_node, "local": run_local_split, "shards": run_shards}


def assert_run_continues(swarm, stored, case, run):
    for checkpoint in stored.glob(f"{case}.[0-9]"):
        state = swarm.directory / f"state/node-{checkpoint.suffix[1:]}"
        state.mkdir(parents=True)
        shutil.copyfile(checkpoint, state / "checkpoint")

    run(swarm)
    report = json.loads((swarm.directory / "node-1/report.json").read_text())
    assert report["run"]["id"] == (stored / f"{case}.run").read_text().strip()


@pytest.mark.parametrize("case", CASES)
def test_the_finished_run_is_returned(swarm, case):
    assert_run_continues(swarm, STORED, case, CASES[case])


def test_shards_resume_although_their_columns_now_have_other_kinds(swarm):
    run = functools.partial(run_shards, write=write_later_forms, options=["--epochs", 20])
    assert_run_continues(swarm, ROOT / "refitted/ab9cf55f", "shards", run)
