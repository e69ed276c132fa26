"""The memory of a job does not grow with its rows. The rows here are short, so that a few bytes for each would show."""

import gzip
import json
import pathlib
import random
import re
import time

import pytest

from support import SIGKILL, hogwild, memory_limit

LIMIT_BYTES = 100 << 20
MILLION = 1_000_000
JOB = "--label", "y", "--threads", 1, "--lambda", 1e-4


def write_table(swarm, rows):
    """Writes a table whose label is 1 in 80 % of the rows of half of the shops, and in 20 % of the others."""
    rng = random.Random(1)
    lines = [f"{int((i // 50 % 5 == 0) == i % 2)},{rng.randint(1, 99)},s{i % 50}\n" for i in range(10_000)]
    return swarm.write(f"{rows}.csv", "y,x,shop\n" + "".join(lines) * (rows // len(lines)))


def limited(swarm, size=LIMIT_BYTES):
    """Returns the options that give a process a memory limit of its own."""
    return {"preexec_fn": swarm.enter(memory_limit(size))}


def measure_peak_bytes(swarm, *arguments):
    """Runs the program under the limit, and returns the peak of its memory without mapped files."""
    process = swarm.spawn(*arguments, **limited(swarm))
    peak = 0
    while process.poll() is None:
        if match := re.search(r"RssAnon:\s+(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text()):
            peak = max(peak, 1024 * int(match[1]))
        time.sleep(0.01)

    output = "".join(process.communicate())
    assert process.returncode == 0, output
    assert output.count("the rows do not fit in memory") == 1
    return peak


@pytest.mark.parametrize(
    "options",
    [
        pytest.param(["--test", "1%"], marks=pytest.mark.smoke),
        ["--columns", "x=weight"],
        ["--columns", "x=group"],
        ["--loss", "squared"],
    ],
    ids=" ".join,
)
def test_memory_does_not_grow_with_the_rows(swarm, options):
    few, many = 3 * MILLION, 8 * MILLION  # Both are far beyond the memory, so all of their rows go to the disk.
    peaks = [measure_peak_bytes(swarm, "train", write_table(swarm, rows), *JOB, *options) for rows in (few, many)]
    assert (peaks[1] - peaks[0]) / (many - few) < 1
    assert max(peaks) < LIMIT_BYTES / 2  # Without room for the page cache, the disk would thrash.


@pytest.mark.parametrize("rows", [3 * MILLION // 2, 2 * MILLION])
def test_rows_that_nearly_fit_leave_room_for_the_page_cache(swarm, rows):
    assert measure_peak_bytes(swarm, "train", write_table(swarm, rows), *JOB) < 0.8 * LIMIT_BYTES


def test_input_of_unknown_size_gives_the_same_model_as_with_enough_memory(swarm):
    table = write_table(swarm, 6 * MILLION)
    compressed = gzip.compress(table.read_bytes(), compresslevel=1)
    arguments = ["train", "-", "--from", "csv", *JOB, "--seed", 1, "--model", "-"]
    expected = hogwild(*arguments, input=compressed, text=False).stdout
    assert hogwild(*arguments, input=compressed, text=False, **limited(swarm)).stdout == expected


def test_local_nodes_share_rows_on_disk(swarm):
    arguments = ["local", 2, write_table(swarm, 6 * MILLION), *JOB, "--out", swarm.directory / "out"]
    report = swarm.directory / "report.json"
    hogwild(*arguments, "--report", report, **limited(swarm, 2 * LIMIT_BYTES))
    assert json.loads(report.read_text())["result"]["train_accuracy"] == pytest.approx(0.8, abs=0.005)


def test_a_survivor_takes_over_all_rows_without_more_memory(swarm):
    job = [write_table(swarm, 6 * MILLION), "--split", "--expect", 2, *JOB, "--test", "1%", "--epochs", 2]
    victim = swarm.start("victim", *job, "--rate", 1000, **limited(swarm))
    survivor = swarm.start("survivor", *job, "--join", victim.gossip, **limited(swarm))
    survivor.await_own_updates()
    victim.signal(SIGKILL)

    survivor.assert_ends(0)
    result = survivor.report()["result"]
    assert (result["rows_missing"], result["test_accuracy"]) == (0, pytest.approx(0.8, abs=0.005))


def test_a_joiner_downloads_more_rows_than_its_memory_holds(swarm):
    job = [write_table(swarm, 6 * MILLION), *JOB, "--test", "1%", "--epochs", 1000]
    owner = swarm.start("owner", *job, "--rate", 1000, **limited(swarm))
    joiner = swarm.start("joiner", "--join", owner.gossip, "--threads", 1, **limited(swarm))
    joiner.await_own_updates()
    owner.stop_run()
    swarm.assert_same_result([owner, joiner], accuracy=0.79)
