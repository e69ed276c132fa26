"""Extrapolates the measured clicks to a terabyte, as docs/internals/experiments.md explains."""

from typing import NamedTuple

from .plan import Run
from .store import Store

FILE_BYTES = 1e12
CORES = 8
LINK_BYTES_PER_SECOND = 10e9 / 8
VALUES_PER_ROW = 39
BYTES_PER_ENTRY = 2  # of a delta; see sgd/replica/delta.hpp

# The rules by which an asynchronous node publishes, from sgd/cluster/train/async_mode.cpp and member/timeouts.hpp.
MIN_INTERVAL_SECONDS = 0.005
INTERVAL_SECONDS_PER_MEMBER = 0.00025
MAX_INTERVAL_SECONDS = 1
INTERVAL_SHARE_OF_AGE = 0.01
MIN_WINDOW_UPDATES = 2000
WINDOW_SHARE_OF_DONE = 0.5
MAX_WINDOW_SHARE_OF_RUN = 0.04


def list_interval_shares(sgd_seconds: float, machines: int) -> list[float]:
    """Return the share of a node's updates in each of its deltas, if it publishes whenever its timer allows."""
    shortest = max(MIN_INTERVAL_SECONDS, INTERVAL_SECONDS_PER_MEMBER * machines)
    age, shares = 0.0, []
    while age < sgd_seconds:
        interval = max(shortest, min(INTERVAL_SHARE_OF_AGE * age, MAX_INTERVAL_SECONDS))
        age += interval
        shares.append(interval / sgd_seconds)
    return shares


def list_window_shares(updates: float) -> list[float]:
    """Return the share of a node's updates in each of its deltas, if it publishes only when its window is full."""
    done, shares = 0.0, []
    while done < updates:
        window = min(max(MIN_WINDOW_UPDATES, WINDOW_SHARE_OF_DONE * done), MAX_WINDOW_SHARE_OF_RUN * updates)
        done += window
        shares.append(window / updates)
    return shares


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
        rows_per_core, updates = self.rows / (machines * CORES), self.epochs * self.rows
        seconds_per_byte = self.seconds_per_delta_byte + 1 / LINK_BYTES_PER_SECOND

        def time_deltas(shares: list[float]) -> float:
            entries = sum(min(self.weights, VALUES_PER_ROW * share * updates / machines) for share in shares)
            return (machines - 1) * entries * BYTES_PER_ENTRY * seconds_per_byte

        limits = list_window_shares(updates), list_interval_shares(self.sgd_seconds_per_row * rows_per_core, machines)
        return Estimate(self.seconds_per_row * rows_per_core, tuple(map(len, limits)), tuple(map(time_deltas, limits)))
