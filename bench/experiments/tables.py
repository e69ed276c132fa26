"""Formats the results as Markdown. TABLES has the tables by the names that the documents use.

Each figure is the median over the repeats of a run.
"""

import statistics

from bench.harness import format_table

from .plan import FAULT_RUNS, MACHINES, MODE_RUNS, MODES, SCALING_RUNS, SPEED_DATA, Run
from .store import Figure, Store, find_max_cpu_seconds, measure_sgd_seconds

PATHS = Run("paths")


def format_seconds(store: Store, run: Run, figure: Figure = "seconds") -> str:
    """Return the median time, with the range if the run was repeated."""
    times = store.list_values(run, figure)
    return f"{statistics.median(times):.1f}" + (f" ({min(times):.1f}–{max(times):.1f})" if len(times) > 1 else "")


def format_ratio(store: Store, run: Run, baseline: Run, digits: int = 2) -> str:
    return f"**{store.median(run) / store.median(baseline):.{digits}f}**"


def format_quality(store: Store, run: Run) -> list[str]:
    """Return the cells for the passes and the test loss."""
    return [f"{store.median(run, 'passes'):.0f}", f"{store.median(run, 'test_loss'):.4f}"]


def format_conditions(store: Store) -> str:
    other_cores = max(result["other_cores"] for result in store.results)
    parts = [
        f"A quota of {store.setup['cores']:g} cores per machine",
        f"medians of {store.count(PATHS)} runs for {MACHINES} machines",
        f"other work on the host took up to {other_cores:.1f} cores",
        f"Debian's Contents files {store.find_all(PATHS)[0]['checksum'][:12]}",
    ]
    if store.setup["scale"] != 1:
        parts.append(f"{store.setup['scale']:g} times the rows")
    return f"*{'; '.join(parts)}.*"


def format_summary(store: Store) -> str:
    fault = "the coordinator is killed halfway"
    runs = {"1": Run("paths", "train"), f"{MACHINES}": PATHS, f"{MACHINES}; {fault}": FAULT_RUNS[fault]}
    cells = [[name, f"{store.median(run):.0f}", f"{store.median(run, 'test_loss'):.3f}"] for name, run in runs.items()]
    return format_table(["machines", "seconds", "test log loss"], cells)


def format_speed(store: Store) -> str:
    def make_row(data: str) -> list:
        one, many = Run(data, "train"), Run(data)
        peaks = [store.median(run, lambda result: max(result["peak_mib"])) for run in (one, many)]
        return [
            f"{store.median(one, 'rows'):,.0f} {data}",
            f"{store.median(many, 'weights'):,.0f}",
            format_seconds(store, one),
            format_seconds(store, many),
            format_ratio(store, one, many, digits=1),
            ", ".join(f"{peak:,.0f}" for peak in peaks),
            ", ".join(f"{store.median(run, 'test_loss'):.4f}" for run in (one, many)),
        ]

    names = ["rows", "weights", "`train`, s", f"{MACHINES} nodes, s", "speed-up", "peak MiB", "test losses"]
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
    return format_table([f"of {MACHINES} machines", "s to the model", "relative time", "passes", "test loss"], rows)


def format_modes(store: Store) -> str:
    def make_row(name: str, run: Run) -> list:
        runs = [run._replace(mode=mode) for mode in MODES]
        times = [store.median(each, measure_sgd_seconds) for each in runs]
        losses = ", ".join(f"{store.median(each, 'test_loss'):.4f}" for each in runs)
        cells = [format_seconds(store, each, measure_sgd_seconds) for each in runs]
        return [name, *cells, f"**{times[0] / times[1]:.2f}**", losses]

    names = ["seconds of SGD", *MODES, "ratio", "test losses"]
    return format_table(names, [make_row(name, run) for name, run in MODE_RUNS.items()])


TABLES = {
    "conditions": format_conditions,
    "summary": format_summary,
    "speed": format_speed,
    "scaling": format_scaling,
    "faults": format_faults,
    "modes": format_modes,
}
