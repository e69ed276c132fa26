"""Formats the results as Markdown tables. TABLES has them by the names that the documents use."""

import statistics

from bench.harness import format_table

from .cost_model import CostModel, Job, count_sent_bytes
from .plan import DATA_NAMES, LARGER_SIZE, LINK_MEGABITS, MACHINES, NODE_COUNTS, PEERS, Run, train
from .store import Store

FORMATS = {"articles": "svmlight", "clicks": "CSV", "images": "array"}


def describe_data(result: dict) -> str:
    name = result["run"].data
    return f"{FORMATS[name]}: {result['rows']:,} {name}, {result['file_bytes'] / 1e6:,.0f} MB"


def format_speed(store: Store) -> str:
    def format_range(run: Run) -> str:
        times = [result["seconds"] for result in store.find_all(run)]
        return f"{store.seconds(run):.1f}" + (f" ({times[0]:.1f}–{times[-1]:.1f})" if len(times) > 1 else "")

    rows = []
    for many in [*map(Run, DATA_NAMES), Run("articles", size=LARGER_SIZE)]:
        one, node, ceiling = train(many.data, size=many.size), many._replace(machines=1), many._replace(route="ceiling")
        rows.append(
            [
                describe_data(store[one]),
                format_range(one),
                f"{store.seconds(node) / store.seconds(one):.2f}" if many.size == 1 else "",
                format_range(many),
                f"**{store.seconds(one) / store.seconds(many):.1f}**",
                f"{100 * store.seconds(ceiling) / store.seconds(many):.0f} %",
                f"{100 * (store[many]['test_loss'] / store[one]['test_loss'] - 1):+z.2f} %",
            ]
        )
    names = ["", "`train`, s", "1 node / `train`", "8 nodes, s", "speed-up", "of the ceiling", "change in test loss"]
    return format_table(names, rows)


def format_memory(store: Store) -> str:
    rows = []
    for data in DATA_NAMES:
        runs = [train(data), *(Run(data, machines=count) for count in NODE_COUNTS)]
        peaks = [store[run]["peak_mib"] for run in runs]
        rows.append([data, *map(statistics.median_low, peaks), max(peaks[-1])])
    return format_table(["peak MiB of the median node", "`train`", "1 node", *NODE_COUNTS[1:], "largest of 8"], rows)


def format_handicaps(store: Store) -> str:
    rows = []
    for data in DATA_NAMES:
        runs = [*(Run(data, megabits=megabits) for megabits in LINK_MEGABITS), Run(data, fault="slow")]
        rows.append([data, *(f"{store.seconds(run) / store.seconds(Run(data)):.2f}" for run in runs)])
    links = [f"links of {megabits:,} Mbit/s" for megabits in LINK_MEGABITS]
    return format_table(["relative time of 8 nodes", *links, "one machine at a quarter of the speed"], rows)


def format_peers(store: Store) -> str:
    rows = []
    for data in DATA_NAMES:
        own = store[Run(data)]
        rows.append([data, "hogwild", f"{own['seconds']:.1f}", "", f"{own['test_loss']:.4f}"])
        for route, name in PEERS.items():
            peer = store[Run(data, route)]
            bound = "" if peer["reached"] else "more than "
            times = [f"{bound}{peer['seconds']:.1f}", f"{bound}{peer['seconds'] / own['seconds']:.1f}"]
            loss = f"{peer['test_loss']:.4f} after pass {peer['passes']}" if peer["passes"] else "no model yet"
            rows.append(["", f"{name} {peer['version']}", *times, loss])
    return format_table(["", "on 8 machines", "s", "times hogwild's", "test loss"], rows)


def format_costs(store: Store) -> str:
    rows = []
    for data in DATA_NAMES:
        model, job = CostModel(store, data), Job.from_result(store[Run(data)])
        times = [f"{value:.1f}" for value in (model.cpu_seconds * [1e6, 1e3]).flat]
        rows.append(
            [data, f"{job.weights:,}", job.passes, *times, f"{model.sum_bytes:.1f}", f"{model.delta_bytes:.1f}"]
        )
    return format_table(["", "w", "P", "r, µs", "a, ms", "u, µs", "d, ms", "p, µs", "s, ms", "σ", "δ"], rows)


def format_check(store: Store) -> str:
    runs = {}
    for data in DATA_NAMES:
        runs[f"{data}, 4 nodes (time fitted)"] = Run(data, machines=4)
        runs |= {f"{data}, {megabits:,} Mbit/s": Run(data, megabits=megabits) for megabits in LINK_MEGABITS}
    runs[f"{LARGER_SIZE} times the articles"] = Run("articles", size=LARGER_SIZE)
    rows = []
    for title, run in runs.items():
        model, job = CostModel(store, run.data), Job.from_result(store[run])
        times = store.seconds(run), sum(model.predict_seconds(job).values())
        sizes = count_sent_bytes(store[run]), model.predict_bytes(job)
        rows.append([title, *(f"{seconds:.1f}" for seconds in times), *(f"{size / 1e6:,.0f}" for size in sizes)])
    return format_table(["", "measured s", "model", "measured MB", "model"], rows)


def format_estimate(store: Store) -> str:
    model, measured = CostModel(store, "clicks"), store[Run("clicks")]
    clicks = 1e12 * measured["rows"] / measured["file_bytes"]
    rows = []
    for machines in (MACHINES, 100, 1000):
        job = Job(machines, clicks, clicks, measured["passes"], measured["weights"], cores=8, megabits=10_000)
        parts = model.predict_seconds(job)
        times = [f"{seconds:,.0f}" for seconds in [*parts.values(), sum(parts.values())]]
        rows.append([f"{machines:,} machines", *times, f"{model.predict_bytes(job) / 1e9:,.1f}"])
    return format_table(["estimated seconds", *parts, "total", "GB sent"], rows)


TABLES = {
    "speed": format_speed,
    "memory": format_memory,
    "handicaps": format_handicaps,
    "peers": format_peers,
    "costs": format_costs,
    "check": format_check,
    "estimate": format_estimate,
}
