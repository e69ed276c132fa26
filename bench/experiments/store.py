"""Keeps the raw results in a file, as one JSON object per line."""

import hashlib
import json
import platform
import re
import statistics
from collections.abc import Callable
from pathlib import Path

from bench import harness
from bench.harness import HOST_CORES, RunError

from .plan import Run

RESULTS = Path(__file__).with_name("results.jsonl")

Figure = str | Callable[[dict], float]  # a key of a result, or a function of it


def describe_build_and_host(hogwild: Path) -> dict:
    """Return what identifies the program `hogwild` and this host, for the `setup` of a result."""
    processor = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    commit = re.search(r"\((.+)\)", harness.run([hogwild, "--version"]).stdout)
    return {
        "commit": commit[1] if commit else "unknown",
        "program": hashlib.sha256(hogwild.read_bytes()).hexdigest()[:12],
        "processor": processor[1] if processor else platform.machine(),
        "host_cores": len(HOST_CORES),
    }


def find_max_cpu_seconds(result: dict) -> float:
    """Return the CPU time of the busiest machine."""
    return max(result["cpu_seconds"])


def find_max_link_megabytes(result: dict) -> float:
    """Return the traffic of the busiest link, in both directions together."""
    return max(result["link_bytes"]) / 1e6


def measure_sgd_seconds(result: dict) -> float:
    """Return the time from the first node's start of SGD to the last node's end."""
    return result["sgd_end_seconds"] - result["sgd_start_seconds"]


class Store:
    """The results of a file. Each has the keys `run`, `setup`, `seconds` and `test_loss`, and others by its route.

    All results have the same setup, which is a build, a host, a quota and a scale. Others would not be comparable.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        lines = path.read_text().splitlines() if path.exists() else []
        self.results = [result | {"run": Run(**result["run"])} for result in map(json.loads, lines)]

    @property
    def setup(self) -> dict | None:
        return self.results[0]["setup"] if self.results else None

    def find_all(self, run: Run) -> list[dict]:
        """Return the results of a run. Raise RunError if there are none."""
        found = [result for result in self.results if result["run"] == run]
        if not found:
            raise RunError(f"{self.path} has no result for the run '{run}'")
        return found

    def list_values(self, run: Run, figure: Figure) -> list[float]:
        return [figure(result) if callable(figure) else result[figure] for result in self.find_all(run)]

    def median(self, run: Run, figure: Figure = "seconds") -> float:
        return statistics.median(self.list_values(run, figure))

    def find_cores(self, run: Run) -> float:
        """Return the CPU quota of a machine of `run`. Multiplying by it gives the time of machines with a whole core."""
        return self.find_all(run)[0]["setup"]["cores"] * run.quota_factor

    def count(self, run: Run) -> int:
        return sum(result["run"] == run for result in self.results)

    def discard(self, is_obsolete: Callable[[dict], bool]) -> None:
        """Forget results. The file keeps them until the next call of `add`."""
        self.results = [result for result in self.results if not is_obsolete(result)]

    def add(self, result: dict) -> None:
        assert self.setup in (None, result["setup"])
        self.results.append(result)
        partial = self.path.with_suffix(".partial")
        partial.write_text("".join(json.dumps(each | {"run": each["run"]._asdict()}) + "\n" for each in self.results))
        partial.replace(self.path)
