"""Sets up the emulated machines of a run."""

import contextlib
import shutil
from pathlib import Path
from typing import NamedTuple

from bench.harness import Command, RunError, limit_cpu
from bench.harness.network import WITHOUT_NET_ADMIN, Host, create_hosts

from .plan import SLOW_SPEED, Run


class Machine(NamedTuple):
    """A host, and the prefix that runs a command on that host with a CPU quota."""

    host: Host
    prefix: Command


def find_slow_clock_program(hogwild: Path) -> Path:
    """Return the variant of `hogwild` with slow_clock.cpp. Raise RunError if it is missing or older than `hogwild`."""
    build = hogwild.parent.parent
    program = build / "bench/hogwild-slow-clock"
    if not shutil.which(program) or program.stat().st_mtime < hogwild.stat().st_mtime:
        raise RunError(f"{program} is missing or out of date; run: ninja -C {build} bench/hogwild-slow-clock")
    return program


def create_machines(run: Run, cores: float, resources: contextlib.ExitStack) -> list[Machine]:
    """Return the machines of `run`, which last until `resources` closes. `cores` is the usual quota."""
    quotas = [run.quota_factor * cores] * run.machines
    if run.slowed == "member":
        quotas[-1] *= SLOW_SPEED
    limits = [resources.enter_context(limit_cpu(quota)) for quota in quotas]

    # A machine with a fifth of a core also gets a fifth of the speed of its link and its clock.
    speed = max(quotas)
    bits_per_second = run.link_gbit * 1e9 * speed if run.link_gbit else None
    hosts = resources.enter_context(create_hosts(run.machines, round(run.round_trip_ms / speed), bits_per_second))
    clock = "env", f"BENCH_CLOCK_SPEED={speed}"
    return [Machine(host, [*host.prefix, *limit, *WITHOUT_NET_ADMIN, *clock]) for host, limit in zip(hosts, limits)]
