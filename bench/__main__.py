"""Lists the benchmarks, or runs one. Each module in a folder of SUBJECTS is a benchmark with a function `main`."""

import ast
import importlib
import signal
import sys
from pathlib import Path

from bench.harness import RunError

SUBJECTS = "speed", "quality", "cluster", "development"
USAGE = "usage: python3 -m bench BENCHMARK [ARGUMENT ...]\n       python3 -m bench BENCHMARK --help"


def find_benchmarks() -> dict[str, Path]:
    """Return the file of each benchmark by its name, in the order of SUBJECTS."""
    folders = [Path(__file__).with_name(subject) for subject in SUBJECTS]
    return {path.stem: path for folder in folders for path in sorted(folder.glob("[a-z]*.py"))}


def read_docstring(path: Path) -> str:
    """Return the docstring of a module without importing it, because the packages that it needs may be missing."""
    return ast.get_docstring(ast.parse(path.read_bytes()))


def print_list(benchmarks: dict[str, Path]) -> None:
    print(USAGE)
    folder = None
    for name, path in benchmarks.items():
        if path.parent != folder:
            folder = path.parent
            print(f"\n{read_docstring(folder / '__init__.py')}")
        print(f"  {name:13}{read_docstring(path).splitlines()[0]}")


def main() -> int:
    """Return the exit code: 1 if the benchmark fails or misses a limit, and 2 for wrong arguments."""
    benchmarks = find_benchmarks()
    name, *arguments = sys.argv[1:] or ["--help"]
    if name in ("-h", "--help"):
        print_list(benchmarks)
        return 0
    if name not in benchmarks:
        print(f"unknown benchmark '{name}'; choose from {', '.join(benchmarks)}", file=sys.stderr)
        return 2
    path = benchmarks[name]
    sys.argv = [f"python3 -m bench {name}", *arguments]
    try:
        importlib.import_module(f"bench.{path.parent.name}.{name}").main()
    except ModuleNotFoundError as error:
        print(f"{read_docstring(path)}\n\n{name}: the Python package {error.name} is not installed", file=sys.stderr)
        return 1
    except RunError as error:
        print(f"{name}: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # unwinds the stack, which ends the nodes
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
