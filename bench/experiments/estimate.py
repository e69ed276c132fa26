"""Predicts the time of a cluster with --split from one run of `train`. See docs/internals/experiments.md.

More machines divide the work on the rows, and add an overhead that more cores do not shorten:

    seconds = CPU seconds of `train` / (machines * cores)
            + passes * weights * levels of the tree * (tree_seconds + tree_bytes / speed of a link)
            + (machines - 1) * machine_seconds

`fit_costs` takes the constants from the paths alone, so that the other data can test them. The deltas of the paths are
too small to need a separate term. A large job's deltas do need one, so `Job.has_full_deltas` adds them.

All times are for whole cores: ten seconds with a quota of 0.2 cores count as two.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

from .plan import SCALING_RUNS, Run
from .store import Store, find_max_cpu_seconds, find_max_link_megabytes

FITTED_RUNS = [run for run in SCALING_RUNS if run.machines > 1]

# A busy node publishes once per send window: about 25 times while the window grows to 4 % of a large run, and 25 times
# afterwards. See "Overload" in docs/internals/protocol.md.
DELTAS_PER_NODE = 50
BYTES_PER_DELTA_ENTRY = 2  # see sgd/cluster/replica/delta.hpp


class Job(NamedTuple):
    """The measurements of a run of `train`, and whether to assume that every delta changes every weight."""

    cpu_seconds: float
    passes: float
    weights: float
    has_full_deltas: bool = False

    def enlarge(self, factor: float) -> "Job":
        """Return the job with `factor` times the rows, but the same weights and passes."""
        return self._replace(cpu_seconds=factor * self.cpu_seconds)


def count_levels(machines: int) -> float:
    """Return the depth of a reduction's tree, in which a partly filled level counts as a fraction.

    The root has four children and the other nodes three, so L levels hold 2 * 3^L - 1 machines: 1, 5, 17, 53.
    """
    return math.log((machines + 1) / 2, 3)


def count_weight_hops(job: Job, machines: int) -> float:
    """Return how often a weight crosses a level of the tree, in all passes together."""
    return job.passes * job.weights * count_levels(machines)


class Costs(NamedTuple):
    """The constants of the model. In its methods, a `link_gbit` of None is a link without a limit.

    Attributes
    ----------
    tree_seconds, tree_bytes : float
        The time, and the traffic of the busiest link, per weight, pass and level.
    machine_seconds : float
        The time that each additional machine adds to a run.
    delta_byte_seconds : float
        The CPU time of a network thread during SGD, per received byte.
    """

    tree_seconds: float
    tree_bytes: float
    machine_seconds: float
    delta_byte_seconds: float

    def predict_overhead(self, job: Job, machines: int, link_gbit: float | None = None) -> float:
        """Return the seconds that a cluster needs beyond the work on its rows."""
        link_byte_seconds = 8 / (link_gbit * 1e9) if link_gbit else 0
        hop_seconds = self.tree_seconds + self.tree_bytes * link_byte_seconds

        delta_bytes = DELTAS_PER_NODE * BYTES_PER_DELTA_ENTRY * job.weights if job.has_full_deltas else 0
        peer_seconds = self.machine_seconds + delta_bytes * (self.delta_byte_seconds + link_byte_seconds)

        return count_weight_hops(job, machines) * hop_seconds + (machines - 1) * peer_seconds

    def predict_seconds(self, job: Job, machines: int, cores: int = 1, link_gbit: float | None = None) -> float:
        """Return the time from the files to the model."""
        return job.cpu_seconds / (machines * cores) + self.predict_overhead(job, machines, link_gbit)

    def find_break_even(self, job: Job, machines: int, link_gbit: float | None = None) -> float:
        """Return the seconds of work on rows that each of `machines` must have for one more machine to pay.

        The new machine takes over 1 / (machines + 1) of that work, which must exceed the overhead that it adds.
        """
        before, after = (self.predict_overhead(job, count, link_gbit) for count in (machines, machines + 1))
        return (machines + 1) * (after - before)


def read_job(store: Store, run: Run) -> Job:
    """Return the job of `run` as `train` has measured it. A prediction thus uses nothing from the cluster's run."""
    alone = Run(run.data, "train", min_count=run.min_count)
    return Job(*(store.median(alone, figure) for figure in (find_max_cpu_seconds, "passes", "weights")))


def read_whole_core_seconds(store: Store, run: Run) -> float:
    """Return the elapsed time of `run`, times the quota of its machines."""
    return store.median(run) * store.setup["cores"] * run.quota_factor


def fit_two_factors(u: Sequence[float], v: Sequence[float], y: Sequence[float]) -> tuple[float, float]:
    """Return the a >= 0 and b >= 0 that minimise |a u + b v - y|. The vectors u and v must not be parallel."""

    def dot(left: Sequence[float], right: Sequence[float]) -> float:
        return sum(first * second for first, second in zip(left, right))

    # Solve the normal equations by Cramer's rule.
    uu, uv, vv, uy, vy = dot(u, u), dot(u, v), dot(v, v), dot(u, y), dot(v, y)
    determinant = uu * vv - uv * uv
    a, b = (uy * vv - vy * uv) / determinant, (vy * uu - uy * uv) / determinant
    if a >= 0 and b >= 0:
        return a, b

    # Otherwise one factor is zero. Keep the one that lowers the squared error more on its own.
    a, b = max(0, uy / uu), max(0, vy / vv)
    return (a, 0) if a * uy >= b * vy else (0, b)


def fit_costs(store: Store) -> Costs:
    """Return the constants with the least squared relative error on FITTED_RUNS."""
    paths = Run("paths")
    job = read_job(store, paths)

    hops, peers, overheads = [], [], []
    for run in FITTED_RUNS:
        seconds = read_whole_core_seconds(store, run)
        hops.append(count_weight_hops(job, run.machines) / seconds)
        peers.append((run.machines - 1) / seconds)
        overheads.append((seconds - job.cpu_seconds / run.machines) / seconds)
    tree_seconds, machine_seconds = fit_two_factors(hops, peers, overheads)

    tree_bytes = 1e6 * store.median(paths, find_max_link_megabytes) / count_weight_hops(job, paths.machines)
    delta_byte_seconds = store.median(paths, lambda result: result["delta_cpu_seconds"] / result["delta_bytes"])
    return Costs(tree_seconds, tree_bytes, machine_seconds, delta_byte_seconds)
