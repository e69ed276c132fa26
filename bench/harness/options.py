"""Declares the common arguments, and finds the programs to measure."""

import argparse
import contextlib
import os
import shutil
import sys
import sysconfig
import tempfile
from collections.abc import Collection, Iterator
from pathlib import Path

from .processes import RunError

REPOSITORY = Path(__file__).resolve().parents[2]
HOST_CORES = sorted(os.sched_getaffinity(0))  # read before a benchmark confines itself to fewer


class HelpFormatter(argparse.RawDescriptionHelpFormatter):
    """Keeps the layout of the description, and shows the default of each argument that has one."""

    def _get_help_string(self, action: argparse.Action) -> str:
        if not action.default or action.default is argparse.SUPPRESS:
            return action.help
        default = " ".join(action.default) if isinstance(action.default, list) else "%(default)s"
        return f"{action.help} (default: {default})"


def find_program(text: str) -> Path:
    """Return the absolute path of the hogwild program that an argument names."""
    path = Path(text).resolve()
    if not shutil.which(path):
        raise argparse.ArgumentTypeError(f"{text} is not an executable file; `sh run.sh build` builds the program")
    return path


def require_tool(name: str) -> None:
    """Raise RunError unless the tool is on PATH."""
    if not shutil.which(name):
        raise RunError(f"{name} is not installed; on Debian, run apt-get install {name}")


def parse_count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"'{text}': expected a positive number")
    return int(text)


def parse_counts(text: str) -> list[int]:
    """Return the distinct numbers of a list such as 1,2,4, in ascending order."""
    return sorted({parse_count(item) for item in text.split(",")})


def make_parser(description: str, *, runs: int | None = None, hogwild: bool = True) -> argparse.ArgumentParser:
    """Return a parser with --hogwild, unless `hogwild` is false, and with --runs if `runs` gives its default."""
    parser = argparse.ArgumentParser(prog=sys.argv[0], description=description, formatter_class=HelpFormatter)
    if hogwild:
        built = str(REPOSITORY / "build/daemon/hogwild")
        parser.add_argument("--hogwild", type=find_program, default=built, help="the program")
    if runs:
        parser.add_argument("--runs", type=parse_count, default=runs, help="runs of each measurement")
    return parser


def add_jobs(parser: argparse.ArgumentParser, names: Collection[str], default: list[str] | None = None) -> None:
    """Add the positional argument `jobs`, which selects from `names`. Without `default`, all are selected."""
    default = default or list(names)
    parser.add_argument("jobs", nargs="*", choices=list(names), default=default, metavar="JOB", help="the jobs to run")


@contextlib.contextmanager
def use_python_package(hogwild: Path) -> Iterator[None]:
    """Make this process and its children import the Python package of this checkout, and let it start `hogwild`."""
    installed = shutil.which("hogwild", path=sysconfig.get_path("scripts"))
    if installed and not hogwild.samefile(installed):
        raise RunError(f"the Python package would start {installed}; use an environment without hogwild")
    package = str(REPOSITORY / "python")
    if package not in sys.path:
        sys.path.insert(0, package)
    os.environ["PYTHONPATH"] = package
    search_path = os.environ["PATH"]
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "hogwild").symlink_to(hogwild)  # the file itself may have another name
        os.environ["PATH"] = f"{directory}:{search_path}"
        try:
            yield
        finally:
            os.environ["PATH"] = search_path
