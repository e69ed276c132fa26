"""Formats the results as Markdown. TABLES has the tables by the names that the documents use.

A result has the `name` of its job, a `title`, the `task` "train" or "predict", a `setup`, and a list of `programs`,
each with `program`, `settings`, `seconds` and `loss`. Its `roles` are indices into that list:

  default   hogwild with its defaults
  peer      the usual peer for such a job
  match     the fastest peer within 1 % of the loss of `default`, if there is one
  short     the shortest run of SGD that reaches the loss of `peer`, or else the defaults. Only some jobs have it
  baseline  an older hogwild, if one was given

This module needs only the standard library.
"""

from bench.harness import RunError, format_table

# The rows of the README: the job, its task in words, and the roles of hogwild and of the peer.
HIGHLIGHTS = [
    ("ids", "train with defaults", "default", "match"),
    ("reviews", "train with defaults", "default", "match"),
    ("classes", "train with defaults", "default", "match"),
    ("paths", "reach the peer's loss", "short", "peer"),
    ("predict-csv", "predict", "default", "peer"),
]


def find_result(results: list[dict], name: str) -> dict:
    for result in results:
        if result["name"] == name:
            return result
    raise RunError(f"there is no result for the job '{name}'; run python3 -m bench performance peers")


def find_program(result: dict, role: str) -> dict:
    return result["programs"][result["roles"][role]]


def compute_ratio(result: dict, role: str = "default", other_role: str = "peer") -> float:
    return find_program(result, role)["seconds"] / find_program(result, other_role)["seconds"]


def format_job(result: dict) -> str:
    return f"predict {result['title']}" if result["task"] == "predict" else result["title"]


def format_name(program: dict) -> str:
    return f"{program['program']} ({program['settings']})" if program["settings"] else program["program"]


def format_figures(program: dict) -> str:
    return f"{program['seconds']:.2f} s, {program['loss']:.4f}"


def format_rival(result: dict, role: str, rival_role: str) -> list[str]:
    """Return the cells for a program's name and figures, and for the time of `role` over that program's time."""
    rival = find_program(result, rival_role)
    return [f"{format_name(rival)}: {format_figures(rival)}", f"**{compute_ratio(result, role, rival_role):.2f}**"]


def format_match(result: dict) -> list[str]:
    roles = result["roles"]
    if "match" not in roles:
        return ["none" if result["task"] == "train" else "", ""]

    figures, ratio = format_rival(result, "default", "match")
    return ["the same" if roles["match"] == roles["peer"] else figures, ratio]


def format_defaults(results: list[dict]) -> str:
    """Return a table that compares hogwild's defaults with the peers, the worst ratio first."""
    rows = [
        [
            format_job(result),
            format_figures(find_program(result, "default")),
            *format_rival(result, "default", "peer"),
            *format_match(result),
        ]
        for result in sorted(results, key=compute_ratio, reverse=True)
    ]
    names = ["job", "hogwild: time, loss", "usual peer", "ratio", "fastest peer within 1 % of the loss", "ratio"]
    return format_table(names, rows)


def format_short_runs(results: list[dict]) -> str:
    """Return a table of the runs of SGD that reach the usual peer's loss."""

    def make_row(result: dict) -> list[str]:
        short = find_program(result, "short")
        if not short["settings"]:
            return [format_job(result), "none; SGD alone falls short", "", ""]
        ratio = compute_ratio(result, "short")
        return [format_job(result), f"`{short['settings']}`", format_figures(short), f"**{ratio:.2f}**"]

    rows = [make_row(result) for result in results if "short" in result["roles"]]
    return format_table(["job", "options", "hogwild: time, loss", "ratio to the usual peer"], rows)


def format_baseline(results: list[dict]) -> str:
    rows = [
        [format_job(result), format_figures(find_program(result, "default"))]
        + format_rival(result, "default", "baseline")
        for result in results
        if "baseline" in result["roles"]
    ]
    return format_table(["job", "hogwild: time, loss", "old program", "ratio"], rows)


def format_highlights(results: list[dict]) -> str:
    """Return the table of HIGHLIGHTS, and of the job in which the defaults are furthest behind the usual peer."""

    def make_row(result: dict, task: str, role: str, peer_role: str) -> list[str]:
        ours = find_program(result, role)
        if ours["settings"]:
            task += f", with `{ours['settings']}`"
        if peer_role not in result["roles"]:
            task, peer_role = f"{task}; no peer reaches this loss", "peer"

        peer = find_program(result, peer_role)
        times, losses = f"{ours['seconds']:.2f}, {peer['seconds']:.2f}", f"{ours['loss']:.3f}, {peer['loss']:.3f}"
        return [task, result["title"], format_name(peer), times, losses]

    rows = [make_row(find_result(results, name), *roles) for name, *roles in HIGHLIGHTS]
    worst = max(results, key=compute_ratio)
    rows.append(make_row(worst, f"{worst['task']}: our worst of {len(results)} large jobs", "default", "peer"))
    return format_table(["task", "data", "peer", "seconds: hogwild, peer", "test loss: hogwild, peer"], rows)


TABLES = {"highlights": format_highlights, "defaults": format_defaults, "short": format_short_runs}
