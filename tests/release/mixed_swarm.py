"""Clusters of x86-64 and 64-bit Arm nodes. check_arm.sh builds the Arm program, sets E2E_ARM and runs this file."""

import os
import pathlib

from support import DATA, HOGWILD, SwarmTest

ARM = pathlib.Path(os.environ["E2E_ARM"])


class MixedSwarm(SwarmTest):
    def train(self, programs, *arguments):
        """Trains with one node per program, checks that the nodes agree, and returns their state digest."""
        common = [*DATA, "--expect", len(programs), "--epochs", 2, "--instructions", "portable", *arguments]
        nodes = []
        for number, program in enumerate(programs, 1):
            join = ["--join", nodes[0].gossip] if nodes else []
            nodes.append(self.start(f"node-{number}", *common, *join, program=[program]))
        return self.assert_same_result(nodes)["result"]["state_digest"]

    def test_sync_runs_with_one_seed_give_equal_bits_on_x86_arm_and_both(self):
        sync = ["--mode", "sync", "--seed", "7", "--broadcast-interval", "700i"]
        digests = {self.train(programs, *sync) for programs in ([HOGWILD, HOGWILD], [HOGWILD, ARM], [ARM, ARM])}
        self.assertEqual(len(digests), 1, digests)

    def test_an_async_run_ends_with_one_state_on_both(self):
        self.train([HOGWILD, ARM, HOGWILD, ARM])
