"""A compressed table is read like the plain one, and gives as good a model."""

import gzip
import math
import random
import re

import pytest

from support import hogwild, trained


def test_zstd_may_have_a_window_of_2_gib_and_the_ending_zstd(swarm):
    # A frame with the window of `zstd --long=31`, and one final, uncompressed block (RFC 8878).
    text = b"x,label\n1.5,a\n2.5,b\n"
    frame = b"\x28\xb5\x2f\xfd\x00" + bytes([(31 - 10) << 3]) + (len(text) << 3 | 1).to_bytes(3, "little") + text
    assert re.search(r"^rows +2\b", hogwild("data", "info", swarm.write("t.csv.zstd", frame)).stdout, re.MULTILINE)


def make_log(count):
    """Returns a table in the order of its days, with a seasonal effect, and noise with a deviation of 0.1."""
    rng = random.Random(count)
    days = (365 * i / count for i in range(count))
    rows = (f"{math.sin(day / 58) + rng.gauss(0, 0.1):.3f},{day:.2f},{'-' * 4000}\n" for day in days)
    return "label,day,note\n" + "".join(rows)


def test_compressing_a_sorted_file_does_not_worsen_its_curves(swarm):
    log = swarm.write("log.csv.gz", gzip.compress(make_log(12_000).encode(), 1))
    report = trained(log, "--splines", "--columns", "note=ignored", "--test", swarm.write("test.csv", make_log(500)))
    assert report["result"]["test_rmse"] < 0.11


@pytest.mark.slow
def test_the_run_says_if_a_text_is_too_long_for_a_spread_sample(swarm):
    megabyte = gzip.compress(f"yes\tgood{' ' * 5000}\nno\tbad{' ' * 5000}\n".encode() * 100)
    completed = hogwild("train", swarm.write("t.txt.gz", megabyte * 2200), "--from", "text")
    assert "a sample of the first rows" in completed.stdout + completed.stderr
