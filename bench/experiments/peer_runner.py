"""Measures Vowpal Wabbit's cluster on emulated machines.

The route "vw" is one online pass, after which the nodes average their weights. "vw-bfgs" continues with L-BFGS, as in
Agarwal et al. (2014), "A reliable effective terascale linear learning system". Each node gets a shuffled share of the
rows in its own format, and that conversion does not count. The traffic is not encrypted.
"""

import contextlib
import itertools
import math
import os
import sys
import time
from argparse import Namespace

from bench import harness
from bench.harness import HOST_CORES, REPOSITORY, Command, scratch_directory
from bench.harness.groups import ProcessGroup
from bench.peers.online import cache_lines
from bench.peers.spanning_tree import serve_spanning_tree
from bench.peers.vowpal_wabbit import measure_test_loss
from bench.peers.vowpal_wabbit_node import READY, START_SIGNAL

from .data import prepare_data
from .emulation import create_machines
from .plan import Run
from .store import Store

MAX_BFGS_PASSES = 20  # It stops earlier if a pass gains under 0.1 %.
DEFAULT_HASH_BITS = 18
WORDS_PER_PATH = 9  # on average

# A node fails unless it finds a name for its parent's address. This prefix gives one process the file `hosts`.
WITH_HOST_NAMES = "unshare", "--mount", "sh", "-c", 'mount --bind hosts /etc/hosts && exec "$@"', "sh"


class PeerMeasurement:
    """One run of Vowpal Wabbit, with the interface of `runner.Measurement`. The baseline of `run` must be in `store`."""

    def __init__(self, run: Run, store: Store, options: Namespace, resources: contextlib.ExitStack) -> None:
        self.run, self.data = run, prepare_data(run.data, options.scale)
        self.startup_cpu_seconds: list[float] = []

        # The peer gets as many weights as hogwild, and the penalty that hogwild has chosen. Its objective sums the
        # losses, and its words have the value 1, whereas hogwild's texts have the length 1.
        self.hash_bits = max(DEFAULT_HASH_BITS, math.ceil(math.log2(store.median(run.baseline, "weights"))))
        self.penalty = store.median(run.baseline, "lambda") * self.data.rows * WORDS_PER_PATH

        directory = resources.enter_context(scratch_directory())
        shares = "--number", f"l/{run.nodes}", "--numeric-suffixes", "--suffix-length=3"
        harness.run(["split", *shares, cache_lines(self.data.train), "share"])

        machines = create_machines(run, options.cores, resources)
        self.hosts = [machine.host for machine in machines]
        names = "".join(f"{host.address} node-{index}\n" for index, host in enumerate(self.hosts))
        (directory / "hosts").write_text(names)

        tree = resources.enter_context(serve_spanning_tree(run.nodes, self.hosts[0].listen()))
        commands = [
            [*machine.prefix, *self.make_command(index, core, tree)]
            for (index, machine), core in zip(enumerate(machines), itertools.cycle(HOST_CORES))
        ]
        self.group = ProcessGroup(commands, directory)

    def make_command(self, index: int, core: int, tree: Command) -> Command:
        common = f"{' '.join(map(str, tree))} --node {index} -d share{index:03} --holdout_off --predict_only_model"
        online = f"{common} -b {self.hash_bits}"
        stages = [f"{online} -f model{index}"]
        if self.run.route == "vw-bfgs":
            cache = f"--cache_file cache{index}"
            bfgs = f"--bfgs --mem 5 --passes {MAX_BFGS_PASSES} --l2 {self.penalty}"
            stages = [f"{online} {cache} -f online{index}", f"{common} {cache} -i online{index} {bfgs} -f model{index}"]

        # The parser's thread and the learner's need the least CPU time if they share a core, and rarely take turns.
        pin = "chrt", "--batch", 0, "taskset", "--cpu-list", core
        python = "env", f"PYTHONPATH={REPOSITORY}", "OPENBLAS_NUM_THREADS=1", sys.executable
        return [*WITH_HOST_NAMES, *pin, *python, "-m", "bench.peers.vowpal_wabbit_node", *stages]

    def poll(self) -> bool:
        """Start the clock and the nodes once all are ready, and return whether the run has ended."""
        nodes = range(self.run.nodes)
        is_ready = not self.startup_cpu_seconds and all(READY in self.group.read_log(index) for index in nodes)
        has_ended = self.group.poll()
        if is_ready:
            self.startup_cpu_seconds = self.group.cpu_seconds.copy()
            self.group.start_time = time.time()
            for pid in filter(None, map(self.group.find_pid, nodes)):
                os.kill(pid, START_SIGNAL)
        return has_ended

    def collect(self) -> dict:
        """Return the result of the run, which must have ended."""
        cpu_seconds = zip(self.group.cpu_seconds, self.startup_cpu_seconds)
        return {
            "run": self.run,
            "rows": self.data.rows,
            "seconds": round(self.group.seconds, 3),
            "cpu_seconds": [round(total - startup, 2) for total, startup in cpu_seconds],
            "link_bytes": [host.count_bytes() for host in self.hosts],
            "test_loss": measure_test_loss("model0", cache_lines(self.data.test)),
        }
