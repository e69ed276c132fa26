"""Lets small files take the path of large ones; see sgd/rows/io/input_sizes.hpp."""

import contextlib
import sys

import pytest


@contextlib.contextmanager
def small_sizes(divisor=1024):
    """Divides the sizes of the sample, the profile, the chunks and the segments for all programs started in the block.

    By default, the sample has 8 KiB of any input above 16 KiB. To shrink the sample of a DataFrame too, import the
    package `hogwild` first.
    """
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("E2E_SHRINK_INPUT_SIZES", str(divisor))
        # The program samples whole batches of a DataFrame, and the package chooses their size.
        if "hogwild" in sys.modules:
            from hogwild import _data

            patch.setattr(_data, "_BATCH_BYTES", _data._BATCH_BYTES // divisor)
            patch.setattr(_data, "_MIN_BATCH_ROWS", max(1, _data._MIN_BATCH_ROWS // divisor))
        yield
