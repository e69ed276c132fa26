"""Logs and uploads contain none of the user's data.

In these tests, every column name, text value and class begins with MARK, so that a leak is easy to detect.
"""

from support import SwarmTest, hogwild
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


class Privacy(SwarmTest):
    def setUp(self):
        super().setUp()
        self.data = self.write("data.csv", generate_csv(400))

    def assert_no_data_were_sent(self, target):
        self.assertEqual(
            {name: MARK.encode() in content for name, content in target.stored.items()},
            dict.fromkeys(SENT_FILES, False),
        )

    def assert_clean(self, node):
        """Checks that the node's log files and a later upload of its results contain no user data."""
        with Target() as target:
            hogwild("report", node.out, "--upload", target.url)
            self.assert_no_data_were_sent(target)
        for path in node.out.glob("*_logs.txt"):
            self.assertNotIn(MARK, path.read_text(), path.name)

    def assert_local_report_has_names(self, node):
        page = (node.out / "report.html").read_text()
        for name in [f"{MARK}yes", f"{MARK}mail", str(self.data)]:
            self.assertTrue(name in page, name)

    def test_column_notes_and_class_names_appear_only_on_stderr(self):
        with Target() as target:
            node = self.start(
                "node-1",
                "--train",
                self.data,
                "--label",
                f"{MARK}left",
                "--test",
                "10%",
                "--class-weight",
                f"{MARK}yes=2",
                "--epochs",
                "5",
                "--log-level",
                "3",
                "--upload",
                target.url,
                "--on-finish",
                "serve",
            )
            node.await_finished()
            self.assertNotIn(MARK, node.request("/v1/logs?level=3&limit=10000")[2])
            node.request("/v1/leave", "POST")
            node.assert_ends()
            self.assert_no_data_were_sent(target)
        self.assertRegex(node.log, f"event=raw_data .*{MARK}mail")
        self.assert_local_report_has_names(node)
        self.assert_clean(node)
        self.assert_local_report_has_names(node)  # `hogwild report --upload` has rewritten it

    def test_unparsable_values_appear_only_on_stderr(self):
        first = self.start(
            "node-1", "--train", self.data, "--label", f"{MARK}left", "--max-time", "60s", "--rate", "1000"
        )
        first.await_training()
        second = self.start(
            "node-2", "--join", first.gossip, "--test", self.write("bad.csv", generate_csv(20, amount=f"{MARK}{{}}"))
        )
        second.assert_ends(3, f"event=data_unusable .*{MARK}amount")
        self.assert_clean(second)
