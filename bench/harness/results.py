"""Repeats measurements, and prints their results as Markdown tables."""

import statistics
from collections.abc import Callable, Iterable, Sequence


def take_turns[Subject, Result](
    measure: Callable[[Subject], Result], subjects: Sequence[Subject], runs: int
) -> list[list[Result]]:
    """Measure each subject `runs` times, and return a list of results for each.

    The subjects take turns, so that a change in the machine's speed affects all of them. Every other round has the
    reverse order, so that no subject always runs first.
    """
    results = [[] for _ in subjects]
    order = list(zip(subjects, results))
    for _ in range(runs):
        for subject, own_results in order:
            own_results.append(measure(subject))
        order.reverse()
    return results


def median_by_field[Result](results: Sequence[Result]) -> Result:
    """Return a named tuple with the median of each field of `results`."""
    return type(results[0])(*map(statistics.median, zip(*results)))


def format_row(cells: Iterable[object]) -> str:
    return f"| {' | '.join(map(str, cells))} |"


def format_table(names: Sequence[str], rows: Iterable[Iterable[object]]) -> str:
    return "\n".join([format_row(names), "|---" * len(names) + "|", *map(format_row, rows)])


def print_row(*cells: object) -> None:
    print(format_row(cells), flush=True)


def print_header(*names: str) -> None:
    print(format_table(names, []), flush=True)
