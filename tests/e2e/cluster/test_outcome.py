"""The outcome of a run decides the exit code and --model, and every failure writes the model so far."""

import json
import os
import shutil
import signal
import time

import pytest

from support import (
    DATA,
    ENDLESS,
    FILES,
    LIMIT_SECONDS,
    SGD,
    SIGKILL,
    SIGTERM,
    TEST,
    TRAIN,
    hogwild,
    synthetic_rows,
    wait_until,
)
from support.upload_server import Target

GOOD = "the last good model"


def empty(row_file):
    os.truncate(row_file, 0)


def shorten(row_file):
    os.truncate(row_file, 5000)


def rewrite(row_file):
    shutil.copyfile(TEST, row_file)


def scribble(row_file):
    """Overwrites all but the header in place."""
    with open(row_file, "r+b") as file:
        file.seek(4096)
        file.write(b"\x7f" * (os.path.getsize(row_file) - 4096))


DAMAGES = [empty, shorten, rewrite, scribble]


def get_outcome(report):
    return report["result"]["outcome"], report["result"]["outcome_reason"]


@pytest.fixture
def row_file(swarm):
    return shutil.copyfile(TRAIN, swarm.directory / "rows.hwd")


@pytest.fixture
def model(swarm):
    return swarm.write("live.bin", GOOD)


def test_a_complete_result_replaces_the_model_and_its_digest_names_that_file(swarm, model):
    node = swarm.start_finished("--model", model)
    assert get_outcome(node.status()) == get_outcome(node.report()) == ("complete", None)
    assert 'hogwild_run_outcome{outcome="complete"} 1' in node.text("/metrics")
    assert node.digest() == node.status()["result"]["digest"] == swarm.serve(model).json("/v1/model")["digest"]
    node.await_log(f"event=result .*digest={node.digest()} .*outcome=complete")


def test_a_terminated_node_leaves_the_model_and_the_weights_alone(swarm, model):
    weights = swarm.write("live.csv", GOOD)
    node = swarm.start("node", *DATA, *ENDLESS, "--model", model, "--weights-csv", weights)
    node.await_training()
    node.signal(SIGTERM)
    node.assert_ends(143, "event=result_incomplete")
    assert model.read_text() == weights.read_text() == GOOD
    assert sorted(os.listdir(node.out)) == FILES


def test_a_run_without_one_of_its_shards_is_incomplete(swarm):
    rows, final = synthetic_rows(6000), swarm.directory / "final.bin"
    target = swarm.enter(Target())
    upload = ["--upload", target.url, "--upload-model"]
    common = ["--shard", *ENDLESS, "--model", final, "--on-finish", "serve", *upload]
    first, second = swarm.start_together(
        [*common, "--train", swarm.write("a.svm", rows[:1500])], [*common, "--train", swarm.write("b.svm", rows[1500:])]
    )
    second.await_own_updates()
    first.await_own_updates()
    second.signal(SIGKILL)
    first.await_status(lambda s: s["run"]["rows_missing"], "the shard is missing")
    first.text("/v1/predict", "POST", rows[0])
    first.stop_run()
    assert "outcome   incomplete: rows missing" in hogwild("watch", first.http, code=5).stdout

    for path in ["/readyz", "/v1/model.bin", "/v1/model.csv", "/v1/model.liblinear"]:
        assert "incomplete" in first.text(path, status=503)
    assert "incomplete" in first.text("/v1/predict", "POST", rows[0], status=503)
    for headers in [{}, first.authorization()]:
        assert first.request("/v1/report/model.bin", headers=headers)[0] == 404
    first.text("/livez")
    first.text("/v1/report/val_stats.csv")

    first.signal(SIGTERM)
    first.assert_ends(5)
    assert get_outcome(first.report()) == ("incomplete", "rows_missing")
    assert "<h1>Incomplete" in (first.out / "report.html").read_text()
    assert not final.exists()

    info = hogwild("info", first.out / "model.bin").stdout
    assert "outcome   incomplete: rows missing" in info
    assert "6000 rows" not in info
    assert "model.bin is not sent" in hogwild("report", first.out, *upload).stderr
    assert set(target.stored) == set(FILES) - {"model.bin"}


def test_train_uploads_no_model_after_a_refused_update(swarm, monkeypatch):
    monkeypatch.chdir(swarm.directory)
    for name, labels in [("old", "ab"), ("new", "ba")]:
        swarm.write(f"{name}.csv", ["x,label\n", *(f"{i % 2 + i % 7 / 10},{labels[i % 2]}\n" for i in range(2000))])
    with Target() as target:
        upload = ["--out", "out", "--upload", target.url, "--upload-model"]
        hogwild("train", "old.csv", "--model", "old.bin", *upload)
        assert json.loads(hogwild("info", "old.bin", "--json").stdout)["shortfall"] is None
        target.stored["model.bin"] = GOOD
        assert "model.bin is not sent" in hogwild("train", "new.csv", "--init", "old.bin", *upload, code=3).stderr
    assert target.stored["model.bin"] == GOOD
    assert get_outcome(json.loads(target.stored["report.json"])) == ("incomplete", "update_refused")


def finish_alone(nodes, others):
    """Ends the run of `nodes` while the `others` are frozen, and then lets the others continue."""
    for node in others:
        node.signal(signal.SIGSTOP)
    for node in nodes:
        node.await_members(dead=len(others))
    nodes[0].stop_run()
    for node in nodes:
        node.assert_ends(0)
    for node in others:
        node.signal(signal.SIGCONT)


@pytest.mark.extended
@pytest.mark.parametrize("first", ["minority", "majority"])
@pytest.mark.parametrize("solver", [SGD, []], ids=["sgd", "exact"])
def test_the_files_of_the_majority_stay_after_a_partition(swarm, model, first, solver):
    weights, report = swarm.directory / "live.csv", swarm.directory / "live.json"
    target = swarm.enter(Target())
    files = ["--model", model, "--weights-csv", weights, "--report", report, "--upload", target.url, "--upload-model"]
    *majority, minority = swarm.start_swarm(3, *solver, "--max-time", "10m", "--rate", 3000, *files)
    for node in [*majority, minority]:
        node.await_own_updates()

    early, late = ([minority], majority) if first == "minority" else (majority, [minority])
    finish_alone(early, late)
    late[0].request("/v1/stop", "POST")
    for node in late:
        node.assert_ends(0)

    assert [node.report()["result"]["may_differ"] for node in [*majority, minority]] == [False, False, True]
    assert majority[0].digest() != minority.digest()
    assert model.read_bytes() == target.stored["model.bin"] == (majority[0].out / "model.bin").read_bytes()
    assert weights.read_text() == majority[0].export("weights.csv").read_text()
    for content in [report.read_text(), target.stored["report.json"]]:
        assert json.loads(content)["result"]["digest"] == majority[0].digest()


@pytest.mark.parametrize("other_job", [["--lambda", 0.5], ["--loss", "hinge"]], ids=["lambda", "loss"])
def test_a_newer_model_of_another_job_on_the_same_rows_stays(swarm, model, other_job):
    node = swarm.start("node", *DATA, *ENDLESS, "--model", model)
    node.await_training()
    hogwild("train", *DATA, *SGD, "--epochs", 1, *other_job, "--model", model)
    newer = model.read_bytes()
    node.stop_run()
    node.assert_ends(0, "the file is newer than the run")
    assert model.read_bytes() == newer


@pytest.mark.parametrize("is_written_by_peer", [False, True])
def test_a_result_replaces_only_a_model_from_before_the_run(swarm, model, is_written_by_peer):
    first, second = swarm.start_swarm(2, *ENDLESS, "--model", model)
    for node in [first, second]:
        node.await_updates(3000)
    second.signal(SIGKILL)
    if is_written_by_peer:
        model.write_text(GOOD)
    first.stop_run()
    first.assert_ends(0)
    assert get_outcome(first.report()) == ("complete", None)
    assert (model.read_bytes() == GOOD.encode()) == is_written_by_peer
    assert (f"this run's model is in {first.out}/model.bin" in first.log) == is_written_by_peer


def test_nodes_that_share_a_model_from_the_future_replace_it_silently(swarm, model):
    os.utime(model, (time.time() + 3600,) * 2)
    files = ["--model", model, "--weights-csv", swarm.directory / "weights.csv"]
    for node in swarm.start_swarm(3, "--epochs", 1, *files, "--on-finish", "serve"):
        assert f"model     {model}" in hogwild("watch", node.http).stdout
        assert model.read_bytes() == (node.out / "model.bin").read_bytes()
        assert "file_not_written" not in node.log


def test_a_restart_of_a_finished_job_warns_only_of_a_newer_model_that_differs(swarm, model):
    def warns():
        node = swarm.launch("node", *DATA, "--epochs", 1, "--model", model, "--state", swarm.directory / "state")
        node.assert_ends()
        return "file_not_written" in node.log

    assert [warns(), warns()] == [False, False]
    model.write_text(GOOD)
    assert warns()
    assert model.read_text() == GOOD


def test_the_model_cannot_be_a_file_that_each_run_moves_away(swarm):
    (swarm.directory / "node-2").mkdir()
    model = swarm.write("node-2/model.bin", GOOD)
    swarm.launch("node-2", *DATA, "--model", model).assert_ends(2, "this file in --out")
    hogwild("local", "async", 2, *DATA, "--model", model, "--out", swarm.directory, "--first-port", 0, code=2)
    assert model.read_text() == GOOD


@pytest.mark.extended(except_for=["shorten-async"])
@pytest.mark.parametrize("mode", ["async", "sync"])
@pytest.mark.parametrize("damage", DAMAGES)
def test_a_node_that_needs_rows_of_a_changed_file_writes_the_model_so_far(swarm, row_file, damage, mode):
    data = ["--split", "--train", row_file, "--test", TEST]
    other, node = swarm.start_swarm(2, *ENDLESS, "--mode", mode, "--threads", 2, data=data)
    node.await_updates(3000)
    damage(row_file)
    other.signal(SIGKILL)
    node.assert_ends(3, "event=data_load_failed .*rows.hwd")
    assert sorted(os.listdir(node.out)) == FILES
    assert get_outcome(node.report()) == ("incomplete", "interrupted")
    assert node.report()["result"]["test_accuracy"] > 0.7


@pytest.mark.extended(except_for=["rewrite"])
@pytest.mark.parametrize("damage", DAMAGES)
def test_a_file_may_change_once_its_rows_are_read(swarm, row_file, damage):
    node = swarm.start("node", "--train", row_file, "--test", TEST, *ENDLESS)
    node.await_training()
    damage(row_file)
    node.await_updates(node.status()["training"]["updates_total"] + 3000)
    node.stop_run()
    assert get_outcome(swarm.assert_same_result([node], accuracy=0.8)) == ("complete", None)


def test_the_output_directory_is_locked_before_the_run(swarm):
    waiting = swarm.start("waiting", *DATA, "--expect", 2)
    (swarm.directory / "other").symlink_to(waiting.out)
    swarm.launch("other", *DATA, "--join", waiting.gossip).assert_ends(1, "another process is using this directory")
    assert waiting.status()["run"]["id"] is None


@pytest.mark.parametrize("damage", [None, scribble])
def test_an_interrupted_train_writes_beside_the_existing_model(swarm, row_file, model, damage):
    path = swarm.directory / "report.json"
    process = swarm.spawn(
        "train", row_file, "--test", TEST, *SGD, "--max-time", "10m", "--model", model, "--report", path
    )
    wait_until(lambda: " 2.00 " in process.stdout.readline(), "two epochs are done")
    if damage:
        damage(row_file)
    process.terminate()
    beside = swarm.directory / "live.incomplete.bin"
    assert f"{beside} contains the model trained so far" in process.communicate(timeout=LIMIT_SECONDS)[1]
    assert process.returncode == 143
    assert model.read_text() == GOOD
    report = json.loads(path.read_text())
    assert get_outcome(report) == ("incomplete", "interrupted")
    assert report["result"]["test_accuracy"] > 0.85
    assert json.loads(hogwild("info", beside, "--json").stdout)["shortfall"] == "interrupted"
    assert report["result"]["digest"] == swarm.serve(beside).json("/v1/model")["digest"]
