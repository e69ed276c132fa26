"""Regenerates the plots and tables of docs/experiments.md from the results of `machines`.

It measures nothing. A table stands between the lines <!-- table NAME --> and <!-- end -->. If a plot or a table lacks
a result, it stays as it is, and the exit code is 1.

Needs: pip install 'matplotlib>=3.7' scipy
"""

import re
from pathlib import Path

from bench.experiments.figures import FIGURES, save_figure
from bench.experiments.store import RESULTS, NotMeasuredError, Store
from bench.experiments.tables import TABLES
from bench.harness import REPOSITORY, RunError, make_parser

DOCUMENTS = ("docs/experiments.md",)
TABLE = re.compile(r"(?s)<!-- table (\w+) -->.*?<!-- end -->")


def main() -> None:
    parser = make_parser(__doc__, hogwild=False)
    parser.add_argument("--results", type=Path, default=RESULTS, help="the file of raw results")
    parser.add_argument("--checkout", type=Path, default=REPOSITORY, help="the checkout whose documents are updated")
    options = parser.parse_args()
    store, gaps = Store(options.results), []

    def replace_table(match: re.Match) -> str:
        try:
            return f"<!-- table {match[1]} -->\n\n{TABLES[match[1]](store)}\n\n<!-- end -->"
        except NotMeasuredError as error:
            gaps.append(f"the table {match[1]} needs: {error}")
            return match[0]

    setups = [result["setup"] for result in store.results]
    if any(setup | {"program": None} != setups[0] | {"program": None} for setup in setups):
        raise RunError("the results differ in their host, --cores or --scale; run all jobs of `machines` again")
    if len({setup["program"] for setup in setups}) > 1:
        print("Note: the results come from several builds of hogwild.")
    for document in DOCUMENTS:
        path = options.checkout / document
        path.write_text(TABLE.sub(replace_table, path.read_text()))
    for name in FIGURES:
        try:
            save_figure(name, store, options.checkout / f"docs/images/{name}.svg")
        except NotMeasuredError as error:
            gaps.append(f"the plot {name} needs: {error}")
    if gaps:
        raise RunError("\n  ".join(["results are missing; run `python3 -m bench machines`", *gaps]))
