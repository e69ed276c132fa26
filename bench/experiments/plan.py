"""Lists the runs of each experiment."""

import os
from collections.abc import Iterable
from typing import NamedTuple

MACHINES = 8
NODE_COUNTS = 1, 2, 4, MACHINES
DATA_NAMES = "articles", "clicks", "images"
LARGER_SIZE = 5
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
        "train"; "split" for nodes with --split; "ceiling" for independent `train` processes on a part each; one of
        MODES for a loss curve of nodes that hold all rows; or one of PEERS.
    size : int
        A factor for the number of rows.
    solver : str
        "both", "sgd" or "exact".
    megabits : int or None
        The bandwidth of each link.
    fault : str or None
        "slow" gives the last machine SLOW_SPEED. "kill" kills the leader.
    threads : int or None
        If set, the run has the whole host and no quota.
    """

    data: str
    route: str = "split"
    machines: int = MACHINES
    size: int = 1
    solver: str = "both"
    megabits: int | None = None
    fault: str | None = None
    threads: int | None = None

    def __str__(self) -> str:
        changed = [name for name in self._fields[3:] if getattr(self, name) != self._field_defaults[name]]
        settings = [f"{name} {getattr(self, name)}" for name in changed]
        return ", ".join([self.data, f"{self.route} on {self.machines}", *settings])


def train(data: str, **settings) -> Run:
    return Run(data, "train", 1, **settings)


def curve(mode: str, fault: str | None) -> Run:
    return Run("images", mode, CURVE_NODES, solver="sgd", fault=fault)


def plan_experiments(turns: int) -> dict[str, list[Run]]:
    """Return the runs of each experiment, in an order that fills the batches. A repeated run is listed repeatedly."""

    def on_all_data(*route, **settings) -> list[Run]:
        return [Run(data, *route, **settings) for data in DATA_NAMES]

    thread_counts = [2**power for power in range(len(os.sched_getaffinity(0)).bit_length())]
    return {
        "speed": turns * (on_all_data("train", 1) + on_all_data("split", 1) + on_all_data()),
        "scaling": on_all_data("split", 2) + on_all_data("split", 4) + on_all_data("ceiling"),
        "slow": on_all_data(fault="slow"),
        "links": [run for megabits in LINK_MEGABITS for run in on_all_data(megabits=megabits)],
        "larger": [
            Run("articles", size=LARGER_SIZE),
            Run("articles", "ceiling", size=LARGER_SIZE),
            train("articles", size=LARGER_SIZE),
        ],
        "solvers": [
            *on_all_data("train", 1, solver="sgd"),
            *on_all_data("train", 1, solver="exact"),
            *on_all_data(solver="sgd"),
            *on_all_data(solver="exact"),
        ],
        "threads": [train(data, solver="sgd", threads=count) for data in DATA_NAMES for count in thread_counts],
        "curves": [curve(mode, fault) for fault in FAULTS for mode in MODES],
        **{peer: on_all_data(peer) for peer in PEERS},
    }


def form_batches(runs: Iterable[Run]) -> list[list[Run]]:
    """Group consecutive runs that fit on MACHINES machines together."""
    batches, free = [], 0
    for run in runs:
        needed = MACHINES if run.threads else run.machines
        if needed > free:
            batches.append([])
            free = MACHINES
        batches[-1].append(run)
        free -= needed
    return batches
