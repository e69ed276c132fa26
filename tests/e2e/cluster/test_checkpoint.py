"""A run resumes when all nodes stop, by a signal or a crash, and restart with the same --state."""

import random
import re
import resource
import shutil

import pytest

from support import DATA, ENDLESS, IDLE, SGD, SIGTERM, TEST, TRAIN, synthetic_rows, trained, wait_until

ROWS = 20000  # in TRAIN
TRAINING = [*DATA, "--rate", ROWS, "--log-level", 2]
CHECKPOINTING = [*TRAINING, "--updates", 10**9, "--checkpoint-interval", "200ms"]
RESUMED = r"event=run_resumed from=(\w+) run=(\w+) updates=(\d+) digest=(\w+)"


def start_with_state(swarm, name, *arguments):
    """Starts a node whose --state directory is derived from its name, so that a restart finds it again."""
    return swarm.start(name, "--state", swarm.directory / f"state-{name}", *arguments)


@pytest.mark.slow  # a resumed run of several nodes lasts at least ten seconds
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_a_run_resumes_from_its_checkpoint_after_a_crash(swarm, mode):
    first = start_with_state(swarm, "a", *CHECKPOINTING, "--mode", mode, "--expect", 2)
    before = [
        first,
        start_with_state(swarm, "b", *CHECKPOINTING, "--mode", mode, "--expect", 2, "--join", first.gossip),
    ]
    run_id = first.await_updates(ROWS)["run"]["id"]
    rows = len(first.json("/v1/training/history")["points"])
    saved = first.status()["training"]["updates_total"]
    for node in before:
        node.await_status(lambda s: (s["checkpoint"]["updates"] or 0) > saved, "these updates are saved")
    swarm.kill_nodes()

    # Only one node is given the job again.
    first = start_with_state(swarm, "a", *CHECKPOINTING, "--mode", mode)
    nodes = [first, start_with_state(swarm, "b", "--join", first.gossip, "--rate", ROWS)]
    # Either node may resume the run. The node with the older checkpoint may adopt its peer's state instead.
    resumer = wait_until(lambda: next((node for node in nodes if re.search(RESUMED, node.log)), None), "a node resumes")
    from_run, new_run, updates, _ = resumer.await_log(RESUMED).groups()
    assert [from_run, new_run] == [run_id, run_id]
    for node in nodes:
        status = node.await_status(lambda s: s["training"]["node_updates_total"], "training has resumed")
        assert [status["run"]["id"], status["cluster"]["mode"]] == [run_id, mode]
    assert resumer.status()["run"]["resumed_from"] == run_id
    first.await_updates(max(saved, 5 * ROWS))
    first.stop_run()
    swarm.assert_same_result(nodes)
    assert resumer.report()["run"]["resumed_updates"] == int(updates)
    # Evaluations from before the crash are preserved, and the elapsed time continues from the checkpoint.
    table = [line.split(",") for line in (first.out / "val_stats.csv").read_text().splitlines()[1:]]
    assert len(table) > rows - 2
    assert int(table[0][1]) < int(updates)
    assert table == sorted(table, key=lambda row: float(row[0]))


def test_a_node_that_resumes_without_data_reports_that_it_waits_for_data(swarm):
    first = start_with_state(swarm, "a", "--train", swarm.write("rows.svm", synthetic_rows(1000)), *ENDLESS)
    first.await_own_updates()
    first.signal(SIGTERM)
    first.end()
    start_with_state(swarm, "a").await_status(
        lambda s: s["run"]["id"] and s["node"]["waiting_for"] == "a node with training data (see --train)",
        "the node reports that it waits for data",
    )


@pytest.mark.extended
def test_two_runs_resumed_from_the_same_checkpoint_merge_into_a_good_model(swarm):
    options = ["--train", TRAIN, *SGD, "--rate", ROWS, "--updates", 10**9, "--seed", 7]
    first = start_with_state(swarm, "a", *options)
    first.await_updates(2 * ROWS)
    first.signal(SIGTERM)
    first.end()
    shutil.copytree(swarm.directory / "state-a", swarm.directory / "state-b")

    # The two sides do not know each other, as in a network partition.
    sides = [start_with_state(swarm, name, *options) for name in "ab"]
    for side in sides:
        side.await_status(
            lambda s: (s["training"]["node_updates_total"] or 0) > ROWS, "the node has trained an epoch alone"
        )
    both = sum(side.status()["training"]["updates_total"] for side in sides) - first.report()["result"]["updates"]
    sides[0].request(f"/v1/join?address={sides[1].gossip}", method="POST")
    for side in sides:
        side.await_alive(2)
    sides[0].await_status(lambda s: s["training"]["updates_total"] >= both, "the updates of both sides are merged")
    sides[0].stop_run()
    assert [side.end() for side in sides] == [0, 0]
    assert sides[0].digest() == sides[1].digest()
    # The merge lowers the objective by a few percent. An overshooting sum would raise it.
    assert sides[0].report()["result"]["objective"] < 1.03 * first.report()["result"]["objective"]


def test_a_node_stopped_by_sigterm_resumes_from_its_last_update(swarm):
    node = start_with_state(swarm, "node", *TRAINING, "--epochs", 400, "--checkpoint-interval", "1h", "--seed", 7)
    node.await_updates(ROWS // 2)
    node.signal(SIGTERM)
    node.assert_ends(143)
    left = node.report()["result"]
    again = start_with_state(swarm, "node", *TRAINING, "--epochs", 400)
    again.await_training()
    again.stop_run()
    again.assert_ends(0, f"event=run_resumed .* updates={left['updates']} digest={left['state_digest']}")
    assert [again.report()["settings"][name] for name in ("epochs", "seed")] == [400, "7"]


def test_a_result_that_could_not_be_written_is_written_after_a_restart(swarm):
    (swarm.directory / "node/model.bin/obstacle").mkdir(parents=True)
    node = start_with_state(swarm, "node", *TRAINING, "--epochs", 0.5, "--checkpoint-interval", "1h")
    node.assert_ends(1, "export_failed")
    rescued = shutil.move(node.await_log(r"event=model_rescued file=(\S+)")[1], swarm.directory / "rescued.bin")
    again = start_with_state(swarm, "node", *TRAINING, "--epochs", 0.5)
    again.assert_ends(0, "event=run_resumed")
    assert (again.out / "model.bin").read_bytes() == rescued.read_bytes()


def test_a_locked_mismatched_or_corrupt_checkpoint_is_refused(swarm):
    def assert_refused(code, reason, *arguments):
        swarm.launch("node", "--state", swarm.directory / "state-node", *arguments).assert_ends(code, reason)

    node = start_with_state(swarm, "node", *CHECKPOINTING)
    node.await_status(lambda s: s["checkpoint"]["updates"], "a checkpoint is written")
    assert_refused(1, "another process is using this directory", *IDLE)
    node.signal(SIGTERM)
    node.end()
    assert_refused(4, "belongs to cluster tests-", *CHECKPOINTING, "--cluster", "other")
    assert_refused(
        4,
        "cannot resume the checkpoint in --state: --lambda is 0.001 here and auto in the run",
        *CHECKPOINTING,
        "--lambda",
        "1e-3",
    )
    assert_refused(4, "--epochs is 9 here and not set in the run; start this node", *CHECKPOINTING, "--epochs", 9)
    assert_refused(4, "--updates is not set here and 1000000000 in the run", *TRAINING)
    other_rows = [TEST if argument == TRAIN else argument for argument in CHECKPOINTING]
    assert_refused(4, "training data has fingerprint [0-9a-f]{16} here and [0-9a-f]{16} in the run", *other_rows)
    other = swarm.start("other", *CHECKPOINTING, "--lambda", 0.1)  # meanwhile, the cluster has started another job
    other.await_training()
    assert_refused(4, "the checkpoint in --state belongs to run", "--join", other.gossip)
    content = (swarm.directory / "state-node/checkpoint").read_bytes()
    swarm.write("state-node/checkpoint", content[:-1] + bytes([content[-1] ^ 1]))
    assert_refused(3, "remove it to start a new run", *CHECKPOINTING)


def test_a_full_disk_is_reported_and_the_run_continues(swarm):
    node = start_with_state(swarm, "node", *CHECKPOINTING)
    node.await_status(lambda s: s["checkpoint"]["written_total"] > 0, "a checkpoint is written")
    # A file size limit simulates a full disk.
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (100_000, resource.RLIM_INFINITY))
    node.await_status(lambda s: s["checkpoint"]["failed_total"] > 1, "two checkpoints have failed")
    before = node.status()["training"]["updates_total"]
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    written = node.status()["checkpoint"]["written_total"]
    node.await_status(lambda s: s["checkpoint"]["written_total"] > written, "checkpoints succeed again")
    node.await_updates(before)
    node.await_log("File too large")
    assert node.log.count("event=checkpoint_failed") == 1, "a repeated error is logged once a minute"
    assert re.search(r'hogwild_checkpoints_total\{result="failure"\} [1-9]', node.text("/metrics"))
    node.signal(SIGTERM)  # a checkpoint in progress has a temporary file too
    node.assert_ends(143)
    assert list(swarm.directory.glob("state-node/.*")) == []


def make_gauges(count):
    """Returns a table whose class shows only in small differences of similar columns, beside two useless ids."""
    rng = random.Random(1)
    lines = ["a,b," + "".join(f"g{j}," for j in range(60)) + "label\n"]
    for _ in range(count):
        leak, level = rng.randrange(6), rng.uniform(0, 40)
        gauges = "".join(f"{level + rng.random() - 0.3 * (j % 6 == leak):.3f}," for j in range(60))
        lines.append(f"v{rng.randrange(1500)},v{rng.randrange(1500)},{gauges}pipe{leak}\n")
    return lines


@pytest.mark.extended
def test_a_badly_conditioned_refinement_reaches_the_minimum_although_it_is_stopped_every_ten_passes(swarm):
    job = ["--train", swarm.write("gauges.csv", make_gauges(5000)), "--lambda", 1e-4]
    expected = trained(*job)["result"]
    for _ in range(expected["exact_passes"] // 4):
        node = start_with_state(swarm, "a", *job, "--log-level", 2)
        node.await_log(r"(event=exact_pass .*\n.*){10}|event=left ")
        node.signal(SIGTERM)
        node.end()
        result = node.report()["result"]
        if result["outcome"] == "complete":
            break
    assert len(swarm.nodes) > 1
    assert result["outcome"] == "complete"
    assert result["objective"] == pytest.approx(expected["objective"], rel=2e-3)


@pytest.mark.parametrize("division", [[], ["--split"], ["--shard", "--expect", 1]], ids=["whole", "split", "shard"])
def test_a_new_file_prevents_resuming_and_the_advice_helps(swarm, division):
    days = swarm.directory / "days"
    days.mkdir()
    rows = synthetic_rows(600)
    swarm.write("days/1.svm", rows[:200])
    swarm.write("days/2.svm", rows[200:400])
    options = [*division, *ENDLESS, "--state", swarm.directory / "state"]
    node = swarm.start("a", "--train", days, *options)
    node.await_training()
    node.signal(SIGTERM)
    node.assert_ends(128 + SIGTERM)

    swarm.write("days/3.svm", rows[400:])
    swarm.launch("a", "--train", days, *options).assert_ends(4, "files were added or changed, give --train a pattern")
    swarm.start("a", "--train", days / "[12].svm", *options).await_log(RESUMED)
