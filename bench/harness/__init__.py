"""The code that all benchmarks share. It needs only the standard library.

A benchmark gets its arguments and the program from `options`, and its data from `files`. It starts commands with
`processes` and clusters with `nodes`, and loads servers with `servers`. `results` repeats the measurements in turns,
and prints their medians as a table.
`limits`, `network` and `groups` imitate several machines on one host.
"""

from .files import (
    cache_directory,
    cached_file,
    drop_from_page_cache,
    make_row_file,
    measure_test_loss,
    scratch_directory,
    synthetic_text,
)
from .limits import limit_cpu, limit_memory
from .nodes import Node, Swarm, fetch
from .options import (
    HOST_CORES,
    REPOSITORY,
    add_jobs,
    find_program,
    make_parser,
    parse_count,
    parse_counts,
    require_tool,
    use_python_package,
)
from .processes import (
    Command,
    RunError,
    Timing,
    read_cpu_seconds,
    read_memory_kib,
    run,
    start,
    time_call,
    time_command,
)
from .results import format_table, median_by_field, print_header, print_row, take_turns

__all__ = [
    "Command",
    "HOST_CORES",
    "Node",
    "REPOSITORY",
    "RunError",
    "Swarm",
    "Timing",
    "add_jobs",
    "cache_directory",
    "cached_file",
    "drop_from_page_cache",
    "fetch",
    "find_program",
    "format_table",
    "limit_cpu",
    "limit_memory",
    "make_row_file",
    "make_parser",
    "measure_test_loss",
    "median_by_field",
    "parse_count",
    "parse_counts",
    "print_header",
    "print_row",
    "read_cpu_seconds",
    "read_memory_kib",
    "require_tool",
    "run",
    "scratch_directory",
    "start",
    "synthetic_text",
    "take_turns",
    "time_call",
    "time_command",
    "use_python_package",
]
