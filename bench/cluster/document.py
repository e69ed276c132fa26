"""Writes the results of `machines` and `interfaces` into the tables and plots of the documents.

It measures nothing. A table stands between the lines <!-- table NAME --> and <!-- end -->.
A plot is written to docs/images if one of the documents shows it.
"""

import re
from pathlib import Path

from bench.experiments.plot import PLOTS
from bench.experiments.store import RESULTS, Store
from bench.experiments.tables import TABLES
from bench.harness import REPOSITORY, make_parser
from bench.interfaces import results

DOCUMENTS = "README.md", "bench/README.md", "docs/internals/experiments.md"
TABLE = re.compile(r"(?s)<!-- table (\w+) -->.*?<!-- end -->")


def format_named_table(name: str, store: Store) -> str:
    return (
        results.format_results(results.read_results(results.RESULTS)) if name == "interfaces" else TABLES[name](store)
    )


def fill_tables(text: str, store: Store) -> str:
    return TABLE.sub(
        lambda match: f"<!-- table {match[1]} -->\n\n{format_named_table(match[1], store)}\n\n<!-- end -->", text
    )


def main() -> None:
    parser = make_parser(__doc__, hogwild=False)
    parser.add_argument("--results", type=Path, default=RESULTS, help="the raw results of `machines`")
    parser.add_argument("--checkout", type=Path, default=REPOSITORY, help="the checkout whose documents are updated")
    options = parser.parse_args()
    store = Store(options.results)
    if not store.results:
        parser.error(f"{options.results} has no results; `python3 -m bench machines` writes them")

    # A missing result must leave all files as they are, or they would show two builds.
    texts = {name: fill_tables((options.checkout / name).read_text(), store) for name in DOCUMENTS}
    prose = "".join(texts.values())
    plots = {f"docs/images/{name}": draw(store) for name, draw in PLOTS.items() if f"images/{name}" in prose}

    for name, text in (texts | plots).items():
        (options.checkout / name).write_text(text)
