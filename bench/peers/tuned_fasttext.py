"""Trains and tests fastText on labelled texts, and records its best settings. Files go to the current directory."""

import json
import string
import sys
from pathlib import Path
from typing import NamedTuple

import fasttext
from sklearn import metrics

from bench.data.debian import Row
from bench.harness import Command

SCRIPT = sys.executable, Path(__file__).with_name("fasttext_filter.py")
# With one thread, fastText 0.9.3 can read vectors that it has not initialized, and then fails with "Encountered NaN".
# This prefix makes glibc's malloc return zeros.
ZEROED_MEMORY = "env", "MALLOC_PERTURB_=255"
MODEL = Path("fasttext.bin")
LABEL_PREFIX = "__label__"
PUNCTUATION_TO_SPACES = str.maketrans(dict.fromkeys(string.punctuation, " "))


class Settings(NamedTuple):
    """Holds the arguments of `fasttext.train_supervised`, and whether texts lose their capitals and punctuation."""

    epoch: int
    lr: float
    dim: int = 16
    loss: str = "softmax"
    minCount: int = 1
    wordNgrams: int = 1
    minn: int = 0
    maxn: int = 0
    bucket: int = 500_000
    normalize: bool = True

    def __str__(self) -> str:
        values = self._asdict().items()
        return ", ".join(f"{name} {value}" for name, value in values if value != self._field_defaults.get(name))


class Grid(NamedTuple):
    """Lists the settings that `bench corpus --tune` tries. The first chosen one was the best on validation rows."""

    chosen: list[Settings]
    rejected: list[Settings]


GRIDS = {
    "filter": Grid(
        chosen=[Settings(epoch=50, lr=8, wordNgrams=2)],
        rejected=[
            Settings(epoch=25, lr=1),
            Settings(epoch=50, lr=1),
            Settings(epoch=50, lr=2),
            Settings(epoch=50, lr=1, normalize=False),
            Settings(epoch=50, lr=1, wordNgrams=2),
            Settings(epoch=50, lr=4, wordNgrams=2),
            Settings(epoch=100, lr=2, wordNgrams=2),
        ],
    ),
    "languages": Grid(
        chosen=[Settings(epoch=5, lr=1, dim=32, minn=2, maxn=5)],
        rejected=[
            Settings(epoch=5, lr=1, dim=32, minn=2, maxn=4),
            Settings(epoch=15, lr=0.5, dim=32, minn=2, maxn=4),
            Settings(epoch=5, lr=1, dim=32, minn=1, maxn=4, normalize=False),
            Settings(epoch=5, lr=0.5, dim=64, minn=2, maxn=4),
        ],
    ),
    "maintainers": Grid(
        # The hierarchical softmax is less accurate, but so much faster that it is shown too.
        chosen=[Settings(epoch=10, lr=2, dim=32, wordNgrams=2), Settings(epoch=25, lr=0.5, dim=64, loss="hs")],
        rejected=[
            Settings(epoch=10, lr=1, dim=32),
            Settings(epoch=25, lr=1, dim=32),
            Settings(epoch=50, lr=0.2, dim=128, loss="hs"),
        ],
    ),
}
# These settings give up accuracy to score faster: no pairs of words, no rare words, and no preparation of the text.
FAST_SCORING = Settings(epoch=5, lr=1, minCount=5, normalize=False)


def format_line(text: str, settings: Settings) -> str:
    if settings.normalize:
        text = text.lower().translate(PUNCTUATION_TO_SPACES)
    return " ".join(text.split()) + "\n"


def prepare_training(rows: list[Row], settings: Settings) -> Command:
    """Write the rows in fastText's format, and return the command that trains MODEL on them."""
    with open("train.txt", "w", encoding="utf-8") as file:
        file.writelines(f"{LABEL_PREFIX}{row.label} {format_line(row.text, settings)}" for row in rows)
    arguments = {name: value for name, value in settings._asdict().items() if name != "normalize"}
    return [*ZEROED_MEMORY, *SCRIPT, "train", "train.txt", MODEL, json.dumps(arguments)]


def evaluate(rows: list[Row], settings: Settings, positive: str | None) -> float:
    """Return MODEL's average precision for the class `positive`, or its accuracy if there is no such class."""
    model = fasttext.load_model(str(MODEL))

    def predict(row: Row, class_count: int) -> dict[str, float]:
        pairs = model.f.predict(format_line(row.text, settings), class_count, 0.0, "strict")
        return {label.removeprefix(LABEL_PREFIX): probability for probability, label in pairs}

    if positive is None:
        return sum(row.label in predict(row, 1) for row in rows) / len(rows)
    probabilities = [predict(row, 2)[positive] for row in rows]
    return metrics.average_precision_score([row.label == positive for row in rows], probabilities)
