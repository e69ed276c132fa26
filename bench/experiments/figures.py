"""Draws the results. FIGURES has the plots by the names of their files."""

import contextlib
from collections.abc import Iterable, Sequence
from pathlib import Path

import matplotlib
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator

from .plan import CURVE_NODES, DATA_NAMES, FAULTS, MACHINES, MODES, NODE_COUNTS, PEERS, Run, curve, train
from .store import NotMeasuredError, Store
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


def describe_host(result: dict) -> str:
    return "a host with {host_cores} cores ({processor})".format_map(result["setup"])


def describe_machines(result: dict) -> str:
    return f"A machine is one worker thread with a quota of {result['setup']['cores']:g} cores, on {describe_host(result)}."


def make_panels(titles: Iterable[str], caption: str, **options) -> tuple[Figure, Sequence[Axes]]:
    figure = Figure(figsize=(9, 3.3), layout="constrained")
    figure.supxlabel(caption, fontsize=9)
    panels = figure.subplots(1, 3, **options)
    for panel, title in zip(panels, titles):
        panel.set_title(title)
    return figure, panels


def list_data_titles(store: Store) -> list[str]:
    return [describe_data(store[train(data)]) for data in DATA_NAMES]


def draw_machines(store: Store) -> Figure:
    caption = describe_machines(store[Run("articles")]) + "\nA hollow mark is a peer that had not reached the loss yet."
    figure, panels = make_panels(list_data_titles(store), caption, sharey=True)
    for panel, data in zip(panels, DATA_NAMES):
        times = [store.seconds(Run(data, machines=count)) for count in NODE_COUNTS]
        panel.loglog(NODE_COUNTS, times, "o-", color=BLUE, label="hogwild --split")
        ceiling = [store.seconds(train(data)), store.seconds(Run(data, "ceiling"))]
        panel.plot([1, MACHINES], ceiling, "s:", color=GREY, label="train, and the ceiling")
        for (route, name), marker, colour in zip(PEERS.items(), "^D", [ORANGE, GREEN]):
            with contextlib.suppress(NotMeasuredError):
                peer = store[Run(data, route)]
                fill = "full" if peer["reached"] else "none"
                panel.plot(MACHINES, peer["seconds"], marker, color=colour, fillstyle=fill, markersize=7, label=name)
        panel.set_xticks(NODE_COUNTS, map(str, NODE_COUNTS))
        panel.set_xlabel("machines")
        panel.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
        panel.yaxis.set_major_formatter("{x:g}")
        panel.minorticks_off()
    panels[0].set_ylabel("seconds to the model")
    return figure


def draw_threads(store: Store) -> Figure:
    host = describe_host(store[train("articles", solver="sgd", threads=1)])
    figure, panels = make_panels(list_data_titles(store), f"train --solver sgd without a quota, on {host}.")
    counts = sorted({result["run"].threads for result in store.results} - {None})
    for panel, data in zip(panels, DATA_NAMES):
        results = [store[train(data, solver="sgd", threads=count)] for count in counts]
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


def draw_solvers(store: Store) -> Figure:
    caption = describe_machines(store[Run("articles")]) + "\nBeside each bar: the test loss (and the exact passes)."
    figure, panels = make_panels(list_data_titles(store), caption, sharey=True)
    solvers = [("sgd", "Hogwild! alone", ORANGE), ("exact", "exact passes alone", GREEN), ("both", "both", BLUE)]
    for panel, data in zip(panels, DATA_NAMES):
        for index, (solver, name, colour) in enumerate(solvers):
            results = [store[train(data, solver=solver)], store[Run(data, solver=solver)]]
            bars = panel.barh([index, index + 4], [each["seconds"] for each in results], color=colour, label=name)
            label = "{test_loss:.4f}" if solver == "sgd" else "{test_loss:.4f} ({passes})"
            panel.bar_label(bars, [label.format_map(result) for result in results], padding=3, fontsize=9)
        panel.margins(x=0.6)
        panel.set_xlabel("seconds to the model")
    panels[0].set_yticks([1, 5], ["train", f"{MACHINES} nodes"])
    panels[0].invert_yaxis()
    return figure


def draw_curves(store: Store) -> Figure:
    first = store[curve("async", None)]
    caption = (
        f"{CURVE_NODES} machines, --solver sgd, {first['rows']:,} images of Fashion-MNIST.\n{describe_machines(first)}"
    )
    titles = ["no fault", "one node at a quarter of the speed", "coordinator killed at the dotted line"]
    figure, panels = make_panels(titles, caption, sharex=True, sharey=True)
    for panel, fault in zip(panels, FAULTS):
        for mode, line, colour in zip(MODES, [".-", ".--"], [BLUE, ORANGE]):
            result = store[curve(mode, fault)]
            panel.plot(*zip(*result["curve"]), line, color=colour, label=mode)
            if result["kill_seconds"]:
                panel.axvline(result["kill_seconds"], color=colour, linestyle=":")
        panel.set_xlabel("seconds of training")
    final_losses = [store[curve(mode, fault)]["test_loss"] for mode in MODES for fault in FAULTS]
    panels[0].set_ylim(0.98 * min(final_losses), 1.2 * max(final_losses))  # the first losses would flatten the rest
    panels[0].set_ylabel("test loss")
    return figure


FIGURES = {"machines": draw_machines, "threads": draw_threads, "solvers": draw_solvers, "curves": draw_curves}


def save_figure(name: str, store: Store, path: Path) -> None:
    with matplotlib.rc_context(STYLE):
        figure = FIGURES[name](store)
        figure.legend(*figure.axes[0].get_legend_handles_labels(), loc="outside upper center", ncols=4)
        figure.savefig(path, transparent=True, metadata={"Date": None, "Creator": None})
