"""A stored run resumes even if this version would fit another recipe to its files, or would refuse them.

refitted/ca059aef/CASE.N is the checkpoint of node N after the end of the run. Never regenerate these files.
"""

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


def run_shards(swarm):
    arguments = (["--shard", "--train", write_sparse_keys(swarm, n), *list_options(swarm, n)] for n in (1, 2))
    first = swarm.start("node-1", *next(arguments), "--expect", 2)
    second = swarm.start("node-2", *next(arguments), "--join", first.gossip)
    first.assert_ends()
    second.assert_ends()


def list_options(swarm, number):
    return "--state", swarm.directory / f"state/node-{number}", "--cluster", "refitted"


CASES = {"dates": run_node, "local": run_local_split, "shards": run_shards}


@pytest.mark.parametrize("case", CASES)
def test_the_finished_run_is_returned(swarm, case):
    for checkpoint in STORED.glob(f"{case}.[0-9]"):
        state = swarm.directory / f"state/node-{checkpoint.suffix[1:]}"
        state.mkdir(parents=True)
        shutil.copyfile(checkpoint, state / "checkpoint")

    CASES[case](swarm)
    report = json.loads((swarm.directory / "node-1/report.json").read_text())
    assert report["run"]["id"] == (STORED / f"{case}.run").read_text().strip()
