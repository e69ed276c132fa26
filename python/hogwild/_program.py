"""Runs the ``hogwild`` program as a subprocess."""

import ctypes
import json
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from subprocess import DEVNULL, PIPE, STDOUT, Popen
from typing import Any, BinaryIO

from .__main__ import PROGRAM
from ._messages import describe_event, warn

# The program reads options from HOGWILD_* variables, which could change a model unnoticed. Only these two are forwarded:
# they are needed to reach a cluster, and do not affect the model.
_FORWARDED_VARIABLES = ("HOGWILD_CLUSTER", "HOGWILD_ADVERTISE", "HOGWILD_INSECURE")
_INVALID_INPUT_CODES = (2, 3)
# The events that warn of the data or the model, and not of the cluster.
_WARNING_EVENTS = ("data_warning", "features_badly_scaled")
_FAILURE_EVENTS = ("error", "failed", "data_load_failed", "diverged", "result_incomplete")

_LIBC = ctypes.CDLL(None)
_MFD_CLOEXEC = 1  # <sys/mman.h>
_MAX_MEMORY_FILE_BYTES = 32 << 20


def find_program() -> str:
    """Return the path of the program in this package. A checkout has none, and uses the one on PATH."""
    program = PROGRAM if os.path.exists(PROGRAM) else shutil.which("hogwild")
    if not program:
        raise FileNotFoundError(
            f"cannot find the hogwild program at {PROGRAM} or on PATH; run `pip install .` in a checkout of hogwild"
        )
    return program


def create_memory_file(content: bytes = b"") -> BinaryIO:
    """Create a file in memory that ends with its last descriptor. A subprocess can inherit it; see get_path()."""
    file = _open_anonymous_file()
    file.write(content)
    file.flush()
    return file


def create_input_file(expected_bytes: int) -> BinaryIO:
    """Create a file like create_memory_file(), but put a large one into the program's temporary directory.

    The kernel caches such a file while there is memory, and can evict it otherwise. If the directory is unusable or
    has too little space, the file stays in memory.
    """
    directory = os.environ.get("TMPDIR") or "/var/tmp"
    with suppress(OSError):
        # The size is an estimate, and the program may need space for its rows too.
        if _MAX_MEMORY_FILE_BYTES < expected_bytes < shutil.disk_usage(directory).free // 2:
            return tempfile.TemporaryFile(prefix="hogwild-", dir=directory)
    return create_memory_file()


def _open_anonymous_file() -> BinaryIO:
    """Open an empty file without a name: in memory, or in the temporary directory if the system does not allow that."""
    # A Python that was built for an old glibc, such as conda-forge's, has no os.memfd_create, so call the C library.
    # That has the function since glibc 2.27.
    fd = _LIBC.memfd_create(b"hogwild", _MFD_CLOEXEC) if hasattr(_LIBC, "memfd_create") else -1
    if fd < 0:
        return tempfile.TemporaryFile(prefix="hogwild-")
    return open(fd, "w+b")


def get_path(file: BinaryIO) -> str:
    """Return the path under which a subprocess that inherits `file` can open it."""
    return f"/dev/fd/{file.fileno()}"


def open_program(arguments: Sequence[str], **settings: Any) -> Popen:
    """Start the program with further `settings` for Popen. `ProgramLog` reads its output."""
    environment = {k: v for k, v in os.environ.items() if k in _FORWARDED_VARIABLES or not k.startswith("HOGWILD_")}
    command = [find_program(), *arguments]
    return Popen(command, env=environment, stdout=PIPE, stderr=STDOUT, encoding="utf-8", errors="replace", **settings)


@contextmanager
def start_program(arguments: Sequence[str], fds: Sequence[int] = ()) -> Iterator[Popen]:
    """Start the program, and end it when the block is left, also by a KeyboardInterrupt.

    The program inherits the descriptors `fds`. `ProgramLog` reads its output.
    The kernel also ends the program if the calling thread ends, such as when Python is killed.
    """
    with open_program([*arguments, "--log-format=json", "--exit-with-parent"], pass_fds=fds, stdin=DEVNULL) as process:
        try:
            yield process
        finally:
            process.terminate()


class ProgramLog:
    """Follows the events of one process, and issues its warnings. Subclasses override the methods that start with on_.

    `columns` has the names of the columns of a matrix, if they have any.
    """

    def __init__(self, columns: Sequence[str] = (), on_progress: Callable[[str], None] | None = None) -> None:
        self.advice: str | None = None  # the program's hint on how to get a better model
        self._columns, self._on_progress = columns, on_progress
        self._problems: list[str] = []
        self._has_failed = False

    def follow(self, process: Popen) -> None:
        """Wait for `process`. If it fails, raise ValueError for invalid options or data, and else RuntimeError."""
        for line in process.stdout or ():
            try:
                event = json.loads(line)
            except ValueError:  # the message of a crash
                self._problems.append(line.strip())
            else:
                self.on_event(event, describe_event(event, self._columns))

        if code := process.wait():
            ending = f"was killed by signal {-code}" if code < 0 else f"exited with code {code}"
            message = "\n".join(dict.fromkeys(self._problems)) or f"hogwild {ending}"
            error_type = ValueError if code in _INVALID_INPUT_CODES else RuntimeError
            raise error_type(message)

    def on_event(self, event: dict, message: str) -> None:
        """Handle any event. `message` is empty unless it has a reason or a hint."""
        name = event["event"]

        # The events of verbosity 0 are those that the program shows at every log level: results and problems.
        if name == "evaluation" and self._on_progress and not event["exact_passes"]:
            self._on_progress(f"epoch {event['epoch']:.2f}, training loss {event.get('train_loss')}")
        elif name in _WARNING_EVENTS:
            self.on_warning(message)
        elif name == "advice" and event["verbosity"] == 0:
            self.advice = message
        elif message and event["verbosity"] == 0 and not self._has_failed:  # later errors follow from the first
            self._problems.append(message)
            self._has_failed = name == "error"
            if name not in _FAILURE_EVENTS:
                self.on_problem(message)

    def on_warning(self, message: str) -> None:
        """Handle a warning about the data or the model."""
        warn(message)

    def on_problem(self, message: str) -> None:
        """Handle a problem that a node may overcome."""
        warn(message)


def run_program(arguments: Sequence[str], fds: Sequence[int] = (), log: ProgramLog | None = None) -> None:
    """Run the program until it exits; see `ProgramLog.follow`."""
    with start_program(arguments, fds) as process:
        (log or ProgramLog()).follow(process)
