"""With millions of weights, nodes stay responsive and within the memory rules of docs/reference/data.md."""

import concurrent.futures
import contextlib
import http.client
import pathlib
import random
import re
import threading
import time

import pytest

from support import LIMIT_SECONDS, SGD, hogwild, memory_limit, wait_until

FEATURES = 1 << 24
ROW_ENTRIES = 128
MAX_WAIT_SECONDS = 0.1
MODEL_BYTES = (72 + 16) * FEATURES  # for one thread
FIXED_BYTES = 128 << 20  # the log of deltas, buffers and the program
WORDS = ["--from", "text", "--hash", 22, "--ngrams", 1]
LONG_PREFIX = "w" * 60


def peak_memory(node):
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return 1024 * int(re.search(r"VmHWM:\s*(\d+)", status)[1])


def time_without_cpu(node):
    """Returns the seconds that the node's main thread has spent waiting for a CPU."""
    return int(pathlib.Path(f"/proc/{node.process.pid}/schedstat").read_text().split()[1]) / 1e9


@contextlib.contextmanager
def probing(node, waits):
    """Requests /livez continually, and appends each wait to `waits`. The time without a CPU is not the node's fault."""
    is_done = threading.Event()

    def probe():
        while not is_done.wait(0.02):
            start, starved = time.monotonic(), time_without_cpu(node)
            node.text("/livez")
            waits.append(time.monotonic() - start - (time_without_cpu(node) - starved))

    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        result = thread.submit(probe)
        try:
            yield
        finally:
            is_done.set()
        result.result()


def download(node, path):
    """Returns the size of the response, without keeping it."""
    with contextlib.closing(http.client.HTTPConnection(node.http, timeout=LIMIT_SECONDS)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        assert response.status == 200, response.read()
        return sum(len(piece) for piece in iter(lambda: response.read(1 << 20), b""))


def write_row_file(swarm):
    """Writes rows in which each feature occurs once."""
    text, row_file = swarm.directory / "rows.svm", swarm.directory / "rows.hwd"
    with text.open("w") as file:
        for row, first in enumerate(range(1, FEATURES, ROW_ENTRIES)):
            print(row % 2, ":1 ".join(map(str, range(first, first + ROW_ENTRIES))) + ":1", file=file)
    hogwild("data", "convert", text, row_file)
    text.unlink()
    return row_file


@pytest.mark.timing
@pytest.mark.smoke
def test_evaluations_joins_downloads_and_predictions_do_not_stall_a_node(swarm):
    row_file = write_row_file(swarm)
    data = ["--train", row_file, "--test", swarm.write("test.svm", "1 1:1\n0 200:1\n")]
    common = [*data, "--rate", 2000, *SGD, "--max-time", "10m", "--log-level", 2]
    waits = []
    first = swarm.start("first", *common)
    with probing(first, waits):
        first.await_log("event=evaluation")
        second = swarm.start("second", *common, "--join", first.gossip)
        with probing(second, waits):
            second.await_log("event=training_started")
            with concurrent.futures.ThreadPoolExecutor(4) as threads:
                assert min(threads.map(download, [first] * 4, ["/v1/model.bin"] * 4)) > 0
            assert re.search(r"^-?[01]\b", first.text("/v1/predict", "POST", body="0 7:1\n"))
    assert max(waits) < MAX_WAIT_SECONDS
    assert not re.search("event=member_(suspect|failed)", first.log + second.log)
    assert max(map(peak_memory, [first, second])) < MODEL_BYTES + FIXED_BYTES + row_file.stat().st_size


def write_rare_features(swarm, features, classes=2, word_prefix=None, spacing=1):
    """Writes rows with one feature that names the class, and 50 that occur nowhere else. A prefix makes them text."""
    lines = []
    for row in range(features // 50):
        ids = [row % classes + 1, *range(classes + 50 * row + 1, classes + 50 * row + 51)]
        entries = (f"{word_prefix}{number}" if word_prefix else f"{spacing * number}:1" for number in ids)
        lines.append(f"{row % classes}\t{' '.join(entries)}\n")
    return swarm.write("rows.txt" if word_prefix else "rows.svm", lines)


@pytest.mark.timing
def test_the_refinement_and_the_final_model_do_not_stall_a_node(swarm):
    data = ["--train", write_rare_features(swarm, 300_000, classes=20), "--split"]
    nodes = swarm.start_swarm(2, "--loss", "logistic", "--lambda", 1, "--epochs", 1, "--on-finish", "serve", data=data)
    waits = []
    with probing(nodes[0], waits), probing(nodes[1], waits):
        digests = {node.await_finished()["result"]["digest"] for node in nodes}
    assert len(digests) == 1
    assert max(waits) < MAX_WAIT_SECONDS


@pytest.mark.parametrize(
    ("shape", "job", "files"),
    [
        pytest.param({"features": 1_500_000}, ["--split"], [], id="split"),
        pytest.param({"features": 1_500_000}, ["--l1", 1e-7], [], id="copied"),
        pytest.param({"features": 1_000_000}, ["--split"], ["--state", "--weights-csv"], id="files"),
        pytest.param({"features": 700_000, "spacing": 30}, ["--split"], [], id="scattered"),
        pytest.param({"features": 700_000}, ["--split", "--init"], ["--state"], id="update"),
        pytest.param({"features": 70_000, "classes": 20}, ["--split", "--threads", 2], [], id="classes"),
        pytest.param({"features": 700_000, "classes": 100}, ["--split"], [], id="many-classes"),
        pytest.param({"features": 1_000_000, "word_prefix": "w"}, WORDS, [], id="text"),
        pytest.param({"features": 500_000, "word_prefix": LONG_PREFIX}, WORDS, [], id="long-words"),
        pytest.param(
            {"features": 500_000, "word_prefix": LONG_PREFIX}, WORDS, ["--state", "--weights-csv"], id="words-in-files"
        ),
    ],
)
def test_a_member_that_passes_the_memory_check_finishes(swarm, shape, job, files):
    assert_smallest_member_finishes(swarm, write_rare_features(swarm, **shape), job, files)


@pytest.mark.parametrize(
    ("rows", "columns", "categories", "job", "files"),
    [
        pytest.param(25_000, 40, 5_000, [], ["--state"], id="categories"),
        pytest.param(300_000, 3, 480, ["--cross", "c0:c1", "--cross", "c0:c2", "--cross", "c1:c2"], [], id="crosses"),
    ],
)
def test_the_memory_check_allows_for_long_categories(swarm, rows, columns, categories, job, files):
    values = [f"{LONG_PREFIX}{number}" for number in range(categories)]
    choose = random.Random(1).choices
    lines = [f"label,{','.join(f'c{column}' for column in range(columns))}\n"]
    lines += [f"{row % 2},{','.join(choose(values, k=columns))}\n" for row in range(rows)]
    assert_smallest_member_finishes(swarm, swarm.write("rows.csv", lines), job, files)


def test_the_memory_check_allows_for_quotes_in_a_weight_table(swarm):
    quotes = '""a' * 20
    lines = [f'class{row % 20},"{quotes}{row % 9_001}","{quotes}{row % 8_999}"\n' for row in range(50_000)]
    data = swarm.write("rows.csv", ["label,a,b\n", *lines])
    assert_smallest_member_finishes(swarm, data, ["--columns", "a=categorical,b=categorical"], ["--weights-csv"])


def assert_smallest_member_finishes(swarm, data, job, files):
    """Raises the limit of one member until the memory check lets it train. That member also writes `files`."""
    common = [data, "--loss", "logistic", "--lambda", 1e-3, "--epochs", 1]
    if job[-1:] == ["--init"]:
        job = [*job, swarm.directory / "initial.bin"]
        hogwild("train", *common, "--model", job[-1])
    job = [*common, *job, "--expect", 2, "--log-level", 2]

    def start_cluster(limit_mib):
        own = [word for flag in files for word in (flag, swarm.directory / f"{limit_mib}{flag}")]
        enter = swarm.enter(memory_limit(limit_mib << 20))
        large = swarm.start("large", *job)
        small = swarm.start("small", *job, *own, "--join", large.gossip, preexec_fn=enter)
        wait_until(lambda: small.process.poll() is not None, "the end of the small member")
        return large, small

    limit_mib = 100
    large, small = start_cluster(limit_mib)
    assert "event=data_loaded" not in small.log
    while "event=data_loaded" not in small.log:
        large.process.kill()
        small.assert_ends(1, "memory")
        refusal = re.search(r"needs (\d+) MiB of memory, but only (\d+) MiB are available", small.log)
        limit_mib += int(refusal[1]) - int(refusal[2]) + 2 if refusal else 30
        large, small = start_cluster(limit_mib)

    assert swarm.assert_same_result([large, small], accuracy=None)["result"]["outcome"] == "complete"
