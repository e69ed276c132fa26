"""Runs a command, and fails if the command leaves a process behind.

    python3 tests/support/check_orphans.py [--grace SECONDS] COMMAND...

This process asks the kernel to make it the parent of every orphan among its descendants. It therefore also finds
processes that have changed their session or their user, and never touches a process that the command did not start.
"""

import argparse
import contextlib
import ctypes
import os
import pathlib
import signal
import subprocess
import sys
import time

PR_SET_CHILD_SUBREAPER = 36  # from <linux/prctl.h>


def run_command(command):
    """Runs the command, and returns its exit code as a shell would. Meanwhile, reaps the orphans that exit."""
    process = subprocess.Popen(command)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # The terminal also sends Ctrl-C to the command.
    while True:
        pid, status = os.wait()
        if pid == process.pid:
            process.returncode = code = os.waitstatus_to_exitcode(status)
            return code if code >= 0 else 128 - code


def list_orphans():
    """Reaps the orphans that have exited, and returns the process ids of the others."""
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    except ChildProcessError:
        return []
    return [int(pid) for pid in pathlib.Path("/proc/thread-self/children").read_text().split()]


def describe_process(pid):
    """Returns the command line of a process and, if its environment is readable, the test that started it."""
    words = pathlib.Path(f"/proc/{pid}/cmdline").read_text(errors="replace").split("\0")
    with contextlib.suppress(OSError):
        variables = pathlib.Path(f"/proc/{pid}/environ").read_text(errors="replace").split("\0")
        words += [variable for variable in variables if variable.startswith("PYTEST_CURRENT_TEST=")]
    return " ".join(words)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--grace", type=float, default=30, help="seconds in which the last processes may still exit")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()

    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        print("This kernel cannot track orphans, so they will go unnoticed.", file=sys.stderr)
    exit_code = run_command(options.command)

    deadline = time.monotonic() + options.grace
    while list_orphans() and time.monotonic() < deadline:
        time.sleep(0.05)

    # Killing an orphan turns its own children into orphans.
    while orphans := list_orphans():
        exit_code = exit_code or 1
        for pid in orphans:
            print(f"FAILED: process {pid} was left behind: {describe_process(pid)}", file=sys.stderr)
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
    return exit_code


if __name__ == "__main__":
    sys.exit(main())
