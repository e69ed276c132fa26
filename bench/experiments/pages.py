"""Writes the stored results into the documents.

A table stands between the lines <!-- table NAME --> and <!-- end -->. A plot is written to docs/images if one of the
documents shows it.
"""

import re
import statistics
from collections import defaultdict
from functools import partial
from pathlib import Path

from bench.contests import chart, tables
from bench.harness import format_table
from bench.interfaces.results import compute_ratio, find_fastest_peer

from .parts import PARTS, read_lines, read_records
from .plot import draw_scaling
from .store import Store
from .tables import TABLES

DOCUMENTS = "README.md", "docs/performance.md"
TABLE = re.compile(r"(?s)<!-- table (\w+) -->.*?<!-- end -->")
TASKS = {
    "train": "train with a given penalty",
    "search": "train and choose the penalty",
    "cv": "cross-validate",
    "update": "update a model",
    "predict": "predict",
    "explain": "explain predictions",
    "load": "open a model and predict a row",
    "info": "describe a model",
}
INTERFACES = {"command": "in a shell", "python": "in Python", "server": "over HTTP", "cluster": "on four nodes"}
NOT_MEASURED = "*This part has not been measured yet.*"


def format_origin(results: dict[str, list[dict]]) -> str:
    """Return the sentence that names the commit and the host. If they differ, it names the parts of each."""
    parts_by_origin = defaultdict(list)
    for name, own_results in results.items():
        setups = (result["setup"] for result in own_results)
        for origin in dict.fromkeys(map("commit {commit} on {host_cores} cores ({processor})".format_map, setups)):
            parts_by_origin[origin].append(f"`{name}`")

    if len(parts_by_origin) == 1:
        return f"*All figures are from {next(iter(parts_by_origin))}.*"
    origins = (f"{origin} for {', '.join(names)}" for origin, names in parts_by_origin.items())
    return f"*The figures are from {'; '.join(origins)}.*"


def format_record(record: dict) -> str:
    """Return the table that a benchmark has printed, and its command."""
    return "\n".join([*record["table"], "", f"*Command: `python3 -m bench {record['arguments']}`.*"])


def format_worst_loss_ratio(results: list[dict]) -> str:
    """Return the largest ratio of hogwild's loss to the fastest peer's, or "" if the task has no loss."""
    pairs = ((result["programs"][0]["loss"], find_fastest_peer(result)["loss"]) for result in results)
    ratios = [own / peer for own, peer in pairs if own is not None]
    return f"{max(ratios):.2f}" if ratios else ""


def format_interfaces(results: list[dict]) -> str:
    """Return a table with a row for each task and interface, which summarizes the results of its inputs."""
    groups = defaultdict(list)
    for result in results:
        groups[f"{TASKS[result['task']]} {INTERFACES[result['interface']]}"].append(result)

    rows = []
    for name, group in sorted(groups.items()):
        worst = max(group, key=compute_ratio)
        ratios = f"{statistics.median(map(compute_ratio, group)):.2f}", f"{compute_ratio(worst):.2f}"
        worst_case = f"{worst['input']}; {find_fastest_peer(worst)['program']}"
        rows.append([name, len(group), *ratios, worst_case, format_worst_loss_ratio(group)])
    return format_table(["", "inputs", "median ratio", "worst ratio", "its input and peer", "worst loss ratio"], rows)


def write_documents(checkout: Path) -> None:
    """Rewrite the tables and the plots. If a result that they need is missing, raise RunError instead."""
    records = read_records(checkout)
    results = {name: [record] for name, record in records.items()}
    results |= {name: read_lines(checkout / part.results) for name, part in PARTS.items() if part.results}
    store = Store(checkout / str(PARTS["machines"].results))

    def format_named_table(name: str) -> str:
        if name == "origin":
            return format_origin(results)
        if name in TABLES:
            return TABLES[name](store)
        if name in tables.TABLES:
            return tables.TABLES[name](results["peers"]) if results["peers"] else NOT_MEASURED
        if name == "interfaces" and results[name]:
            return format_interfaces(results[name])
        return format_record(records[name]) if name in records else NOT_MEASURED

    def fill_table(match: re.Match) -> str:
        return f"<!-- table {match[1]} -->\n\n{format_named_table(match[1])}\n\n<!-- end -->"

    # A missing result must leave all files as they are, so none is written before all are formatted.
    texts = {name: TABLE.sub(fill_table, (checkout / name).read_text()) for name in DOCUMENTS}
    prose = "".join(texts.values())
    drawers = {"scaling.svg": partial(draw_scaling, store), "loss.svg": partial(chart.draw_losses, results["peers"])}
    plots = {f"docs/images/{name}": draw() for name, draw in drawers.items() if f"images/{name}" in prose}

    for name, text in (texts | plots).items():
        (checkout / name).write_text(text)
