"""Host requirements of the tests: tools, root, namespaces and cgroups.

A test is skipped if a requirement is missing. With CI=true, tests/conftest.py turns the skip into a failure.
"""

import contextlib
import ctypes
import importlib.util
import itertools
import os
import pathlib
import shutil
import subprocess

import pytest

from .process import shell

CLONE_FS, CLONE_NEWNS, CLONE_NEWNET = 0x200, 0x20000, 0x40000000  # <sched.h>
MS_REC, MS_PRIVATE = 0x4000, 0x40000  # <sys/mount.h>
FAN_CLOEXEC, FAN_CLASS_CONTENT, FAN_MARK_ADD, FAN_ACCESS_PERM = 0x1, 0x4, 0x1, 0x20000  # <sys/fanotify.h>
GROUP_NUMBERS = itertools.count()
CGROUPS = pathlib.Path("/sys/fs/cgroup")
HAS_SKLEARN = importlib.util.find_spec("sklearn") is not None


def is_real_root():
    """Returns true for root, but not for the root of a user namespace that has no other users."""
    return os.geteuid() == 0 and pathlib.Path("/proc/self/uid_map").read_text().split()[2] != "1"


def needs_tool(name):
    """Returns a mark that skips a test if the program `name` is not on the PATH."""
    return pytest.mark.skipif(shutil.which(name) is None, reason=f"{name} is not installed")


needs_root = pytest.mark.skipif(not is_real_root(), reason="needs root")


def _libc(function, *arguments):
    """Calls a function of the C library, and returns its result. Raises OSError if it fails."""
    result = getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")
    return result


@contextlib.contextmanager
def _restore_namespaces():
    """Restores the thread's network namespace, mount namespace, root and working directory on exit.

    Yields the file descriptor of the current mount namespace.
    """
    paths = ["/proc/thread-self/ns/net", "/proc/thread-self/ns/mnt", "/"]
    network, mounts, root = descriptors = [os.open(path, os.O_RDONLY) for path in paths]
    directory = os.getcwd()
    try:
        yield mounts
    finally:
        _libc("unshare", CLONE_FS)  # a thread that shares its root with other threads cannot change its mounts
        _libc("setns", network, 0)
        _libc("setns", mounts, 0)
        os.fchdir(root)  # setns() resets the root directory, which undoes a chroot
        os.chroot(".")
        os.chdir(directory)
        for descriptor in descriptors:
            os.close(descriptor)


@contextlib.contextmanager
def own_network(*addresses):
    """Moves the calling thread and its future children into new network and mount namespaces, until the context ends.

    Adds `addresses` to the loopback interface. Skips the test if namespaces are not available.
    """
    if shutil.which("ip") is None:
        pytest.skip("ip is not installed")
    if subprocess.run(["unshare", "--net", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("a network namespace needs root")
    with _restore_namespaces():
        _libc("unshare", CLONE_NEWNET | CLONE_NEWNS)
        with _restore_namespaces() as mounts:
            _libc("setns", mounts, 0)  # in a chroot, "/" need not be a mount point; now it is one
            _libc("mount", None, b"/", None, MS_REC | MS_PRIVATE, None)
        shell("ip link set lo up")
        for address in addresses:
            shell(f"ip address add {address} dev lo")
        yield


def named_network(name):
    """Returns other_network() for a namespace of `ip netns`."""
    return other_network(f"/run/netns/{name}")


@contextlib.contextmanager
def other_network(path):
    """Moves the calling thread and its future children into the network namespace `path`, until the context ends."""
    with _restore_namespaces(), open(path) as namespace:
        _libc("setns", namespace.fileno(), CLONE_NEWNET)
        yield


def block_reads(path):
    """Makes every read of the file at the absolute `path` hang, as on a dead mount, until the result is closed.

    The file does not change. The kernel waits for a permission for each read (fanotify), which never comes.
    """
    try:
        listener = os.fdopen(_libc("fanotify_init", FAN_CLOEXEC | FAN_CLASS_CONTENT, os.O_RDONLY), "rb")
        _libc("fanotify_mark", listener.fileno(), FAN_MARK_ADD, ctypes.c_uint64(FAN_ACCESS_PERM), -1, bytes(path))
    except OSError as error:
        pytest.skip(f"cannot block reads: {error}")
    return listener


def memory_limit(size, is_nested=False):
    """Returns a control_group() that may use `size` bytes of memory."""
    return control_group("memory", v1={"memory.limit_in_bytes": size}, v2={"memory.max": size}, is_nested=is_nested)


def cpu_limit(cpus):
    """Returns a control_group() that may use the time of `cpus` CPUs."""
    period_us = 100_000
    quota_us = round(cpus * period_us)
    return control_group(
        "cpu",
        v1={"cpu.cfs_period_us": period_us, "cpu.cfs_quota_us": quota_us},
        v2={"cpu.max": f"{quota_us} {period_us}"},
    )


@contextlib.contextmanager
def control_group(controller, v1, v2, is_nested=False):
    """Creates a cgroup with the settings `v1` or `v2`, depending on the host.

    Yields a function that moves a process into it: by default the calling one, as a `preexec_fn`.
    With `is_nested`, the process enters a child group without settings, as under Slurm.
    """
    is_v2 = (CGROUPS / "cgroup.controllers").exists()
    group = (CGROUPS if is_v2 else CGROUPS / controller) / f"hogwild-test-{os.getpid()}-{next(GROUP_NUMBERS)}"
    try:
        if is_v2 and controller not in (CGROUPS / "cgroup.subtree_control").read_text().split():
            (CGROUPS / "cgroup.subtree_control").write_text(f"+{controller}")
        group.mkdir()
    except OSError as error:
        pytest.skip(f"cannot create a control group: {error}")
    leaf = group / "task" if is_nested else group
    try:
        leaf.mkdir(exist_ok=True)
        for name, value in (v2 if is_v2 else v1).items():
            (group / name).write_text(str(value))
        yield lambda pid=None: (leaf / "cgroup.procs").write_text(str(pid or os.getpid()))
    finally:
        if is_nested:
            leaf.rmdir()
        group.rmdir()
