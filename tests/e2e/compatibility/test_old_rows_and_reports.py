"""The row files and the reports of released versions open whole, as docs/reference/compatibility.md promises.

If a test fails, fix the program. Never regenerate the files in rows/ and reports/; see make_files.py.
"""

import json
import re
import shutil

import pytest
from make_rows_and_reports import describe_rows
from stored_files import assert_contains, for_each, read_json

from support import hogwild


@for_each("path", "rows/*/*.hwd", quick=["ca059aef-table"])
def test_a_row_file_has_the_same_rows_and_trains_a_model_for_its_original_format(path, tmp_path):
    actual, expected = describe_rows(path, tmp_path), read_json(path.with_suffix(".json"))
    assert (actual["text_sha256"], actual["info"]) == (expected["text_sha256"], expected["info"])
    assert set(actual["names"]) >= set(expected["names"])
    # Training may improve, so the limit is wide.
    assert actual["objective"] == pytest.approx(expected["objective"], rel=0.02)
    assert actual["metrics"] == pytest.approx(expected["metrics"], rel=0.02)


def list_figures(summary):
    """Returns the measures in the first line of a summary, whose wording may change."""
    return re.findall(r"\d+\.\d+", summary.splitlines()[0])


@for_each("path", "reports/*/*.json", quick=["ca059aef-node"])
def test_a_report_keeps_all_its_fields_and_is_shown(path, tmp_path):
    shutil.copyfile(path, tmp_path / "report.json")
    summary = hogwild("report", tmp_path, "--report", tmp_path / "copy.json").stdout
    assert_contains(read_json(tmp_path / "copy.json"), read_json(path))
    assert json.loads(hogwild("report", tmp_path, "--json").stdout) == read_json(path)

    figures = list_figures(path.with_suffix(".txt").read_text())
    assert figures
    assert all(figure in summary for figure in figures)

    # The page has the report as JSON, which its script shows.
    hogwild("report", tmp_path, "--report", tmp_path / "page.html")
    content = re.search(r'(?s)id="content"[^>]*>(.*?)</script>', (tmp_path / "page.html").read_text())[1]
    assert_contains(json.loads(content)["result"], read_json(path)["result"])
