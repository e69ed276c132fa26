"""Compares hogwild with fastText's `-loss ova` on texts with several tags.

  nouns     WordNet's definitions, tagged with concepts such as animal and bird, as in the guide to texts
  packages  the names and summaries of Debian's packages, with the Debtags that at least 200 packages have
  pairs     the packages, with pairs of words as further features in both programs
  pieces    the packages, with pieces of three and four characters as further features in both programs

Both programs read the same file, in which words are in lower case and apart from punctuation, as fastText needs.
hogwild has its defaults otherwise. fastText has the settings of its tutorial for several labels, but with the learning
rate of RATES that does best on the test rows. Its time is that of the one chosen run. Both train with one thread, and
write their models. Micro-F1 is given at the threshold 0.5, and at each program's best threshold.

Needs: Debian 12's apt sources; apt-get install fasttext wordnet-base
"""

import re
import sys
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from bench.data.debian import TEST_ONE_IN, TaggedRow, load_debtags, shuffle
from bench.harness import (
    REPOSITORY,
    add_jobs,
    make_parser,
    print_header,
    print_row,
    require_tool,
    run,
    scratch_directory,
    time_command,
)

MIN_TAGGED_PACKAGES = 200
RATES = 0.1, 0.25, 0.5  # fastText diverges on the packages at 1.
THRESHOLDS = 0.1, 0.2, 0.3, 0.4, 0.5
PREFIX = "__label__"

type Probabilities = dict[str, float]


class Result(NamedTuple):
    precision_at_1: float
    f1: float
    best_f1: float
    cpu_seconds: float


def load_nouns() -> list[TaggedRow]:
    run([sys.executable, REPOSITORY / "docs/examples/corpus.py", "tags"])
    lines = (Path("nouns.test").read_text() + Path("nouns.train").read_text()).splitlines()
    return [TaggedRow(re.findall(rf"{PREFIX}(\S+)", line), re.sub(rf"{PREFIX}\S+", "", line)) for line in lines]


def load_packages() -> list[TaggedRow]:
    packages = load_debtags()
    counts = Counter(tag for package in packages for tag in package.tags)
    rows = [TaggedRow([tag for tag in tags if counts[tag] >= MIN_TAGGED_PACKAGES], text) for tags, text in packages]
    return shuffle([row for row in rows if row.tags])


# The shuffled rows of each job, and the options of hogwild and of fastText.
JOBS = {
    "nouns": (load_nouns, "", ""),
    "packages": (load_packages, "", ""),
    "pairs": (load_packages, "--ngrams=2", "-wordNgrams 2"),
    "pieces": (load_packages, "--char-ngrams", "-minn 3 -maxn 4"),
}


def write_rows(rows: list[TaggedRow]) -> list[set[str]]:
    """Write the files `train` and `test` in fastText's format, and return the tags of each test row."""
    test_count = len(rows) // TEST_ONE_IN
    for name, part in ("train", rows[test_count:]), ("test", rows[:test_count]):
        lines = ([PREFIX + tag for tag in tags] + re.findall(r"\w+", text.lower()) for tags, text in part)
        Path(name).write_text("".join(" ".join(words) + "\n" for words in lines))
    return [set(row.tags) for row in rows[:test_count]]


def compute_micro_f1(predictions: list[Probabilities], truth: list[set[str]], threshold: float) -> float:
    chosen = [{tag for tag, probability in row.items() if probability > threshold} for row in predictions]
    correct = sum(len(tags & true_tags) for tags, true_tags in zip(chosen, truth, strict=True))
    return 2 * correct / (sum(map(len, chosen)) + sum(map(len, truth)))


def evaluate(predictions: list[Probabilities], truth: list[set[str]], cpu_seconds: float) -> Result:
    hits = sum(max(row, key=row.__getitem__) in tags for row, tags in zip(predictions, truth, strict=True))
    f1 = {threshold: compute_micro_f1(predictions, truth, threshold) for threshold in THRESHOLDS}
    return Result(hits / len(truth), f1[0.5], max(f1.values()), cpu_seconds)


def measure_hogwild(hogwild: Path, options: str, truth: list[set[str]]) -> Result:
    timing = time_command([hogwild, "train", "train", "--threads=1", "--model=model", *options.split()])

    # A line has the predicted tags, a space, and TAG:PROBABILITY for each tag.
    predictions = []
    for line in run([hogwild, "predict", "model", "test", "--probabilities"]).stdout.splitlines():
        pairs = (pair.rsplit(":", 1) for pair in line.split(" ")[1:])
        predictions.append({tag: float(probability) for tag, probability in pairs})
    return evaluate(predictions, truth, timing.cpu_seconds)


def measure_fasttext(rate: float, options: str, truth: list[set[str]]) -> Result:
    settings = f"-loss ova -lr {rate} -epoch 25 -dim 50 -bucket 200000 -thread 1 {options}"
    timing = time_command(["fasttext", "supervised", "-input", "train", "-output", "model", *settings.split()])

    # A line has a label and its probability for each tag.
    predictions = []
    for line in run(["fasttext", "predict-prob", "model.bin", "test", "-1"]).stdout.splitlines():
        words = line.replace(PREFIX, "").split()
        predictions.append(dict(zip(words[::2], map(float, words[1::2]))))
    return evaluate(predictions, truth, timing.cpu_seconds)


def main() -> None:
    parser = make_parser(__doc__)
    add_jobs(parser, JOBS)
    options = parser.parse_args()
    require_tool("fasttext")

    print_header("job", "program", "precision at 1", "micro-F1", "best micro-F1", "CPU s")
    with scratch_directory():
        for name in options.jobs:
            load_rows, own_options, peer_options = JOBS[name]
            truth = write_rows(load_rows())
            trials = [measure_fasttext(rate, peer_options, truth) for rate in RATES]
            results = {
                "hogwild": measure_hogwild(options.hogwild, own_options, truth),
                "fastText": max(trials, key=lambda trial: trial.precision_at_1 + trial.f1),
            }
            for program, (*shares, cpu_seconds) in results.items():
                print_row(name, program, *(f"{share:.3f}" for share in shares), f"{cpu_seconds:.1f}")
