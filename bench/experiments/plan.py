"""Lists the runs of each experiment."""

from typing import NamedTuple

MACHINES = 8
SPEED_DATA = "paths", "clicks", "kddb"
MODE_DATA = "tenth"
DATA_NAMES = *SPEED_DATA, MODE_DATA, "small-kddb", "hashed", "long"
PEER_ROUTES = {"vw": "one pass", "vw-bfgs": "with L-BFGS"}
MODES = "async", "sync"
ROUND_TRIP_MS = 50
SLOW_SPEED = 0.25


class Run(NamedTuple):
    """The settings of a measurement.

    Attributes
    ----------
    data : str
        One of DATA_NAMES.
    route : str
        "train" for one machine. The others have `nodes`: "split" for nodes with --split, "whole" for nodes that
        read all rows, and PEER_ROUTES for Vowpal Wabbit's cluster.
    mode, solver : str
        The values of --mode and --solver.
    round_trip_ms : int
        The latency that the network adds, for a machine with a whole core. The runner divides it by the CPU quota.
    killed : str or None
        "coordinator", which is killed after half of the baseline's time; or "trainer", a member that is killed after
        half of the baseline's SGD.
    slowed : str or None
        "member", which has SLOW_SPEED from its start; or "coordinator", which has it once the run exists.
    nodes : int
        The size of the cluster. The route "train" ignores it.
    link_gbit : float or None
        The speed of each link in Gbit/s, for a machine with a whole core. The runner multiplies it by the CPU quota.
    hash_bits : int or None
        The value of --hash, in place of the default.
    """

    data: str
    route: str = "split"
    mode: str = "async"
    solver: str = "auto"
    round_trip_ms: int = 0
    killed: str | None = None
    slowed: str | None = None
    nodes: int = MACHINES
    link_gbit: float | None = None
    hash_bits: int | None = None

    @property
    def machines(self) -> int:
        return 1 if self.route == "train" else self.nodes

    @property
    def quota_factor(self) -> float:
        """The factor for a machine's quota.

        Clusters have the same total, so that they fit the host. Machines with limited links mostly wait, and keep their
        quota.
        """
        return 1 if self.machines == 1 or self.link_gbit else MACHINES / self.machines

    @property
    def is_repeated(self) -> bool:
        """Whether --runs applies.

        `train` and the peer do the same work in each run, and the larger clusters are expensive.
        """
        return self.machines == MACHINES and self.route not in PEER_ROUTES

    @property
    def baseline(self) -> Run:
        """The run of hogwild's nodes on the same features and machines, with default options and without faults."""
        return Run(self.data, nodes=self.nodes, hash_bits=self.hash_bits)

    @property
    def alone(self) -> Run:
        """The run of `train` on the same features."""
        return Run(self.data, "train", hash_bits=self.hash_bits)

    def __str__(self) -> str:
        changed = [name for name in self._fields[2:] if getattr(self, name) != self._field_defaults[name]]
        return ", ".join([self.data, self.route, *(f"{name} {getattr(self, name)}" for name in changed)])


FAULT_RUNS = {
    "one is killed during SGD": Run("paths", killed="trainer"),
    "the coordinator is killed halfway": Run("paths", killed="coordinator"),
    "one runs at a quarter of the speed": Run("paths", slowed="member"),
}
# The exact passes are the same in both modes, and their varying number would hide the difference.
MODE_BASELINE = Run(MODE_DATA, "whole", solver="sgd")
MODE_RUNS = {
    "no handicap": MODE_BASELINE,
    f"a round trip of {ROUND_TRIP_MS} ms": MODE_BASELINE._replace(round_trip_ms=ROUND_TRIP_MS),
    "a coordinator at a quarter of the speed": MODE_BASELINE._replace(slowed="coordinator"),
}
SCALING_RUNS = [Run("paths", "train"), *(Run("paths", nodes=nodes) for nodes in (2, 4, 8, 16, 32))]
WIDE_RUN = Run("kddb")
LARGEST_RUN = Run("long", nodes=100)
FEW_WEIGHTS_RUN = Run("paths", hash_bits=18)
SIZE_RUNS = [
    Run("paths", nodes=32),
    FEW_WEIGHTS_RUN,
    FEW_WEIGHTS_RUN._replace(nodes=32),
    WIDE_RUN,
    *(Run("hashed", nodes=nodes) for nodes in (8, 32, 100)),
    Run("long", nodes=32),
    LARGEST_RUN,
]
SLOW_LINK_RUN = Run("small-kddb", nodes=32, link_gbit=0.1)
GIGABIT_RUNS = [run._replace(link_gbit=1) for run in (Run("paths"), FEW_WEIGHTS_RUN)]
# The runs that the README compares at each size.
PEER_RUNS = {
    nodes: [
        Run("paths", nodes=nodes),
        Run("paths", nodes=nodes, killed="coordinator"),
        *(Run("paths", route, nodes=nodes) for route in PEER_ROUTES),
    ]
    for nodes in (MACHINES, 32)
}
# A baseline comes before the runs that depend on its time.
EXPERIMENTS = {
    "speed": [Run(data, route) for route in ("train", "split") for data in SPEED_DATA],
    "faults": [Run("paths"), *FAULT_RUNS.values()],
    "modes": [run._replace(mode=mode) for run in MODE_RUNS.values() for mode in MODES],
    "scaling": SCALING_RUNS,
    "alone": [run.alone for run in SIZE_RUNS],
    "sizes": [each for run in SIZE_RUNS for each in (run.alone, run)],
    "links": [*(each for run in GIGABIT_RUNS for each in (run.baseline, run)), WIDE_RUN, SLOW_LINK_RUN],
    "peer": [Run("paths", "train"), *(run for runs in PEER_RUNS.values() for run in runs)],
}


def schedule(runs: list[Run], rounds: int) -> list[Run]:
    """Return the runs and their repeats in the order of measurement.

    The speed of a shared host drifts, so the runs that are compared take turns: those on the same data. Every other
    round has the reverse order. The first round keeps the given one, in which baselines come first.
    """
    ordered = []
    for data in DATA_NAMES:
        turns = [run for run in runs if run.data == data]
        for _ in range(rounds):
            ordered += turns
            turns = [run for run in reversed(turns) if run.is_repeated]
    return ordered
