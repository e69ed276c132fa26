"""A node that fails tells the others why, and trouble with files does not end nodes that could go on.

tests/e2e/system/test_full_disk.py covers full disks.
"""

import gzip
import pathlib
import re

import pytest

from support import DATA, ENDLESS, IDLE, SIGKILL, SIGTERM, TRAIN, SwarmTest, hogwild, synthetic_rows, wait_until

ROWS = synthetic_rows(2400)
SECRET = "s3cret"


class Failures(SwarmTest):
    def write_parts(self, directory, rows=ROWS, count=12):
        """Writes `rows` to `count` files of equal size, and returns their directory."""
        (self.directory / directory).mkdir(exist_ok=True)
        size = len(rows) // count
        for index in range(count):
            self.write(f"{directory}/{index:02}.svm", rows[index * size : (index + 1) * size])
        return self.directory / directory

    def write_long_parts(self, directory, last_line):
        """Writes three compressed files. The last one ends in `last_line`, beyond the sample that all nodes read."""
        (self.directory / directory).mkdir()
        for index in range(3):
            text = "".join(ROWS) + (last_line if index == 2 else "")
            self.write(f"{directory}/{index}.svm.gz", gzip.compress(text.encode(), 0))  # the size ignores the content
        return self.directory / directory

    def start_split(self, count, train, *arguments):
        return self.start_swarm(count, "--split", *arguments, data=("--train", train))

    def test_the_reason_of_a_failure_is_in_members_log_watch_and_report(self):
        first, second = self.start_swarm(2, *ENDLESS)
        first.await_training()
        watch = self.spawn("watch", second.http)
        watch.stdout.readline()
        (self.directory / "bad").write_text("a file in the place of --out")
        self.launch("bad", *DATA, "--join", first.gossip).assert_ends(1)
        reason = "--out .*bad: cannot create a file there"
        second.await_members(left=1)
        first.await_log(f"event=member_left name=bad .*failed with exit code 1: {reason}")
        (member,) = second.json("/v1/members?state=left")["members"]
        self.assertEqual(member["exit_code"], 1)
        self.assertRegex(member["failure"], reason)
        self.assertRegex(hogwild("members", second.http).stdout, f"(?s)exit code 1.*bad failed: {reason}")
        first.stop_run()
        self.assertRegex(watch.stdout.read(), rf"bad failed with exit code 1 \({reason}")
        second.assert_ends()
        self.assertNotIn("event=member_left", second.log)  # only the oldest member logs it
        nodes = {node["name"]: node for node in second.report()["nodes"]}
        self.assertEqual((nodes["bad"]["exit_code"], nodes["node-1"]["exit_code"]), (1, None))
        self.assertRegex((second.out / "report.html").read_text(), reason)

    def test_a_bad_line_in_shared_files_ends_all_nodes_before_the_run_and_no_value_is_sent(self):
        train = self.write_long_parts("parts", f"1 5:{SECRET}\n")
        split = ["--split", "--train", train, "--expect", 4, "--seed", 1, "--log-level", 2]
        observer = self.start("observer", *IDLE)
        without_data = self.start("without-data", "--join", observer.gossip)
        without_data.await_alive(2)
        nodes = [self.launch(f"node-{number}", *split, "--join", observer.gossip) for number in range(4)]
        for node in nodes:
            node.assert_ends(3, f"event=data_unusable .*2.svm.gz:2401:5: .*{SECRET}")
        without_data.assert_ends(3, "event=data_unusable .*2.svm.gz:2401: invalid data")
        observer.await_log("event=member_left .*2.svm.gz:2401: invalid data")
        self.assertNotIn(SECRET, without_data.log + observer.log + observer.text("/v1/members"))

    def test_a_bad_line_in_the_copy_of_one_node_ends_only_that_node(self):
        good, bad = self.write_long_parts("good", "1 5:1\n"), self.write_long_parts("bad", "1 5:x\n")
        # Each of the three files is in the share of one node, so one of the three orders finds the line.
        for position in range(3):
            copies = [bad if index == position else good for index in range(3)]
            nodes = self.start_together(*(["--split", "--train", copy, *ENDLESS] for copy in copies))
            victim = nodes.pop(position)
            wait_until(lambda node=victim: re.search("event=(evaluation|left) ", node.log), "the pass has ended")
            if "event=left " in victim.log:
                break
            self.kill_nodes()
        victim.assert_ends(3, "2.svm.gz:2401:5")
        for node in nodes:
            node.await_log("event=fault_not_confirmed")
            node.await_status(lambda s: s["node"]["wait_reason"] == "more_nodes", "the node still waits")

    def test_a_changed_shared_file_ends_all_nodes_of_a_run(self):
        train = self.write_parts("parts", count=1) / "00.svm"
        train.write_bytes(gzip.compress(train.read_bytes(), 0))  # a single segment, so one node reads it
        nodes = self.start_split(4, train, *ENDLESS)
        without_data = self.start("without-data", "--join", nodes[0].gossip)
        without_data.await_training()
        owner = wait_until(
            lambda: next((node for node in nodes if node.status()["training"]["node_updates_total"]), None), "an owner"
        )
        train.write_bytes(gzip.compress("".join(reversed(ROWS)).encode(), 0))
        owner.signal(SIGTERM)
        for node in nodes:
            if node is not owner:
                node.assert_ends(3, "event=data_unusable .*differ from the run's data")
                self.assertIn("event=left exit_code=3", node.log)
        without_data.assert_ends(3, "event=data_unusable .*invalid or changed data")

    def test_two_newcomers_with_the_same_wrong_copy_do_not_end_a_run(self):
        right = self.write_parts("right")
        wrong = self.write_parts("wrong", [row for at in range(0, 2400, 200) for row in ROWS[at : at + 200][::-1]])
        (first,) = self.start_split(1, right, *ENDLESS)
        first.await_training()
        # With more newcomers than segments, two of them must report the same segment.
        for number in range(13):
            self.launch(f"wrong-{number}", "--split", "--train", wrong, "--join", first.gossip).assert_ends(3)
            if "event=fault_not_confirmed" in first.log:
                break
        first.await_log("event=fault_not_confirmed")
        first.stop_run()
        first.assert_ends()

    def lose_files_and_a_node(self, *arguments):
        """Starts two nodes, moves their files away and kills one. Returns the other once it waits for the files."""
        survivor, victim = self.start_split(2, self.write_parts("parts"), *ENDLESS, *arguments)
        victim.await_own_updates()
        (self.directory / "parts").rename(self.directory / "away")
        victim.signal(SIGKILL)
        status = survivor.await_status(lambda s: s["node"]["wait_reason"] == "file", "the node waits for a file")
        self.assertRegex(status["node"]["waiting_for"], r"parts/\d+\.svm: cannot be opened")
        survivor.await_log("event=file_unreadable .*cannot be opened")
        return survivor

    def test_files_that_are_briefly_missing_do_not_end_a_node(self):
        for mode in ["async", "sync"]:
            with self.subTest(mode):
                survivor = self.lose_files_and_a_node("--mode", mode)
                (self.directory / "away").rename(self.directory / "parts")
                status = survivor.await_status(lambda s: not s["node"]["wait_reason"], "the node has read the file")
                updates = status["training"]["updates_total"]
                survivor.await_status(lambda s, n=updates: s["training"]["updates_total"] > n + 2400, "one more epoch")
                survivor.stop_run()
                survivor.assert_ends()

    def test_a_run_that_waits_for_a_file_can_be_stopped_with_its_model(self):
        survivor = self.lose_files_and_a_node()
        survivor.stop_run()
        survivor.assert_ends(limit=20)
        self.assertTrue((survivor.out / "model.bin").exists())

    @pytest.mark.slow
    def test_a_node_leaves_with_code_1_if_files_stay_missing(self):
        self.lose_files_and_a_node().assert_ends(1, "(?s)event=data_unusable .*event=left exit_code=1", limit=90)

    def test_a_node_with_a_damaged_cache_leaves_and_says_why(self):
        cache = bytearray(pathlib.Path(TRAIN).read_bytes())
        cache[len(cache) // 2] ^= 1
        observer = self.start("observer", *IDLE)
        node = self.start("node", "--train", self.write("damaged.hwd", bytes(cache)), "--join", observer.gossip)
        node.assert_ends(3, "(?s)event=data_unusable .*damaged in the 256 rows.*event=left exit_code=3")

    def test_a_model_that_cannot_be_written_is_saved_in_the_temporary_directory(self):
        (self.directory / "node/model.bin/obstacle").mkdir(parents=True)
        model = self.directory / "model.bin"
        node = self.launch("node", *DATA, "--epochs", 1, "--model", model, env={"TMPDIR": str(self.directory)})
        node.assert_ends(1, "event=export_failed")
        rescued = pathlib.Path(re.search(r"event=model_rescued file=(\S+)", node.log)[1])
        self.assertEqual((rescued.parent, rescued.stat().st_mode & 0o777), (self.directory, 0o600))
        self.assertEqual(rescued.read_bytes(), model.read_bytes())
