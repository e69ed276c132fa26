"""Turns the report of a run into the program's HTML page, on request."""

import copy
import html
import json
import os
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from ._program import run_program


class Report:
    """The report of a training run, with a chart of each column. A notebook displays it."""

    def __init__(self, fields: dict[str, Any], class_names: Sequence[str]) -> None:
        """Take the `fields` of report.json, and the names of the labels 1, 2, …, if these have any."""
        self._fields = copy.deepcopy(fields)
        data = self._fields["data"]

        # The program has seen neither the source of the rows nor the names of the classes.
        data["train"] = "rows from Python"
        data["classes"] = list(class_names)
        names = {str(label): name for label, name in enumerate(class_names, 1)}
        series = [each for chart in data["charts"] for each in chart["series"]]
        for labelled in [*series, *data["effects"], *data["words"]]:
            labelled["label"] = names.get(labelled["label"], labelled["label"])

    def to_html(self) -> str:
        """Return the report as one HTML page, which loads nothing from the network."""
        with tempfile.TemporaryDirectory(prefix="hogwild-") as directory:
            page = Path(directory, "report.html")
            Path(directory, "report.json").write_text(json.dumps(self._fields))
            run_program(["report", directory, f"--report={page}", "--upload=none"])
            return page.read_text(encoding="utf-8")

    def save(self, path: str | os.PathLike) -> None:
        """Write the page to `path`, such as ``report.html``. Raise OSError if that fails."""
        Path(path).write_text(self.to_html(), encoding="utf-8")

    def __repr__(self) -> str:
        return "<hogwild report: display it in a notebook, or call save('report.html')>"

    def _repr_html_(self) -> str:
        # The iframe isolates the page's styles and scripts from the notebook.
        attributes = 'title="hogwild report" sandbox="allow-scripts" style="width: 100%; height: 720px; border: 0"'
        return f'<iframe {attributes} srcdoc="{html.escape(self.to_html())}"></iframe>'
