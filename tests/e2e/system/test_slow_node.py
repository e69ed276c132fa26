"""Nodes that are slow, or only seem so, in a run with --split. tests/sim/straggler_sim_test.cpp has more cases."""

import bz2
import gzip
import random
import time
from signal import SIGCONT, SIGSTOP

import pytest

from support import SIGKILL, TEST, cpu_limit, memory_limit, synthetic_file

pytestmark = pytest.mark.timing

MEBIBYTE = 1 << 20
ENDLESS_SPLIT = ["--split", "--solver", "sgd", "--epochs", 1e6, "--threads", 1]


def make_rows(count, nonzeros):
    """Returns random rows in the svmlight format."""
    draw = random.Random(nonzeros)
    features = (sorted(draw.sample(range(1, 4000), nonzeros)) for _ in range(count))
    lines = (f"{draw.randrange(2)} {' '.join(f'{j}:{draw.random():.9f}' for j in row)}\n" for row in features)
    return "".join(lines).encode()


def train_for(node, seconds):
    """Returns once the node has trained for `seconds`, in which a needless demotion would have happened."""
    node.await_training()
    end = time.monotonic() + seconds
    node.await_status(lambda _: time.monotonic() > end, f"{seconds} s of training")


def start_and_slow_down(swarm, **options_of_healthy_node):
    """Starts an endless run on two nodes, and slows down its coordinator. Returns once that node is on standby."""
    throttle = swarm.enter(cpu_limit(0.03))
    job = [synthetic_file(60000), "--test", TEST, "--split", "--epochs", 1e6, "--threads", 1, "--expect", 2]
    slow = swarm.start("slow", *job)
    healthy = swarm.start("healthy", *job, "--join", slow.gossip, **options_of_healthy_node)
    slow.await_updates(120_000)
    throttle(slow.process.pid)
    slow.await_log("event=slow_node node=slow .*times as long per row")
    return slow, healthy


def test_a_slow_node_hands_its_rows_to_a_node_with_little_memory_and_gets_the_model(swarm):
    # The limit leaves too little memory for all 37 MiB of rows.
    slow, healthy = start_and_slow_down(swarm, preexec_fn=swarm.enter(memory_limit(70 * MEBIBYTE)))
    healthy.await_updates(healthy.status()["training"]["updates_total"] + 180_000)
    assert slow.status()["node"]["state"] == "following"
    roles = {member["name"]: member["roles"] for member in healthy.json("/v1/members")["members"]}
    assert roles == {"slow": ["standby"], "healthy": ["coordinator"]}

    healthy.stop_run()
    swarm.assert_same_result([healthy, slow])
    assert healthy.report()["result"]["lost"] == slow.report()["result"]["lost"] == []


def test_a_node_on_standby_trains_again_if_the_other_node_dies(swarm):
    slow, healthy = start_and_slow_down(swarm)
    healthy.signal(SIGKILL)
    slow.await_log("event=standby_ended")
    slow.await_updates(slow.await_training()["training"]["updates_total"] + 60_000)


def test_a_node_that_has_recovered_trains_again(swarm):
    slow, healthy = start_and_slow_down(swarm)
    swarm.enter(cpu_limit(2))(slow.process.pid)
    slow.await_log("event=standby_ended .*recovered")
    train_for(slow, 5)
    assert slow.status()["node"]["state"] == "training"

    healthy.stop_run()
    swarm.assert_same_result([healthy, slow])


def test_the_owner_of_long_rows_keeps_them(swarm):
    swarm.write("short.svm.gz", 50 * gzip.compress(make_rows(4000, 20), 1))
    swarm.write("long.svm.gz", 50 * gzip.compress(make_rows(800, 400), 1))
    job = [swarm.directory / "*.svm.gz", *ENDLESS_SPLIT, "--expect", 2]
    first = swarm.start("a", *job)
    second = swarm.start("b", *job, "--join", first.gossip)
    train_for(first, 6)
    assert "slow_node" not in first.log + second.log


def test_the_owner_of_rows_with_scattered_features_keeps_them(swarm):
    draw = random.Random(1)
    for index, width in enumerate([25, 25, 200000]):
        features = ((1 + j * width + draw.randrange(width) for j in range(20)) for _ in range(40000))
        lines = (f"{draw.randrange(2)} {' '.join(f'{j}:1' for j in row)}\n" for row in features)
        swarm.write(f"part{index}.svm.gz", gzip.compress("".join(lines).encode(), 1))
    job = [swarm.directory / "part*.svm.gz", *ENDLESS_SPLIT, "--expect", 3]
    first = swarm.start("a", *job, preexec_fn=swarm.enter(cpu_limit(0.1)))
    others = [swarm.start(name, *job, "--join", first.gossip, preexec_fn=swarm.enter(cpu_limit(0.1))) for name in "bc"]
    train_for(first, 12)
    assert not any("slow_node" in node.log for node in [first, *others])


def test_a_restarted_node_keeps_the_rows_that_it_must_read_again(swarm):
    part = 10 * bz2.compress(make_rows(4000, 10))  # bzip2 makes a small share slow to read.
    for index in range(24):
        swarm.write(f"part{index}.svm.bz2", part)
    job = [swarm.directory / "part*.svm.bz2", *ENDLESS_SPLIT, "--mode", "sync", "--expect", 2]
    first = swarm.start("a", *job)
    second = swarm.start("b", *job, "--join", first.gossip)
    train_for(first, 1)
    second.signal(SIGKILL)
    first.await_updates(first.status()["training"]["updates_total"] + 5_000_000)

    restarted = swarm.start("b", *job, "--join", first.gossip)
    restarted.await_training()
    first.await_updates(first.status()["training"]["updates_total"] + 10_000_000)
    assert "slow_node" not in first.log + restarted.log


@pytest.mark.parametrize("cpus", [0.05, 0.2])
def test_a_synchronous_coordinator_steps_down_only_if_its_quota_is_lower(swarm, cpus):
    job = [synthetic_file(40000), *ENDLESS_SPLIT, "--mode", "sync", "--expect", 4]
    first = swarm.start("a", *job, preexec_fn=swarm.enter(cpu_limit(0.2)))
    others = [swarm.start(name, *job, "--join", first.gossip, preexec_fn=swarm.enter(cpu_limit(0.2))) for name in "bcd"]
    first.await_training()
    swarm.enter(cpu_limit(cpus))(first.process.pid)

    train_for(others[0], 5)
    assert ("the previous coordinator was slow" in first.log) == (cpus < 0.2)
    assert not any("slow_node" in node.log for node in others)


def test_the_reported_time_and_the_time_limit_include_a_freeze(swarm):
    node = swarm.start("a", synthetic_file(60000), "--solver", "sgd", "--rate", 20000, "--max-time", "4s")
    node.await_updates(1000)
    node.signal(SIGSTOP)
    time.sleep(5)  # This is the fault.
    node.signal(SIGCONT)

    node.assert_ends()
    result = node.report()["result"]
    assert result["sgd_seconds"] > 5
    assert result["updates"] < 2 * 20000
