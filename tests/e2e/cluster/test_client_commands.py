"""The output of nodes and client commands, on a terminal and in a pipe."""

import json
import re

from support import ANY_PORTS, DATA, ENDLESS, HOGWILD, IDLE, SIGINT, TRAIN, SwarmTest, hogwild, run
from support.terminal import Terminal, strip_ansi_escapes


class OneNode(SwarmTest):
    def setUp(self):
        super().setUp()
        self.node = self.start_finished()

    def test_piped_status_has_one_field_per_line_and_json_output_is_valid(self):
        fields = dict(line.split(maxsplit=1) for line in run("status", self.node.http).stdout.splitlines())
        self.assertEqual((fields["node.name"], fields["node.state"]), ("node-1", "finished"))
        for name, key in [("status", "node"), ("members", "members")]:
            self.assertIn(key, json.loads(run(name, "--format", "json", self.node.http).stdout))
        hogwild("status", f"http://{self.node.http}/")

    def test_every_line_fits_a_terminal_of_80_columns(self):
        for command in ["status", "members"]:
            with Terminal([HOGWILD, command, self.node.http]) as terminal:
                self.assertEqual(terminal.end(), 0)
                text = terminal.read()
                self.assertIn("node-1", text)
                self.assertLessEqual(max(map(len, text.splitlines())), 80, text)


class OnATerminal(SwarmTest):
    def start_on_terminal(self, *arguments, **options):
        command = [
            HOGWILD,
            "node",
            "--name",
            "node-1",
            *ANY_PORTS,
            "--threads",
            1,
            "--out",
            self.directory / "out",
            *arguments,
        ]
        return self.enterContext(Terminal(command, **options))

    def interrupt(self, terminal, pattern):
        """Sends SIGINT once the output matches `pattern`, and returns the final output."""
        terminal.await_text(pattern)
        terminal.process.send_signal(SIGINT)
        self.assertEqual(terminal.end(), 130)
        return terminal.read()

    def test_a_node_shows_human_readable_progress(self):
        terminal = self.start_on_terminal(
            *DATA, "--rate", 20000, "--max-time", "60s", "--loss-interval", "300ms", columns=100
        )
        terminal.await_text(r"\x1b\[Ktraining  epoch \d+\.\d+ .*?left")
        hogwild(
            "stop",
            re.search(r"node-1  http://([\d.:]+)", strip_ansi_escapes(terminal.read()))[1],
            "--reason",
            "seen enough",
        )
        self.assertEqual(terminal.end(), 0)
        self.assertRegex(terminal.read(), r"accuracy +9\d\.\d\d %")
        self.assertNotIn("event=", terminal.read())
        self.assertEqual(
            json.loads((self.directory / "out/report.json").read_text())["result"]["stop_reason"], "seen enough"
        )

    def test_an_interrupted_single_node_saves_its_current_model(self):
        screen = self.interrupt(
            self.start_on_terminal(*DATA, *ENDLESS, "--on-finish", "serve"), r"\x1b\[Ktraining  epoch"
        )
        self.assertRegex(screen, rf"stop reason: interrupted(?s:.*)files +{self.directory}/out")
        self.assertTrue((self.directory / "out/model.liblinear").exists())

    def test_an_interrupted_cluster_member_reports_that_it_left_without_a_model(self):
        out = self.directory / "out"
        out.mkdir()
        self.write("out/model.liblinear", "of an earlier run")
        other = self.start("node-2", *IDLE)
        screen = self.interrupt(
            self.start_on_terminal(*DATA, *ENDLESS, "--join", other.gossip), r"\x1b\[Ktraining  epoch.* 2 nodes"
        )
        self.assertRegex(screen, rf"node-1 left before the run was over.*\n.*{out}")
        self.assertEqual((out / "earlier" / "model.liblinear").read_text(), "of an earlier run")
        self.assertFalse((out / "model.liblinear").exists())
        self.assertNotIn("model.liblinear", (out / "report.html").read_text())

    def test_an_interrupted_idle_node_does_not_report_leaving_a_run(self):
        self.assertNotIn("left before", self.interrupt(self.start_on_terminal("--mode", "idle"), "waits for"))

    def test_a_dumb_or_unknown_terminal_gets_no_escape_sequences(self):
        for term in ["", "dumb"]:
            terminal = self.start_on_terminal("--train", TRAIN, "--epochs", 1, TERM=term)
            self.assertEqual(terminal.end(), 0)
            self.assertIn("event=result", terminal.read())
            self.assertNotIn("\x1b", terminal.read())
