"""Lists the runs of each experiment."""

from collections.abc import Iterable
from typing import NamedTuple

MACHINES = 8
NODE_COUNTS = 1, 2, 4, MACHINES
MANY_MACHINES = 32
MAIN_DATA = "paths", "clicks", "wide"
FORMAT_DATA = "articles", "clicks", "images"  # one for each input format
HOST_PEER_DATA = "paths", "articles", "reviews"
DATA_NAMES = *MAIN_DATA, "articles", "images", "reviews", "table"
KILLED_COUNTS = 1, 4
LINK_MEGABITS = 1000, 100
SLOW_SPEED = 0.25
CURVE_NODES = 4
MODES = "async", "sync"
FAULTS = None, "slow", "kill"
PEERS = {"vw": "Vowpal Wabbit", "mllib": "Spark MLlib"}
LOSS_TOLERANCE = 0.005  # by which a peer's test loss may exceed hogwild's


class Run(NamedTuple):
    """The settings of a measurement.

    Attributes
    ----------
    data : str
        One of DATA_NAMES.
    route : str
        "train"; "split" for nodes with --split; one of MODES for a loss curve of nodes that hold all rows; one of
        PEERS; or "fit" for the Python estimator and its peers.
    holdout : bool
        Whether the run has --test 10%.
    solver : str
        "both", "sgd" or "exact".
    megabits : int or None
        The bandwidth of each link.
    fault : str or None
        "slow" gives the last machine SLOW_SPEED. "kill" kills the coordinator.
    killed : int
        The number of other nodes that are killed.
    threads : int or None
        If set, the run has the whole host and no quota.
    """

    data: str
    route: str = "split"
    machines: int = MACHINES
    holdout: bool = False
    solver: str = "both"
    megabits: int | None = None
    fault: str | None = None
    killed: int = 0
    threads: int | None = None

    @property
    def has_crash(self) -> bool:
        return self.fault == "kill" or self.killed > 0

    @property
    def baseline(self) -> "Run":
        """The run of hogwild with default options, on the same machines and without faults."""
        return train(self.data, threads=self.threads) if self.threads else Run(self.data)

    def __str__(self) -> str:
        changed = [name for name in self._fields[3:] if getattr(self, name) != self._field_defaults[name]]
        settings = [f"{name} {getattr(self, name)}" for name in changed]
        return ", ".join([self.data, f"{self.route} on {self.machines}", *settings])


def train(data: str, **settings) -> Run:
    return Run(data, "train", 1, **settings)


def curve(mode: str, fault: str | None) -> Run:
    return Run("images", mode, CURVE_NODES, solver="sgd", fault=fault)


def add_baselines(runs: Iterable[Run]) -> list[Run]:
    return [each for run in runs for each in (run.baseline, run)]


SPEED_RUNS = Run("paths"), Run("clicks"), Run("clicks", holdout=True), Run("wide"), Run("articles"), Run("images")


def plan_experiments(host_cores: int) -> dict[str, list[Run]]:
    """Return all runs that each experiment needs. Experiments share runs, and the most important ones come first."""
    thread_counts = [2**power for power in range(host_cores.bit_length())]
    solver_runs = [Run(data, solver=solver) for data in FORMAT_DATA for solver in ("both", "sgd", "exact")]
    return {
        "speed": [*(train(run.data, holdout=run.holdout) for run in SPEED_RUNS), *SPEED_RUNS],
        "crashes": add_baselines(Run("paths", killed=count) for count in KILLED_COUNTS),
        "slow": add_baselines([Run("clicks", fault="slow")]),
        "costs": [Run("clicks", machines=count) for count in (*NODE_COUNTS, MANY_MACHINES)],
        "serial": [train(data, threads=host_cores) for data in MAIN_DATA],
        "vw": add_baselines(Run(data, "vw") for data in ("clicks", "paths")),
        "host-vw": add_baselines(Run(data, "vw", 1, threads=host_cores) for data in HOST_PEER_DATA),
        "fit": [Run("table", "fit", 1, threads=host_cores)],
        "failover": add_baselines([Run("paths", fault="kill")]),
        "many": add_baselines([Run("paths", machines=MANY_MACHINES)]),
        "mllib": add_baselines(Run(data, "mllib") for data in ("clicks", "paths")),
        "host-mllib": add_baselines([Run("paths", "mllib", 1, threads=host_cores)]),
        "links": add_baselines(Run(data, megabits=rate) for data in ("clicks", "paths") for rate in LINK_MEGABITS),
        "scaling": [Run(data, machines=count) for data in MAIN_DATA for count in NODE_COUNTS],
        "solvers": [*(train(run.data, solver=run.solver) for run in solver_runs), *solver_runs],
        "threads": [train(data, solver="sgd", threads=count) for data in FORMAT_DATA for count in thread_counts],
        "curves": [curve(mode, fault) for fault in FAULTS for mode in MODES],
    }


def form_batches(runs: Iterable[Run]) -> list[list[Run]]:
    """Put each run into the first batch that has room on MACHINES machines. Runs that need all keep their order."""

    def fit_together(batch: list[Run]) -> bool:
        return sum(MACHINES if run.threads else run.machines for run in batch) <= MACHINES

    batches = []
    for run in runs:
        if batch := next((batch for batch in batches if fit_together([*batch, run])), None):
            batch.append(run)
        else:
            batches.append([run])
    return batches
