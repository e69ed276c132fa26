"""Writes dense arrays in NumPy's format, block by block, so that no second copy of a large array exists in Python."""

import fcntl
import os
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import BinaryIO

import numpy as np

# A block of this size stays in the CPU cache. It is also the largest pipe that Linux gives any user by default.
_BLOCK_BYTES = 2**20


def iterate_blocks(array: np.ndarray) -> Iterator[np.ndarray]:
    """Yield consecutive rows of `array`, as views that take about 1 MiB in float32."""
    rows = max(1, _BLOCK_BYTES // (4 * max(1, array[:1].size)))
    for first in range(0, len(array), rows):
        yield array[first : first + rows]


def write_npy(file: BinaryIO, arrays: Sequence[np.ndarray], dtype: str = "<f4") -> None:
    """Write the concatenation of `arrays` as `dtype`. They may have any numeric dtype and any order in memory."""
    shape = (sum(map(len, arrays)), *arrays[0].shape[1:])
    np.lib.format.write_array_header_1_0(file, {"descr": dtype, "fortran_order": False, "shape": shape})
    with np.errstate(over="ignore"):  # the program reports values that are too large
        for array in arrays:
            for block in iterate_blocks(array):
                file.write(np.ascontiguousarray(block, dtype).data)
    file.flush()


@contextmanager
def stream_npy(arrays: Sequence[np.ndarray]) -> Iterator[BinaryIO]:
    """Yield a pipe from which one subprocess can read the result of write_npy(), while a thread writes it."""
    read_end, write_end = os.pipe()
    with suppress(OSError):  # a smaller pipe is only slower
        fcntl.fcntl(write_end, fcntl.F_SETPIPE_SZ, _BLOCK_BYTES)

    errors: list[Exception] = []  # carries an exception of the writer to the calling thread

    def write() -> None:
        try:
            with suppress(BrokenPipeError), open(write_end, "wb") as file:  # the reader reports why it stopped
                write_npy(file, arrays)
        except Exception as error:
            errors.append(error)

    writer = threading.Thread(target=write, name="hogwild-rows", daemon=True)
    writer.start()
    try:
        with open(read_end, "rb") as pipe:
            yield pipe
    finally:
        # The read end is closed by now, which ends a writer that still waits for a reader.
        writer.join()
        if errors:
            raise errors[0]
