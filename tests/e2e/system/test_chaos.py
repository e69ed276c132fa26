"""A storm: nodes are killed, stopped, restarted, sent away and joined by a seeded script while they train.

    E2E_STORM_SEED=7 sh tests/run.sh long -- -k LongStorm

At the end, all remaining nodes must hold the same state and model.
"""

import os
import random
import signal
import time

import pytest

from support import SIGKILL, SIGTERM, TEST, SwarmTest, hogwild, synthetic_rows


class Storm(SwarmTest):
    seconds, size, seed = 6, 5, 1

    def storm(self, *mode):
        draw = random.Random(self.seed)
        print(f"storm: E2E_STORM_SEED={self.seed}", flush=True)
        train = self.directory / "train.hwd"  # of text, so that joiners must fetch it
        hogwild("data", "convert", self.write("train.svm", synthetic_rows(20000)), train)
        options = ["--rate", "5000", *mode]
        founding = ["--train", train, "--test", TEST, "--expect", 2, "--max-time", "3600s"]
        up = [self.start("node-0", *founding, *options)]

        def join(name=None):
            # Two, since one may be killed before it has answered.
            running = [node for node in up if node not in stopped]
            through = [word for node in draw.sample(running, min(2, len(running))) for word in ["--join", node.gossip]]
            # Half of them come with nothing but a peer.
            data = founding if draw.random() < 0.5 else []
            up.append(self.start(name or f"node-{len(self.nodes)}", *through, *data, *options))

        stopped = {}  # node: when it goes on
        frozen_once = set()
        while len(up) < self.size:
            join()
        up[0].await_training()
        end = time.monotonic() + self.seconds
        while time.monotonic() < end:
            time.sleep(draw.uniform(0.05, 0.8))
            for node, until in list(stopped.items()):
                if time.monotonic() >= until:
                    node.signal(signal.SIGCONT)
                    del stopped[node]
            running = [node for node in up if node not in stopped]
            action = draw.choice(["kill", "leave", "stop", "join", "join", "restart"])
            victim = draw.choice(running)
            if action == "join" and len(up) < 2 * self.size:
                join()
            elif action == "stop" and len(running) > 2:
                victim.signal(signal.SIGSTOP)
                frozen_once.add(victim)
                stopped[victim] = time.monotonic() + draw.uniform(0.2, 6)
            elif action in ["kill", "restart", "leave"] and len(running) > 3:
                up.remove(victim)
                victim.signal(SIGTERM if action == "leave" else SIGKILL)
                if action == "leave":
                    self.assertEqual(victim.end(), 143, victim.log[-3000:])
                if action == "restart":
                    join(victim.name)
        for node in stopped:
            node.signal(signal.SIGCONT)
        for node in up:
            node.await_status(lambda status: status["run"]["id"] is not None, "in the run")
        self.assertEqual(up[0].request("/v1/stop?reason=calm", method="POST")[0], 202)
        # A node that is killed before it has answered again cannot be told from one that is cut off.
        report = self.assert_same_result(up, accuracy=0.8, silent=frozen_once - set(up))
        self.assertEqual(report["result"]["stop_reason"], "calm")

    def test_a_storm_ends_with_one_model(self):
        self.storm()

    def test_a_storm_in_rounds_ends_with_one_model(self):
        self.storm("--mode", "sync")


@pytest.mark.long
class LongStorm(Storm):
    seconds, size = 120, 10
    seed = int(os.environ.get("E2E_STORM_SEED") or random.SystemRandom().randrange(10**6))
