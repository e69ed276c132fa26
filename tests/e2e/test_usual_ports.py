"""Commands without an address, and nodes of yesterday beside those of today."""

import os
import re
import subprocess
import unittest

from swarm import HOGWILD, SIGINT, SIGKILL, SwarmTest, TEST, TRAIN, clean_environment, enter_own_network, needs_tool, run, wait_until
from terminal import Terminal

SLOW = ["--max-time", "60s", "--rate", "5000", "--early-stopping", "0"]


@needs_tool("ip")
@unittest.skipIf(os.geteuid() != 0, "a network of its own, where the usual ports are free, needs root")
class UsualPorts(SwarmTest):

    def setUp(self):
        super().setUp()
        enter_own_network(self)

    def start_usual(self, name, http, *arguments):
        """A node at the usual ports, or the next ones."""
        gossip = f"127.0.0.1:{http - 1}"
        return self.start(name, "--gossip", gossip, "--http", f"127.0.0.1:{http}", "--train", TRAIN, "--test", TEST, *arguments)

    def test_a_joiner_that_starts_first_leaves_the_usual_ports_to_its_seed(self):
        def start(name, *arguments):
            process = subprocess.Popen([HOGWILD, "node", "--name", name, "--out", self.directory / name, *arguments],
                                       stderr=subprocess.DEVNULL, stdout=subprocess.DEVNULL, env=clean_environment())
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
            return process

        joiner = start("b", "--join", "localhost")
        wait_until(lambda: run("status").returncode == 0, "the joiner has its ports")
        seed = start("a", "--train", TRAIN, "--expect", "2", "--epochs", "1")
        self.assertEqual([seed.wait(60), joiner.wait(60)], [0, 0])

    def test_any_node_of_this_machine_answers_when_the_first_one_is_gone(self):
        first = self.start_usual("node-1", 7421, "--expect", "3", *SLOW)
        rest = [self.start_usual(f"node-{i}", 7419 + 2 * i, "--expect", "3", "--join", first.gossip, *SLOW) for i in [2, 3]]
        rest[0].await_training()
        first.signal(SIGKILL)
        first.process.wait()
        self.assertRegex(run("status").stdout, r"node\.name +node-2")
        self.assertIn("node-3", run("members").stdout)
        self.assertEqual(run("leave").returncode, 1)  # of 7421, and of no other node
        self.assertEqual(run("stop").returncode, 0)
        for node in rest:
            self.assertEqual(node.end(), 0, node.log)

    def test_a_run_under_way_is_meant_before_one_that_is_over(self):
        old = self.start_usual("a", 7421, "--epochs", "1", "--on-finish", "serve")
        old.await_status(lambda status: status["node"]["state"] == "finished", "finished")
        said = r"This run ended \S+ s ago; its nodes serve the result"
        wait_until(lambda: re.match(said, run("watch").stdout), said, limit=5)
        stopped = run("stop")
        self.assertEqual(stopped.returncode, 1)
        self.assertIn("the run is over; hogwild leave", stopped.stderr)
        new = self.start_usual("b", 7423, *SLOW)
        new.await_training()
        self.assertRegex(run("status").stdout, r"node\.name +b\n")
        self.assertEqual(run("stop").returncode, 0)
        self.assertEqual(new.end(), 0, new.log)

    def test_a_first_node_says_that_another_one_has_the_usual_ports(self):
        self.start_usual("a", 7421, "--epochs", "1", "--on-finish", "serve")
        with Terminal([HOGWILD, "node", "--name", "b", "--train", TRAIN, "--expect", "2", "--threads", "1", "--out",
                       self.directory / "b"]) as terminal:
            terminal.await_text("Port 7420 is taken")
            self.assertTrue(re.search(r"--join 127\.0\.0\.1:7422\n", terminal.read()))
            terminal.process.send_signal(SIGINT)
            self.assertEqual(terminal.end(), 130)


if __name__ == "__main__":
    unittest.main()
