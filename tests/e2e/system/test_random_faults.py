"""Hits real processes with random faults in every phase of a run, and compares the result with that of `train`.

    E2E_FAULT_RUNS=100 sh tests/run.sh system -- -n 8 tests/e2e/system/test_random_faults.py

The runs mostly wait, so several can share a CPU. E2E_FAULT_NODES sets the size of each cluster, and E2E_FAULTS the
kinds of faults, as in "slow,hang". A seed fixes the job and the faults, but not their exact timing.
"""

import http.client
import os
import random
import re
import signal
import threading

import numpy as np
import pytest

from support import LIMIT_SECONDS, SIGKILL, SIGTERM, cpu_limit, hogwild, shell, synthetic_rows, trained, wait_until
from support.environment import get_caller_setting
from support.host import block_reads, own_network
from support.model_file import read_model

FIRST_SEED = int(get_caller_setting("HOGWILD_SIM_FIRST_SEED", "1"))
RUNS = int(os.environ.get("E2E_FAULT_RUNS", "12"))
FAULTS = os.environ.get("E2E_FAULTS", "loss,loss,restart,freeze,join,power cut,slow,slow,hang,one-way,one-way").split(
    ","
)
READ_TIMEOUT_SECONDS = 60  # after which a member gives up on a read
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


def has_finished(node):
    try:
        return node.status()["node"]["state"] == "finished"
    except OSError, http.client.HTTPException:  # it is about to exit
        return False


class Cluster:
    """The machines of one job. The machine `anchor` has rows, and fails only together with all others."""

    def __init__(self, swarm, rng, rows, test, settings):
        self.swarm, self.rng = swarm, rng
        size = int(os.environ.get("E2E_FAULT_NODES") or rng.randint(2, 4))
        self.division = rng.choice(["copied", "downloaded", "--split", "--shard"])
        self.has_state = rng.random() < 0.7
        self.anchor = 0 if self.division == "downloaded" else rng.randrange(size)
        # A restarted node needs its old address.
        self.addresses = [f"127.0.0.{i + 2}:17420" for i in range(size + 1)]
        # The limits stretch the phases. Serving nodes stay for those that are restarted late.
        common = ["--log-level", 2, "--rate", 2 * ROWS, "--bandwidth", "200Mbit", "--on-finish", "serve"]
        if rng.random() < 0.5:
            common += ["--key-file", swarm.write("key", hogwild("keygen").stdout)]

        self.arguments = []
        self.files = {}  # the training file of each machine that has one
        self.hangs = {}  # the result of block_reads() for each machine whose storage hangs
        self.outages = []  # for each one-way fault, the timer that ends it
        self.cut_off = set()  # the machines that had such a fault
        self.started_after_outage = set()  # the machines whose process began after the first such fault
        for i in range(size + 1):  # the last machine is a spare
            if (self.division == "downloaded" and i > 0) or (self.division == "--shard" and i == size):
                self.arguments.append(common)
                continue
            own = rows[i * ROWS // size : (i + 1) * ROWS // size] if self.division == "--shard" else rows
            (swarm.directory / f"host-{i}").mkdir()
            self.files[i] = swarm.write(f"host-{i}/train.svm", own)
            data = ["--train", self.files[i], "--test", test]
            data += [self.division] if self.division.startswith("--") else []
            self.arguments.append(common + data)
        self.arguments[0] = [*self.arguments[0], *settings, "--expect", size, "--mode", rng.choice(["async", "sync"])]
        self.size, self.nodes = size, {}
        print(f"{size} nodes, rows {self.division}, anchor {self.anchor}, state {self.has_state}, {settings}")
        self.start(*range(size))

    def start(self, *machines):
        if self.outages:
            self.started_after_outage.update(machines)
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
        for i, node in zip(machines, nodes, strict=True):
            assert node.end() in [-number, 128 + number, 0, *([1] if i in self.hangs else [])], node.log

    def can_lose_nodes(self):
        return self.division != "--shard" and self.has_reached(1, [self.anchor])  # --expect has been met

    def supervise(self):
        """Checks that only nodes with a hung read have exited. Repairs their storage, and restarts them if needed."""
        for i, node in list(self.nodes.items()):
            if node.process.poll() is None:
                continue
            assert i in self.hangs, node.log
            node.assert_ends(1, rf"event=(?!started)\w+ .*reason=.*{re.escape(str(self.files[i]))}")
            print(f"node {i} gave up on its read")
            self.hangs.pop(i).close()
            del self.nodes[i]
            if not self.can_lose_nodes():
                self.start(i)

    def wait(self, condition, description, interval):
        """Supervises the nodes until `condition()` is true."""

        def poll():
            self.supervise()
            return condition()

        wait_until(poll, description, LIMIT_SECONDS + READ_TIMEOUT_SECONDS * len(self.hangs), interval)

    def await_results(self):
        """Waits until each node has finished, or has given up on a read. Returns the result of each finished node."""
        for outage in self.outages:
            outage.join()
        self.wait(lambda: all(map(has_finished, self.nodes.values())), "the results", 0.5)
        return {node: node.await_finished()["result"] for node in self.nodes.values()}

    def hang(self, machine):
        """Blocks the reads of a machine, and gives it a reason to read: its restart, or the rows of a lost node."""
        self.hangs[machine] = self.swarm.enter(block_reads(self.files[machine]))
        others = [i for i in self.nodes if i not in (self.anchor, machine)]
        if self.division == "--split" and others and self.can_lose_nodes():
            self.end(self.rng.choice(others))
        else:
            self.end(machine)
            self.start(machine)

    def block_udp(self, machine):
        """Drops the datagrams to or from a machine for a while, often long enough to exclude its node."""
        host = self.addresses[machine].split(":")[0]
        rule = f"INPUT -p udp {self.rng.choice(['--source', '--destination'])} {host} --jump DROP"
        seconds = self.rng.uniform(1, 12)
        print(f"{rule} for {seconds:.1f} s")
        self.cut_off.add(machine)
        shell(f"iptables --wait --append {rule}")
        self.outages.append(threading.Timer(seconds, shell, [f"iptables --wait --delete {rule}"]))
        self.outages[-1].start()

    def has_reached(self, phase, machines):
        return any(re.search(f" event=({'|'.join(PHASES[phase:])})", self.nodes[i].log) for i in machines)

    def hit(self, phase):
        """Waits until any node has reached `phase`, and then causes one fault."""
        self.wait(lambda: self.has_reached(phase, self.nodes), f"the phase {PHASES[phase]}", 0.02)
        others = [i for i in self.nodes if i != self.anchor]
        victims = self.rng.sample(others, min(len(others), self.rng.randint(1, 1 + self.size // 3)))
        fault = self.rng.choice(FAULTS)
        readers = [i for i in victims if i in self.files and i not in self.hangs]
        print(f"at {PHASES[phase]}: {fault} {victims}")
        if fault == "freeze":
            node = self.rng.choice(list(self.nodes.values()))
            node.signal(signal.SIGSTOP)
            threading.Timer(self.rng.uniform(0.1, 4), node.signal, [signal.SIGCONT]).start()
        elif fault == "slow":  # for the rest of the process's life
            node, cpus = self.rng.choice(list(self.nodes.values())), self.rng.uniform(0.02, 0.1)
            print(f"{node.name} gets {cpus:.2f} CPUs")
            self.swarm.enter(cpu_limit(cpus))(node.process.pid)
        elif fault == "one-way":
            self.block_udp(self.rng.choice(list(self.nodes)))
        elif fault == "hang" and readers:
            self.hang(readers[0])
        elif fault == "join" and self.size not in self.nodes:
            self.start(self.size)
        elif fault == "power cut":
            self.end(*self.nodes)
            self.start(*self.rng.sample(range(self.size), self.size))
        else:
            is_spare = self.can_lose_nodes()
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

    swarm.enter(own_network())  # for the firewall rules
    cluster = Cluster(swarm, rng, rows, test, settings)
    for phase in sorted(rng.choices(range(len(PHASES)), k=3)):
        cluster.hit(phase)

    results = cluster.await_results()
    assert results
    weights = np.array(read_model(model)["weights"])
    for node, result in results.items():
        assert result["outcome"] == "complete"
        assert result["test_loss"] == pytest.approx(expected["test_loss"], rel=0.005 if has_lambda else 0.02)
        assert result["test_accuracy"] == pytest.approx(expected["test_accuracy"], abs=0.01)
        if has_lambda:
            assert result["objective"] == pytest.approx(expected["objective"], rel=1e-3)
        difference = read_model(node.out / "model.bin")["weights"] - weights
        assert np.linalg.norm(difference) <= (0.02 if has_lambda else 0.15) * np.linalg.norm(weights)

    # Only the faults that this test has injected can excuse a second model. Each machine that was cut off may have
    # its own, and a later process may get that model from it.
    digests = {result["digest"] for result in results.values()}
    assert len(digests) <= 1 + len(cluster.cut_off)
    connected = [cluster.nodes[i] for i in cluster.nodes if i not in cluster.cut_off | cluster.started_after_outage]
    assert len({results[node]["digest"] for node in connected}) <= 1

    # Of two nodes with different models, at least one warns.
    assert len({result["digest"] for result in results.values() if not result["may_differ"]}) <= 1
