"""Keeps generated data between runs, and provides a directory for all other files."""

import contextlib
import json
import os
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

from .processes import run


def cache_directory() -> Path:
    """Create the directory for generated data, and return its path."""
    directory = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "hogwild-bench")
    directory.mkdir(parents=True, exist_ok=True)
    return directory


def cached_file(name: str, write: Callable[[Path], object]) -> Path:
    """Return the path of a file in the cache. If it is missing, `write` creates it at the path that it receives."""
    path = cache_directory() / name
    if not path.exists():
        with tempfile.TemporaryDirectory(dir=path.parent) as directory:  # so that a partial file is never reused
            partial = Path(directory, name)
            write(partial)
            partial.rename(path)
    return path


@contextlib.contextmanager
def scratch_directory(parent: Path | None = None) -> Iterator[Path]:
    """Create a temporary directory, and make it the current one until the context ends."""
    previous = Path.cwd()
    with tempfile.TemporaryDirectory(prefix="hogwild-bench-", dir=parent) as directory:
        os.chdir(directory)
        try:
            yield Path(directory)
        finally:
            os.chdir(previous)


def synthetic_text(hogwild: Path, part: str, rows: int) -> Path:
    """Return a cached svmlight file with the part "train" or "test" of synth:rcv1."""
    source = f"synth:rcv1?part={part}&n={rows}"
    return cached_file(f"rcv1-{rows}.{part}.svm", lambda path: run([hogwild, "data", "convert", source, path]))


def make_row_file(hogwild: Path, source: str | Path, path: Path) -> Path:
    """Convert `source` to hogwild's binary format, which needs no parsing. Return `path`."""
    run([hogwild, "data", "convert", source, path])
    return path


def measure_test_loss(hogwild: Path, model: Path, source: str | Path) -> float:
    """Return the log loss of a model on the rows of `source`, or the RMSE of a regression."""
    with tempfile.TemporaryDirectory() as directory:
        report = Path(directory, "test.json")
        run([hogwild, "predict", model, source, "--report", report])
        metrics = json.loads(report.read_text())["metrics"]
    return metrics.get("log_loss") or metrics["rmse"]


def drop_from_page_cache(path: Path) -> None:
    """Evict a file or directory from memory. Cached pages would not count towards the limit of their reader."""
    os.sync()  # Dirty pages cannot be evicted, and flushing thousands of files one by one takes minutes.
    for each in path.iterdir() if path.is_dir() else [path]:
        with each.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
