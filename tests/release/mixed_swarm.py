"""Clusters of x86-64 and 64-bit Arm nodes. check_arm.sh builds the Arm program, sets E2E_ARM and runs this file."""

import os
import pathlib

from support import DATA, HOGWILD

ARM = pathlib.Path(os.environ["E2E_ARM"])


def train(swarm, programs, *arguments):
    """Trains with one node per program, checks that the nodes agree, and returns their state digest."""
    common = [*DATA, "--expect", len(programs), "--epochs", 2, "--instructions", "portable", *arguments]
    nodes = []
    for number, program in enumerate(programs, 1):
        join = ["--join", nodes[0].gossip] if nodes else []
        nodes.append(swarm.start(f"node-{number}", *common, *join, program=[program]))
    return swarm.assert_same_result(nodes)["result"]["state_digest"]


def test_sync_runs_with_one_seed_give_equal_bits_on_x86_arm_and_both(swarm):
    sync = ["--mode", "sync", "--seed", "7", "--broadcast-interval", "700i"]
    digests = {train(swarm, programs, *sync) for programs in ([HOGWILD, HOGWILD], [HOGWILD, ARM], [ARM, ARM])}
    assert len(digests) == 1, digests


def test_an_async_run_ends_with_one_state_on_both(swarm):
    train(swarm, [HOGWILD, ARM, HOGWILD, ARM])
