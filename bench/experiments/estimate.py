"""Extrapolates the measured clicks to a terabyte, as docs/internals/experiments.md explains."""

from typing import NamedTuple

from .plan import Run
from .store import Store

FILE_BYTES = 1e12
CORES = 8
LINK_BYTES_PER_SECOND = 10e9 / 8
BYTES_PER_WEIGHT = 2  # in a delta; see sgd/replica/delta.hpp

# The rules by which an asynchronous node publishes, from sgd/cluster/train/async_mode.cpp and member/timeouts.hpp.
MIN_INTERVAL_SECONDS = 0.005
INTERVAL_SECONDS_PER_MEMBER = 0.00025
MAX_INTERVAL_SECONDS = 1
INTERVAL_SHARE_OF_AGE = 0.01
MIN_WINDOW_UPDATES = 2000
WINDOW_SHARE_OF_DONE = 0.5
MAX_WINDOW_SHARE_OF_RUN = 0.04


def count_intervals(sgd_seconds: float, machines: int) -> int:
    """Return the deltas of a node that publishes whenever its timer allows."""
    shortest = max(MIN_INTERVAL_SECONDS, INTERVAL_SECONDS_PER_MEMBER * machines)
    age, count = 0.0, 0
    while age < sgd_seconds:
        age += max(shortest, min(INTERVAL_SHARE_OF_AGE * age, MAX_INTERVAL_SECONDS))
        count += 1
    return count


def count_windows(updates: float) -> int:
    """Return the deltas of a node that publishes only when its send window is full."""
    done, count = 0.0, 0
    while done < updates:
        done += min(max(MIN_WINDOW_UPDATES, WINDOW_SHARE_OF_DONE * done), MAX_WINDOW_SHARE_OF_RUN * updates)
        count += 1
    return count


class Estimate(NamedTuple):
    """The parts of a run's time. The pairs are for the fewest deltas and for the most."""

    row_seconds: float
    delta_counts: tuple[int, int]
    delta_seconds: tuple[float, float]


class ClickCosts:
    """The measured costs of the clicks.

    Attributes
    ----------
    rows : float
        The number of rows in FILE_BYTES.
    seconds_per_row, sgd_seconds_per_row : float
        The CPU time of all of `train`, and that of its SGD.
    seconds_per_delta_byte : float
        The CPU time of a node's network thread during SGD, over the bytes that it has received.
    """

    def __init__(self, store: Store) -> None:
        alone, nodes = Run("clicks", "train"), Run("clicks")
        measured_rows = store.median(alone, "rows")
        self.rows = FILE_BYTES * measured_rows / store.median(alone, "file_bytes")
        self.weights = store.median(alone, "weights")
        self.epochs = store.median(alone, "updates") / measured_rows
        self.seconds_per_row = store.median(alone, lambda result: result["cpu_seconds"][0]) / measured_rows
        self.sgd_seconds_per_row = store.median(alone, "sgd_seconds") * store.setup["cores"] / measured_rows
        self.seconds_per_delta_byte = store.median(nodes, lambda each: each["delta_cpu_seconds"] / each["delta_bytes"])

    def estimate(self, machines: int) -> Estimate:
        rows_per_core = self.rows / (machines * CORES)
        fewest = count_windows(self.epochs * self.rows)
        most = max(fewest, count_intervals(self.sgd_seconds_per_row * rows_per_core, machines))
        received_bytes = (machines - 1) * self.weights * BYTES_PER_WEIGHT  # for each delta of its own
        seconds = received_bytes * (self.seconds_per_delta_byte + 1 / LINK_BYTES_PER_SECOND)
        return Estimate(self.seconds_per_row * rows_per_core, (fewest, most), (fewest * seconds, most * seconds))
