"""Chaos test: a seeded script kills, pauses, restarts, removes and adds nodes during training.

    E2E_STORM_SEED=7 sh tests/run.sh long -- -k LongChaos

At the end, all remaining nodes must hold the same state and model.
"""

import os
import random
import signal
import time

import pytest

from support import SIGKILL, SIGTERM, TEST, SwarmTest, hogwild, synthetic_rows


class Chaos(SwarmTest):
    seconds, size, seed = 6, 5, 1

    def run_chaos(self, *mode):
        rng = random.Random(self.seed)
        print(f"chaos: E2E_STORM_SEED={self.seed}", flush=True)
        train = self.directory / "train.hwd"  # converted from text, so that joiners must fetch it
        hogwild("data", "convert", self.write("train.svm", synthetic_rows(20000)), train)
        options = ["--rate", "5000", *mode]
        initial_options = ["--train", train, "--test", TEST, "--expect", 2, "--max-time", "3600s"]
        members = [self.start("node-0", *initial_options, *options)]

        def join(name=None):
            # Join through two nodes, because one may be killed before it responds.
            running = [node for node in members if node not in paused]
            join_options = [
                argument for node in rng.sample(running, min(2, len(running))) for argument in ["--join", node.gossip]
            ]
            # Half of the joiners start without data.
            data = initial_options if rng.random() < 0.5 else []
            members.append(self.start(name or f"node-{len(self.nodes)}", *join_options, *data, *options))

        paused = {}  # maps each paused node to the time at which it resumes
        ever_paused = set()
        while len(members) < self.size:
            join()
        members[0].await_training()
        end = time.monotonic() + self.seconds
        while time.monotonic() < end:
            time.sleep(rng.uniform(0.05, 0.8))
            for node, until in list(paused.items()):
                if time.monotonic() >= until:
                    node.signal(signal.SIGCONT)
                    del paused[node]
            running = [node for node in members if node not in paused]
            action = rng.choice(["kill", "leave", "stop", "join", "join", "restart"])
            victim = rng.choice(running)
            if action == "join" and len(members) < 2 * self.size:
                join()
            elif action == "stop" and len(running) > 2:
                victim.signal(signal.SIGSTOP)
                ever_paused.add(victim)
                paused[victim] = time.monotonic() + rng.uniform(0.2, 6)
            elif action in ["kill", "restart", "leave"] and len(running) > 3:
                members.remove(victim)
                victim.signal(SIGTERM if action == "leave" else SIGKILL)
                if action == "leave":
                    self.assertEqual(victim.end(), 143, victim.log[-3000:])
                if action == "restart":
                    join(victim.name)
        for node in paused:
            node.signal(signal.SIGCONT)
        for node in members:
            node.await_status(lambda status: status["run"]["id"] is not None, "the node has joined the run")
        self.assertEqual(members[0].request("/v1/stop?reason=calm", method="POST")[0], 202)
        # A paused node that is killed before it responds again is indistinguishable from a partitioned node.
        report = self.assert_same_result(members, accuracy=0.8, silent=ever_paused - set(members))
        self.assertEqual(report["result"]["stop_reason"], "calm")

    def test_an_async_run_ends_with_the_same_model_on_all_nodes(self):
        self.run_chaos()

    def test_a_sync_run_ends_with_the_same_model_on_all_nodes(self):
        self.run_chaos("--mode", "sync")


@pytest.mark.long
class LongChaos(Chaos):
    seconds, size = 120, 10
    seed = int(os.environ.get("E2E_STORM_SEED") or random.SystemRandom().randrange(10**6))
