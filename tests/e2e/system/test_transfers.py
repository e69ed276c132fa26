"""Downloads of the run's data over a link with a long round trip, between simulated hosts (network namespaces)."""

import datetime
import os
import subprocess
import unittest

from support import HOGWILD, REPOSITORY, SwarmTest, hogwild, scaled, shell

NETLAB = REPOSITORY / "tests/netlab/netlab"
LAB = f"transfers{os.getpid()}"


def logged_at(match):
    """Returns the time of the log line whose timestamp is the first group of `match`."""
    return datetime.datetime.fromisoformat(match[1])


class DistantJoiner(SwarmTest):
    def setUp(self):
        checked = subprocess.run([NETLAB, "check"], capture_output=True, text=True, check=False)
        if checked.returncode == 77:
            raise unittest.SkipTest(checked.stderr.strip())
        super().setUp()
        self.netlab("up 2")
        self.addCleanup(self.netlab, "down")
        self.netlab("delay 1 15ms")
        self.key = self.write("key", hogwild("keygen").stdout)

    def netlab(self, command):
        return shell(f"NETLAB_NAME={LAB} {NETLAB} {command}")

    def start_on(self, host, *arguments):
        arguments = ["--gossip", f"10.77.0.{host}:7420", "--key-file", self.key, "--log-level", 2, *arguments]
        return self.start(f"h{host}", *arguments, program=[NETLAB, "exec", host, HOGWILD], env={"NETLAB_NAME": LAB})

    def test_30_megabytes_take_less_than_one_and_a_half_seconds_at_a_round_trip_of_30_ms(self):
        rows = [
            f"{row % 2} " + " ".join(f"{10 * i + row % 10 + 1}:{(row + i) % 997 + 1}e-3" for i in range(100)) + "\n"
            for row in range(1000)
        ]
        donor = self.start_on(1, "--train", self.write("train.svm", rows * 38), "--epochs", 1000, "--rate", 1000)
        donor.await_log(" event=training_started ")
        joiner = self.start_on(2, "--join", "10.77.0.1:7420")
        started = joiner.await_log(r"(\S+) event=fetching_data ")
        fetched = joiner.await_log(r"(\S+) event=data_fetched .*bytes=(\d+)")
        self.assertGreaterEqual(int(fetched[2]), 30e6)
        self.assertLess((logged_at(fetched) - logged_at(started)).total_seconds(), scaled(1.5))
