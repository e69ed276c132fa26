"""The raw results of the benchmark `overview`, and their tables.

A result is one fit. It has the keys `data`, `program`, `is_peer`, `seconds`, `conversion_seconds`, `test_loss` and
`setup`. The file has one JSON object per line.
"""

import json
import statistics
from pathlib import Path
from typing import NamedTuple

from bench.harness import format_table

OVERVIEW_RESULTS = Path(__file__).with_name("overview.jsonl")
LOSS_MARGIN = 0.02


class Medians(NamedTuple):
    """The medians of one program's fits on one data set."""

    program: str
    is_peer: bool
    runs: int
    seconds: float
    conversion_seconds: float
    test_loss: float

    def __str__(self) -> str:
        return f"{self.seconds:.2f} s ({self.test_loss:.3f})" + (f", {self.program}" if self.is_peer else "")


def read_results(path: Path) -> list[dict]:
    return list(map(json.loads, path.read_text().splitlines()))


def compute_medians(results: list[dict]) -> dict[str, list[Medians]]:
    """Return the medians of each program, by the title of the data."""
    groups = {}
    for result in results:
        groups.setdefault((result["data"], result["program"]), []).append(result)

    by_data = {}
    for (data, program), fits in groups.items():
        figures = (
            statistics.median(fit[key] for fit in fits) for key in ("seconds", "conversion_seconds", "test_loss")
        )
        by_data.setdefault(data, []).append(Medians(program, fits[0]["is_peer"], len(fits), *figures))
    return by_data


def find_fastest_peer(programs: list[Medians]) -> Medians:
    return min((each for each in programs if each.is_peer), key=lambda peer: peer.seconds)


def find_most_accurate_peer(programs: list[Medians]) -> Medians:
    """Return the fastest peer whose test loss is within LOSS_MARGIN of the peers' lowest."""
    max_loss = (1 + LOSS_MARGIN) * min(each.test_loss for each in programs if each.is_peer)
    return find_fastest_peer([each for each in programs if each.test_loss <= max_loss])


def format_ratio(program: Medians, programs: list[Medians]) -> str:
    """Return the time of `program` over that of the fastest peer."""
    return f"{program.seconds / find_fastest_peer(programs).seconds:.2f}"


def format_details(results: list[dict]) -> str:
    """Return a table with a row for each data set and program."""
    rows = []
    for data, programs in compute_medians(results).items():
        for each in programs:
            times = f"{each.seconds:.2f}", f"{each.conversion_seconds:.2f}" if each.is_peer else ""
            title = data if each is programs[0] else ""
            rows.append([title, each.program, each.runs, *times, f"{each.test_loss:.4f}", format_ratio(each, programs)])
    return format_table(["data", "program", "runs", "s", "of which conversion", "test log loss", "ratio"], rows)


def format_summary(results: list[dict]) -> str:
    """Return a table with a row for each data set, whose first program must be hogwild."""
    rows = []
    for data, programs in compute_medians(results).items():
        peers = find_most_accurate_peer(programs), find_fastest_peer(programs)
        rows.append([data, programs[0], *peers, format_ratio(programs[0], programs)])
    return format_table(["time (test log loss)", "hogwild", "most accurate peer", "fastest peer", "ratio"], rows)


def format_published_table(results: list[dict]) -> str:
    """Return the summary, followed by the commit and the host."""
    conditions = "*Commit {commit}; a host with {host_cores} cores ({processor}).*".format_map(results[0]["setup"])
    return f"{format_summary(results)}\n\n{conditions}"
