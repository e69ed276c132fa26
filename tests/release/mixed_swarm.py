"""Clusters of x86-64 and 64-bit Arm nodes. check_arm.sh builds the Arm program, sets E2E_ARM and runs this file."""

import os
import pathlib
import subprocess

from support import DATA, HOGWILD, REPOSITORY, clean_environment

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


def test_both_choose_the_same_crosses_bit_for_bit(tmp_path):
    """Each node repeats the search of --auto-features, and no message settles a difference."""

    def fit_recipe(program):
        options = "--label", "rentals", "--auto-features", "--model", tmp_path / "recipe.model"
        files = REPOSITORY / "docs/examples/bikes.csv", tmp_path / "rows.hwd"
        command = [program, "data", "convert", *options, *files]
        notes = subprocess.run(command, env=clean_environment(), capture_output=True, text=True, check=True).stderr
        assert "--cross hour@24:workday" in notes
        return (tmp_path / "recipe.model").read_bytes()

    assert fit_recipe(HOGWILD) == fit_recipe(ARM)
