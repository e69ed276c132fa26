"""Storage that fails, hangs or changes, in each format and phase. A named pipe stands in for a dead mount."""

import os
import pathlib
import random
import select
import shutil
import signal
import threading

import pytest

from support import LIMIT_SECONDS, SGD, SIGKILL, SIGTERM, hogwild, trained
from support.host import block_reads, needs_root
from support.process import find_reader
from support.s3 import needs_s3, s3_server

np = pytest.importorskip("numpy")
pa = pytest.importorskip("pyarrow")
pq = pytest.importorskip("pyarrow.parquet")

ROWS = 12_000
in_each_format = pytest.mark.parametrize("suffix", ["csv", "svm", "hwd", "npy", "parquet"])
in_each_mode = pytest.mark.parametrize("mode", ["async", "sync"])


@pytest.fixture(autouse=True)
def work_in_the_swarms_directory(swarm, monkeypatch):
    monkeypatch.chdir(swarm.directory)


def write_rows(directory, suffix="csv", rows=ROWS, seed=0):
    """Writes rows for several segments, and returns their DATA argument. The size does not depend on `seed`."""
    rng = random.Random(seed)
    table = [(rng.randrange(10_000, 99_999), rng.randrange(10_000, 99_999)) for _ in range(rows)]
    labels = [int(a > b) for a, b in table]
    os.makedirs(directory, exist_ok=True)
    path = pathlib.Path(directory, f"rows.{suffix}")
    if suffix == "csv":
        path.write_text("a,b,label\n" + "".join(f"{a}.5,{b}.5,{int(a > b)}\n" for a, b in table))
    elif suffix == "svm":
        path.write_text("".join(f"{int(a > b)} 1:{a} 2:{b}\n" for a, b in table))
    elif suffix == "hwd":
        hogwild("data", "convert", write_rows("text", "svm", rows, seed), path)
    elif suffix == "npy":
        np.save(path, np.array(table, float))
        np.save(path.with_stem("labels"), labels)
        return f"{path},{path.with_stem('labels')}"
    else:
        a, b = np.array(table, float).T
        options = {"row_group_size": rows // 4, "compression": "none", "use_dictionary": False}
        pq.write_table(pa.table({"a": a, "b": b, "label": labels}), path, **options)
    return str(path)


def make_reads_hang(path):
    os.mkfifo("pipe")
    os.rename("pipe", path)


def start_waiting(swarm, data, *arguments):
    """Returns a node that has opened its files, and waits for a second node before it reads them."""
    node = swarm.start("waiting", data, "--split", "--expect", 2, *arguments)
    node.await_status(lambda s: "more node" in (s["node"]["waiting_for"] or ""), "the node has opened its files")
    return node


def start_training(swarm, copies, *arguments):
    nodes = swarm.start_together(
        *([copy, "--split", *SGD, "--rate", 3 * ROWS, "--max-time", "10m", *arguments] for copy in copies)
    )
    nodes[0].await_updates(2 * ROWS)
    return nodes


def assert_trains_on_all_rows(node):
    node.await_updates(node.await_alive(1)["training"]["updates_total"] + 3 * ROWS)
    node.stop_run()
    node.assert_ends()


# ── Reads that fail ──


@in_each_format
def test_the_first_read_waits_for_files_that_are_away_and_accepts_a_copy(swarm, suffix):
    first = start_waiting(swarm, write_rows("a", suffix))
    shutil.rmtree("a")
    second = swarm.start("second", write_rows("b", suffix), "--join", first.gossip)
    first.await_log("event=file_unreadable .*a/rows")
    os.rename(shutil.copytree("b", "copy"), "a")
    assert swarm.assert_same_result([first, second], accuracy=None)["run"]["rows"] == ROWS


def test_a_test_directory_that_is_empty_for_a_while_is_waited_for(swarm):
    data = write_rows("a")
    test = write_rows("test", seed=1)
    first = start_waiting(swarm, data, "--test", "test")
    os.rename(test, "away")
    second = swarm.start("second", data, "--join", first.gossip)
    first.await_log("event=file_unreadable")
    os.rename("away", test)
    swarm.assert_same_result([first, second], accuracy=0.99)


@in_each_format
def test_a_mistyped_name_is_not_retried(suffix):
    assert "retrying" not in hogwild("train", f"nowhere.{suffix}", code=3).stderr


def test_a_broken_link_to_weights_is_not_retried():
    data = write_rows("a", "svm")
    os.symlink("nowhere", f"{data}.weight")
    assert "retrying" not in hogwild("train", data, code=3).stderr


@pytest.mark.slow
def test_a_fault_that_lasts_gives_code_1_in_each_command(swarm):
    data = write_rows("a", "svm")
    hogwild("train", data, "--model", "a.model")
    os.symlink("/proc/self/mem", "bad.svm")  # reading its first page gives EIO
    commands = [["train"], ["train", data, "--test"], ["train", data, "--init"], ["predict", "a.model"]]
    commands += [["data", "info"], ["local", "async", 2, "--upload", "none", "--train"]]
    commands += [["data", "info", data, "--recipe"], ["serve"]]
    processes = [swarm.spawn(*command, "bad.svm") for command in commands]
    processes += [swarm.spawn("predict", "bad.svm", data), swarm.spawn("export", "bad.svm", "weights.csv")]
    swarm.launch("node", "bad.svm").assert_ends(1, "event=file_unreadable .*bad.svm: cannot be read")
    for process in processes:
        assert "retrying" in process.communicate()[1]
        assert process.returncode == 1


def test_a_killed_reader_is_replaced_during_a_run(swarm):
    survivor, victim = start_training(swarm, [write_rows("a", "parquet")] * 2)
    os.kill(find_reader(survivor.process), SIGKILL)
    victim.signal(SIGTERM)
    assert_trains_on_all_rows(survivor)


@needs_s3
@pytest.mark.system
@pytest.mark.parametrize("fails", ["everything", "footer", "pages"])
def test_a_bucket_that_is_away_is_waited_for(swarm, fails):
    is_away = threading.Event()
    ranges = {"everything": "", "footer": "bytes=", "pages": "bytes=4-"}[fails]
    bucket = swarm.enter(s3_server(lambda headers: is_away.is_set() and headers.get("Range", "").startswith(ranges)))
    data = write_rows("a", "parquet")
    bucket.upload_file(data, "rows.parquet")
    assert "retrying" not in hogwild("train", "s3://mistyped/rows.parquet", code=3).stderr
    is_away.set()
    node = swarm.start("node", "s3://lake", "--lambda", 0.01)
    node.await_log("event=file_unreadable")
    is_away.clear()
    node.assert_ends()
    expected = trained(data, "--lambda", 0.01)["result"]["train_loss"]
    assert node.report()["result"]["train_loss"] == pytest.approx(expected, rel=1e-3)


# ── Reads that hang ──


@pytest.mark.slow
def test_a_member_that_hangs_at_the_start_leaves_and_a_lone_node_waits(swarm):
    data = write_rows("a")
    make_reads_hang("slow.csv")
    make_reads_hang("stuck.csv")
    make_reads_hang("stuck.model")
    lone = swarm.start("lone", "slow.csv")
    first = swarm.start("first", data, "--expect", 3)
    second, stuck = (
        swarm.start(name, path, "--join", first.gossip) for name, path in [("b", data), ("c", "stuck.csv")]
    )
    swarm.launch("early", data, "--init", "stuck.model", "--join", first.gossip).assert_ends(
        1, "stuck.model: the read has stalled"
    )
    stuck.assert_ends(1, "event=data_load_failed .*stuck.csv: the read has stalled")
    swarm.assert_same_result([first, second], accuracy=None)
    lone.status()
    pathlib.Path("slow.csv").write_text(pathlib.Path(data).read_text())
    lone.assert_ends()


@pytest.mark.slow
@pytest.mark.parametrize(("suffix", "mode"), [("csv", "sync"), ("parquet", "async")])
def test_a_member_that_hangs_in_a_run_leaves_and_the_others_finish(swarm, suffix, mode):
    copies = [write_rows(directory, suffix) for directory in "ab"]
    stuck, victim = start_training(swarm, copies, "--mode", mode)
    if suffix == "parquet":
        os.kill(find_reader(stuck.process), signal.SIGSTOP)
    else:
        make_reads_hang(copies[0])
    victim.signal(SIGKILL)
    stuck.await_status(lambda s: s["node"]["wait_reason"] == "file", "the read hangs")
    healthy = swarm.start("healthy", copies[1], "--join", stuck.gossip)
    stuck.assert_ends(1, f"event=data_load_failed .*a/rows.{suffix}: the read has stalled")
    assert_trains_on_all_rows(healthy)


@in_each_mode
def test_a_node_whose_read_hangs_obeys_sigterm_and_saves_its_model(swarm, mode):
    copies = [write_rows(directory, "parquet") for directory in "ab"]
    stuck, victim = start_training(swarm, copies, "--mode", mode)
    os.kill(find_reader(stuck.process), signal.SIGSTOP)
    victim.signal(SIGTERM)
    victim.end()
    stuck.await_alive(1)
    stuck.signal(SIGTERM)
    stuck.assert_ends(143)
    assert (stuck.out / "model.bin").exists()


@needs_root
@pytest.mark.system
def test_a_node_obeys_sigterm_if_a_read_hangs_before_it_listens(swarm):
    reads = swarm.enter(block_reads(swarm.write("a.model", "unread")))
    node = swarm.launch("node", write_rows("a"), "--init", "a.model")
    assert select.select([reads], [], [], LIMIT_SECONDS)[0]
    node.signal(SIGTERM)
    node.assert_ends(143, limit=30)  # sooner than the read's own timeout


@needs_root
@pytest.mark.system
@pytest.mark.parametrize("suffix", ["csv", "parquet"])
def test_a_node_with_options_for_tables_joins_before_it_reads(swarm, suffix):
    first = swarm.start("first", write_rows("a", suffix), "--expect", 2)
    data = swarm.directory / write_rows("b", suffix)
    swarm.enter(block_reads(data))
    swarm.start("stuck", data, "--label", "label", "--join", first.gossip)
    first.await_alive(2)


# ── Files that change ──


@in_each_format
def test_a_file_that_is_overwritten_while_it_is_read_is_an_error(swarm, suffix):
    hogwild("train", write_rows("small", suffix, 400), "--model", "a.model")
    process = swarm.spawn("predict", "a.model", write_rows("a", suffix, 60_000))
    process.stdout.read(1)  # the full pipe now holds the program
    write_rows("b", suffix, 60_000, seed=1)
    with open(f"a/rows.{suffix}", "r+b") as file:
        file.write(pathlib.Path(f"b/rows.{suffix}").read_bytes())
    assert f"a/rows.{suffix}: has changed" in process.communicate()[1]
    assert process.returncode == 3


@in_each_format
def test_a_file_that_changes_before_the_first_read_ends_only_its_node(swarm, suffix):
    first = start_waiting(swarm, write_rows("a", suffix))
    write_rows("a", suffix, seed=1)
    second = swarm.start("second", write_rows("b", suffix), "--join", first.gossip)
    first.assert_ends(3, f"a/rows.{suffix}: has changed")
    second.assert_ends()


@pytest.mark.extended(except_for=["csv"])
@in_each_format
def test_touching_a_file_during_a_run_is_harmless(swarm, suffix):
    survivor, victim = start_training(swarm, [write_rows("a", suffix)] * 2)
    os.utime(f"a/rows.{suffix}")
    victim.signal(SIGTERM)
    assert_trains_on_all_rows(survivor)
