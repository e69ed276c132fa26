"""Derives the costs of the network from the results, and estimates the time of a much larger job from them."""

import math

from bench.harness import RunError, format_table

from .plan import LARGEST_RUN, SLOW_LINK_RUN, WIDE_RUN, Run
from .store import Store

BYTES_PER_WEIGHT = 4  # in a vector of floats

# The job and the cluster of the estimate.
ROWS, NONZEROS_PER_ROW, WEIGHTS = 1e9, 40, 2**24
MACHINES, CORES, LINK_GBIT = 100, 16, 10
SGD_NONZEROS = 2048 * WEIGHTS / MACHINES  # the default length of SGD; see sgd/job/defaults.cpp


def read_phase(result: dict, phase: str) -> dict:
    """Return the coordinator's costs in the phase "sgd" or "passes"; see `meter`."""
    if not result.get("phases"):
        raise RunError(f"the run '{result['run']}' was too short to measure its phases")
    return result["phases"][phase]


def measure_pass_seconds(store: Store, run: Run) -> float:
    """Return the time of an exact pass, scaled to machines with a whole core."""

    def divide(result: dict) -> float:
        phase = read_phase(result, "passes")
        return phase["seconds"] / phase["passes"]

    return store.median(run, divide) * store.find_cores(run)


def measure_seconds_per_byte(store: Store, phase: str) -> float:
    """Return the network thread's CPU time for each byte on its link. The wide model has the most traffic."""

    def divide(result: dict) -> float:
        costs = read_phase(result, phase)
        return costs["network_seconds"] / costs["link_bytes"]

    return store.median(WIDE_RUN, divide)


def scale_depth(run: Run) -> float:
    """Return how much deeper the tree of the estimate's cluster is than the tree of `run`."""
    return math.log(MACHINES) / math.log(run.nodes)


def estimate_rows(store: Store) -> tuple[str, float]:
    alone = LARGEST_RUN.alone
    cost = store.median(alone, lambda result: result["cpu_seconds"][0] / result["nonzeros"])
    return f"{cost * 1e9:.0f} ns per nonzero", cost * ROWS * NONZEROS_PER_ROW / (MACHINES * CORES)


def estimate_weights(store: Store) -> tuple[str, float]:
    """Count all time outside SGD and the passes, although some of it goes to reading the rows."""

    def divide(result: dict) -> float:
        phase_seconds = sum(read_phase(result, phase)["seconds"] for phase in ("sgd", "passes"))
        return (result["seconds"] - phase_seconds) / result["weights"]

    cost = store.median(WIDE_RUN, divide) * store.find_cores(WIDE_RUN)
    return f"{cost * 1e9:,.0f} ns per weight on {WIDE_RUN.nodes} nodes", cost * scale_depth(WIDE_RUN) * WEIGHTS


def estimate_deltas(store: Store) -> tuple[str, float]:
    """Take the traffic per nonzero from the largest run, whose nodes can merge the fewest updates."""

    def divide(result: dict) -> float:
        trained_nonzeros = result["nonzeros"] * result["updates"] / result["rows"]
        return read_phase(result, "sgd")["link_bytes"] / trained_nonzeros

    traffic, cost = store.median(LARGEST_RUN, divide), measure_seconds_per_byte(store, "sgd")
    return f"{traffic:.1f} bytes per nonzero of SGD, at {cost * 1e9:.1f} ns each", traffic * cost * SGD_NONZEROS


def estimate_passes(store: Store) -> tuple[str, float]:
    """Count a pass in vectors of weights. A vector moves as fast as the link or the network thread allows."""
    run, passes = SLOW_LINK_RUN, store.median(LARGEST_RUN, "passes")
    assert run.link_gbit
    vector_seconds = store.median(run, "weights") * BYTES_PER_WEIGHT * 8 / (run.link_gbit * 1e9)
    vectors = measure_pass_seconds(store, run) / vector_seconds

    seconds_per_byte = max(8 / (LINK_GBIT * 1e9), measure_seconds_per_byte(store, "passes"))
    pass_seconds = vectors * scale_depth(run) * WEIGHTS * BYTES_PER_WEIGHT * seconds_per_byte
    cost = f"{passes:.0f} passes; on {run.nodes} nodes, each takes as long as sending the weights {vectors:.1f} times"
    return cost, passes * pass_seconds


def format_estimate(store: Store) -> str:
    """Return the table of the estimate. It assumes that the work on rows divides evenly among all cores."""
    rows_cost, rows_seconds = estimate_rows(store)
    parts = {
        "reading and learning the rows": (rows_cost, rows_seconds),
        "statistics, the first state and the model file": estimate_weights(store),
        "the deltas of SGD": estimate_deltas(store),
        "the traffic of the exact passes": estimate_passes(store),
    }

    rows = [[name, cost, f"{seconds:,.0f}"] for name, (cost, seconds) in parts.items()]
    rows.append([f"**{MACHINES} machines**", "", f"**{sum(seconds for _, seconds in parts.values()):,.0f}**"])
    rows.append(["one machine, if the rows fit", "", f"{MACHINES * rows_seconds:,.0f}"])
    return format_table(["part", "measured cost", "estimated seconds"], rows)
