"""Formats the results as Markdown tables. TABLES has them by the names that the documents use."""

import statistics

from bench.harness import format_table

from .cost_model import CostModel, Job, count_sent_bytes
from .plan import (
    HOST_PEER_DATA,
    KILLED_COUNTS,
    LINK_MEGABITS,
    MACHINES,
    MAIN_DATA,
    MANY_MACHINES,
    PEERS,
    SPEED_RUNS,
    Run,
    train,
)
from .store import NotMeasuredError, Series


def describe_data(result: dict) -> str:
    return f"{result['run'].data}: {result['rows']:,} rows, {result['file_bytes'] / 1e6:,.0f} MB"


def format_seconds(series: Series, run: Run) -> str:
    """Return the median time, with the range if the run was repeated."""
    times = [result["seconds"] for result in series.find_all(run)]
    return f"{series.seconds(run):.1f}" + (f" ({times[0]:.1f}–{times[-1]:.1f})" if len(times) > 1 else "")


def format_speed(series: Series) -> str:
    def make_row(many: Run) -> list:
        one = train(many.data, holdout=many.holdout)
        return [
            describe_data(series[one]) + (", `--test 10%`" if many.holdout else ""),
            f"{series[many]['weights']:,}",
            format_seconds(series, one),
            format_seconds(series, many),
            f"**{series.seconds(one) / series.seconds(many):.1f}**",
            f"{series[one]['cpu_seconds'][0] / max(series[many]['cpu_seconds']):.1f}",
            f"{series[one]['passes']}, {series[many]['passes']}",
            f"{series[one]['test_loss']:.4f}, {series[many]['test_loss']:.4f}",
        ]

    names = ["", "weights", "`train`, s", "8 nodes, s", "speed-up", "in CPU time", "passes", "test losses"]
    return format_table(names, series.map_measured(make_row, SPEED_RUNS))


def format_memory(series: Series) -> str:
    def make_row(data: str) -> list:
        (alone,), peaks = series[train(data)]["peak_mib"], series[Run(data)]["peak_mib"]
        return [data, alone, statistics.median_low(peaks), max(peaks)]

    names = ["peak MiB", "`train`", "median of 8 nodes", "largest of 8"]
    return format_table(names, series.map_measured(make_row, MAIN_DATA))


def format_many(series: Series) -> str:
    def make_row(data: str) -> list:
        pair = series[Run(data)], series[Run(data, machines=MANY_MACHINES)]
        busiest = [max(result["link_bytes"]) for result in pair]
        return [
            data,
            " → ".join(f"{size / 1e6:,.0f}" for size in busiest),
            f"**{busiest[1] / busiest[0]:.2f}**",
            " → ".join(f"{result['delta_bytes'] / 1e6:.1f}" for result in pair),
            " → ".join(f"{max(result['cpu_seconds']):.1f}" for result in pair),
            " → ".join(f"{result['passes']}" for result in pair),
            " → ".join(f"{result['test_loss']:.4f}" for result in pair),
        ]

    names = ["busiest link, MB", "ratio", "deltas to a node, MB", "busiest node, CPU s", "passes", "test loss"]
    return format_table(["8 → 32 nodes", *names], series.map_measured(make_row, MAIN_DATA))


def format_crashes(series: Series) -> str:
    def make_row(run: Run) -> list:
        result = series[run]
        return [
            "the coordinator" if run.fault else f"{run.killed} of {run.machines}",
            f"{result['kill_seconds']:.1f}" if run.has_crash else "",
            format_seconds(series, run),
            f"**{result['seconds'] / series.seconds(run.baseline):.2f}**",
            result["passes"],
            f"{result['test_loss']:.4f}",
        ]

    runs = [*(Run("paths", killed=count) for count in KILLED_COUNTS), Run("paths", fault="kill")]
    names = ["machines killed", "after s", "s to the model", "relative time", "passes", "test loss"]
    return format_table(names, [make_row(Run("paths")), *series.map_measured(make_row, runs)])


def format_handicaps(series: Series) -> str:
    def make_row(run: Run) -> list:
        handicap = f"links of {run.megabits:,} Mbit/s" if run.megabits else "one machine at a quarter of the speed"
        ratio = series.seconds(run) / series.seconds(run.baseline)
        return [run.data, handicap, format_seconds(series, run), f"**{ratio:.2f}**"]

    runs = [Run("clicks", fault="slow"), *(Run(data, megabits=rate) for data in MAIN_DATA for rate in LINK_MEGABITS)]
    return format_table(["", "8 nodes with", "s", "relative time"], series.map_measured(make_row, runs))


def compare_with_peers(series: Series, runs: list[Run]) -> str:
    def make_row(run: Run) -> list:
        own, peer = series[run.baseline], series[run]
        online = peer.get("online")
        return [
            run.data,
            format_seconds(series, run.baseline),
            f"{own['test_loss']:.4f}",
            f"{PEERS[run.route]} {peer['version']}",
            ("" if peer["reached"] else "over ") + format_seconds(series, run),
            f"{peer['test_loss']:.4f} after pass {peer['passes']}" if peer["passes"] else "no model yet",
            f"**{'' if peer['reached'] else 'under '}{own['seconds'] / peer['seconds']:.2f}**",
            f"{own['seconds'] / online['seconds']:.2f} ({online['test_loss']:.4f})" if online else "",
        ]

    names = ["", "hogwild, s", "test loss", "peer", "s", "test loss", "ratio", "ratio to one online pass (its loss)"]
    return format_table(names, series.map_measured(make_row, runs))


def format_peers(series: Series) -> str:
    return compare_with_peers(series, [Run(data, peer) for data in MAIN_DATA for peer in PEERS])


def format_host_peers(series: Series) -> str:
    cores = series.setup["host_cores"]
    return compare_with_peers(series, [Run(data, peer, 1, threads=cores) for data in HOST_PEER_DATA for peer in PEERS])


def format_fit(series: Series) -> str:
    own = series[Run("table", "fit", 1, threads=series.setup["host_cores"])]
    peer = own["peer"]
    row = [
        "{:,} × {:,}".format(*own["shape"]),
        f"{own['seconds']:.2f}",
        f"{own['accuracy']:.2f}",
        peer["name"],
        f"{peer['seconds']:.2f}",
        f"{peer['accuracy']:.2f}",
        f"**{own['seconds'] / peer['seconds']:.2f}**",
    ]
    return format_table(["array", "hogwild, s", "accuracy, %", "best peer", "s", "accuracy, %", "ratio"], [row])


def format_serial(series: Series) -> str:
    cores = series.setup["host_cores"]
    if cores == 1:
        raise NotMeasuredError("a host with several cores")

    def make_row(data: str) -> list:
        run = train(data, threads=cores)
        (cpu_seconds,) = series[run]["cpu_seconds"]
        serial_seconds = (cores * series.seconds(run) - cpu_seconds) / (cores - 1)
        share = f"**{100 * serial_seconds / cpu_seconds:.0f} %**" if serial_seconds <= cpu_seconds else "unknown"
        return [data, format_seconds(series, run), f"{cpu_seconds:.1f}", share]

    return format_table(["`train`", "s", "CPU s", "share on one thread"], series.map_measured(make_row, MAIN_DATA))


def format_costs(series: Series) -> str:
    def make_row(data: str) -> list:
        model, job = CostModel(series, data), Job.from_result(series[Run(data)])
        times = (model.cpu_seconds * [[1e6, 1e3], [1e6, 1e9], [1e6, 1e3]]).flat
        factors = [f"{value:,.1f}" for value in (*times, model.sum_bytes, model.delta_bytes)]
        return [data, f"{job.weights:,}", job.passes, *factors, f"{model.delta_exponent:.2f}"]

    names = ["", "w", "P", "r, µs", "a, ms", "u, µs", "d, ns", "p, µs", "s, ms", "σ", "δ", "γ"]
    return format_table(names, series.map_measured(make_row, MAIN_DATA))


def format_check(series: Series) -> str:
    def make_row(run: Run) -> list:
        model, job = CostModel(series, run.data), Job.from_result(series[run])
        times = series.seconds(run), sum(model.predict_seconds(job).values())
        sizes = count_sent_bytes(series[run]), model.predict_bytes(job)
        return [
            f"{run.data}, {run.machines} nodes" + (f", {run.megabits:,} Mbit/s" if run.megabits else ""),
            *(f"{seconds:.1f}" if run.machines <= MACHINES else "" for seconds in times),
            *(f"{size / 1e6:,.0f}" for size in sizes),
        ]

    runs = [Run(data, machines=count) for data in MAIN_DATA for count in (4, MANY_MACHINES)]
    runs += [Run(data, megabits=rate) for data in MAIN_DATA for rate in LINK_MEGABITS]
    return format_table(["", "measured s", "model", "measured MB", "model"], series.map_measured(make_row, runs))


def format_estimate(series: Series) -> str:
    model, measured = CostModel(series, "clicks"), series[Run("clicks")]
    clicks = 1e12 * measured["rows"] / measured["file_bytes"]
    rows = []
    for machines in (MACHINES, MANY_MACHINES, 100, 1000):
        job = Job(machines, clicks, clicks, measured["passes"], measured["weights"], cores=8, megabits=10_000)
        parts = model.predict_seconds(job)
        times = [f"{seconds:,.0f}" for seconds in [*parts.values(), sum(parts.values())]]
        rows.append([f"{machines:,} machines", *times, f"{model.predict_bytes(job) / 1e9:,.1f}"])
    return format_table(["estimated seconds", *parts, "total", "GB sent"], rows)


TABLES = {
    "speed": format_speed,
    "memory": format_memory,
    "many": format_many,
    "crashes": format_crashes,
    "handicaps": format_handicaps,
    "peers": format_peers,
    "host_peers": format_host_peers,
    "fit": format_fit,
    "serial": format_serial,
    "costs": format_costs,
    "check": format_check,
    "estimate": format_estimate,
}
