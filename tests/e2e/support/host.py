"""What tests need from the machine: tools, root, namespaces and control groups."""

import contextlib
import ctypes
import importlib.util
import os
import pathlib
import shutil
import unittest

from .process import SHARED_DATA, shell


def needs_tool(name):
    """Skips a test where a program is missing; where everything must be there, tests/run.sh counts that as failed."""
    return unittest.skipIf(shutil.which(name) is None, f"{name} is not installed")


needs_root = unittest.skipIf(os.geteuid() != 0, "needs root")
needs_reuters = unittest.skipUnless(SHARED_DATA.is_dir(), "the Reuters files are not here")


def enter_own_network(test, *addresses):
    """Gives the thread of `test`, and all that it starts, a network and mounts that nobody else has, until the test ends."""
    if os.geteuid() != 0 or not shutil.which("ip"):
        test.skipTest("a network of its own needs root and iproute2")
    libc = ctypes.CDLL(None, use_errno=True)
    clone_fs, clone_newns, clone_newnet = 0x200, 0x20000, 0x40000000  # <sched.h>
    usual = [os.open(f"/proc/thread-self/ns/{kind}", os.O_RDONLY) for kind in ["net", "mnt"]]
    here = os.getcwd()

    def check(result):
        test.assertEqual(result, 0, os.strerror(ctypes.get_errno()))

    def leave():
        check(libc.unshare(clone_fs))  # a thread that shares its root with threads of the test cannot change its mounts
        for namespace in usual:
            check(libc.setns(namespace, 0))
            os.close(namespace)
        os.chdir(here)

    check(libc.unshare(clone_newnet | clone_newns))
    test.addCleanup(leave)
    for command in [
        "mount --make-rprivate /",
        "ip link set lo up",
        *(f"ip address add {address} dev lo" for address in addresses),
    ]:
        shell(command)


@contextlib.contextmanager
def control_group(controller, **limits):
    """A control group with these limits (v1 names); a test that cannot have one is skipped."""
    group = pathlib.Path(f"/sys/fs/cgroup/{controller}/hogwild-test-{os.getpid()}")
    try:
        group.mkdir()
    except OSError as error:
        raise unittest.SkipTest(f"no control group of the first version can be made here: {error}") from None
    try:
        for name, value in limits.items():
            (group / name.replace("__", ".")).write_text(str(value))
        yield lambda: (group / "cgroup.procs").write_text(str(os.getpid()))
    finally:
        group.rmdir()


HAS_SKLEARN = importlib.util.find_spec("sklearn") is not None
