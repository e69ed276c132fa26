"""Scoring a compressed corpus and classifying real texts, compared with a tuned fastText.

  scoring      MB of JSON Lines per CPU second, from a .jsonl.zst file to a file of ids, classes and probabilities
  memory       the peak memory of scoring 2 GB, over that for 200 MB
  filter       training to find the guide for administrators among the documents of Linux
  languages    training to identify the language of a program's message
  maintainers  training to predict the maintainer of a Debian package, which has over 1,000 classes
  embeddings   the accuracy on Banking77 from Parquet, with texts and embeddings. It runs only if you name it

Both programs have one thread, except in `memory`. --runs applies to `scoring`; each model is trained once.
The command fails if `scoring`, `memory` or `embeddings` misses its goal.

Needs: Debian 12's apt sources; pip install fasttext orjson scikit-learn zstandard
       for embeddings: pip install huggingface-hub onnxruntime pandas polars pyarrow 'tokenizers>=1', and the files of
       github.com/PolyAI-LDN/task-specific-datasets as banking77.train.csv and banking77.test.csv in the cache directory
"""

import itertools
import json
import statistics
from pathlib import Path
from typing import NamedTuple

import zstandard

from bench.data.debian import Row, corpus_file, load_split, split_randomly
from bench.harness import (
    Command,
    RunError,
    add_jobs,
    cached_file,
    make_parser,
    measure_peak_mib,
    print_header,
    print_row,
    run,
    scratch_directory,
    take_turns,
    time_command,
)
from bench.harness.groups import ProcessGroup
from bench.peers import tuned_fasttext

MIN_SPEED_RATIO = 2
MAX_MEMORY_RATIO = 1.2
MIN_EMBEDDING_ACCURACY = 0.91
FLAGS = "--label=label", "--threads=1", "--seed=1"
MODEL = Path("hogwild.model")
SCORES = Path("scores.csv")


class Task(NamedTuple):
    """Holds hogwild's options for a task. With a positive class, quality is average precision, and else accuracy."""

    options: tuple[str, ...] = ()
    positive: str | None = None


TASKS = {
    "filter": Task(("--positive=keep",), positive="keep"),
    "languages": Task(("--char-ngrams", "--solver=sgd", "--epochs=1")),
    "maintainers": Task(),
}


def write_rows(rows: list[Row], name: str) -> str:
    """Write the rows as JSON Lines, and return the name of the file."""
    Path(name).write_text("".join(json.dumps(row._asdict(), ensure_ascii=False) + "\n" for row in rows), "utf-8")
    return name


def prepare_training(hogwild: Path, rows: list[Row], task: Task) -> Command:
    """Write the rows, and return the command that trains MODEL on them."""
    return [hogwild, "train", write_rows(rows, "train.jsonl"), *FLAGS, *task.options, "--model", MODEL]


def prepare_scoring(hogwild: Path) -> Command:
    """Train the filter, and return the command that scores a corpus, without the path of the corpus."""
    run(prepare_training(hogwild, load_split("filter").train, TASKS["filter"]))
    return [hogwild, "predict", MODEL, "--keep=id", "--top=1", "--output", SCORES]


def read_corpus_lines() -> list[bytes]:
    with zstandard.open(corpus_file()) as file:
        return file.read().splitlines(keepends=True)


def compare_scoring(hogwild: Path, runs: int) -> bool:
    """Print the speed of both programs, and return whether their ratio meets the goal."""
    run(tuned_fasttext.prepare_training(load_split("filter").train, tuned_fasttext.FAST_SCORING))
    commands = {
        "hogwild": [*prepare_scoring(hogwild), corpus_file(), "--threads=1"],
        "fastText": [*tuned_fasttext.SCRIPT, "score", tuned_fasttext.MODEL, corpus_file(), SCORES],
    }
    lines = read_corpus_lines()
    megabytes = sum(map(len, lines)) / 1e6
    ids = [json.loads(line)["id"] for line in lines]

    def measure_speed(program: str) -> float:
        SCORES.unlink(missing_ok=True)
        cpu_seconds = time_command(commands[program]).cpu_seconds
        if [line.partition(",")[0] for line in SCORES.read_text().splitlines()] != ["id", *ids]:
            raise RunError(f"{program} did not write the id of each document")
        return megabytes / cpu_seconds

    speeds = dict(zip(commands, take_turns(measure_speed, list(commands), runs)))
    medians = {program: statistics.median(values) for program, values in speeds.items()}

    print_header(f"{len(lines):,} documents, {megabytes:.0f} MB", "MB per CPU second", "range", "ratio")
    for program, median in medians.items():
        spread = f"{min(speeds[program]):.0f}–{max(speeds[program]):.0f}"
        print_row(program, f"{median:.0f}", spread, f"{median / medians['fastText']:.2f}")
    return medians["hogwild"] >= MIN_SPEED_RATIO * medians["fastText"]


def repeat_corpus(megabytes: int) -> Path:
    """Return a cached .jsonl.zst file that repeats the documents until their lines have the given size."""

    def write(path: Path) -> None:
        lines, size = itertools.cycle(read_corpus_lines()), 0
        with zstandard.open(path, "wb") as file:
            while size < megabytes * 1e6:
                size += file.write(next(lines))

    return cached_file(f"corpus-{megabytes}.jsonl.zst", write)


def compare_memory(hogwild: Path) -> bool:
    """Print the peak memory for two sizes of the corpus, and return whether their ratio meets the goal."""
    command = prepare_scoring(hogwild)
    small_mib, large_mib = (measure_peak_mib([*command, repeat_corpus(megabytes)]) for megabytes in (200, 2000))
    print_header("peak MiB for 200 MB", "for 2 GB", "ratio")
    print_row(f"{small_mib:.0f}", f"{large_mib:.0f}", f"{large_mib / small_mib:.2f}")
    return large_mib <= MAX_MEMORY_RATIO * small_mib


def compare_embeddings(hogwild: Path) -> bool:
    """Print the accuracy with each column and with both, and return whether the latter meets the goal."""
    from bench.data.banking77 import embedded_file  # No other job needs the packages of this module.

    def measure_accuracy(*options: str) -> float:
        command = [hogwild, "train", embedded_file("train"), "--test", embedded_file("test"), *FLAGS, *options]
        return json.loads(run([*command, "--report=-"]).stdout)["result"]["test_accuracy"]

    text, embedding = measure_accuracy("--columns=embedding=ignored"), measure_accuracy("--columns=text=ignored")
    both = measure_accuracy()
    print_header("Banking77", "text", "embedding", "both")
    print_row("accuracy %", *(f"{100 * accuracy:.1f}" for accuracy in (text, embedding, both)))
    return both >= MIN_EMBEDDING_ACCURACY


def measure_training(command: Command) -> tuple[str, str]:
    """Run a command, and return its CPU seconds and its peak MiB as cells of a table."""
    with ProcessGroup([command], Path.cwd()) as group:
        group.wait()
    return f"{group.cpu_seconds[0]:.1f}", f"{group.peak_mib[0]:,.0f}"


def format_size(path: Path) -> str:
    return f"{path.stat().st_size / 2**20:.1f}"


def compare_training(hogwild: Path, name: str) -> None:
    """Print the quality and the costs of hogwild, and of fastText with its recorded settings."""
    task, (train, test) = TASKS[name], load_split(name)
    title = f"{name}: {len(train):,} rows, {len({row.label for row in train}):,} classes"
    print_header(title, "average precision" if task.positive else "accuracy", "CPU s", "peak MiB", "model MiB")

    costs = measure_training(prepare_training(hogwild, train, task))
    exported, report = Path("exported.model"), Path("report.json")
    run([hogwild, "export", MODEL, exported])
    run([hogwild, "predict", exported, write_rows(test, "test.jsonl"), "--report", report])
    result = json.loads(report.read_text())
    quality = result["metrics"]["average_precision"] if task.positive else result["accuracy"]
    print_row("hogwild", f"{quality:.3f}", *costs, format_size(exported))

    for settings in tuned_fasttext.GRIDS[name].chosen:
        costs = measure_training(tuned_fasttext.prepare_training(train, settings))
        quality = tuned_fasttext.evaluate(test, settings, task.positive)
        print_row(f"fastText: {settings}", f"{quality:.3f}", *costs, format_size(tuned_fasttext.MODEL))


def tune_fasttext(name: str) -> None:
    """Print the quality of each setting of the grid on a quarter of the training rows, which it does not train on."""
    train, validation = split_randomly(load_split(name).train)
    grid = tuned_fasttext.GRIDS[name]
    print_header(name, "quality on validation rows", "CPU s", "peak MiB")
    for settings in grid.chosen + grid.rejected:
        costs = measure_training(tuned_fasttext.prepare_training(train, settings))
        print_row(settings, f"{tuned_fasttext.evaluate(validation, settings, TASKS[name].positive):.3f}", *costs)


def main() -> None:
    parser = make_parser(__doc__, runs=5)
    default_jobs = ["scoring", "memory", *TASKS]
    add_jobs(parser, [*default_jobs, "embeddings"], default_jobs)
    parser.add_argument("--tune", action="store_true", help="let the training jobs print fastText's grid instead")
    options = parser.parse_args()
    jobs_with_goals = {
        "scoring": lambda: compare_scoring(options.hogwild, options.runs),
        "memory": lambda: compare_memory(options.hogwild),
        "embeddings": lambda: compare_embeddings(options.hogwild),
    }

    misses = []
    for name in options.jobs:
        with scratch_directory():
            if name in jobs_with_goals:
                if not jobs_with_goals[name]():
                    misses.append(name)
            elif options.tune:
                tune_fasttext(name)
            else:
                compare_training(options.hogwild, name)
        print()
    if misses:
        raise RunError(f"hogwild misses the goal of {', '.join(misses)}")
