"""Every node shows how far the exact passes are, and whether they stand still."""

import random
import re
import signal
import time

from support import HOGWILD, IDLE, SIGKILL, wait_until
from support.terminal import Terminal

PACE_SECONDS = 0.1


def write_shard(swarm, seed):
    """Writes wide rows of nearly equal columns. With a tiny penalty, they need hundreds of exact passes."""
    rng = random.Random(seed)
    rows = []
    for _ in range(300):
        level = rng.gauss(0, 1)
        values = " ".join(
            f"{column}:{level + rng.gauss(0, 0.1):.3f}" for column in sorted(rng.sample(range(1, 900), 30))
        )
        rows.append(f"{rng.choice([-1, 1])} {values}\n")
    return swarm.write(f"shard-{seed}.svm", rows)


def read_metric(node, name):
    return float(re.search(rf"(?m)^hogwild_{name} (\S+)$", node.text("/metrics"))[1])


def advance_slowly(node, condition, description):
    """Lets `node` run only for moments until `condition` holds, and leaves it stopped. Each pass needs its shard."""

    def step():
        node.signal(signal.SIGCONT)
        time.sleep(PACE_SECONDS / 100)
        node.signal(signal.SIGSTOP)
        time.sleep(PACE_SECONDS)
        return condition()

    return wait_until(step, description)


def test_the_coordinator_and_a_node_without_rows_show_the_passes_and_their_standstill(swarm):
    job = ["--shard", "--loss", "hinge", "--l1", 1e-5, "--lambda", 1e-7, "--epochs", 10_000, "--rate", 1000]
    coordinator, slow = swarm.start_together(*[["--train", write_shard(swarm, seed), *job] for seed in [1, 2]])
    bystander = swarm.start("bystander", *IDLE, "--join", coordinator.gossip)
    bystander.await_updates(1000)
    assert read_metric(bystander, "exact_passes_total") == read_metric(bystander, "finishing_idle_seconds") == 0
    terminal = swarm.enter(Terminal([HOGWILD, "watch", bystander.http], columns=200))
    terminal.await_text("of SGD left")

    # A shorter wait for the coordinator would never be reported.
    def has_followed_passes():
        status = bystander.status()
        refinement = status["training"]["refinement"]
        return refinement and refinement["seconds"] > 1.5 and refinement["pass"] > 1 and status

    slow.signal(signal.SIGSTOP)
    coordinator.stop_run()
    status = advance_slowly(slow, has_followed_passes, "the passes are under way")
    assert status["node"]["waiting_for"] is None
    assert status["node"]["progress"]["pass"] == status["training"]["refinement"]["pass"]
    advance_slowly(slow, lambda: re.search(r"finishing  exact pass \d", terminal.read()), "watch shows a pass")

    slow.signal(SIGKILL)
    for node in coordinator, bystander:
        wait_until(lambda node=node: read_metric(node, "finishing_idle_seconds") > 3, "the standstill shows")
        assert read_metric(node, "exact_passes_total") >= 1
        text = node.text("/")
        assert re.search(r"stage +exact pass \d+ on node-1", text)
        assert not re.search("rows/s|stopped", text)
        node.await_status(lambda status: status["node"]["wait_reason"] == "training_data", "the shard is awaited")
    terminal.await_text("node-2 died; 2 nodes remain")
