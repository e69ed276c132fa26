"""Trains fastText, or scores a corpus with it, in a process of its own that imports nothing else.

usage: fasttext_filter.py train LINES MODEL SETTINGS_AS_JSON
       fasttext_filter.py score MODEL CORPUS.jsonl.zst OUTPUT.csv

pip compiles the package for the host's CPU. Debian's program is an older version, and is built for any CPU.
"""

import io
import json
import sys

import fasttext
import orjson
import zstandard

BUFFER_BYTES = 2**20


def train(lines: str, model: str, settings: str) -> None:
    fasttext.train_supervised(lines, thread=1, verbose=0, **json.loads(settings)).save_model(model)


def score(model: str, corpus: str, output: str) -> None:
    """Write the id, the most likely class and its probability for each document."""
    predict = fasttext.load_model(model).f.predict  # the C++ function, without the slower wrapper in Python
    with io.BufferedReader(zstandard.open(corpus), BUFFER_BYTES) as lines, open(output, "w") as file:
        file.write("id,class,probability\n")
        for document in map(orjson.loads, lines):
            ((probability, label),) = predict(document["text"].replace("\n", " ") + "\n", 1, 0.0, "strict")
            file.write(f"{document['id']},{label},{probability:.6f}\n")


if __name__ == "__main__":
    {"train": train, "score": score}[sys.argv[1]](*sys.argv[2:])
