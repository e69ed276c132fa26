"""Draws the test loss over the time for the programs of one job. It needs only the standard library."""

import math
from collections import defaultdict
from collections.abc import Iterator

from bench.experiments.plot import BLUE, BOTTOM, LIGHT_GREY, TOP, Point, choose_ticks, draw_image, draw_line, draw_text

from .tables import find_program, find_result

JOB = "dictionary"
LEFT, RIGHT = 80, 660  # The legend is to the right of the grid.
LEGEND_LEFT, LEGEND_LINE_HEIGHT = 690, 24
COLOURS = BLUE, "#bc4c00", "#1a7f37", "#8250df", "#59636e"


def choose_time_ticks(times: list[float]) -> list[float]:
    """Return the numbers of the series 0.1, 0.2, 0.5, 1 and so on that enclose `times`."""
    exponents = range(math.floor(math.log10(min(times))), math.floor(math.log10(max(times))) + 2)
    ticks = [factor * 10.0**exponent for exponent in exponents for factor in (1, 2, 5)]
    first = max(tick for tick in ticks if tick <= min(times))
    last = min(tick for tick in ticks if tick > max(times))
    return [tick for tick in ticks if first <= tick <= last]


def list_records(runs: list[dict]) -> list[dict]:
    """Return the runs whose loss is below that of all faster runs, the fastest first."""
    records: list[dict] = []
    for run in sorted(runs, key=lambda run: run["seconds"]):
        if not records or run["loss"] < records[-1]["loss"]:
            records.append(run)
    return records


class Axes:
    """A logarithmic axis for the times of `runs`, and a linear axis for their losses."""

    def __init__(self, runs: list[dict]) -> None:
        losses = [run["loss"] for run in runs]
        self._times = choose_time_ticks([run["seconds"] for run in runs])
        self._losses = choose_ticks(max(losses), min(losses))

    def locate(self, run: dict) -> Point:
        return self._find_x(run["seconds"]), self._find_y(run["loss"])

    def draw(self) -> Iterator[str]:
        for loss in self._losses:
            y = self._find_y(loss)
            yield draw_line([(LEFT, y), (RIGHT, y)], f'stroke="{LIGHT_GREY}"')
            yield draw_text(LEFT - 8, y + 5, f"{loss:g}", 'text-anchor="end"')
        for seconds in self._times:
            yield draw_text(self._find_x(seconds), BOTTOM + 20, f"{seconds:g}")
        yield draw_text((LEFT + RIGHT) / 2, BOTTOM + 42, "seconds from the file to the model, on one core")

    def _find_x(self, seconds: float) -> float:
        first, last = self._times[0], self._times[-1]
        return LEFT + (RIGHT - LEFT) * math.log(seconds / first) / math.log(last / first)

    def _find_y(self, loss: float) -> float:
        first, last = self._losses[0], self._losses[-1]
        return BOTTOM - (BOTTOM - TOP) * (loss - first) / (last - first)


def draw_dot(point: Point, colour: str) -> str:
    return f'<circle cx="{point[0]:.1f}" cy="{point[1]:.1f}" r="4" fill="{colour}"/>'


def draw_losses(results: list[dict]) -> str:
    """Return a chart with a line for each program. A dot is a whole run that no faster run of that program beats."""
    result = find_result(results, JOB)
    runs_by_program = defaultdict(list)
    for run in result["programs"]:
        if run["program"] != "baseline":
            runs_by_program[run["program"]].append(run)
    records = {program: list_records(runs) for program, runs in runs_by_program.items()}

    default = find_program(result, "default")
    axes = Axes([default, *(run for runs in records.values() for run in runs)])
    title = f"Test log loss after training on {result['title']}"
    elements = [draw_text((LEFT + RIGHT) / 2, 24, title, 'font-weight="bold"'), *axes.draw()]

    for index, (program, runs) in enumerate(records.items()):
        colour, points = COLOURS[index], list(map(axes.locate, runs))
        elements.append(draw_line(points, f'stroke="{colour}" stroke-width="2"'))
        elements += [draw_dot(point, colour) for point in points]

        legend_y = TOP + index * LEGEND_LINE_HEIGHT
        elements.append(draw_dot((LEGEND_LEFT, legend_y), colour))
        elements.append(draw_text(LEGEND_LEFT + 12, legend_y + 5, program, 'text-anchor="start"'))

    x, y = axes.locate(default)
    elements += draw_dot((x, y), BLUE), draw_text(x + 8, y - 6, "defaults", f'text-anchor="start" fill="{BLUE}"')
    return draw_image(title, elements)
