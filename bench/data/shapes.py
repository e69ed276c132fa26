"""Generated tables of extreme shapes: very many columns, or very many files."""

import random
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

from bench.harness import cached_file

# The files, the rows per file, and the columns.
SHAPES = {"wide": (1, 400, 20_000), "wider": (1, 200, 100_000), "files": (60_000, 10, 10)}


def generate_lines(columns: int, seed: int) -> Iterator[str]:
    """Yield a CSV header, and then rows of numbers without end. The first 50 columns depend on the label."""
    generator = random.Random(seed)
    numbers = [f"{hundredths / 100:.2f}" for hundredths in range(1000)]
    informative = min(columns, 50)

    yield ",".join(["label", *(f"x{index}" for index in range(columns))]) + "\n"
    while True:
        label = generator.randrange(2)
        values = generator.choices(numbers[300:] if label else numbers[:700], k=informative)
        values += generator.choices(numbers, k=columns - informative)
        yield f"{label},{','.join(values)}\n"


def write_parts(directory: Path, files: int, rows_per_file: int, columns: int, seed: int = 0) -> None:
    """Create `directory`, and fill it with the CSV files of one table."""
    directory.mkdir()
    lines = generate_lines(columns, seed)
    header = next(lines)
    for index in range(files):
        (directory / f"{index:06}.csv").write_text(header + "".join(islice(lines, rows_per_file)))


def shape_directories(name: str) -> tuple[Path, Path]:
    """Return the cached directories with the training rows and the test rows of one of the SHAPES."""
    files, rows_per_file, columns = SHAPES[name]
    test_rows = files * rows_per_file // 10
    return (
        cached_file(f"shape-{name}-train", lambda path: write_parts(path, files, rows_per_file, columns)),
        cached_file(f"shape-{name}-test", lambda path: write_parts(path, 1, test_rows, columns, seed=1)),
    )
