"""Runs the ``hogwild`` program as a subprocess."""

import os
import shutil
import sysconfig
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import cache
from subprocess import DEVNULL, PIPE, STDOUT, Popen
from typing import BinaryIO

from ._messages import reword

# The program reads options from HOGWILD_* variables, which could change a model unnoticed. Only these two are forwarded:
# they are needed to reach a cluster, and do not affect the model.
_FORWARDED_VARIABLES = ("HOGWILD_CLUSTER", "HOGWILD_ADVERTISE")
_INVALID_INPUT_CODES = (2, 3)


@cache
def _find_scripts() -> str:
    return sysconfig.get_path("scripts")


def find_program() -> str:
    """Return the path of the program in this Python environment, or else on PATH."""
    program = shutil.which("hogwild", path=_find_scripts()) or shutil.which("hogwild")
    if not program:
        raise FileNotFoundError(
            "the program hogwild is neither in this Python environment nor on PATH; "
            "run `pip install .` in a checkout of hogwild"
        )
    return program


def create_memory_file() -> BinaryIO:
    """Create a file in memory that ends with its last descriptor. A subprocess can inherit it; see get_path()."""
    return open(os.memfd_create("hogwild"), "w+b")


def get_path(file: BinaryIO) -> str:
    """Return the path under which a subprocess that inherits `file` can open it."""
    return f"/dev/fd/{file.fileno()}"


@contextmanager
def start_program(arguments: Sequence[str], fds: Sequence[int] = ()) -> Iterator[Popen]:
    """Start the program, and end it when the block is left, also by a KeyboardInterrupt.

    The program inherits the descriptors `fds`. The process's `stdout` yields the lines of both its output streams.
    """
    environment = {k: v for k, v in os.environ.items() if k in _FORWARDED_VARIABLES or not k.startswith("HOGWILD_")}
    with Popen(
        [find_program(), *arguments],
        env=environment,
        pass_fds=fds,
        stdin=DEVNULL,
        stdout=PIPE,
        stderr=STDOUT,
        encoding="utf-8",
        errors="replace",
    ) as process:
        try:
            yield process
        finally:
            process.terminate()


def make_error(exit_code: int, message: str) -> Exception:
    """Return the exception for a failed run: ValueError for invalid options or data, and RuntimeError otherwise."""
    ending = f"was ended by signal {-exit_code}" if exit_code < 0 else f"exited with code {exit_code}"
    return (ValueError if exit_code in _INVALID_INPUT_CODES else RuntimeError)(reword(message) or f"hogwild {ending}")


def run_program(
    arguments: Sequence[str], fds: Sequence[int] = (), on_line: Callable[[str], str | None] | None = None
) -> str:
    """Run the program until it exits, and return its output.

    `on_line` is called with each line as it appears, and returns the text that stands for it in the output, if any.
    If the program fails, the output becomes the message of an exception; see make_error().
    """
    lines = []
    with start_program(arguments, fds) as process:
        for line in process.stdout or ():
            lines.append((on_line(line) or "") if on_line else line)
        process.wait()
    if process.returncode != 0:
        raise make_error(process.returncode, "".join(lines))
    return "".join(lines)
