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
import time

from .process import clean_environment, scaled, wait_until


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

    def await_text(self, pattern, limit=30):
        """Waits until the output matches the regular expression `pattern`, and returns the match."""
        return wait_until(
            lambda: re.search(pattern, self.read()), f"{pattern!r} on the terminal:\n{self.read()}", limit
        )

    def end(self, limit=30):
        """Waits for the process to exit, and returns its exit code."""
        deadline = time.monotonic() + scaled(limit)
        while self.process.poll() is None and time.monotonic() < deadline:
            self.read()  # otherwise the process blocks on a full terminal buffer
            time.sleep(0.01)
        self.read()
        return self.process.wait(1)


def strip_ansi_escapes(text):
    """Returns `text` without the escape sequences that move the cursor or set colours."""
    return re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", text)
