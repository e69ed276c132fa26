#!/usr/bin/env python3
"""Writes wide, sparse rows as svmlight text. They resemble hashed words and word pairs.

    python3 bench/wide.py [--rows 200000] [--features 4194304] [--nonzeros 76] [--seed 1] [--uniform] >wide.svm

Each row has norm 1 and --nonzeros distinct features, with ids up to --features. Feature frequencies follow Zipf's law,
and a hash scatters the ranks over the ids. With --uniform all features are equally frequent, which is unrealistic and is
the worst case for CPU caches. 40 % of the features prefer one class, and are four times as frequent in it as in the
other class. 4 % of the labels are flipped.
"""

import argparse
import math
import random
import sys

PREFERRED_CLASS = [1] * 51 + [-1] * 51 + [0] * 154  # indexed by a hash of the feature's rank; 0 is no preference


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", type=int, default=200_000)
    parser.add_argument("--features", type=int, default=1 << 22, help="a power of two")
    parser.add_argument("--nonzeros", type=int, default=76)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--uniform", action="store_true")
    options = parser.parse_args()
    d = options.features
    if d & (d - 1) != 0 or d < 2 * options.nonzeros:
        parser.error("--features must be a power of two, and at least twice --nonzeros")
    draw = random.Random(options.seed).random
    value = f":{1 / math.sqrt(options.nonzeros):.6f}"
    scale = math.log(d)
    for _ in range(options.rows):
        target = 1 if draw() < 0.5 else -1
        ids = set()
        while len(ids) < options.nonzeros:
            rank = int(draw() * d) if options.uniform else int(math.exp(scale * draw())) - 1
            preferred = PREFERRED_CLASS[rank * 0x9E3779B1 >> 16 & 0xFF]
            if preferred * target >= 0 or draw() < 0.25:
                ids.add((rank * 2654435761 & (d - 1)) + 1)  # the factor is odd, so distinct ranks get distinct ids
        label = "+1 " if (target > 0) != (draw() < 0.04) else "-1 "
        sys.stdout.write(label + " ".join([f"{i}{value}" for i in sorted(ids)]) + "\n")


if __name__ == "__main__":
    main()
