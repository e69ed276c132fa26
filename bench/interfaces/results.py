"""Stores the results as JSON Lines, and formats their table. Needs only the standard library.

A result is one row of the table, with the keys `name`, `task`, `interface`, `input`, `programs` and `setup`.
`programs` lists hogwild and then the peers, each with `program`, `seconds`, `loss` and `peak_mib`.
"""

import json
from pathlib import Path

from bench.harness import format_table

RESULTS = Path(__file__).with_name("results.jsonl")


def read_results(path: Path) -> list[dict]:
    return list(map(json.loads, path.read_text().splitlines()))


def store_result(result: dict, path: Path) -> None:
    """Add `result` to the file, in place of an earlier result of its row."""
    by_name = {each["name"]: each for each in (read_results(path) if path.exists() else [])} | {result["name"]: result}
    path.write_text("".join(json.dumps(by_name[name]) + "\n" for name in sorted(by_name)))


def find_fastest_peer(result: dict) -> dict:
    return min(result["programs"][1:], key=lambda peer: peer["seconds"])


def compute_ratio(result: dict) -> float:
    return result["programs"][0]["seconds"] / find_fastest_peer(result)["seconds"]


def format_number(value: float, digits: int) -> str:
    """Round to significant digits, without an exponent."""
    return f"{float(f'{value:.{digits}g}'):,g}"


def format_costs(program: dict) -> str:
    seconds, peak_mib = program["seconds"], program["peak_mib"]
    time = f"{format_number(seconds, 3)} s" if seconds >= 1 else f"{format_number(1000 * seconds, 3)} ms"
    return time + (f", {peak_mib:,.0f} MiB" if peak_mib else "")


def format_results(results: list[dict]) -> str:
    """Return a Markdown table that compares hogwild with the fastest peer of each row, the worst ratio first."""
    rows = []
    for result in sorted(results, key=compute_ratio, reverse=True):
        ours, peer = result["programs"][0], find_fastest_peer(result)
        losses = "" if ours["loss"] is None else f"{ours['loss']:.3f}, {peer['loss']:.3f}"
        ratio = format_number(compute_ratio(result), 2)
        costs = format_costs(ours), format_costs(peer)
        rows.append([f"`{result['name']}`", result["input"], ratio, *costs, peer["program"], losses])
    return format_table(["row", "input", "ratio", "hogwild", "peer", "fastest peer", "loss: hogwild, peer"], rows)
