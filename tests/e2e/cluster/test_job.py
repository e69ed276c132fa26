"""The command lines alone determine the job, every wait is explained and limited, and a finished job stays finished.

tests/sim/traces/ repeats these stories in every start order, and with the fault at every transition.
"""

import os
import signal

import pytest

from support import ENDLESS, HOGWILD, IDLE, SIGTERM, TEST, TRAIN, run


def write_rows(swarm, name, count=600):
    return swarm.write(name, (f"{1 if i % 2 else -1} {i % 10 + 1}:1\n" for i in range(count)))


def await_wait(node, reason, text=""):
    def is_waiting(status):
        return status["node"]["wait_reason"] == reason and text in status["node"]["waiting_for"]

    node.await_status(is_waiting, f"it waits for {reason} {text}")


def test_a_shard_that_starts_first_waits_for_the_node_with_the_settings(swarm):
    seed = swarm.start("seed", *IDLE)
    early = swarm.start("early", "--shard", "--train", write_rows(swarm, "b.svm", 400), "--join", seed.gossip)
    await_wait(early, "job", "--expect")
    settings = ["--expect", 2, "--lambda", 0.002, "--epochs", 20, "--rate", 20000]
    late = swarm.start("late", "--shard", "--train", write_rows(swarm, "a.svm"), *settings, "--join", seed.gossip)
    report = swarm.assert_same_result([early, late], accuracy=None)
    assert [report["settings"]["lambda"], report["run"]["rows"]] == [0.002, 1000]


def test_a_joiner_does_not_train_when_the_node_with_the_settings_has_gone(swarm):
    first = swarm.start("first", "--train", TRAIN, "--expect", 3, "--l1", 0.001)
    joiner = swarm.start("joiner", "--train", TRAIN, "--join", first.gossip)
    await_wait(joiner, "more_nodes", "2 of 3")
    first.signal(SIGTERM)
    await_wait(joiner, "job")


def test_a_refused_shard_does_not_count_for_expect(swarm):
    def start(name, rows, *join):
        data = ["--train", write_rows(swarm, f"{name}.svm", rows), "--test", write_rows(swarm, f"{name}.t.svm", rows)]
        return swarm.start(name, "--shard", *data, "--expect", 2, *join)

    first = start("first", 600)
    start("second", 400, "--join", first.gossip).assert_ends(4, "the test data has fingerprint")
    first.await_members(left=1)
    await_wait(first, "more_nodes", "1 of 2")


@pytest.mark.parametrize("rows", [[], ["--train", TRAIN]], ids=["downloaded", "own"])
def test_a_joiner_cannot_add_test_rows(swarm, rows):
    first = swarm.start("first", "--train", TRAIN, *ENDLESS)
    swarm.launch("joiner", *rows, "--test", TEST, "--join", first.gossip).assert_ends(4, "--test rows here, but not")
    first.await_training()
    first.stop_run()
    result = swarm.assert_same_result([first], accuracy=None)["result"]
    assert [result["outcome"], result["test_loss"]] == ["complete", None]


@pytest.mark.extended
def test_lost_test_rows_are_not_taken_for_a_job_without_any(swarm):
    first, joiner = swarm.start_together(  # Only nodes with shards do not download the test rows.
        ["--shard", "--train", write_rows(swarm, "a.svm"), "--test", write_rows(swarm, "test.svm", 100), *ENDLESS],
        ["--shard", "--train", write_rows(swarm, "b.svm", 300), "--on-finish", "serve", *ENDLESS],
    )
    joiner.await_training()
    first.signal(SIGTERM)
    joiner.await_members(left=1)
    joiner.stop_run()
    result = run("watch", joiner.http).stdout
    assert "not measured" in result
    assert "without test data" not in result


@pytest.mark.extended
def test_the_join_timeout_names_a_node_whose_file_hangs(swarm):
    pipe = swarm.directory / "stuck.svm"
    os.mkfifo(pipe)
    swarm.defer(os.close, os.open(pipe, os.O_RDWR))
    first = swarm.start("stuck", "--train", pipe)
    joiner = swarm.launch("joiner", "--join", first.gossip, "--join-timeout", "3s")
    joiner.assert_ends(4, "nodes_missing .*stuck to load its data")


@pytest.mark.extended(except_for=["stop"])
@pytest.mark.parametrize("timeout", [[], ["--join-timeout", "5s"]], ids=["stop", "timeout"])
def test_a_run_whose_rows_are_gone_ends_as_incomplete(swarm, timeout):
    first = swarm.start("first", "--train", TRAIN, *ENDLESS)
    idle = swarm.start("idle", *IDLE, "--join", first.gossip, "--on-finish", "exit", *timeout)
    idle.await_training()
    first.signal(SIGTERM)
    if not timeout:
        await_wait(idle, "training_data")
        idle.stop_run()
    idle.assert_ends(5)
    assert idle.report()["result"]["outcome"] == "incomplete"
    assert (idle.out / "model.bin").exists()


@pytest.mark.slow  # the others must first declare the frozen node dead
def test_a_node_that_wakes_after_the_end_has_no_second_complete_model(swarm):
    *others, frozen = swarm.start_swarm(3, "--epochs", 3, "--rate", 5000)
    frozen.await_own_updates()
    frozen.signal(signal.SIGSTOP)
    assert swarm.assert_same_result(others)["result"]["outcome"] == "complete"
    frozen.signal(signal.SIGCONT)
    frozen.assert_ends(0)
    assert frozen.report()["result"]["outcome"] == "complete"


def test_a_service_serves_its_model_after_a_reboot_and_a_restarted_worker_waits_for_the_next_job(swarm):
    def start(name, *arguments):
        return swarm.start(name, "--state", swarm.directory / f"state-{name}", *arguments)

    def reboot(service):
        service.signal(SIGTERM)
        service.assert_ends(0)
        return start("service", *job, "--join", worker.gossip)

    job = ["--train", write_rows(swarm, "a.svm"), "--expect", 2, "--epochs", 4, "--on-finish", "serve"]
    service = start("service", *job)
    start("worker", "--join", service.gossip).assert_ends(0)
    digest = service.await_finished()["result"]["digest"]
    worker = start("worker", "--join", service.gossip)
    await_wait(worker, "job", "finished run")

    service = reboot(service)
    status = service.await_finished()
    assert [status["result"]["digest"], status["result"]["outcome"]] == [digest, "complete"]
    assert not status["training"]["node_updates_total"]

    write_rows(swarm, "a.svm", 400)
    service = reboot(service)
    worker.assert_ends(0)
    assert worker.digest() == service.await_finished()["result"]["digest"] != digest


@pytest.mark.extended
@pytest.mark.parametrize(("expect", "code"), [(1, 0), (3, 4)], ids=["trained", "never_started"])
def test_a_service_keeps_its_model_and_its_piped_key_when_another_job_is_defined(swarm, expect, code):
    key = swarm.write("key", run("keygen").stdout)
    piped = ["bash", "-c", f'exec "$0" "$@" --key-file <(cat {key})', HOGWILD]
    service = swarm.start("service", "--on-finish", "serve", "--state", swarm.directory / "state", program=piped)
    job = ["--train", write_rows(swarm, "a.svm"), "--key-file", key, "--join", service.gossip]
    swarm.launch("first", *job, "--expect", 2).assert_ends(0)
    digest = service.await_finished()["result"]["digest"]
    prediction = service.text("/v1/predict", "POST", "0 1:1")
    swarm.launch("second", *job, "--lambda", 0.5, "--expect", expect, "--join-timeout", "3s").assert_ends(code)
    assert service.text("/v1/predict", "POST", "0 1:1") == prediction
    assert service.status()["result"]["digest"] == digest
    service.signal(SIGTERM)
    service.assert_ends(0)


@pytest.mark.parametrize("division", [[], ["--split"], ["--shard", "--expect", 1]], ids=["whole", "split", "shard"])
def test_a_finished_job_is_trained_again_only_if_its_rows_or_options_change(swarm, division):
    def run(*options):
        node = swarm.launch("node", "--train", rows, "--state", swarm.directory / "state", *division, *options)
        node.assert_ends(0)
        return node.report()["run"]["id"]

    rows = swarm.write("a.svm", ["+1 1:1\n-1 2:1\n"] * 100)
    first = run("--epochs", 3)
    assert run("--epochs", 3) == first
    swarm.write("a.svm", ["-1 1:1\n+1 2:1\n"] * 100)  # of the same size
    assert len({first, run("--epochs", 3), run()}) == 3


def test_a_shard_cannot_hold_out_another_share_than_the_job(swarm):
    first = swarm.start("first", "--shard", "--train", write_rows(swarm, "a.svm"), "--test", "10%", "--expect", 2)
    rows = ["--shard", "--train", write_rows(swarm, "b.svm", 400)]
    swarm.launch("joiner", *rows, "--test", "90%", "--join", first.gossip).assert_ends(4, "90% here and 10%")


def test_a_joiner_that_reads_a_split_table_differently_is_refused(swarm):
    table = [
        "--split",
        "--train",
        swarm.write("t.csv", ["x,z,label\n", *(f"{i % 9},{i % 7},{i % 2}\n" for i in range(600))]),
    ]
    first = swarm.start("first", *table, "--columns", "z=ignored", "--expect", 2)
    joiner = swarm.launch("joiner", *table, "--columns", "x=ignored", "--join", first.gossip)
    joiner.assert_ends(4, "the same options for tables")
    await_wait(first, "more_nodes", "1 of 2")


def test_split_files_that_are_newer_than_a_served_result_are_trained_again(swarm):
    job = ["--split", "--train", write_rows(swarm, "a.svm"), "--expect", 1]
    service = swarm.start("service", *job, "--on-finish", "serve")
    service.await_finished()

    def submit(name):
        node = swarm.launch(name, *job, "--join", service.gossip)
        node.assert_ends()
        return node.report()["run"]["id"]

    served = submit("unchanged")
    assert served == service.report()["run"]["id"]
    write_rows(swarm, "a.svm")
    assert submit("rewritten") != served


def test_a_service_cannot_overwrite_the_model_that_it_starts_from(swarm):
    model = swarm.directory / "model.bin"
    options = ["--init", model, "--model", model, "--state", swarm.directory / "state", "--on-finish", "serve"]
    swarm.launch("service", "--train", TRAIN, *options).assert_ends(2, "would train on the same rows twice")
