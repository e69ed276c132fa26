"""Long jobs: their sums do not overflow, and they say how far they are."""

import random
import re

import pytest

from support import DATA, SGD, hogwild, synthetic_rows, trained

# With these penalties, the gradient sums are full long before the last update.
PENALTIES = [["--lambda", 1], ["--l1", 0.3, "--lambda", 0.01]]
UPDATES = "--updates", 10**10


@pytest.fixture
def job(swarm):
    rng = random.Random(1)
    lines = [f"{int(x > rng.uniform(0.3, 0.7))},{x}\n" for x in (rng.random() for _ in range(20_000))]
    return [swarm.write("rows.csv", ["y,x\n", *lines]), "--label", "y", "--threads", 1]


@pytest.mark.extended
@pytest.mark.parametrize("penalty", PENALTIES, ids=["L2", "L1"])
@pytest.mark.parametrize("solver", ["auto", "sgd"])
def test_sgd_ends_before_its_sums_overflow(job, penalty, solver):
    result = trained(*job, *penalty, *UPDATES, "--solver", solver)["result"]
    assert (result["outcome"], result["stop_reason"]) == ("complete", "sum_limit")
    assert result["objective"] == pytest.approx(trained(*job, *penalty)["result"]["objective"], rel=1e-3)
    assert ("SGD ended early" in (result["advice"] or "")) == (solver == "sgd")


def test_large_sample_weights_fill_the_sums_early_but_do_no_harm(swarm):
    rng = random.Random(1)
    rows = [(rng.gauss(0, 1), 1) if i % 50 else (rng.choice([-8, 8]), 1000) for i in range(20_000)]
    table = swarm.write("rows.csv", ["y,x,w\n", *(f"{x + 0.1},{x},{weight}\n" for x, weight in rows)])
    job = [table, "--label", "y", "--columns", "w=weight", "--lambda", 10]
    result = trained(*job, *UPDATES)["result"]
    assert (result["outcome"], result["stop_reason"]) == ("complete", "sum_limit")
    assert result["objective"] == pytest.approx(trained(*job)["result"]["objective"], rel=1e-3)


@pytest.mark.extended
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_nodes_end_sgd_before_their_sums_overflow(swarm, job, mode):
    nodes = swarm.start_swarm(2, *PENALTIES[0], *UPDATES, "--mode", mode, "--test", job[0], data=job)
    result = swarm.assert_same_result(nodes)["result"]
    assert (result["outcome"], result["stop_reason"]) == ("complete", "sum_limit")
    assert result["objective"] == pytest.approx(trained(*job, *PENALTIES[0])["result"]["objective"], rel=1e-3)


@pytest.mark.extended
def test_each_command_shows_a_long_stage_in_a_pipe(swarm):
    model = swarm.directory / "model"
    hogwild("train", *DATA, *SGD, "--epochs", 1, "--model", model)
    node = swarm.start("node", *DATA, "--epochs", 1, "--rate", 100)
    stages = [
        ("loading", swarm.spawn("train", "-")),
        ("loading", swarm.spawn("data", "convert", "-", swarm.directory / "rows.hwd")),
        ("predicting", swarm.spawn("predict", model, "-")),
    ]
    for _, process in stages:
        print(*synthetic_rows(3000), file=process.stdin, flush=True)  # The pipe stays open, so the stage lasts.

    node.await_log(r" event=progress stage=training percent=\d+ seconds=\d+ eta_seconds=\d+")
    assert 0 < node.status()["node"]["progress"]["done_ratio"] < 1
    for stage, process in stages:
        assert re.match(rf"{stage}  [\d.]+ MB, ", process.stderr.readline())


@pytest.mark.parametrize(("bits", "advice"), [(10, ["--hash 12"]), (12, [])])
def test_a_crowded_hash_table_causes_advice(swarm, bits, advice):
    texts = swarm.write("texts.csv", ["y,text\n", *(f"{i % 2},kind{i % 2} word{i % 1500}\n" for i in range(3000))])
    completed = hogwild("train", texts, "--label", "y", "--columns", "text=text", "--hash", bits)
    assert re.findall(r"(--hash \d+) may give", " ".join((completed.stdout + completed.stderr).split())) == advice
