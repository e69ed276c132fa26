"""Hits real processes with random faults in every phase of a run, and compares the result with that of `train`.

    E2E_FAULT_RUNS=100 sh tests/run.sh system -- -n 4 -k random_faults

E2E_FAULT_NODES sets the size of each cluster. A seed fixes the job and the faults, but not their exact timing.
"""

import os
import random
import re
import signal
import threading

import numpy as np
import pytest

from support import SIGKILL, SIGTERM, hogwild, synthetic_rows, trained, wait_until
from support.model_file import read_model

FIRST_SEED = int(os.environ.get("HOGWILD_SIM_FIRST_SEED", "1"))
RUNS = int(os.environ.get("E2E_FAULT_RUNS", "12"))
ROWS = 3000
# The log events that begin the phases of a run, in their order.
PHASES = [
    "started",
    "statistics_pass_started",
    "run_joined",
    "training_started",
    "stopping",
    r"exact_pass pass=3\b",
    r"exact_pass pass=8\b",
    r"exact_pass pass=1\d",
    "final_state_confirmed",
]


class Cluster:
    """The machines of one job. The machine `anchor` has rows, and fails only together with all others."""

    def __init__(self, swarm, rng, rows, test, settings):
        self.swarm, self.rng = swarm, rng
        size = int(os.environ.get("E2E_FAULT_NODES") or rng.randint(2, 4))
        self.division = rng.choice(["copied", "downloaded", "--split", "--shard"])
        self.has_state = rng.random() < 0.7
        self.anchor = 0 if self.division == "downloaded" else rng.randrange(size)
        # A restarted node needs its old address, and other test processes must not take it meanwhile.
        self.addresses = [f"127.{os.getpid() >> 8 & 255}.{os.getpid() & 255}.{i + 2}:17420" for i in range(size + 1)]
        # The limits stretch the phases. Serving nodes stay for those that are restarted late.
        common = ["--log-level", 2, "--rate", 2 * ROWS, "--bandwidth", "200Mbit", "--on-finish", "serve"]
        if rng.random() < 0.5:
            common += ["--key-file", swarm.write("key", hogwild("keygen").stdout)]

        self.arguments = []
        for i in range(size):
            own = rows[i * ROWS // size : (i + 1) * ROWS // size] if self.division == "--shard" else rows
            (swarm.directory / f"host-{i}").mkdir()
            data = ["--train", swarm.write(f"host-{i}/train.svm", own), "--test", test]
            data += [self.division] if self.division.startswith("--") else []
            self.arguments.append(common + ([] if self.division == "downloaded" and i > 0 else data))
        self.arguments.append(common if self.division == "--shard" else self.arguments[-1])  # a spare machine
        self.arguments[0] = [*self.arguments[0], *settings, "--expect", size, "--mode", rng.choice(["async", "sync"])]
        self.size, self.nodes = size, {}
        print(f"{size} nodes, rows {self.division}, anchor {self.anchor}, state {self.has_state}, {settings}")
        self.start(*range(size))

    def start(self, *machines):
        for i in machines:
            state = ["--state", self.swarm.directory / f"state-{i}", "--checkpoint-interval", "200ms"]
            network = ["--gossip", self.addresses[i], "--join", ",".join(self.addresses[: self.size])]
            self.nodes[i] = self.swarm.start(
                f"node-{i}", *self.arguments[i], *network, *(state if self.has_state else [])
            )

    def end(self, *machines):
        number = self.rng.choice([SIGKILL, SIGTERM])
        nodes = [self.nodes.pop(i) for i in machines]
        for node in nodes:
            node.signal(number)
        for node in nodes:
            assert node.end() in [-number, 128 + number, 0], node.log

    def has_reached(self, phase, machines):
        return any(re.search(f" event=({'|'.join(PHASES[phase:])})", self.nodes[i].log) for i in machines)

    def hit(self, phase):
        """Waits until any node has reached `phase`, and then causes one fault."""
        wait_until(lambda: self.has_reached(phase, self.nodes), f"the phase {PHASES[phase]}")
        others = [i for i in self.nodes if i != self.anchor]
        victims = self.rng.sample(others, min(len(others), self.rng.randint(1, 1 + self.size // 3)))
        fault = self.rng.choice(["loss", "loss", "restart", "freeze", "join", "power cut"])
        print(f"at {PHASES[phase]}: {fault} {victims}")
        if fault == "freeze":
            node = self.rng.choice(list(self.nodes.values()))
            node.signal(signal.SIGSTOP)
            threading.Timer(self.rng.uniform(0.1, 4), node.signal, [signal.SIGCONT]).start()
        elif fault == "join" and self.size not in self.nodes:
            self.start(self.size)
        elif fault == "power cut":
            self.end(*self.nodes)
            self.start(*self.rng.sample(range(self.size), self.size))
        else:
            is_spare = self.division != "--shard" and self.has_reached(1, [self.anchor])  # --expect has been met
            self.end(*victims)
            if fault != "loss" or not is_spare:
                self.start(*victims)


@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + RUNS))
def test_random_faults_leave_the_model_of_train(swarm, seed):
    rng = random.Random(seed)
    rows = synthetic_rows(ROWS + 1000)
    rows, test = sorted(rows[:ROWS]), swarm.write("test.svm", rows[ROWS:])
    has_lambda = rng.random() < 0.6
    settings = ["--loss", "logistic", "--epochs", 2, *(["--lambda", 1e-5] if has_lambda else [])]
    model = swarm.directory / "expected.bin"
    expected = trained("--train", swarm.write("all.svm", rows), "--test", test, *settings, "--model", model)["result"]

    cluster = Cluster(swarm, rng, rows, test, settings)
    for phase in sorted(rng.choices(range(len(PHASES)), k=3)):
        cluster.hit(phase)

    results = {node: node.await_finished()["result"] for node in cluster.nodes.values()}
    weights = np.array(read_model(model)["weights"])
    for node, result in results.items():
        assert result["outcome"] == "complete"
        assert result["test_loss"] == pytest.approx(expected["test_loss"], rel=0.005 if has_lambda else 0.02)
        assert result["test_accuracy"] == pytest.approx(expected["test_accuracy"], abs=0.01)
        if has_lambda:
            assert result["objective"] == pytest.approx(expected["objective"], rel=1e-3)
        difference = read_model(node.out / "model.bin")["weights"] - weights
        assert np.linalg.norm(difference) <= (0.02 if has_lambda else 0.15) * np.linalg.norm(weights)
    assert len({result["digest"] for result in results.values()}) == 1
