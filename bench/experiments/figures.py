"""Draws the results. FIGURES has the plots by the names of their files."""

import textwrap
from collections.abc import Sequence
from pathlib import Path

import matplotlib
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator

from .plan import FAULTS, FORMAT_DATA, MACHINES, MAIN_DATA, MODES, NODE_COUNTS, PEERS, Run, curve, train
from .store import Series, Store
from .tables import describe_data

# The background is transparent, so each colour has to show on both white and black.
GREY, BLUE, ORANGE, GREEN = "#757d87", "#2f81f7", "#d4700f", "#2a9d6a"
STYLE = {
    **dict.fromkeys(["text.color", "axes.labelcolor", "axes.edgecolor", "xtick.color", "ytick.color"], GREY),
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.titlesize": 10,
    "font.sans-serif": ["Helvetica", "Arial", "DejaVu Sans"],
    "legend.frameon": False,
    "lines.markersize": 5,
    "svg.fonttype": "none",  # text instead of outlines, which keeps the files small
    "svg.hashsalt": "hogwild",  # the same results give the same file
}


def make_panels(titles: Sequence[str], **options) -> tuple[Figure, Sequence[Axes]]:
    figure = Figure(figsize=(9, 3.3), layout="constrained")
    (panels,) = figure.subplots(1, len(titles), squeeze=False, **options)
    for panel, title in zip(panels, titles):
        panel.set_title(title)
    return figure, panels


def list_data_titles(series: Series, **settings) -> list[str]:
    return [describe_data(series[train(data, **settings)]) for data in FORMAT_DATA]


def draw_machines(series: Series) -> Figure:
    baselines = series.map_measured(lambda data: (series[train(data)], series[Run(data)]), MAIN_DATA)
    figure, panels = make_panels([describe_data(one) for one, _ in baselines], sharey=True)
    for panel, (one, _) in zip(panels, baselines):
        data = one["run"].data
        counts = [count for count in NODE_COUNTS if Run(data, machines=count) in series]
        times = [series.seconds(Run(data, machines=count)) for count in counts]
        panel.loglog(counts, times, "o-", color=BLUE, label="hogwild --split")
        ideal = [one["seconds"], one["seconds"] / MACHINES]
        panel.plot([1, MACHINES], ideal, "s:", markevery=[0], color=GREY, label="train, and a perfect speed-up")
        for (route, name), marker, colour in zip(PEERS.items(), "^D", [ORANGE, GREEN]):
            if Run(data, route) in series:
                peer = series[Run(data, route)]
                fill = "full" if peer["reached"] else "none"
                panel.plot(MACHINES, peer["seconds"], marker, color=colour, fillstyle=fill, markersize=7, label=name)
        panel.set_xticks(NODE_COUNTS, map(str, NODE_COUNTS))
        panel.set_xlabel("machines")
        panel.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
        panel.yaxis.set_major_formatter("{x:g}")
        panel.minorticks_off()
    panels[0].set_ylabel("seconds to the model")
    return figure


def draw_threads(series: Series) -> Figure:
    cores = series.setup["host_cores"]
    counts = [2**power for power in range(cores.bit_length())]
    figure, panels = make_panels(list_data_titles(series, solver="sgd", threads=1))
    for panel, data in zip(panels, FORMAT_DATA):
        results = [series[train(data, solver="sgd", threads=count)] for count in counts]
        names = [f"{count}\n{result['test_loss']:.4f}" for count, result in zip(counts, results)]
        training = [result["training_seconds"] for result in results]
        rest = [result["seconds"] - result["training_seconds"] for result in results]
        panel.bar(names, training, 0.6, color=BLUE, label="Hogwild!")
        bars = panel.bar(names, rest, 0.6, training, color=GREY, label="reading and writing")
        panel.bar_label(bars, [f"{result['seconds']:.2f}" for result in results])
        panel.margins(y=0.15)
        panel.set_xlabel("threads, and the test loss")
    panels[0].set_ylabel("seconds to the model")
    return figure


def draw_solvers(series: Series) -> Figure:
    figure, panels = make_panels(list_data_titles(series), sharey=True)
    solvers = [("sgd", "Hogwild! alone", ORANGE), ("exact", "exact passes alone", GREEN), ("both", "both", BLUE)]
    for panel, data in zip(panels, FORMAT_DATA):
        for index, (solver, name, colour) in enumerate(solvers):
            results = [series[train(data, solver=solver)], series[Run(data, solver=solver)]]
            bars = panel.barh([index, index + 4], [each["seconds"] for each in results], color=colour, label=name)
            label = "{test_loss:.4f}" if solver == "sgd" else "{test_loss:.4f} ({passes})"
            panel.bar_label(bars, [label.format_map(result) for result in results], padding=3, fontsize=9)
        panel.margins(x=0.6)
        panel.set_xlabel("seconds to the model")
    panels[0].set_yticks([1, 5], ["train", f"{MACHINES} nodes"])
    panels[0].invert_yaxis()
    return figure


def draw_curves(series: Series) -> Figure:
    titles = ["no fault", "one node at a quarter of the speed", "coordinator killed at the dotted line"]
    figure, panels = make_panels(titles, sharex=True, sharey=True)
    for panel, fault in zip(panels, FAULTS):
        for mode, line, colour in zip(MODES, [".-", ".--"], [BLUE, ORANGE]):
            result = series[curve(mode, fault)]
            panel.plot(*zip(*result["curve"]), line, color=colour, label=mode)
            if result["kill_seconds"]:
                panel.axvline(result["kill_seconds"] - result["sgd_start_seconds"], color=colour, linestyle=":")
        panel.set_xlabel("seconds of training")
    final_losses = [series[curve(mode, fault)]["test_loss"] for mode in MODES for fault in FAULTS]
    panels[0].set_ylim(0.98 * min(final_losses), 1.2 * max(final_losses))  # the first losses would flatten the rest
    panels[0].set_ylabel("test loss")
    return figure


FIGURES = {"machines": draw_machines, "threads": draw_threads, "solvers": draw_solvers, "curves": draw_curves}


def save_figure(name: str, store: Store, path: Path) -> None:
    with matplotlib.rc_context(STYLE):
        figure, conditions = store.apply_to_latest(FIGURES[name])
        figure.supxlabel(textwrap.fill(conditions, 130), fontsize=9)
        legend = {label: handle for panel in figure.axes for handle, label in zip(*panel.get_legend_handles_labels())}
        figure.legend(legend.values(), legend.keys(), loc="outside upper center", ncols=4)
        figure.savefig(path, transparent=True, metadata={"Date": None, "Creator": None})
