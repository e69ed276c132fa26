"""Nodes whose temporary directory or output directory is on a full file system."""

import re
import subprocess

import pytest

from support import (
    DATA,
    LIMIT_SECONDS,
    SGD,
    SIGTERM,
    clean_environment,
    hogwild,
    memory_limit,
    needs_root,
    synthetic_rows,
)

pytestmark = needs_root


def mount_full_disk(swarm, name):
    """Mounts a small tmpfs at `name` in the test's directory. Returns the file that fills it."""
    disk = swarm.directory / name
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "tmpfs", disk], check=True)
    swarm.defer(subprocess.run, ["umount", "--lazy", disk], check=True)
    (disk / "filler").write_bytes(bytes(16 << 20))
    return disk / "filler"


def test_rows_that_fit_in_memory_need_no_tmpdir(swarm):
    full = mount_full_disk(swarm, "tmp").parent
    text = swarm.write("rows.svm", synthetic_rows(4000))
    node = swarm.launch("node", "--split", "--train", text, "--epochs", 2, env={"TMPDIR": str(full)})
    node.assert_ends()
    assert "tmpdir_full" not in node.log


def test_a_node_serves_its_model_until_the_disk_has_room(swarm):
    filler = mount_full_disk(swarm, "node")
    node = swarm.start("node", *DATA, "--epochs", 1)
    node.await_log("event=disk_full .*No space left")
    assert node.status()["node"]["wait_reason"] == "disk_space"
    assert re.search(r"waiting +for disk space; .*model.bin: .*No space left", node.text("/"))
    _, _, served = node.request("/v1/model.bin", headers=node.authorization())
    filler.unlink()
    node.assert_ends()
    assert (node.out / "model.bin").read_bytes().decode(errors="replace") == served
    assert node.report()["node"]["state"] == "finished"


def test_a_node_that_must_leave_a_full_disk_saves_its_model_elsewhere(swarm):
    mount_full_disk(swarm, "node")
    node = swarm.start("node", *DATA, "--epochs", 1, env={"TMPDIR": str(swarm.directory)})
    node.await_log("event=disk_full")
    _, _, served = node.request("/v1/model.bin", headers=node.authorization())
    node.signal(SIGTERM)
    node.assert_ends(1, "event=model_rescued")
    (rescued,) = swarm.directory.glob("hogwild-node-*.bin")
    assert rescued.read_bytes().decode(errors="replace") == served


def test_train_waits_a_while_for_room_and_then_saves_its_model_elsewhere(swarm):
    filler = mount_full_disk(swarm, "disk")
    model = filler.with_name("model.txt")
    command = ["train", *DATA, "--epochs", 1, "--model", model]
    environment = clean_environment(TMPDIR=str(swarm.directory))
    assert swarm.spawn(*command, env=environment).wait(LIMIT_SECONDS) == 1
    assert len(list(swarm.directory.glob("hogwild-train-*.bin"))) == 1
    process = swarm.spawn(*command, env=environment)
    assert "retrying" in process.stderr.readline()
    filler.unlink()
    assert process.wait(LIMIT_SECONDS) == 0
    assert model.exists()


def test_rows_that_fit_neither_on_disk_nor_in_memory_are_read_again(swarm):
    full = mount_full_disk(swarm, "tmp").parent
    text = swarm.directory / "rows.svm"
    hogwild("data", "convert", "synth:rcv1?n=80000&part=train", text)  # the rows take 49 MiB
    arguments = ["--split", "--train", text, *SGD, "--epochs", 2, "--mode", "sync", "--broadcast-interval", "5000i"]
    normal = swarm.launch("normal", *arguments)
    normal.assert_ends()
    with memory_limit(60 << 20) as enter:
        node = swarm.launch("node", *arguments, env={"TMPDIR": str(full)}, preexec_fn=enter)
        try:
            node.assert_ends()
        finally:
            swarm.kill_nodes()
    assert node.report()["result"]["updates"] == 160000
    # The statistics were added up in several rounds, so the last bits differ.
    assert node.report()["result"]["objective"] == pytest.approx(normal.report()["result"]["objective"], rel=1e-4)
    assert len(re.findall(f"event=tmpdir_full directory={full} .*read again", node.log)) == 1
