"""Keeps the raw results in a file, as one JSON object per line."""

import json
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TypeVar

from .plan import Run

RESULTS = Path(__file__).with_name("results.jsonl")

Item = TypeVar("Item")
Output = TypeVar("Output")


class NotMeasuredError(LookupError):
    """Raised if a run has no result."""


class Series:
    """The results of one setup, which is a build, a host, a quota and a scale. Only such results are comparable.

    Attributes
    ----------
    used : list of Run
        The runs that have been looked up, for `describe`.
    """

    def __init__(self, setup: dict, results: Iterable[dict]) -> None:
        self.setup = setup
        self.results = [result for result in results if result["setup"] == setup]
        self.used = []

    def __contains__(self, run: Run) -> bool:
        return any(result["run"] == run for result in self.results)

    def find_all(self, run: Run) -> list[dict]:
        """Return the results of a run, the fastest first. Raise NotMeasuredError if there are none."""
        found = [result for result in self.results if result["run"] == run]
        if not found:
            raise NotMeasuredError(str(run))
        self.used.append(run)
        return sorted(found, key=lambda result: result["seconds"])

    def __getitem__(self, run: Run) -> dict:
        """Return the result with the median time, or the slower of the two in the middle."""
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

    def map_measured(self, function: Callable[[Item], Output], items: Iterable[Item]) -> list[Output]:
        """Apply `function` to each item whose results exist. Raise NotMeasuredError if there is no such item."""
        outputs, errors = [], []
        for item in items:
            used = self.used.copy()
            try:
                outputs.append(function(item))
            except NotMeasuredError as error:
                self.used = used
                errors.append(error)
        if not outputs:
            raise errors[0]
        return outputs

    def describe(self) -> str:
        """Return the commit, the repeats and the conditions of the results that have been looked up."""
        results = [result for result in self.results if result["run"] in self.used]
        repeats = Counter(result["run"] for result in results).values()
        counts = " to ".join(map(str, sorted({min(repeats), max(repeats)})))
        has_quota = any(not run.threads for run in self.used)
        parts = [
            f"Commit {self.setup['commit']}",
            "single runs" if max(repeats) == 1 else f"medians of {counts} runs",
            "a host with {host_cores} cores ({processor})".format_map(self.setup),
            f"a quota of {self.setup['cores']:g} cores per machine" if has_quota else "no quota",
        ]
        if self.setup["scale"] != 1:
            parts.append(f"{self.setup['scale']:g} times the rows")
        if loads := [result["other_cores"] for result in results if "other_cores" in result]:
            parts.append(f"other work took up to {max(loads):.1f} cores")
        parts += sorted({f"Contents files {result['checksum'][:12]}" for result in results if result.get("checksum")})
        return "; ".join(parts) + "."


class Store:
    """The results of a file. Each has the keys `run`, `setup` and `seconds`, and others that depend on the route."""

    def __init__(self, path: Path) -> None:
        self.path = path
        lines = path.read_text().splitlines() if path.exists() else []
        self.results = [result | {"run": Run(**result["run"])} for result in map(json.loads, lines)]

    def select(self, setup: dict) -> Series:
        return Series(setup, self.results)

    def apply_to_latest(self, function: Callable[[Series], Output]) -> tuple[Output, str]:
        """Return the output of `function` for the latest series that has its results, and their description."""
        setups = {json.dumps(result["setup"]): result["setup"] for result in reversed(self.results)}
        errors = []
        for series in map(self.select, setups.values()):
            try:
                return function(series), series.describe()
            except NotMeasuredError as error:
                errors.append(error)
        raise errors[0] if errors else NotMeasuredError("a file with results")

    def discard(self, is_obsolete: Callable[[dict], bool]) -> None:
        """Forget results. The file keeps them until the next call of `add`."""
        self.results = [result for result in self.results if not is_obsolete(result)]

    def add(self, result: dict) -> None:
        self.results.append(result)
        partial = self.path.with_suffix(".partial")
        partial.write_text("".join(json.dumps(each | {"run": each["run"]._asdict()}) + "\n" for each in self.results))
        partial.replace(self.path)
