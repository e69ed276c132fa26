"""Check the structure of the C++ sources, print each violation, and exit with 1 if there is one.

The allowed includes between folders are data, in tests/layers.txt. The other rules are the tables below.
"""

import collections
import re
import sys
from collections.abc import Iterator
from pathlib import Path, PurePosixPath

ROOT = Path(__file__).resolve().parent.parent
TOP_FOLDERS = ("daemon", "http", "membership", "sgd")
MAX_UNITS_PER_FOLDER = 15  # a header and its source file are one unit

# (rule, files that start with these prefixes, must not reach includes that start with these, even indirectly)
ISOLATED = [
    (
        "training on one machine includes nothing of the network protocol",
        ("daemon/commands/train_", "daemon/load/", "sgd/job/local/"),
        ("membership/", "sgd/cluster/", "daemon/core/", "daemon/net/"),
    ),
    (
        "the code that the simulator runs includes no socket and no clock",
        ("daemon/core/", "membership/", "sgd/"),
        ("boost/asio", "boost/beast", "sys/socket.h", "netinet/", "arpa/", "daemon/os/clocks.hpp"),
    ),
    (
        "the headers of the cluster refer to recipes and models only by name",
        tuple(str(path.relative_to(ROOT)) for path in (ROOT / "sgd/cluster").rglob("*.hpp")),
        ("sgd/input/table/csv/", "sgd/input/table/columns/", "sgd/input/table/recipe/recipe.hpp", "sgd/model/model_"),
    ),
    ("membership/ uses only the standard library", ("membership/",), ("boost/", "fmt/", "Eigen/", "zlib")),
]

# This file reads its input from a child process through a socket pair. The simulator links it, but never calls it.
NOT_SIMULATED = "sgd/input/table/parquet/python_process.cpp"

# (rule, files that start with these prefixes, except these, must not contain code that matches this pattern)
FORBIDDEN = [
    (
        "only daemon/ may use a random device, or log",
        ("membership/", "sgd/", "http/"),
        (),
        r"random_device|spdlog",
    ),
    ("only daemon/ and http/ may read a clock", ("membership/", "sgd/"), (), r"([Cc]lock|clock_type)::now"),
    (
        "timeouts must not follow the wall clock, which an operator can set",
        TOP_FOLDERS,
        ("daemon/os/clocks.hpp", "http/api/message.cpp"),
        r"system_clock::now|CLOCK_REALTIME|gettimeofday",
    ),
    ("use print_to(), which does not throw if output fails", ("daemon/",), ("daemon/packaging/",), r"fmt::print"),
    ("use http::format_json_value(), which repairs invalid UTF-8", ("daemon/",), (), r"json::serialize"),
    (
        "the protocols and the learner do not sleep or lock",
        ("membership/", "sgd/learn/", "sgd/refinement/", "sgd/job/sampling/", "sgd/cluster/"),
        (),
        r"sleep_for|sleep_until|std::mutex|\.detach\(\)",
    ),
]

# Types that exist more than once, with the same meaning in each place.
SHARED_TYPE_NAMES = {"MemberCounts", "MemberState"}

Sources = dict[str, list[str]]


def read_sources() -> Sources:
    """Return the lines of each C++ file without comments, by its path from the repository's root."""
    paths = (path for folder in TOP_FOLDERS for path in (ROOT / folder).rglob("*.[ch]pp"))
    return {
        str(path.relative_to(ROOT)): [line.partition("//")[0] for line in path.read_text().splitlines()]
        for path in sorted(paths)
    }


def read_layers() -> dict[str, set[str]]:
    """Return, for each folder in layers.txt, all folders that it may include directly or indirectly."""
    allowed: dict[str, set[str]] = {}
    for line in (ROOT / "tests/layers.txt").read_text().splitlines():
        if line and not line.startswith("#"):
            folder, _, *below = line.split()
            if unknown := set(below) - set(allowed):
                sys.exit(f"tests/layers.txt: {folder} names {', '.join(unknown)}, which is not above it")
            allowed[folder] = {folder}.union(*(allowed[other] for other in below))
    return allowed


def find_includes(lines: list[str]) -> list[str]:
    return [match[1] for line in lines if (match := re.match(r'#include ["<](.*)[">]', line))]


def folder_name(path: str) -> str:
    return str(PurePosixPath(path).parent)


def check_layers(sources: Sources) -> Iterator[str]:
    allowed = read_layers()
    for path, lines in sources.items():
        if folder_name(path) not in allowed:
            yield f"{path}: its folder is not in tests/layers.txt"
            continue
        for include in find_includes(lines):
            if include in sources and folder_name(include) not in allowed[folder_name(path)]:
                yield f"{path}: tests/layers.txt does not allow it to include {include}"


def check_isolation(sources: Sources) -> Iterator[str]:
    for rule, prefixes, banned in ISOLATED:
        reached = [path for path in sources if path.startswith(prefixes) and path != NOT_SIMULATED]
        for path in reached:  # grows during the loop
            for include in find_includes(sources[path]):
                if include.startswith(banned):
                    yield f"{path} includes {include}: {rule}"
                elif include in sources and include not in reached:
                    reached.append(include)


def check_forbidden_code(sources: Sources) -> Iterator[str]:
    for rule, prefixes, exceptions, pattern in FORBIDDEN:
        for path, lines in sources.items():
            if path.startswith(prefixes) and not path.startswith(exceptions):
                yield from (f"{path}:{at}: {rule}" for at, line in enumerate(lines, 1) if re.search(pattern, line))


def check_type_names(sources: Sources) -> Iterator[str]:
    places = collections.defaultdict(list)
    for path, lines in sources.items():
        for line in lines:
            if match := re.match(r"(?:struct|class|enum class) ([A-Z]\w*)(?: final)? (?:{|:[^;]*(?:{|$))", line):
                places[match[1]].append(path)
    for name, paths in places.items():
        if len(paths) > 1 and name not in SHARED_TYPE_NAMES:
            yield f"{' and '.join(paths)}: two types have the name {name}"


def check_folder_sizes(sources: Sources) -> Iterator[str]:
    units = {path.removesuffix(".hpp").removesuffix(".cpp") for path in sources}
    for folder, count in collections.Counter(map(folder_name, units)).items():
        if count > MAX_UNITS_PER_FOLDER:
            yield f"{folder}: {count} units; split it into subjects of at most {MAX_UNITS_PER_FOLDER}"


def main() -> int:
    sources = read_sources()
    checks = (check_layers, check_isolation, check_forbidden_code, check_type_names, check_folder_sizes)
    violations = [violation for check in checks for violation in check(sources)]
    for violation in violations:
        print(violation)
    return 1 if violations else 0


if __name__ == "__main__":
    sys.exit(main())
