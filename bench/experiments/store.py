"""Keeps the raw results in a file, as one JSON object per line."""

import json
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path

from .plan import Run

RESULTS = Path(__file__).with_name("results.jsonl")


class NotMeasuredError(LookupError):
    """Raised if a run has no result."""


class Store:
    """The results of a file. Each has the keys `run`, `setup` and `seconds`, and others that depend on the route."""

    def __init__(self, path: Path) -> None:
        self.path = path
        lines = path.read_text().splitlines() if path.exists() else []
        self.results = [result | {"run": Run(**result["run"])} for result in map(json.loads, lines)]

    def find_all(self, run: Run) -> list[dict]:
        """Return the results of a run, the fastest first. Raise NotMeasuredError if there are none."""
        found = [result for result in self.results if result["run"] == run]
        if not found:
            raise NotMeasuredError(str(run))
        return sorted(found, key=lambda result: result["seconds"])

    def __getitem__(self, run: Run) -> dict:
        """Return the result with the median time."""
        found = self.find_all(run)
        return found[len(found) // 2]

    def seconds(self, run: Run) -> float:
        return self[run]["seconds"]

    def list_missing(self, runs: Iterable[Run]) -> list[Run]:
        """Return the runs that remain after each result has accounted for one."""
        stored, missing = Counter(result["run"] for result in self.results), []
        for run in runs:
            stored[run] -= 1
            if stored[run] < 0:
                missing.append(run)
        return missing

    def discard(self, is_obsolete: Callable[[dict], bool]) -> None:
        """Forget results. The file keeps them until the next call of `add`."""
        self.results = [result for result in self.results if not is_obsolete(result)]

    def add(self, result: dict) -> None:
        self.results.append(result)
        partial = self.path.with_suffix(".partial")
        partial.write_text("".join(json.dumps(each | {"run": each["run"]._asdict()}) + "\n" for each in self.results))
        partial.replace(self.path)
