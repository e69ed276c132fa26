"""Draws the results as SVG."""

import math
from collections.abc import Iterable, Iterator

from .plan import SCALING_RUNS
from .store import Store, find_max_cpu_seconds, find_max_link_megabytes

# The layout of a panel, in pixels. LEFT, RIGHT, TOP and BOTTOM enclose its grid.
PANEL_WIDTH, HEIGHT = 420, 320
LEFT, RIGHT, TOP, BOTTOM = 60, 400, 56, 264
MAX_GRID_STEPS = 5
HEADROOM = 1.1  # The axis exceeds the largest value by this factor, which leaves room for its label.

# These are the colours of docs/images/overview.svg.
BLACK, GREY, LIGHT_GREY, BLUE = "#1f2328", "#59636e", "#d1d9e0", "#0969da"
DASHED = f'stroke="{GREY}" stroke-dasharray="5 4"'

Point = tuple[float, float]
Series = dict[int, float]  # a value for each number of nodes


def draw_text(x: float, y: float, text: object, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" {style}>{text}</text>'


def draw_line(points: list[Point], style: str) -> str:
    coordinates = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    return f'<polyline points="{coordinates}" fill="none" {style}/>'


def draw_image(title: str, elements: Iterable[str]) -> str:
    """Return an SVG file that is two panels wide."""
    width = 2 * PANEL_WIDTH
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {HEIGHT}" width="{width}" height="{HEIGHT}"',
        f'  font-family="Helvetica, Arial, sans-serif" font-size="14" text-anchor="middle" fill="{BLACK}">',
        f"<title>{title}</title>",
        '<rect width="100%" height="100%" fill="white"/>',
        *elements,
        "</svg>",
    ]
    return "\n".join(lines) + "\n"


def choose_ticks(max_value: float, min_value: float = 0) -> list[float]:
    """Return evenly spaced round numbers that enclose both values."""
    min_step = (max_value - min_value) / MAX_GRID_STEPS
    magnitude = 10 ** math.floor(math.log10(min_step))
    step = next(factor * magnitude for factor in (1, 2, 5, 10) if factor * magnitude >= min_step)
    return [index * step for index in range(math.floor(min_value / step), math.ceil(max_value / step) + 1)]


def draw_panel(title: str, measured: Series, digits: int, ideal: Series | None = None) -> Iterator[str]:
    """Yield the elements of a line chart. The numbers of nodes are evenly spaced, so they should double each time."""
    ticks = choose_ticks(HEADROOM * max([*measured.values(), *(ideal or {}).values()]))
    centre = (LEFT + RIGHT) / 2
    spacing = (RIGHT - LEFT) / len(measured)

    def find_y(value: float) -> float:
        return BOTTOM - (BOTTOM - TOP) * value / ticks[-1]

    def list_points(series: Series) -> list[Point]:
        return [(LEFT + (index + 0.5) * spacing, find_y(value)) for index, value in enumerate(series.values())]

    yield draw_text(centre, 24, title, 'font-weight="bold"')
    yield draw_text(centre, BOTTOM + 42, "nodes")
    for tick in ticks:
        y = find_y(tick)
        yield draw_line([(LEFT, y), (RIGHT, y)], f'stroke="{LIGHT_GREY}"')
        yield draw_text(LEFT - 8, y + 5, f"{tick:,g}", 'text-anchor="end"')

    if ideal:
        yield draw_line(list_points(ideal), DASHED)
        yield draw_line([(RIGHT - 30, TOP - 12), (RIGHT, TOP - 12)], DASHED)
        yield draw_text(RIGHT - 36, TOP - 8, "one machine's time ÷ nodes", f'text-anchor="end" fill="{GREY}"')

    points = list_points(measured)
    yield draw_line(points, f'stroke="{BLUE}" stroke-width="2"')
    for (x, y), (nodes, value) in zip(points, measured.items()):
        yield f'<circle cx="{x:.1f}" cy="{y:.1f}" r="4" fill="{BLUE}"/>'
        halo = 'stroke="white" stroke-width="4" paint-order="stroke"'
        yield draw_text(x, y - 11, f"{value:,.{digits}f}", f'fill="{BLUE}" {halo}')
        yield draw_text(x, BOTTOM + 20, nodes)


def draw_scaling(store: Store) -> str:
    """Return the plot of the busiest node's CPU time and the busiest link's bytes, over the number of nodes."""
    alone, *clusters = SCALING_RUNS
    seconds = {run.nodes: store.median(run, find_max_cpu_seconds) for run in clusters}
    megabytes = {run.nodes: store.median(run, find_max_link_megabytes) for run in clusters}
    ideal_seconds = {nodes: store.median(alone, find_max_cpu_seconds) / nodes for nodes in seconds}

    elements = [
        *draw_panel("CPU seconds of the busiest node", seconds, digits=1, ideal=ideal_seconds),
        f'<g transform="translate({PANEL_WIDTH})">',
        *draw_panel("Megabytes on the busiest link", megabytes, digits=0),
        "</g>",
    ]
    return draw_image("The CPU time and the traffic of the busiest node, by the number of nodes", elements)
