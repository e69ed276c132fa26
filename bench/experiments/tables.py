"""Formats the results as Markdown. TABLES has the tables by the names that the documents use.

Each figure is the median over the repeats of a run.
"""

import statistics

from bench.harness import format_table

from .costs import format_estimate, measure_pass_seconds, measure_seconds_per_byte
from .plan import (
    FAULT_RUNS,
    GIGABIT_RUNS,
    MACHINES,
    MODE_RUNS,
    MODES,
    PEER_ROUTES,
    PEER_RUNS,
    SCALING_RUNS,
    SIZE_RUNS,
    SLOW_LINK_RUN,
    SPEED_DATA,
    Run,
)
from .store import Figure, Store, find_max_cpu_seconds, find_max_link_megabytes, measure_sgd_seconds

PATHS = Run("paths")
NOUNS = {"paths": "paths", "clicks": "clicks", "kddb": "wide rows", "hashed": "hashed clicks", "long": "hashed clicks"}


def format_seconds(store: Store, run: Run, figure: Figure = "seconds") -> str:
    """Return the median time, with the range if the run was repeated."""
    times = store.list_values(run, figure)
    return f"{statistics.median(times):.1f}" + (f" ({min(times):.1f}–{max(times):.1f})" if len(times) > 1 else "")


def scale_seconds(store: Store, run: Run) -> float:
    """Return the elapsed time of machines with a whole core each."""
    return store.median(run) * store.find_cores(run)


def format_ratio(store: Store, run: Run, baseline: Run, digits: int = 2) -> str:
    return f"**{store.median(run) / store.median(baseline):.{digits}f}**"


def format_quality(store: Store, run: Run) -> list[str]:
    """Return the cells for the passes and the test loss."""
    return [f"{store.median(run, 'passes'):.0f}", f"{store.median(run, 'test_loss'):.4f}"]


def format_data(run: Run) -> str:
    """Return the name of the run's data, with any option that changes its features."""
    return NOUNS[run.data] + (f", `--hash {run.hash_bits}`" if run.hash_bits else "")


def format_conditions(store: Store) -> str:
    other_cores = max(result["other_cores"] for result in store.results)
    runs = store.count(PATHS)
    parts = [
        f"A quota of {store.setup['cores']:g} cores per machine",
        f"medians of {runs} runs for {MACHINES} machines" if runs > 1 else "single runs",
        f"other work on the host took up to {other_cores:.1f} cores",
        f"the paths have the checksum {store.find_all(PATHS)[0]['checksum'][:12]}",
    ]
    if store.setup["scale"] != 1:
        parts.append(f"{store.setup['scale']:g} times the rows")
    return f"*{'; '.join(parts)}.*"


def format_speed(store: Store) -> str:
    def make_row(data: str) -> list:
        one, many = Run(data, "train"), Run(data)
        peaks = [store.median(run, lambda result: max(result["peak_mib"])) for run in (one, many)]
        return [
            f"{store.median(one, 'rows'):,.0f} {NOUNS[data]}",
            f"{store.median(many, 'weights'):,.0f}",
            format_seconds(store, one),
            format_seconds(store, many),
            format_ratio(store, one, many, digits=1),
            ", ".join(f"{peak:,.0f}" for peak in peaks),
            ", ".join(f"{store.median(run, 'test_loss'):.4f}" for run in (one, many)),
        ]

    times = "one machine, seconds", f"{MACHINES} machines, seconds"
    names = ["rows", "weights", *times, "speed-up", "peak MiB", "test losses"]
    return format_table(names, map(make_row, SPEED_DATA))


def format_scaling(store: Store) -> str:
    cpu_seconds = [store.median(run, find_max_cpu_seconds) for run in SCALING_RUNS]
    passes, losses = zip(*(format_quality(store, run) for run in SCALING_RUNS))
    rows = [
        ["speed-up in CPU time", *(f"{cpu_seconds[0] / seconds:.1f}" for seconds in cpu_seconds)],
        ["passes", *passes],
        ["test loss", *losses],
    ]
    return format_table(["machines", *(str(run.machines) for run in SCALING_RUNS)], rows)


def format_faults(store: Store) -> str:
    rows = [
        [name, format_seconds(store, run), format_ratio(store, run, PATHS), *format_quality(store, run)]
        for name, run in {"no fault": PATHS, **FAULT_RUNS}.items()
    ]
    return format_table([f"of {MACHINES} machines", "seconds", "relative time", "passes", "test loss"], rows)


def format_modes(store: Store) -> str:
    def make_row(name: str, run: Run) -> list:
        runs = [run._replace(mode=mode) for mode in MODES]
        times = [store.median(each, measure_sgd_seconds) for each in runs]
        losses = ", ".join(f"{store.median(each, 'test_loss'):.4f}" for each in runs)
        cells = [format_seconds(store, each, measure_sgd_seconds) for each in runs]
        return [name, *cells, f"**{times[0] / times[1]:.2f}**", losses]

    names = ["seconds of SGD", *MODES, "ratio", "test losses"]
    return format_table(names, [make_row(name, run) for name, run in MODE_RUNS.items()])


def format_sizes(store: Store, runs: list[Run] = SIZE_RUNS, old_store: Store | None = None) -> str:
    """Return the gain of each of `runs` over `train`. With `old_store`, add the gain over an old program's `train`."""

    def format_speed_up(run: Run, alone_store: Store) -> str:
        if not alone_store.count(run.alone):
            return ""
        return (
            f"**{alone_store.median(run.alone, find_max_cpu_seconds) / store.median(run, find_max_cpu_seconds):.1f}**"
        )

    def make_row(run: Run) -> list:
        return [
            f"{store.median(run, 'rows'):,.0f} {format_data(run)}",
            f"{store.median(run, 'weights'):,.0f}",
            run.nodes,
            f"{store.median(run, find_max_cpu_seconds):.2f}",
            *(format_speed_up(run, each) for each in filter(None, [store, old_store])),
            ", ".join(f"{scale_seconds(store, each):.1f}" for each in (run.alone, run)),
            f"{store.median(run, find_max_link_megabytes):,.0f}",
            ", ".join(f"{store.median(each, 'test_loss'):.4f}" for each in (run.alone, run)),
        ]

    speed_ups = ["speed-up", "over the old `train`"] if old_store else ["speed-up"]
    figures = "busiest node, CPU s", *speed_ups, "elapsed seconds", "busiest link, MB", "test losses"
    names = ["rows", "weights", "nodes", *figures]
    return format_table(names, map(make_row, runs))


def format_links(store: Store) -> str:
    run = SLOW_LINK_RUN
    one_pass = f"an exact pass with {store.median(run, 'weights'):,.0f} weights on {run.nodes} machines"
    rows = [
        [
            f"{one_pass} with links of {1000 * run.link_gbit:g} Mbit/s",
            f"{1000 * measure_pass_seconds(store, run):,.0f} ms",
        ],
        *(
            [
                f"the slowdown of {MACHINES} machines by links of 1 Gbit/s ({format_data(each)})",
                f"{store.median(each) / store.median(each.baseline):.2f}",
            ]
            for each in GIGABIT_RUNS
        ),
        [
            "the network thread's CPU time per encrypted byte",
            f"{1e9 * measure_seconds_per_byte(store, 'passes'):.1f} ns",
        ],
    ]
    return format_table(["cost of the network", "measured"], rows)


def format_clusters(store: Store) -> str:
    """Return the times of hogwild and of the peer on the paths, scaled to machines with a whole core."""

    def format_cell(run: Run) -> str:
        return f"{scale_seconds(store, run):.1f} s, {store.median(run, 'test_loss'):.3f}"

    peer_names = [f"Vowpal Wabbit, {name}" for name in PEER_ROUTES.values()]
    names = ["machines", "hogwild: time, test loss", "with the coordinator killed halfway", *peer_names]
    rows = [[nodes, *map(format_cell, runs)] for nodes, runs in PEER_RUNS.items()]
    return format_table(names, [[1, format_cell(PATHS.alone), *[""] * (len(names) - 2)], *rows])


TABLES = {
    "conditions": format_conditions,
    "speed": format_speed,
    "scaling": format_scaling,
    "faults": format_faults,
    "modes": format_modes,
    "sizes": format_sizes,
    "links": format_links,
    "clusters": format_clusters,
    "estimate": format_estimate,
}
