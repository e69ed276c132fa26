"""Limits the CPU time and the memory of processes with control groups. Needs root."""

import contextlib
import tempfile
from collections.abc import Iterator
from pathlib import Path

from .processes import Command, RunError

CGROUPS = Path("/sys/fs/cgroup")
CPU_PERIOD_US = 10_000  # short, so that a process runs slowly instead of pausing for long
MIN_CPU_QUOTA_US = 1000  # the kernel's minimum


@contextlib.contextmanager
def control_group(controller: str, v1: dict[str, object], v2: dict[str, object]) -> Iterator[Path]:
    """Create a temporary control group with the settings for the host's version, and yield its list of processes."""
    is_v2 = (CGROUPS / "cgroup.controllers").exists()
    with contextlib.ExitStack() as cleanup:
        try:
            if is_v2:
                (CGROUPS / "cgroup.subtree_control").write_text(f"+{controller}")
            group = Path(tempfile.mkdtemp(prefix="hogwild-", dir=CGROUPS if is_v2 else CGROUPS / controller))
            cleanup.callback(group.rmdir)
            for name, value in (v2 if is_v2 else v1).items():
                (group / f"{controller}.{name}").write_text(str(value))
        except OSError as error:
            raise RunError(f"a {controller} limit needs root and writable control groups: {error}") from None
        yield group / "cgroup.procs"


@contextlib.contextmanager
def as_prefix(group: contextlib.AbstractContextManager[Path]) -> Iterator[Command]:
    with group as processes:
        yield ["sh", "-c", f'echo $$ >{processes} && exec "$@"', "sh"]


def cpu_group(cores: float) -> contextlib.AbstractContextManager[Path]:
    quota = max(MIN_CPU_QUOTA_US, round(cores * CPU_PERIOD_US))
    period = round(quota / cores)
    return control_group("cpu", v1={"cfs_period_us": period, "cfs_quota_us": quota}, v2={"max": f"{quota} {period}"})


def limit_cpu(cores: float) -> contextlib.AbstractContextManager[Command]:
    """Return a context that yields a prefix that runs a command with a CPU quota."""
    return as_prefix(cpu_group(cores))


@contextlib.contextmanager
def limit_running_process(pid: int, cores: float) -> Iterator[None]:
    """Give a running process a CPU quota. When the context ends, the process moves to the root group."""
    with cpu_group(cores) as processes:
        processes.write_text(str(pid))
        try:
            yield
        finally:
            for member in processes.read_text().split():
                with contextlib.suppress(ProcessLookupError):
                    (processes.parents[1] / processes.name).write_text(member)


def limit_memory(megabytes: float) -> contextlib.AbstractContextManager[Command]:
    """Return a context that yields a prefix that runs a command with limited memory."""
    size = int(megabytes * 1e6)
    return as_prefix(control_group("memory", v1={"limit_in_bytes": size}, v2={"max": size}))
