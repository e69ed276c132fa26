"""Generates wide, sparse rows that resemble hashed words and word pairs.

Each row has norm 1. Feature frequencies follow Zipf's law, and a hash scatters the ranks over the ids. 40 % of the
features prefer one class, and are four times as frequent in it as in the other class. 4 % of the labels are flipped.
"""

import math
import random
from pathlib import Path

from bench.harness import cached_file

BITS = 22
FEATURES = 2**BITS
NONZEROS = 76
PREFERRED_CLASS = [1] * 51 + [-1] * 51 + [0] * 154  # indexed by a hash of the feature's rank; 0 is no preference


def write_rows(path: Path, rows: int) -> None:
    draw = random.Random(1).random
    value = f":{1 / math.sqrt(NONZEROS):.6f}"
    scale = math.log(FEATURES)
    with path.open("w") as file:
        for _ in range(rows):
            target = 1 if draw() < 0.5 else -1
            ids = set()
            while len(ids) < NONZEROS:
                rank = int(math.exp(scale * draw())) - 1
                preferred = PREFERRED_CLASS[rank * 0x9E3779B1 >> 16 & 0xFF]
                if preferred * target >= 0 or draw() < 0.25:
                    ids.add(rank * 2654435761 % FEATURES + 1)  # the factor is odd, so distinct ranks get distinct ids
            label = "+1 " if (target > 0) != (draw() < 0.04) else "-1 "
            file.write(label + " ".join([f"{i}{value}" for i in sorted(ids)]) + "\n")


def generate(rows: int) -> Path:
    """Return a cached svmlight file."""
    return cached_file(f"wide-{rows}.svm", lambda path: write_rows(path, rows))
