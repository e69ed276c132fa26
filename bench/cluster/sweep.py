#!/usr/bin/env python3
"""Trains with different node counts and modes, and plots the results in one HTML file.

    python3 bench/sweep.py --replicas 1,2,4,8 --mode async,sync
    python3 bench/sweep.py --replicas 1,2,4 --train rcv1.svm.gz --test rcv1.t.svm --rate none -- --lambda 1e-5

All nodes run on this machine. Nodes that share cores slow each other down, so --rate limits each node to the same number
of updates per second, as if it had its own cores. The results then show the overhead of the cluster, and not the limits
of the machine. Arguments after `--` are passed to each `hogwild node`.

The directory --out receives sweep.html (loss curves, time to the target, speed-up and throughput), sweep.csv (one line
per run), and each node's files and log. The target is the test loss --target, or 1 % above the lowest loss of all runs.
"""

import argparse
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

from nodes import RunError, Swarm, make_cache, wait_for_results

REPOSITORY = pathlib.Path(__file__).resolve().parents[1]


def measure(options, mode, replicas, number):
    """Trains once. Returns a dict of the results, including the curve of (seconds, test loss) points."""
    flags = [
        "--cluster",
        f"sweep-{os.getpid()}",
        "--mode",
        mode,
        "--threads",
        options.threads,
        "--train",
        options.train,
        "--test",
        options.test,
        "--epochs",
        options.epochs,
        "--loss-interval",
        options.loss_interval,
        "--log-level",
        1,
    ]
    if options.rate != "none":
        flags += ["--rate", options.rate]
    with Swarm(options.hogwild, options.out / f"{mode}-{replicas}-{number}", replicas, *flags, *options.extra) as nodes:
        result = wait_for_results(nodes, options.limit)[0]
    with (nodes[0].out / "val_stats.csv").open() as rows:
        curve = [(float(row["t_seconds"]), float(row["loss"] or "nan")) for row in csv.DictReader(rows)]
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

STYLE = """
:root { color-scheme: light dark; --back: #fff; --text: #1c2024; --soft: #5b6570; --line: #d9dee3; --card: #f6f8fa;
        --c0: #1f6feb; --c1: #b35900; --c2: #1a7f37; --c3: #8250df; --c4: #bf3989; --c5: #57606a; }
@media (prefers-color-scheme: dark) {
  :root { --back: #0f1419; --text: #e6e9ec; --soft: #98a3ae; --line: #2b333b; --card: #171d24;
          --c0: #6cb0ff; --c1: #ffa657; --c2: #56d364; --c3: #d2a8ff; --c4: #ff9bce; --c5: #adbac7; } }
body { margin: 0 auto; max-width: 72rem; padding: 1.5rem 1rem 3rem; background: var(--back); color: var(--text);
       font: 16px/1.5 system-ui, sans-serif; }
h1 { font-size: 1.5rem; margin: 0; } .soft { color: var(--soft); overflow-wrap: anywhere; }
.charts { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 27rem), 1fr)); gap: 1rem; margin: 1rem 0; }
svg { width: 100%; height: auto; background: var(--card); border-radius: .5rem; }
svg text { fill: var(--soft); font: 11px system-ui, sans-serif; } svg .title { fill: var(--text); font-weight: 600; }
svg .grid { stroke: var(--line); } svg path { fill: none; stroke-width: 1.8; stroke-linejoin: round; }
svg .ideal { stroke: var(--soft); stroke-dasharray: 2 4; }
.table { overflow-x: auto; } table { border-collapse: collapse; font-variant-numeric: tabular-nums; }
td, th { text-align: right; padding: .2rem .9rem; border-bottom: 1px solid var(--line); }
th { color: var(--soft); font-weight: normal; } td:first-child, th:first-child { text-align: left; }
"""
WIDTH, HEIGHT, LEFT, RIGHT, TOP, BOTTOM = 520, 280, 56, 12, 30, 40
COLOURS, DASHES = 6, ["none", "7 3", "2 3"]


def choose_ticks(low, high):
    """Returns round axis ticks from `low` to `high`, using the coarsest spacing that gives at least three."""
    for factors in [1, 2, 5], [1, 1.5, 2, 3, 4, 5, 6, 8], [tenths / 10 for tenths in range(10, 100)]:
        ticks = [
            factor * 10.0**exponent
            for exponent in range(-12, 13)
            for factor in factors
            if low <= factor * 10.0**exponent <= high
        ]
        if len(ticks) > 2:
            break
    return ticks


def format_short(value):
    """Formats a number with four significant digits, and with the suffix k, M or G if it is large."""
    for size, unit in [(1e9, "G"), (1e6, "M"), (1e3, "k")]:
        if abs(value) >= 10 * size:
            return f"{value / size:.4g}{unit}"
    return f"{value:.4g}"


def render_chart(title, x_label, curves, *, ideal=(), x_ticks=None):
    """Returns a log-log SVG chart of `curves`, a list of (name, style index, points), or "" if no point can be drawn."""
    curves = [
        (name, style, [(x, y) for x, y in points if 0 < x < math.inf and 0 < y < math.inf])
        for name, style, points in curves
    ]
    curves = [curve for curve in curves if curve[2]]
    if not curves:
        return ""
    all_points = [point for _, _, points in curves for point in [*points, *ideal]]
    (x0, x1), (y0, y1) = ((min(column) / 1.05, max(column) * 1.05) for column in zip(*all_points))

    def to_pixels(x, y):
        return (
            LEFT + math.log(x / x0) / math.log(x1 / x0) * (WIDTH - RIGHT - LEFT),
            HEIGHT - BOTTOM - math.log(y / y0) / math.log(y1 / y0) * (HEIGHT - BOTTOM - TOP),
        )

    def path(points):
        return "M" + "L".join("{:.1f} {:.1f}".format(*to_pixels(x, y)) for x, y in points)

    elements = [
        f'<svg viewBox="0 0 {WIDTH} {HEIGHT}" role="img"><title>{html.escape(title)}</title>',
        f'<text class="title" x="{LEFT}" y="18">{html.escape(title)}</text>',
    ]
    for tick in choose_ticks(y0, y1):
        y = to_pixels(x0, tick)[1]
        elements.append(
            f'<line class="grid" x1="{LEFT}" x2="{WIDTH - RIGHT}" y1="{y:.1f}" y2="{y:.1f}"/>'
            f'<text x="{LEFT - 6}" y="{y + 4:.1f}" text-anchor="end">{format_short(tick)}</text>'
        )
    for tick in x_ticks or choose_ticks(x0, x1):
        elements.append(
            f'<text x="{to_pixels(tick, y0)[0]:.1f}" y="{HEIGHT - BOTTOM + 16}" text-anchor="middle">{format_short(tick)}</text>'
        )
    elements.append(
        f'<text x="{(LEFT + WIDTH - RIGHT) / 2}" y="{HEIGHT - 6}" text-anchor="middle">{html.escape(x_label)}</text>'
    )
    if ideal:
        elements.append(f'<path class="ideal" d="{path(ideal)}"><title>ideal</title></path>')
    for row, (name, style, points) in enumerate(curves):
        colour = f"var(--c{style % COLOURS})"
        elements.append(
            f'<path style="stroke:{colour};stroke-dasharray:{DASHES[style // COLOURS % len(DASHES)]}" d="{path(points)}">'
            f"<title>{html.escape(name)}</title></path>"
        )
        elements.append(
            f'<text x="{WIDTH - RIGHT}" y="{TOP + 12 + 14 * row}" text-anchor="end" style="fill:{colour}">'
            f"{html.escape(name)}</text>"
        )
        if x_ticks:
            elements += [
                '<circle cx="{:.1f}" cy="{:.1f}" r="3.5" style="fill:{}"><title>{} at {}</title></circle>'.format(
                    *to_pixels(x, y), colour, format_short(y), format_short(x)
                )
                for x, y in points
            ]
    return "\n".join([*elements, "</svg>"])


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
<p class="soft">{
        html.escape(
            f"{options.train_name}, test {options.test_name}; each node: {options.threads} "
            f"{'thread' if options.threads == 1 else 'threads'}, {rate}; {options.epochs} epochs, evaluated "
            f"every {options.loss_interval}; {os.cpu_count()} cores in total{extra_text}"
        )
    }</p>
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


def parse_node_counts(text):
    if not re.fullmatch(r"([1-9]\d{0,2}|1000)(,([1-9]\d{0,2}|1000))*", text):
        raise argparse.ArgumentTypeError(f"'{text}': expected numbers of nodes, such as 1,2,4,8")
    return sorted(set(map(int, text.split(","))))


def parse_arguments():
    parser = argparse.ArgumentParser(
        description=__doc__.split("\n\n")[0], formatter_class=argparse.ArgumentDefaultsHelpFormatter
    )
    parser.add_argument("--replicas", type=parse_node_counts, default="1,2,4,8", help="numbers of nodes")
    parser.add_argument(
        "--mode",
        choices=["async", "sync", "async,sync", "sync,async"],
        default="async",
        metavar="async,sync",
        help="one or both",
    )
    parser.add_argument("--runs", type=int, default=1, help="runs per configuration; results are medians")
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
    parser.add_argument("--hogwild", type=pathlib.Path, default=REPOSITORY / "build" / "daemon" / "hogwild")
    parser.add_argument("extra", nargs="*", metavar="-- FLAG", help="passed to each hogwild node")
    options = parser.parse_args()
    if not options.hogwild.is_file():
        parser.error(f"--hogwild {options.hogwild}: no such file; build it with `sh run.sh build`")
    if not options.test:
        if not options.train.startswith("synth:"):
            parser.error("--test is required, because the target is a test loss")
        options.test = options.train.split("?")[0]
    options.hogwild = options.hogwild.resolve()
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
        sys.exit(1)
    losses = [loss for run in runs for _, loss in run["curve"] if math.isfinite(loss)]
    target = options.target or (1.01 * min(losses) if losses else math.nan)
    for run in runs:
        run["time_to_target"] = time_to_loss(run["curve"], target)
    rows = summarize(runs)
    with (options.out / "sweep.csv").open("w", newline="") as file:
        columns = [key for key in runs[0] if key != "curve"]
        csv.writer(file, lineterminator="\n").writerows([columns, *([run[key] for key in columns] for run in runs)])
    (options.out / "sweep.html").write_text(render_page(options, runs, rows, target, failures))
    print(f"\ntarget: test loss {target:.5f}")
    table = [list(COLUMNS), *map(format_cells, rows)]
    widths = [max(len(line[i]) for line in table) for i in range(len(COLUMNS))]
    for line in table:
        print("  ".join(text.rjust(width) for text, width in zip(line, widths)))
    print(f"\n{options.out / 'sweep.html'}")
    sys.exit(1 if failures else 0)


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
