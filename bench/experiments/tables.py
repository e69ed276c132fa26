"""Formats the results as Markdown. TABLES has the tables by the names that the documents use.

Each figure is the median over the repeats of a run.
"""

import itertools
import statistics
from collections import Counter

from bench.harness import format_table

from .estimate import FITTED_RUNS, Job, fit_costs, read_job, read_whole_core_seconds
from .plan import FAULT_RUNS, KEY_RUNS, LINK_RUNS, MACHINES, MODE_RUNS, MODES, SCALING_RUNS, SPEED_DATA, WIDE_RUNS, Run
from .store import Figure, Store, find_max_cpu_seconds, find_max_link_megabytes, measure_sgd_seconds

PATHS = Run("paths")
SGD = Run("paths", solver="sgd")
VW = Run("paths", "vw")
ESTIMATED_MACHINES = 8, 32, 100
ESTIMATED_CORES = 1, 8
ESTIMATED_LINK_GBIT = 1  # the only speed at which the model is tested
HELD_OUT_RUNS = Run("clicks"), Run("images"), Run("kddb"), Run("kddb", min_count=2)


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
    repeats = sorted(set(Counter(result["run"] for result in store.results if result["run"].is_repeated).values()))
    other_cores = [result["other_cores"] for result in store.results if "other_cores" in result]
    parts = [
        f"Commit {store.setup['commit']}",
        "single runs" if repeats == [1] else f"medians of {' or '.join(map(str, repeats))} runs",
        "a host with {host_cores} cores ({processor})".format_map(store.setup),
        f"a quota of {store.setup['cores']:g} cores per machine",
        f"other work, including the benchmark's own, took up to {max(other_cores):.1f} cores during hogwild's runs",
        f"Vowpal Wabbit {store.find_all(VW)[0]['version']}",
        f"Contents files {store.find_all(PATHS)[0]['checksum'][:12]}",
    ]
    if store.setup["scale"] != 1:
        parts.append(f"{store.setup['scale']:g} times the rows")
    return f"*{'; '.join(parts)}.*"


def format_summary(store: Store) -> str:
    faults = "one is killed during SGD", "the coordinator is killed halfway", "one runs at a quarter of the speed"
    runs = {
        "1 machine": Run("paths", "train"),
        f"{MACHINES} machines": PATHS,
        f"{MACHINES} machines; SGD alone, for more epochs": SGD,
        **{f"{MACHINES} machines; {fault}": FAULT_RUNS[fault] for fault in faults},
    }
    cells = [[name, f"{store.median(run):.0f}", f"{store.median(run, 'test_loss'):.3f}"] for name, run in runs.items()]
    return format_table(["", "seconds", "test log loss"], cells)


def measure_online_pass(store: Store) -> list[float]:
    """Return the seconds and the test loss of Vowpal Wabbit's first pass."""
    return [store.median(VW, "online_seconds"), store.median(VW, "online_test_loss")]


def format_speed(store: Store) -> str:
    def make_row(data: str) -> list:
        one, many = Run(data, "train"), Run(data)
        one_cpu, many_cpu = (store.median(run, find_max_cpu_seconds) for run in (one, many))
        return [
            f"{data}: {store.median(one, 'rows'):,.0f} rows, {store.median(one, 'file_bytes') / 1e6:,.0f} MB",
            f"{store.median(many, 'weights'):,.0f}",
            format_seconds(store, one),
            format_seconds(store, many),
            format_ratio(store, one, many, digits=1),
            f"{one_cpu / many_cpu:.1f}",
            *map(", ".join, zip(format_quality(store, one), format_quality(store, many))),
        ]

    names = ["", "weights", "`train`, s", f"{MACHINES} nodes, s", "speed-up", "in CPU time", "passes", "test losses"]
    return format_table(names, map(make_row, SPEED_DATA))


def format_resources(store: Store) -> str:
    def make_row(data: str) -> list:
        figures = [
            store.median(Run(data, "train"), lambda result: result["peak_mib"][0]),
            store.median(Run(data), lambda result: statistics.median(result["peak_mib"])),
            store.median(Run(data), lambda result: max(result["peak_mib"])),
            store.median(Run(data), find_max_link_megabytes),
        ]
        return [data, *(f"{figure:,.0f}" for figure in figures)]

    names = ["", "peak MiB of `train`", "of the median node", "of the largest node", "busiest link, MB"]
    return format_table(names, map(make_row, SPEED_DATA))


def format_peer(store: Store) -> str:
    online_seconds, online_loss = measure_online_pass(store)
    conversion = f"{store.median(VW, 'conversion_seconds'):.1f}"
    online_ratio = f"**{online_seconds / store.median(VW):.2f}**"

    def make_row(name: str, run: Run) -> list:
        times = format_seconds(store, run), conversion if run == VW else ""
        return [name, *times, format_ratio(store, run, VW), *format_quality(store, run)]

    rows = [
        make_row("hogwild", PATHS),
        make_row("Vowpal Wabbit", VW),
        make_row("hogwild, `--solver sgd`", SGD),
        [
            "Vowpal Wabbit, only its online pass",
            f"{online_seconds:.1f}",
            conversion,
            online_ratio,
            1,
            f"{online_loss:.4f}",
        ],
    ]
    return format_table(["", "s", "of which conversion", "relative time", "passes", "test loss"], rows)


def format_wide(store: Store) -> str:
    def compare(pair: tuple[Run, Run], seconds: str, loss: str) -> list[str]:
        one, many = pair
        speed_up = store.median(one, seconds) / store.median(many, seconds)
        losses = ", ".join(f"{store.median(run, loss):.4f}" for run in pair)
        return [*(format_seconds(store, run, seconds) for run in pair), f"**{speed_up:.1f}**", losses]

    rows = []
    for name, pair in WIDE_RUNS.items():
        weights = f"{store.median(pair[0], 'weights'):,.0f}"
        passes = ", ".join(f"{store.median(run, 'passes'):.0f}" for run in pair)
        rows.append([name, weights, *compare(pair, "seconds", "test_loss"), passes])

    online = compare(WIDE_RUNS["Vowpal Wabbit"], "online_seconds", "online_test_loss")
    rows.append(["… only its online pass", "", *online, "1, 1"])

    names = ["", "weights", "one machine, s", f"{MACHINES} machines, s", "speed-up", "test losses", "passes"]
    return format_table(names, rows)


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


def format_key(store: Store) -> str:
    def make_row(run: Run) -> list:
        pair = run.baseline, run
        passes = ", ".join(f"{store.median(each, 'passes'):.0f}" for each in pair)
        return [
            run.data,
            *(format_seconds(store, each) for each in pair),
            format_ratio(store, run, run.baseline),
            passes,
        ]

    return format_table(["", "seconds without a key", "with a key", "ratio", "passes"], map(make_row, KEY_RUNS))


def format_costs(store: Store) -> str:
    costs = fit_costs(store)
    rows = [
        ["t: time per weight, pass and level", f"{costs.tree_seconds * 1e9:.0f} ns"],
        ["b: traffic per weight, pass and level", f"{costs.tree_bytes:.0f} bytes"],
        ["m: time per further machine", f"{costs.machine_seconds * 1e3:.0f} ms"],
        ["d: time of the network thread per byte of a delta", f"{costs.delta_byte_seconds * 1e9:.0f} ns"],
    ]
    return format_table(["constant", "from the paths"], rows)


def format_predictions(store: Store) -> str:
    costs = fit_costs(store)

    def make_row(run: Run) -> list:
        name = run.data
        if run.min_count > 1:
            name += f", `--min-count {run.min_count}`"
        if run.link_gbit:
            name += f", {run.link_gbit} Gbit/s"

        job, measured = read_job(store, run), read_whole_core_seconds(store, run)
        predicted = costs.predict_seconds(job, run.machines, link_gbit=run.link_gbit)
        error = f"**{round(100 * (predicted / measured - 1)):+} %**"
        overheads = ", ".join(f"{seconds - job.cpu_seconds / run.machines:.1f}" for seconds in (measured, predicted))
        fitted = "yes" if run in FITTED_RUNS else "no"
        return [name, run.machines, fitted, f"{measured:.1f}", f"{predicted:.1f}", error, overheads]

    runs = [*FITTED_RUNS, *HELD_OUT_RUNS, *LINK_RUNS]
    names = ["", "machines", "fitted", "measured, s", "predicted, s", "error", "overheads, s"]
    return format_table(names, map(make_row, runs))


def list_delta_cases(job: Job) -> list[Job]:
    """Return the job with small deltas, and with full ones."""
    return [job, job._replace(has_full_deltas=True)]


def format_range(values: list[float]) -> str:
    low, high = f"{min(values):,.0f}", f"{max(values):,.0f}"
    return low if low == high else f"{low} to {high}"


def format_rule(store: Store) -> str:
    costs, rows = fit_costs(store), []
    for data in "paths", "clicks", "kddb":
        job = read_job(store, Run(data))
        cells = [
            format_range([costs.find_break_even(case, machines, ESTIMATED_LINK_GBIT) for case in list_delta_cases(job)])
            for machines in ESTIMATED_MACHINES
        ]
        rows.append([f"{job.weights:,.0f} weights, {job.passes:.0f} passes ({data})", *cells])

    sizes = (f"{machines} machines" for machines in ESTIMATED_MACHINES)
    return format_table(["seconds of work that each machine needs", *sizes], rows)


def format_estimate(store: Store) -> str:
    clicks = Run("clicks", "train")
    jobs = {
        "100 times the paths": read_job(store, PATHS).enlarge(100),
        "a terabyte of clicks": read_job(store, clicks).enlarge(1e12 / store.median(clicks, "file_bytes")),
    }

    costs, rows = fit_costs(store), []
    for (name, job), cores in itertools.product(jobs.items(), ESTIMATED_CORES):
        alone, cases = costs.predict_seconds(job, 1, cores), list_delta_cases(job)
        speed_ups = [
            format_range([alone / costs.predict_seconds(case, machines, cores, ESTIMATED_LINK_GBIT) for case in cases])
            for machines in ESTIMATED_MACHINES
        ]
        rows.append([name, cores, f"{alone / 60:,.0f}", *speed_ups])

    sizes = (f"speed-up on {machines}" for machines in ESTIMATED_MACHINES)
    return format_table(["", "cores per machine", "one machine, minutes", *sizes], rows)


TABLES = {
    "conditions": format_conditions,
    "summary": format_summary,
    "speed": format_speed,
    "resources": format_resources,
    "peer": format_peer,
    "wide": format_wide,
    "scaling": format_scaling,
    "faults": format_faults,
    "modes": format_modes,
    "key": format_key,
    "costs": format_costs,
    "predictions": format_predictions,
    "rule": format_rule,
    "estimate": format_estimate,
}
