"""Time to a target loss by nodes and mode, with charts.

    python3 -m bench sweep --replicas 1,2,4,8 --mode async,sync
    python3 -m bench sweep --replicas 1,2,4 --train rcv1.svm.gz --test rcv1.t.svm --rate none -- --lambda 1e-5

All nodes run on this machine. Nodes that share cores slow each other down, so --rate limits each node to the same number
of updates per second, as if it had its own cores. The results then show the overhead of the cluster, and not the limits
of the machine. Arguments after `--` are passed to each `hogwild node`.

The directory --out receives sweep.html (loss curves, time to the target, speed-up and throughput), sweep.csv (one line
per run), and each node's files and log. The target is the test loss --target, or 1 % above the lowest loss of all runs.
"""

import csv
import html
import itertools
import math
import os
import pathlib
import re
import statistics
import sys
import tempfile

from bench.harness import (
    RunError,
    Swarm,
    make_cache,
    make_parser,
    parse_counts,
    print_header,
    print_row,
    wait_for_results,
)
from bench.harness.charts import COLOURS, STYLE, render_chart


def measure(options, mode, replicas, number):
    """Trains once. Returns a dict of the results, including the curve of (seconds, test loss) points."""
    flags = ["--cluster", f"sweep-{os.getpid()}", "--mode", mode, "--threads", options.threads, "--log-level", 1]
    flags += ["--train", options.train, "--test", options.test]
    flags += ["--solver", "sgd", "--epochs", options.epochs, "--loss-interval", options.loss_interval]
    if not any(flag.partition("=")[0] == "--loss" for flag in options.extra):
        flags += ["--loss", "hinge"]
    if options.rate != "none":
        flags += ["--rate", options.rate]
    with Swarm(options.hogwild, options.out / f"{mode}-{replicas}-{number}", replicas, *flags, *options.extra) as nodes:
        result = wait_for_results(nodes, options.limit)[0]
    curve = [(float(row["t_seconds"]), float(row["loss"] or "nan")) for row in nodes[0].evaluations()]
    seconds = result["elapsed_seconds"] or (curve[-1][0] if curve else math.nan)
    return {
        "mode": mode,
        "replicas": replicas,
        "run": number,
        "seconds": seconds,
        "updates": result["updates"],
        "epochs": result["epochs"],
        "updates_per_second": result["updates"] / seconds if seconds else math.nan,
        "test_loss": result["test_loss"],
        "test_accuracy": result["test_accuracy"],
        "stop_reason": result["stop_reason"],
        "curve": curve,
    }


def time_to_loss(curve, target):
    """Returns the seconds until the loss reaches `target`, interpolated between evaluations, or NaN if it never does."""
    before = None
    for seconds, loss in curve:
        if loss <= target:
            if before is None or not before[1] > target:
                return seconds
            return before[0] + (seconds - before[0]) * (before[1] - target) / (before[1] - loss)
        before = (seconds, loss)
    return math.nan


def median(values):
    """Returns the median of the finite values, or NaN if there are none."""
    known = [value for value in values if value is not None and math.isfinite(value)]
    return statistics.median(known) if known else math.nan


def summarize(runs):
    """Returns one row per mode and node count, with medians and the speed-up over that mode's smallest cluster."""
    rows = []
    for mode, replicas in sorted({(run["mode"], run["replicas"]) for run in runs}):
        group = [run for run in runs if (run["mode"], run["replicas"]) == (mode, replicas)]
        row = {"mode": mode, "replicas": replicas, "runs": len(group)}
        for key in ["seconds", "updates_per_second", "epochs", "test_loss", "test_accuracy", "time_to_target"]:
            row[key] = median(run[key] for run in group)
        rows.append(row)
        baseline = next(other for other in rows if other["mode"] == mode)
        row["speed_up"] = baseline["replicas"] * baseline["time_to_target"] / (row["time_to_target"] or math.nan)
    return rows


# ---- Page -----------------------------------------------------------------------------------------------------------

COLUMNS = {
    "mode": "{mode}",
    "nodes": "{replicas}",
    "runs": "{runs}",
    "s to target": "{time_to_target:.3f}",
    "speed-up": "{speed_up:.2f}",
    "updates/s": "{updates_per_second:.0f}",
    "total s": "{seconds:.2f}",
    "epochs": "{epochs:.2f}",
    "test loss": "{test_loss:.5f}",
    "accuracy": "{test_accuracy:.2%}",
}


def format_cells(row):
    return [re.sub("^nan.*", "-", template.format(**row)) for template in COLUMNS.values()]


def render_page(options, runs, rows, target, failures):
    """Returns the HTML page with the charts and the summary table."""
    modes = list(dict.fromkeys(row["mode"] for row in rows))
    counts = sorted({row["replicas"] for row in rows})

    def render_by_nodes(title, key, **extra):
        curves = [
            (mode, index, [(row["replicas"], row[key]) for row in rows if row["mode"] == mode])
            for index, mode in enumerate(modes)
        ]
        return render_chart(title, "nodes", curves, x_ticks=counts, **extra)

    curves = [
        (
            f"{run['mode']} {run['replicas']}",
            counts.index(run["replicas"]) + COLOURS * modes.index(run["mode"]),
            run["curve"],
        )
        for run in runs
        if run["run"] == 1
    ]
    charts = [
        render_chart("Test loss over time", "seconds", curves),
        render_by_nodes(f"Seconds to test loss {target:.5f}", "time_to_target"),
        render_by_nodes(
            "Speed-up to the same loss (dotted: ideal)",
            "speed_up",
            ideal=[(count, count) for count in counts] if len(counts) > 1 else (),
        ),
        render_by_nodes("Updates per second, all nodes", "updates_per_second"),
    ]
    head = "".join(f'<th scope="col">{html.escape(name)}</th>' for name in COLUMNS)
    body = "\n".join("<tr>" + "".join(f"<td>{cell}</td>" for cell in format_cells(row)) + "</tr>" for row in rows)
    failure_html = "".join(f"<p><strong>{html.escape(failure)}</strong></p>\n" for failure in failures)
    extra_text = "; " + " ".join(options.extra) if options.extra else ""
    rate = "no rate limit" if options.rate == "none" else f"{options.rate} updates per second"
    settings = (
        f"{options.train_name}, test {options.test_name}; each node: {options.threads} "
        f"{'thread' if options.threads == 1 else 'threads'}, {rate}; {options.epochs} epochs, evaluated "
        f"every {options.loss_interval}; {os.cpu_count()} cores in total{extra_text}"
    )
    return f"""<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>hogwild: a sweep</title>
<style>{STYLE}</style>
</head>
<body>
<h1>A sweep over nodes and modes</h1>
<p class="soft">{html.escape(settings)}</p>
{failure_html}<div class="charts">
{chr(10).join(charts)}
</div>
<div class="table"><table><thead><tr>{head}</tr></thead><tbody>
{body}
</tbody></table></div>
<p class="soft">Values are medians over the runs. The target is a test loss of {target:.5f}. The speed-up is the time
of the mode's smallest cluster, multiplied by its node count and divided by the time of this cluster.</p>
</body>
</html>
"""


# ---- Command line ---------------------------------------------------------------------------------------------------


def parse_arguments():
    parser = make_parser(__doc__, runs=1)
    parser.add_argument("--replicas", type=parse_counts, default="1,2,4,8", help="numbers of nodes")
    parser.add_argument(
        "--mode",
        choices=["async", "sync", "async,sync", "sync,async"],
        default="async",
        metavar="async,sync",
        help="one or both",
    )
    parser.add_argument("--rate", default="20000", help="updates per second of each node, or none")
    parser.add_argument("--epochs", default="3", help="epochs of the whole cluster")
    parser.add_argument("--threads", type=int, default=1, help="threads per node")
    parser.add_argument("--train", default="synth:rcv1", help="training data")
    parser.add_argument("--test", default="", help="test data; synthetic data default to their test split")
    parser.add_argument("--loss-interval", default="100ms", help="time between evaluations")
    parser.add_argument(
        "--target", type=float, help="test loss to reach; if not given, 1 %% above the lowest of all runs"
    )
    parser.add_argument("--limit", type=float, default=600, help="timeout of each run, in seconds")
    parser.add_argument("--out", type=pathlib.Path, default=pathlib.Path("sweep"), help="directory for the results")
    parser.add_argument("extra", nargs="*", metavar="-- FLAG", help="passed to each hogwild node")
    options = parser.parse_args()
    if not options.test:
        if not options.train.startswith("synth:"):
            parser.error("--test is required, because the target is a test loss")
        options.test = options.train.split("?")[0]
    return options


def cache_if_synthetic(options, source, split, directory):
    """Converts a synthetic source to a cache file and returns its path. Returns other sources unchanged."""
    if not source.startswith("synth:"):
        return source
    if "part=" not in source:
        source += ("&" if "?" in source else "?") + f"part={split}"
    return make_cache(options.hogwild, source, pathlib.Path(directory) / f"{split}.hwd")


def main():
    options = parse_arguments()
    options.out.mkdir(parents=True, exist_ok=True)
    options.train_name, options.test_name = options.train, options.test
    runs, failures = [], []
    with tempfile.TemporaryDirectory(prefix="hogwild-sweep-") as scratch:
        options.train = cache_if_synthetic(options, options.train, "train", scratch)
        options.test = cache_if_synthetic(options, options.test, "test", scratch)
        for number, mode, replicas in itertools.product(
            range(1, options.runs + 1), options.mode.split(","), options.replicas
        ):
            name = f"{mode}, {replicas} node{'' if replicas == 1 else 's'}, run {number}"
            try:
                runs.append(measure(options, mode, replicas, number))
                print(
                    "{}: {seconds:.2f} s, {updates_per_second:.0f} updates/s, test loss {test_loss}".format(
                        name, **runs[-1]
                    ),
                    flush=True,
                )
            except RunError as failure:
                failures.append(f"{name}: {failure}")
                print(failures[-1], file=sys.stderr, flush=True)
    if not runs:
        raise RunError("no run succeeded")
    losses = [loss for run in runs for _, loss in run["curve"] if math.isfinite(loss)]
    target = options.target or (1.01 * min(losses) if losses else math.nan)
    for run in runs:
        run["time_to_target"] = time_to_loss(run["curve"], target)
    rows = summarize(runs)
    with (options.out / "sweep.csv").open("w", newline="") as file:
        columns = [key for key in runs[0] if key != "curve"]
        csv.writer(file, lineterminator="\n").writerows([columns, *([run[key] for key in columns] for run in runs)])
    (options.out / "sweep.html").write_text(render_page(options, runs, rows, target, failures))
    print(f"\ntarget: test loss {target:.5f}\n")
    print_header(*COLUMNS)
    for row in rows:
        print_row(*format_cells(row))
    print(f"\n{options.out / 'sweep.html'}")
    if failures:
        raise RunError(f"{len(failures)} of the runs failed")
