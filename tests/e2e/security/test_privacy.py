"""Logs and uploads contain none of the user's data.

In these tests, every column name, text value and class begins with MARK, so that a leak is easy to detect.
"""

import re

import pytest

from support import ENDLESS, hogwild
from support.upload_server import SENT_FILES, Target

MARK = "zqxjk"  # Long enough not to occur by chance in the random names of temporary directories.


def generate_csv(rows, amount="{}"):
    lines = [f"{MARK}mail,{MARK}plan,{MARK}amount,{MARK}note,{MARK}left"]
    lines += [
        f"{MARK}ann{i % 150}@example.com,{MARK}plan{i % 3},{amount.format(i % 7)},{MARK}word{i % 9} is here too,"
        f"{MARK}{['no', 'yes'][i % 2]}"
        for i in range(rows)
    ]
    return "\n".join(lines) + "\n"


@pytest.fixture
def table(swarm):
    return swarm.write("data.csv", generate_csv(400))


def assert_no_data_were_sent(target):
    assert {name: MARK.encode() in content for name, content in target.stored.items()} == dict.fromkeys(
        SENT_FILES, False
    )


def assert_clean(node):
    """Checks that the node's log files and a later upload of its results contain no user data."""
    with Target() as target:
        hogwild("report", node.out, "--upload", target.url)
        assert_no_data_were_sent(target)
    for name in ["all_logs.txt", "filtered_logs.txt"]:
        assert MARK not in (node.out / name).read_text(), name


def assert_local_report_has_names(node, table):
    page = (node.out / "report.html").read_text()
    for name in [f"{MARK}yes", f"{MARK}mail", str(table)]:
        assert name in page, name


def test_column_notes_and_class_names_appear_only_on_stderr(swarm, table):
    data = ["--train", table, "--label", f"{MARK}left", "--test", "10%", "--class-weight", f"{MARK}yes=2"]
    options = ["--epochs", 5, "--log-level", 3, "--on-finish", "serve"]
    with Target() as target:
        node = swarm.start("node-1", *data, *options, "--upload", target.url)
        node.await_finished()
        assert MARK not in node.request("/v1/logs?level=3&limit=10000")[2]
        node.request("/v1/leave", "POST")
        node.assert_ends()
        assert_no_data_were_sent(target)
    assert re.search(f"event=data_note .*{MARK}mail", node.log)
    assert_local_report_has_names(node, table)
    assert_clean(node)
    assert_local_report_has_names(node, table)  # `hogwild report --upload` has rewritten it


def test_unparsable_values_appear_only_on_stderr(swarm, table):
    first = swarm.start("node-1", "--train", table, "--label", f"{MARK}left", *ENDLESS)
    first.await_training()
    second = swarm.start(
        "node-2", "--join", first.gossip, "--test", swarm.write("bad.csv", generate_csv(20, amount=f"{MARK}{{}}"))
    )
    second.assert_ends(3, f"event=data_load_failed .*{MARK}amount")
    assert_clean(second)
