"""Runs the benchmarks of docs/performance.md, and records which program each has measured."""

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from bench.harness import REPOSITORY, start
from bench.harness.processes import check_exit_code

RECORDS = "bench/experiments/parts.json"
MARKDOWN_TABLE = re.compile(r"(?m)(?:^\|.*\|\n)+")


class Part(NamedTuple):
    """A benchmark with its arguments.

    A benchmark with a `results` file stores its raw results there. Of any other, the last printed table is recorded.
    """

    arguments: str
    results: str | None = None


PARTS = {
    "phases": Part("phases"),
    "nodes": Part("replicas --nodes 1,8,32,100"),
    "deaths": Part("replicas --nodes 32 --kill-half"),
    "large": Part("large --memory 300"),
    "trees": Part("trees"),
    "interfaces": Part("interfaces", results="bench/interfaces/results.jsonl"),
    "peers": Part("peers", results="bench/contests/results.jsonl"),
    "machines": Part("machines", results="bench/experiments/results.jsonl"),
}


def read_records(checkout: Path) -> dict[str, dict]:
    """Return the `setup` of each finished part by its name, with its `arguments` and the lines of any `table`."""
    return json.loads((checkout / RECORDS).read_text())


def read_lines(path: Path) -> list[dict]:
    """Return the objects of a JSON Lines file, or none if the file is missing."""
    return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []


def run_benchmark(arguments: list[str | float | Path]) -> str:
    """Run a benchmark, show its output as it arrives, and return that output. Raise RunError if it fails."""
    lines = []
    command = [sys.executable, "-u", "-m", "bench", *arguments]
    with start(command, cwd=REPOSITORY, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        try:
            for line in process.stdout:
                print(line, end="", flush=True)
                lines.append(line)
            process.wait()
        finally:
            process.terminate()  # has an effect only if this command is interrupted
    check_exit_code(process)
    return "".join(lines)


def measure_part(name: str, hogwild: Path, setup: dict, checkout: Path) -> None:
    """Run a part and record it. Raw results of this `setup` are kept, so that their benchmark can resume."""
    part = PARTS[name]
    arguments: list[str | float | Path] = [*part.arguments.split(), "--hogwild", hogwild]
    record = {"setup": setup, "arguments": part.arguments}

    if part.results:
        path = checkout / part.results
        if not all(setup.items() <= result["setup"].items() for result in read_lines(path)):
            path.unlink()
        run_benchmark([*arguments, "--results", path])
    else:
        record["table"] = MARKDOWN_TABLE.findall(run_benchmark(arguments))[-1].splitlines()

    records = read_records(checkout) | {name: record}
    (checkout / RECORDS).write_text(json.dumps(records, indent=1, ensure_ascii=False) + "\n")
