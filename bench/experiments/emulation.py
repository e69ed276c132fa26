"""Sets up the emulated machines of a run."""

import contextlib
from typing import NamedTuple

from bench.harness import Command, limit_cpu
from bench.harness.network import WITHOUT_NET_ADMIN, Host, create_hosts

from .plan import SLOW_SPEED, Run


class Machine(NamedTuple):
    """A host, and the prefix that runs a command on that host with a CPU quota."""

    host: Host
    prefix: Command


def create_machines(run: Run, cores: float, resources: contextlib.ExitStack) -> list[Machine]:
    """Return the machines of `run`, which last until `resources` closes. `cores` is the usual quota."""
    quotas = [run.quota_factor * cores] * run.machines
    if run.slowed == "member":
        quotas[-1] *= SLOW_SPEED
    limits = [resources.enter_context(limit_cpu(quota)) for quota in quotas]

    # A machine with a fifth of a core gets a fifth of the link, so that both keep their shares of the time.
    bits_per_second = run.link_gbit * 1e9 * max(quotas) if run.link_gbit else None
    hosts = resources.enter_context(create_hosts(run.machines, run.round_trip_ms, bits_per_second))
    return [Machine(host, [*host.prefix, *limit, *WITHOUT_NET_ADMIN]) for host, limit in zip(hosts, limits)]
