"""Measures what SGD and the exact passes cost the coordinator of a run."""

import contextlib
import re
from pathlib import Path
from typing import NamedTuple

from bench.harness.groups import ProcessGroup


class Sample(NamedTuple):
    """The counters of a node at one moment, or their growth during a phase."""

    seconds: float
    network_seconds: float  # the CPU time of the network thread, which is the main thread
    link_bytes: int  # sent and received
    passes: int  # the exact passes that have begun


class PhaseMeter:
    """Follows the log of one node, and samples its counters when SGD begins, and whenever an exact pass begins."""

    def __init__(self, group: ProcessGroup, index: int) -> None:
        self._group, self._index = group, index
        self._samples: list[Sample] = []

    def poll(self) -> None:
        log, pid = self._group.read_log(self._index), self._group.find_pid(self._index)
        passes = log.count(" event=exact_pass ")
        is_due = passes > self._samples[-1].passes if self._samples else " event=training_started " in log
        if pid and is_due:
            with contextlib.suppress(OSError):  # The node may be exiting.
                self._samples.append(self._read_counters(pid, passes))

    def summarize(self) -> dict[str, dict]:
        """Return the growth of the counters during `sgd`, and during the `passes` except the last one.

        The result is empty if the run was too short for these phases to be seen.
        """
        if len(self._samples) < 3:
            return {}

        start, first_pass, *_, last_pass = self._samples
        phases = {"sgd": (start, first_pass), "passes": (first_pass, last_pass)}
        return {
            name: {field: round(new - old, 4) for field, old, new in zip(Sample._fields, before, after)}
            for name, (before, after) in phases.items()
        }

    def _read_counters(self, pid: int, passes: int) -> Sample:
        network_ns = int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0])
        (link,) = re.findall(r"eth0:(.*)", Path(f"/proc/{pid}/net/dev").read_text())
        received, sent = map(int, link.split()[::8])  # Each direction has eight counters, and bytes come first.
        return Sample(self._group.seconds, network_ns / 1e9, received + sent, passes)
