"""Run clang-tidy, deno lint or mypy on the files that are not in tests/older_files.txt.

    python3 tests/lint_new_files.py clang-tidy|deno|mypy [FILE...]

Each run first gives the tool a planted mistake, and fails unless the tool reports it. clang-tidy takes the compiler's
options from build/compile_commands.json, and further options from the variable CLANG_OPTIONS.
"""

import collections
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BUILD = ROOT / "build"
CLANG_OPTIONS = shlex.split(os.environ.get("CLANG_OPTIONS", ""))


def run(*command: str | Path, cwd: Path = ROOT) -> str:
    """Return the output of the command if it fails, and otherwise an empty string."""
    done = subprocess.run(command, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return (done.stdout or f"{command[0]} has exited with {done.returncode}\n") if done.returncode else ""


def read_compiler_options() -> dict[Path, tuple[str, tuple[str, ...]]]:
    """Return the target and the options for the preprocessor of each source file of the build."""
    by_source = {}
    for entry in json.loads((BUILD / "compile_commands.json").read_text()):
        unit = BUILD / entry["file"]
        if "each_header" in entry["output"] or not unit.exists():
            continue
        options = tuple(word for word in shlex.split(entry["command"]) if re.match("-(I|isystem|D|U|std=)", word))
        sources = re.findall(r"#include<(.*)>", unit.read_text()) if "-unity" in unit.name else [unit]
        for source in sources:
            by_source.setdefault(Path(source).resolve(), (os.path.dirname(entry["output"]), options))
    return by_source


def run_clang_tidy(files: list[Path]) -> str:
    # Most of the time is spent on headers, so the files of one target are checked as one unit.
    by_source = read_compiler_options()
    groups = collections.defaultdict(list)
    for file in files:
        # A header belongs to the target of the source file with the most similar path.
        nearest = max(by_source, key=lambda source: len(os.path.commonprefix([source, file])))
        groups[by_source[nearest]].append(file)

    def check(options: tuple[str, ...], members: list[Path]) -> str:
        # The compiler spells the path of a header relative to the build directory.
        names = (re.escape(os.path.relpath(file, ROOT).lstrip("./")) for file in members)
        with tempfile.NamedTemporaryFile("w", suffix=".cpp") as unit:
            unit.writelines(f'#include "{file}"\n' for file in members)
            unit.flush()
            settings = (f"--config-file={ROOT / '.clang-tidy'}", f"--header-filter=/({'|'.join(names)})$")
            return run("clang-tidy-22", "--quiet", *settings, unit.name, "--", *options, *CLANG_OPTIONS, cwd=BUILD)

    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        return "".join(pool.map(check, (options for _, options in groups), groups.values()))


def run_deno(files: list[Path]) -> str:
    # The scripts of the page share one scope, so a function may be used only by another file.
    return run("deno", "lint", "--rules-exclude=no-unused-vars", *files)


def run_mypy(files: list[Path]) -> str:
    return run("mypy", f"--config-file={ROOT / 'pyproject.toml'}", *files)


@dataclass
class Linter:
    check: Callable[[list[Path]], str]
    folders: tuple[str, ...]
    suffixes: tuple[str, ...]
    planted_mistake: str
    expected_report: str


LINTERS = {
    "clang-tidy": Linter(
        run_clang_tidy,
        folders=("bench", "daemon", "http", "membership", "sgd", "tests"),
        suffixes=(".cpp", ".hpp"),
        planted_mistake="double half(int count) { return 1.0 + count / 2; }\n",
        expected_report="bugprone-integer-division",
    ),
    "deno": Linter(
        run_deno,
        folders=("http/page",),
        suffixes=(".js",),
        planted_mistake="const isMissing = (value) => value === NaN;\n",
        expected_report="use-isnan",
    ),
    "mypy": Linter(
        run_mypy,
        folders=("bench", "python/hogwild"),
        suffixes=(".py",),
        planted_mistake="def half(count: int) -> int:\n    return count / 2\n",
        expected_report="return-value",
    ),
}


def list_new_files(linter: Linter) -> list[Path]:
    older = {ROOT / line for line in (ROOT / "tests/older_files.txt").read_text().splitlines()}
    paths = (path for folder in linter.folders for path in (ROOT / folder).rglob("*"))
    return sorted(path for path in paths if path.suffix in linter.suffixes and path not in older)


def main() -> int:
    if len(sys.argv) < 2 or sys.argv[1] not in LINTERS:
        sys.exit(__doc__)
    name, linter = sys.argv[1], LINTERS[sys.argv[1]]

    with tempfile.TemporaryDirectory() as directory:
        planted = Path(directory, "planted" + linter.suffixes[0])
        planted.write_text(linter.planted_mistake)
        if linter.expected_report not in (report := linter.check([planted])):
            sys.exit(f"{report}{name} has not reported {linter.expected_report} for a planted mistake")

    files = [Path(argument).resolve() for argument in sys.argv[2:]] or list_new_files(linter)
    report = linter.check(files) if files else ""
    print(report or f"{name}: no findings in {len(files)} files")
    return 1 if report else 0


if __name__ == "__main__":
    sys.exit(main())
