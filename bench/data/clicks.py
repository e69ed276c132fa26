"""Generates tables of clicks of any size with make_clicks.cpp. Their label is the column `click`."""

from pathlib import Path

from bench.harness import cached_file, require_tool, run

MAX_TEST_ROWS = 1_000_000


def generate_file(rows: int, seed: int, layout: str, extension: str) -> Path:
    def write(path: Path) -> None:
        require_tool("g++")
        program = path.with_name("make_clicks")
        run(["g++", "-O2", "-std=c++23", Path(__file__).with_name("make_clicks.cpp"), "-o", program])
        run(["sh", "-c", 'exec "$@" >"$0"', path, program, rows, seed, layout, extension])

    return cached_file(f"clicks-{layout}-{rows}-{seed}.{extension}", write)


def click_files(rows: int, layout: str = "full", extension: str = "csv") -> tuple[Path, Path]:
    """Return a cached training file with `rows` rows, and a test file.

    The layout "full" has 12 values in a row, and "short" has 3. The extension "vw" gives the same rows in the format of
    Vowpal Wabbit.
    """
    return generate_file(rows, 1, layout, extension), generate_file(min(rows, MAX_TEST_ROWS), 2, layout, extension)
