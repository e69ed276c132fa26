"""Reads, writes and compares the results of jobs. It needs only the standard library."""

import itertools
import re
import statistics
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

MAX_LOSS_CHANGE = 0.005
# The work of a large job may change by this factor. Another host may need a few more passes, and a process reads a few
# kilobytes of its own state each second.
MAX_TRAFFIC_FACTOR, MAX_PASS_FACTOR = 1.1, 1.4
LOSS_FORMAT = ".5g"
LISTED_CHANGES = 10
IDENTITY_WORDS = 5
FILLER_WORDS = {"a", "an", "and", "are", "has", "have", "in", "is", "of", "that", "the", "to", "was"}
HEADER = """\
# The results of real jobs. Do not edit: `python3 -m bench table --write` rewrites this file, and --help explains it.
# job                                        loss passes digest   columns warnings
"""


class Traffic(NamedTuple):
    """The megabytes that the runs of a job have read and written with system calls, whether or not they were cached."""

    read: float
    written: float

    def __str__(self) -> str:
        return f"read={self.read:.1f},written={self.written:.1f}"


class Result(NamedTuple):
    """One line of the table. The help of `bench table` describes the fields. None of them contains a space."""

    loss: float
    passes: int
    digest: str
    kinds: str
    warnings: tuple[str, ...]
    traffic: Traffic | None = None  # only of a large job


Results = dict[str, Result]


def abbreviate_kinds(kinds: Iterable[str]) -> str:
    """Return a letter for each kind of column, followed by a count if it repeats, as in n3c for four columns."""
    letters = ("x" if kind == "exposure" else kind[0] for kind in kinds)
    runs = ((letter, len(list(run))) for letter, run in itertools.groupby(letters))
    return "".join(letter if length == 1 else f"{letter}{length}" for letter, length in runs)


def identify_warning(message: str) -> str:
    """Return the first words of a message, without its numbers, paths and quoted values, joined by dashes."""
    fixed_text = re.sub(r'"(?:[^"\\]|\\.)*"|\(.*?\)|\S*[\d/]\S*', " ", message)
    words = [word for word in re.findall(r"[a-z]+", fixed_text.lower()) if word not in FILLER_WORDS]
    return "-".join(words[:IDENTITY_WORDS])


def count_warnings(messages: Iterable[str]) -> tuple[str, ...]:
    """Return the sorted identities of `messages`. One that occurs three times is followed by *3."""
    counts = Counter(map(identify_warning, messages))
    return tuple(name if count == 1 else f"{name}*{count}" for name, count in sorted(counts.items()))


def parse_result(fields: list[str]) -> Result:
    loss, passes, digest, kinds, *warnings = fields
    traffic = None
    if warnings and (match := re.fullmatch(r"read=(.+),written=(.+)", warnings[-1])):
        traffic, warnings = Traffic(float(match[1]), float(match[2])), warnings[:-1]
    return Result(float(loss), int(passes), digest, kinds, tuple(warnings), traffic)


def format_result(name: str, result: Result) -> str:
    loss, passes, digest, kinds, warnings, traffic = result
    fields = [f"{name:38} {loss:10{LOSS_FORMAT}} {passes:6} {digest} {kinds}", *warnings]
    return " ".join([*fields, str(traffic)] if traffic else fields)


def read_results(path: Path) -> Results:
    lines = (line.split() for line in path.read_text().splitlines() if not line.startswith("#"))
    return {name: parse_result(fields) for name, *fields in lines}


def write_results(path: Path, results: Results) -> None:
    path.write_text(HEADER + "".join(format_result(name, result) + "\n" for name, result in results.items()))


def format_ratio(ratio: float) -> str:
    return f"{100 * (ratio - 1):+.2f} %" if 0.1 < ratio < 10 else f"×{ratio:.2g}"


def describe_work_changes(old: Result, new: Result) -> list[str]:
    """Return the counts of a large job that have risen or fallen by more than their limits."""
    if not old.traffic or not new.traffic:
        return [] if old.traffic == new.traffic else ["its work is counted in only one of the results"]

    counts = [
        ("megabytes read", old.traffic.read, new.traffic.read, MAX_TRAFFIC_FACTOR),
        ("megabytes written", old.traffic.written, new.traffic.written, MAX_TRAFFIC_FACTOR),
        ("passes", old.passes, new.passes, MAX_PASS_FACTOR),
    ]
    # A change by one pass or megabyte never counts, so that small counts may vary too.
    return [
        f"the {name} changed from {before:g} to {after:g}"
        for name, before, after, factor in counts
        if max(before, after) > max(factor * min(before, after), min(before, after) + 1)
    ]


class Comparison:
    """The differences between the recorded results and new results of the same jobs."""

    def __init__(self, recorded: Results, measured: Results) -> None:
        self._added = [name for name in measured if name not in recorded]
        self._removed = [name for name in recorded if name not in measured]
        self._pairs = {name: (recorded[name], new) for name, new in measured.items() if name in recorded}
        self._ratios = {name: new.loss / old.loss for name, (old, new) in self._pairs.items()}

    def matches(self) -> bool:
        """Return whether all losses, kinds and warnings are as recorded, and the work of the large jobs too.

        Digests, and the passes of a small job, depend on the host.
        """
        return not self._list_moved_jobs() and not self._describe_other_changes()

    def describe(self) -> str:
        """Return the largest gains and losses, all other differences, and a summary."""
        moved = self._list_moved_jobs()
        gains = [name for name in moved if self._ratios[name] < 1]
        losses = [name for name in reversed(moved) if name not in gains]
        paragraphs = (
            self._describe_losses("Gains", gains),
            self._describe_losses("Losses", losses),
            self._describe_other_changes(),
            self._summarize(),
        )
        return "\n\n".join("\n".join(lines) for lines in paragraphs if lines)

    def _list_moved_jobs(self) -> list[str]:
        """Return the jobs whose loss has changed by more than the limit, with the largest gain first."""
        moved = [name for name, ratio in self._ratios.items() if abs(ratio - 1) > MAX_LOSS_CHANGE]
        return sorted(moved, key=self._ratios.__getitem__)

    def _describe_losses(self, title: str, names: list[str]) -> list[str]:
        if not names:
            return []

        lines = [f"{title} of over {100 * MAX_LOSS_CHANGE:g} %: {len(names)}"]
        for name in names[:LISTED_CHANGES]:
            old, new = self._pairs[name]
            lines.append(f"  {name:38} {format_ratio(self._ratios[name]):>9}  {old.loss:g} -> {new.loss:g}")
        if len(names) > LISTED_CHANGES:
            lines.append(f"  and {len(names) - LISTED_CHANGES} smaller ones")
        return lines

    def _describe_other_changes(self) -> list[str]:
        lines = [f"{name}: is not recorded yet" for name in self._added]
        lines += [f"{name}: is recorded, but is no longer a job" for name in self._removed]
        for name, (old, new) in self._pairs.items():
            if new.kinds != old.kinds:
                lines.append(f"{name}: the columns changed from {old.kinds} to {new.kinds}")
            lines += [f"{name}: lost the warning {each}" for each in old.warnings if each not in new.warnings]
            lines += [f"{name}: has the new warning {each}" for each in new.warnings if each not in old.warnings]
            lines += [f"{name}: {change}" for change in describe_work_changes(old, new)]
        return lines

    def _summarize(self) -> list[str]:
        if not self._pairs:
            return []

        pairs = self._pairs.values()
        mean_ratio = statistics.geometric_mean(self._ratios.values())
        changed_models = sum(new.digest != old.digest for old, new in pairs)
        return [
            f"Geometric mean of the change in loss: {format_ratio(mean_ratio)}",
            f"Exact passes: {sum(old.passes for old, _ in pairs)} -> {sum(new.passes for _, new in pairs)}",
            f"{changed_models} of {len(pairs)} models changed their bits",
        ]
