"""Chaos test: a seeded script kills, pauses, restarts, removes and adds nodes during training.

    E2E_STORM_SEED=7 sh tests/run.sh long -- tests/e2e/system/test_chaos.py

At the end, all remaining nodes must hold the same state and model.
"""

import os
import random
import signal
import time

import pytest

from support import SGD, SIGKILL, SIGTERM, TEST, hogwild, synthetic_rows


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_a_run_ends_with_the_same_model_on_all_nodes(swarm, mode):
    run_chaos(swarm, mode, seconds=6, size=5, seed=1)


@pytest.mark.long
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_a_long_run_with_a_new_seed_ends_with_the_same_model_on_all_nodes(swarm, mode):
    seed = int(os.environ.get("E2E_STORM_SEED") or random.SystemRandom().randrange(10**6))
    run_chaos(swarm, mode, seconds=120, size=10, seed=seed)


def run_chaos(swarm, mode, seconds, size, seed):
    """Disturbs a run of about `size` nodes for `seconds`, stops it, and checks the result."""
    rng = random.Random(seed)
    print(f"chaos: E2E_STORM_SEED={seed}", flush=True)
    train = swarm.directory / "train.hwd"  # converted from text, so that joiners must fetch it
    hogwild("data", "convert", swarm.write("train.svm", synthetic_rows(20000)), train)
    options = ["--rate", "5000", "--mode", mode]
    initial_options = ["--train", train, "--test", TEST, "--expect", 2, *SGD, "--max-time", "3600s"]
    members = [swarm.start("node-0", *initial_options, *options)]

    def join(name=None):
        # Join through two nodes, because one may be killed before it responds.
        running = [node for node in members if node not in paused]
        join_options = [
            argument for node in rng.sample(running, min(2, len(running))) for argument in ["--join", node.gossip]
        ]
        # Half of the joiners start without data.
        data = initial_options if rng.random() < 0.5 else []
        members.append(swarm.start(name or f"node-{len(swarm.nodes)}", *join_options, *data, *options))

    paused = {}  # maps each paused node to the time at which it resumes
    while len(members) < size:
        join()
    members[0].await_training()
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        time.sleep(rng.uniform(0.05, 0.8))
        for node, until in list(paused.items()):
            if time.monotonic() >= until:
                node.signal(signal.SIGCONT)
                del paused[node]
        running = [node for node in members if node not in paused]
        action = rng.choice(["kill", "leave", "stop", "join", "join", "restart"])
        victim = rng.choice(running)
        if action == "join" and len(members) < 2 * size:
            join()
        elif action == "stop" and len(running) > 2:
            victim.signal(signal.SIGSTOP)
            paused[victim] = time.monotonic() + rng.uniform(0.2, 6)
        elif action in ["kill", "restart", "leave"] and len(running) > 3:
            members.remove(victim)
            victim.signal(SIGTERM if action == "leave" else SIGKILL)
            if action == "leave":
                assert victim.end() == 143, victim.log[-3000:]
            if action == "restart":
                join(victim.name)
    for node in paused:
        node.signal(signal.SIGCONT)
    for node in members:
        node.await_status(lambda status: status["run"]["id"] is not None, "the node has joined the run")
    assert members[0].request("/v1/stop?reason=calm", method="POST")[0] == 202
    report = swarm.assert_same_result(members, accuracy=0.8)
    assert report["result"]["stop_reason"] == "calm"
