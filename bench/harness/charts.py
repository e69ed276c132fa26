"""Draws log-log charts as SVG, for a page with the style sheet STYLE."""

import html
import math

STYLE = """
:root { color-scheme: light dark; --back: #fff; --text: #1c2024; --soft: #5b6570; --line: #d9dee3; --card: #f6f8fa;
        --c0: #1f6feb; --c1: #b35900; --c2: #1a7f37; --c3: #8250df; --c4: #bf3989; --c5: #57606a; }
@media (prefers-color-scheme: dark) {
  :root { --back: #0f1419; --text: #e6e9ec; --soft: #98a3ae; --line: #2b333b; --card: #171d24;
          --c0: #6cb0ff; --c1: #ffa657; --c2: #56d364; --c3: #d2a8ff; --c4: #ff9bce; --c5: #adbac7; } }
body { margin: 0 auto; max-width: 72rem; padding: 1.5rem 1rem 3rem; background: var(--back); color: var(--text);
       font: 16px/1.5 system-ui, sans-serif; }
h1 { font-size: 1.5rem; margin: 0; } .soft { color: var(--soft); overflow-wrap: anywhere; }
.charts { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(100%, 27rem), 1fr)); gap: 1rem; margin: 1rem 0; }
svg { width: 100%; height: auto; background: var(--card); border-radius: .5rem; }
svg text { fill: var(--soft); font: 11px system-ui, sans-serif; } svg .title { fill: var(--text); font-weight: 600; }
svg .grid { stroke: var(--line); } svg path { fill: none; stroke-width: 1.8; stroke-linejoin: round; }
svg .ideal { stroke: var(--soft); stroke-dasharray: 2 4; }
.table { overflow-x: auto; } table { border-collapse: collapse; font-variant-numeric: tabular-nums; }
td, th { text-align: right; padding: .2rem .9rem; border-bottom: 1px solid var(--line); }
th { color: var(--soft); font-weight: normal; } td:first-child, th:first-child { text-align: left; }
"""
WIDTH, HEIGHT, LEFT, RIGHT, TOP, BOTTOM = 520, 280, 56, 12, 30, 40
COLOURS, DASHES = 6, ["none", "7 3", "2 3"]


def choose_ticks(low, high):
    """Returns round axis ticks from `low` to `high`, using the coarsest spacing that gives at least three."""
    for factors in [1, 2, 5], [1, 1.5, 2, 3, 4, 5, 6, 8], [tenths / 10 for tenths in range(10, 100)]:
        ticks = [
            factor * 10.0**exponent
            for exponent in range(-12, 13)
            for factor in factors
            if low <= factor * 10.0**exponent <= high
        ]
        if len(ticks) > 2:
            break
    return ticks


def format_short(value):
    """Formats a number with four significant digits, and with the suffix k, M or G if it is large."""
    for size, unit in [(1e9, "G"), (1e6, "M"), (1e3, "k")]:
        if abs(value) >= 10 * size:
            return f"{value / size:.4g}{unit}"
    return f"{value:.4g}"


def render_chart(title, x_label, curves, *, ideal=(), x_ticks=None):
    """Returns a log-log SVG chart of `curves`, a list of (name, style index, points), or "" if no point can be drawn."""
    curves = [
        (name, style, [(x, y) for x, y in points if 0 < x < math.inf and 0 < y < math.inf])
        for name, style, points in curves
    ]
    curves = [curve for curve in curves if curve[2]]
    if not curves:
        return ""
    all_points = [point for _, _, points in curves for point in [*points, *ideal]]
    (x0, x1), (y0, y1) = ((min(column) / 1.05, max(column) * 1.05) for column in zip(*all_points))

    def to_pixels(x, y):
        return (
            LEFT + math.log(x / x0) / math.log(x1 / x0) * (WIDTH - RIGHT - LEFT),
            HEIGHT - BOTTOM - math.log(y / y0) / math.log(y1 / y0) * (HEIGHT - BOTTOM - TOP),
        )

    def path(points):
        return "M" + "L".join("{:.1f} {:.1f}".format(*to_pixels(x, y)) for x, y in points)

    elements = [
        f'<svg viewBox="0 0 {WIDTH} {HEIGHT}" role="img"><title>{html.escape(title)}</title>',
        f'<text class="title" x="{LEFT}" y="18">{html.escape(title)}</text>',
    ]
    for tick in choose_ticks(y0, y1):
        y = to_pixels(x0, tick)[1]
        elements.append(
            f'<line class="grid" x1="{LEFT}" x2="{WIDTH - RIGHT}" y1="{y:.1f}" y2="{y:.1f}"/>'
            f'<text x="{LEFT - 6}" y="{y + 4:.1f}" text-anchor="end">{format_short(tick)}</text>'
        )
    for tick in x_ticks or choose_ticks(x0, x1):
        elements.append(
            f'<text x="{to_pixels(tick, y0)[0]:.1f}" y="{HEIGHT - BOTTOM + 16}" text-anchor="middle">{format_short(tick)}</text>'
        )
    elements.append(
        f'<text x="{(LEFT + WIDTH - RIGHT) / 2}" y="{HEIGHT - 6}" text-anchor="middle">{html.escape(x_label)}</text>'
    )
    if ideal:
        elements.append(f'<path class="ideal" d="{path(ideal)}"><title>ideal</title></path>')
    for row, (name, style, points) in enumerate(curves):
        colour = f"var(--c{style % COLOURS})"
        elements.append(
            f'<path style="stroke:{colour};stroke-dasharray:{DASHES[style // COLOURS % len(DASHES)]}" d="{path(points)}">'
            f"<title>{html.escape(name)}</title></path>"
        )
        elements.append(
            f'<text x="{WIDTH - RIGHT}" y="{TOP + 12 + 14 * row}" text-anchor="end" style="fill:{colour}">'
            f"{html.escape(name)}</text>"
        )
        if x_ticks:
            elements += [
                '<circle cx="{:.1f}" cy="{:.1f}" r="3.5" style="fill:{}"><title>{} at {}</title></circle>'.format(
                    *to_pixels(x, y), colour, format_short(y), format_short(x)
                )
                for x, y in points
            ]
    return "\n".join([*elements, "</svg>"])
