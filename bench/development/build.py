"""CPU time and peak memory of each unit in a cold build.

Builds in a temporary directory, without a compiler cache. The functions behind `sh run.sh build` configure and compile,
so the flags and the number of compilers are the same, and missing packages are installed in the same way.

The targets are built in order, and each one counts only the units that it adds. For the program and the unit tests:

    python3 -m bench build daemon/hogwild unit_tests

Needs: apt-get install time
"""

import os
import re
from pathlib import Path
from typing import NamedTuple

from bench.harness import (
    REPOSITORY,
    RunError,
    Timing,
    make_parser,
    print_header,
    print_row,
    require_tool,
    run,
    scratch_directory,
    time_call,
)

COSTS = "costs.txt"  # in the build directory, with a line for each unit
DOWNLOADS = "boost", "chart.js", "conda"  # the dependencies that toolchain.sh may have put into build/


class Unit(NamedTuple):
    cpu_seconds: float
    peak_mib: float
    output: str


def run_toolchain(source: Path, build: Path, script: str, *arguments: str) -> Timing:
    """Time a shell script that calls the functions of toolchain.sh, with `build` in place of the checkout's build/."""
    prelude = 'repository=$1; . "$repository/daemon/packaging/toolchain.sh"; build=$2; shift 2'
    # Meson looks for a compiler cache only if CXX is not set. CCACHE_DISABLE covers a compiler that is a link to ccache.
    variables = {"CXX": os.environ.get("CXX", "c++"), "CCACHE_DISABLE": "1"}
    return time_call(run, ["sh", "-euc", f"{prelude}; {script}", "sh", source, build, *arguments], variables)[0]


def configure(source: Path, build: Path) -> Timing:
    """Do all that `sh run.sh build` does before it compiles."""
    for name in DOWNLOADS:
        if (source / "build" / name).exists():
            (build / name).symlink_to(source / "build" / name)
    return run_toolchain(source, build, "compile() { :; }; build_targets")


def record_costs(build: Path) -> None:
    """Make Ninja run each compiler and linker under GNU time. Ninja's own log has only wall times."""
    manifest = build / "build.ninja"
    timer = f"env time --append --output={COSTS} --format='%U %S %M $out' "
    text, rules = re.subn(r"(?m)^rule cpp_\w+\n command = ", lambda rule: rule[0] + timer, manifest.read_text())
    if not rules:
        raise RunError("build.ninja has no rule for C++; adapt record_costs() to this version of Meson")
    manifest.write_text(text)


def build_target(source: Path, build: Path, target: str) -> tuple[Timing, list[Unit]]:
    """Build a target. Return the time of the whole build, and the units with the most expensive one first."""
    (build / COSTS).write_text("")
    timing = run_toolchain(source, build, 'PATH=$build/conda/bin:$PATH; compile "$build" "$1"', target)
    units = []
    for line in (build / COSTS).read_text().splitlines():
        user, system, peak_kib, output = line.split(maxsplit=3)
        units.append(Unit(float(user) + float(system), int(peak_kib) / 1024, output))
    return timing, sorted(units, reverse=True)


def shorten_name(output: str) -> str:
    """Return http/hogwild_http-unity0.cpp for the object file that Meson compiles from this unit, for example."""
    return re.sub(r"[^/]+\.p/(meson-generated_)?(\.\._)?", "", output).removesuffix(".o")


def print_total(title: str, *timings: Timing) -> None:
    seconds, cpu_seconds = map(sum, zip(*timings))
    print_row(f"**{title}**", f"{cpu_seconds:.1f}", "", f"{seconds:.1f}")


def main() -> None:
    parser = make_parser(__doc__, hogwild=False)
    parser.add_argument("targets", nargs="*", default=["daemon/hogwild"], metavar="TARGET", help="Ninja targets")
    parser.add_argument("--source", type=Path, default=REPOSITORY, help="the checkout to build")
    options = parser.parse_args()
    source = options.source.resolve()
    require_tool("time")
    print_header("unit", "CPU s", "peak MiB", "wall s")
    with scratch_directory() as build:
        timings = [configure(source, build)]
        print_total("configuration", *timings)
        record_costs(build)
        for target in options.targets:
            timing, units = build_target(source, build, target)
            for unit in units:
                print_row(shorten_name(unit.output), f"{unit.cpu_seconds:.1f}", f"{unit.peak_mib:.0f}", "")
            print_total(f"all of {target}", timing)
            timings.append(timing)
    print_total("total", *timings)
