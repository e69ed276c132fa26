"""Runs a program on a pseudo-terminal, to test its interactive output."""

import contextlib
import fcntl
import os
import pty
import re
import select
import struct
import subprocess
import termios

from .process import LIMIT_SECONDS, clean_environment, wait_until


class Terminal:
    """A process whose standard output and error go to a pseudo-terminal. Leaving the context kills the process."""

    def __init__(self, arguments, columns=80, rows=24, **environment):
        master, terminal = pty.openpty()
        fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
        self.process = subprocess.Popen(
            [str(argument) for argument in arguments],
            stdin=subprocess.DEVNULL,
            stdout=terminal,
            stderr=terminal,
            env=clean_environment(**{"TERM": "xterm", **environment}),
        )
        os.close(terminal)
        self._master = master
        self._bytes = b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        os.close(self._master)

    def read(self):
        """Returns all output so far, without blocking."""
        with contextlib.suppress(OSError):  # EIO: the other side is closed
            while select.select([self._master], [], [], 0)[0]:
                chunk = os.read(self._master, 65536)
                if not chunk:
                    break
                self._bytes += chunk
        return self._bytes.decode(errors="replace").replace("\r\n", "\n")

    def screen(self):
        """Returns the lines that a terminal with enough rows would show. The program overwrites only whole lines."""
        return [line.rpartition("\r")[2] for line in strip_ansi_escapes(self.read()).split("\n")]

    def await_text(self, pattern, limit=LIMIT_SECONDS):
        """Waits until the output matches the regular expression `pattern`, and returns the match."""

        def poll():
            has_ended = self.process.poll() is not None
            match = re.search(pattern, self.read())
            assert match or not has_ended, f"the process exited without printing {pattern!r}:\n{self.read()}"
            return match

        return wait_until(poll, f"{pattern!r} on the terminal:\n{self.read()}", limit)

    def end(self, limit=LIMIT_SECONDS):
        """Waits for the process to exit, and returns its exit code."""

        def has_ended():
            self.read()  # otherwise the process blocks on a full terminal buffer
            return self.process.poll() is not None

        wait_until(has_ended, "the process on the terminal exits", limit)
        return self.process.returncode


def strip_ansi_escapes(text):
    """Returns `text` without the escape sequences that move the cursor or set colours."""
    return re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", text)
