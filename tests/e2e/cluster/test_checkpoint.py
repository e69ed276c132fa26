"""A run resumes when all nodes stop, by a signal or a crash, and restart with the same --state."""

import os
import re
import resource
import shutil

from support import IDLE, SIGTERM, TEST, SwarmTest, cache, synthetic_rows, wait_until

ROWS = 8000
TRAINING = [
    "--train",
    cache(f"synth:rcv1?n={ROWS}&part=train", "checkpoint.hwd"),
    "--test",
    TEST,
    "--rate",
    8000,
    "--log-level",
    3,
]
SLOW = [*TRAINING, "--updates", 10**9, "--checkpoint-interval", "200ms"]
RESUMED = r"event=run_resumed from=(\w+) run=(\w+) updates=(\d+) digest=(\w+)"


class Checkpoint(SwarmTest):
    def start_with_state(self, name, *arguments):
        """Starts a node whose --state directory is derived from its name, so that a restart finds it again."""
        return self.start(name, "--state", self.directory / f"state-{name}", *arguments)

    def check_resume_after_crash(self, mode):
        """Kills both nodes of a run after a checkpoint, restarts them, and checks that the run resumes."""
        first = self.start_with_state("a", *SLOW, "--mode", mode, "--expect", 2)
        before = [first, self.start_with_state("b", *SLOW, "--mode", mode, "--expect", 2, "--join", first.gossip)]
        saved = max(
            node.await_status(lambda s: (s["checkpoint"]["updates"] or 0) > ROWS, "an epoch is saved")["checkpoint"][
                "updates"
            ]
            for node in before
        )
        run_id = first.status()["run"]["id"]
        rows = len(first.json("/v1/training/history")["points"])
        self.kill_nodes()

        # Only one node is given the data again. The settings come from the checkpoint.
        first = self.start_with_state("a", *TRAINING)
        nodes = [first, self.start_with_state("b", "--join", first.gossip, "--rate", 8000)]
        # Either node may resume the run. The node with the older checkpoint may adopt its peer's state instead.
        resumer = wait_until(
            lambda: next((node for node in nodes if re.search(RESUMED, node.log)), None), "a node resumes"
        )
        from_run, new_run, updates, _ = resumer.await_log(RESUMED).groups()
        self.assertEqual([from_run, new_run], [run_id, run_id])
        for node in nodes:
            status = node.await_status(lambda s: s["training"]["node_updates_total"], "training has resumed")
            self.assertEqual([status["run"]["id"], status["cluster"]["mode"]], [run_id, mode])
        self.assertEqual(resumer.status()["run"]["resumed_from"], run_id)
        first.await_status(lambda s: s["training"]["updates_total"] > max(saved, 5 * ROWS), "five epochs are done")
        first.stop_run()
        self.assert_same_result(nodes)
        self.assertEqual(resumer.report()["run"]["resumed_updates"], int(updates))
        # Evaluations from before the crash are preserved, and the elapsed time continues from the checkpoint.
        table = [line.split(",") for line in (first.out / "val_stats.csv").read_text().splitlines()[1:]]
        self.assertGreater(len(table), rows - 2)
        self.assertLess(int(table[0][1]), int(updates))
        self.assertEqual(table, sorted(table, key=lambda row: float(row[0])))
        self.assertEqual(list(self.directory.glob("state-*/checkpoint")), [], "a finished run left a checkpoint")

    def test_an_async_run_resumes_from_its_checkpoint_after_a_crash(self):
        self.check_resume_after_crash("async")

    def test_a_node_that_resumes_without_data_reports_that_it_waits_for_data(self):
        first = self.start_with_state("a", "--train", self.write("rows.svm", synthetic_rows(1000)), *SLOW[4:])
        first.await_own_updates()
        first.signal(SIGTERM)
        first.end()
        self.start_with_state("a").await_status(
            lambda s: s["run"]["id"] and s["node"]["waiting_for"] == "a node with training data, see --train",
            "the node reports that it waits for data",
        )

    def test_a_sync_run_resumes_from_its_checkpoint_after_a_crash(self):
        self.check_resume_after_crash("sync")

    def test_two_runs_resumed_from_the_same_checkpoint_merge_into_a_good_model(self):
        # Without test data, the model is the last state and not an earlier, better one.
        options = [*TRAINING[:2], "--rate", 8000, "--updates", 10**9, "--seed", 7]
        first = self.start_with_state("a", *options)
        first.await_status(lambda s: (s["training"]["updates_total"] or 0) > 2 * ROWS, "two epochs are done")
        first.signal(SIGTERM)
        first.end()
        for name in ("b", "control"):
            shutil.copytree(self.directory / "state-a", self.directory / f"state-{name}")
        control = self.start_with_state("control", *options)
        control.await_training()
        control.stop_run()
        control.assert_ends()

        # The two sides do not know each other, as in a network partition.
        sides = [self.start_with_state(name, *options) for name in "ab"]
        for side in sides:
            side.await_status(
                lambda s: s["training"]["node_updates_total"] > ROWS, "the node has trained an epoch alone"
            )
        both = sum(side.status()["training"]["updates_total"] for side in sides) - first.report()["result"]["updates"]
        sides[0].request(f"/v1/join?address={sides[1].gossip}", method="POST")
        for side in sides:
            side.await_alive(2)
        sides[0].await_status(lambda s: s["training"]["updates_total"] >= both, "the updates of both sides are merged")
        sides[0].stop_run()
        self.assertEqual([side.end() for side in sides], [0, 0])
        self.assertEqual(sides[0].digest(), sides[1].digest())
        # The objective is about 0.180 after the merge and 0.187 before the split. An overshooting sum is worse than
        # both.
        self.assertLess(sides[0].report()["result"]["objective"], 1.03 * control.report()["result"]["objective"])

    def test_a_node_stopped_by_sigterm_resumes_from_its_last_update(self):
        node = self.start_with_state("node", *TRAINING, "--epochs", 400, "--checkpoint-interval", "1h", "--seed", 7)
        node.await_status(lambda s: (s["training"]["updates_total"] or 0) > ROWS // 2, "half an epoch is done")
        node.signal(SIGTERM)
        node.assert_ends(143)
        left = node.report()["result"]
        again = self.start_with_state("node", *TRAINING)
        again.await_training()
        again.stop_run()
        again.assert_ends(0, f"event=run_resumed .* updates={left['updates']} digest={left['state_digest']}")
        self.assertEqual([again.report()["settings"][name] for name in ("epochs", "seed")], [400, "7"])

    def test_a_result_that_could_not_be_written_is_written_after_a_restart(self):
        (self.directory / "node/model.bin/obstacle").mkdir(parents=True)
        node = self.start_with_state("node", *TRAINING, "--epochs", 0.5, "--checkpoint-interval", "1h")
        node.assert_ends(1, "export_failed")
        os.remove(node.await_log(r"event=model_rescued file=(\S+)")[1])
        again = self.start_with_state("node", *TRAINING)
        again.assert_ends(0, "event=run_resumed")
        self.assertEqual((again.out / "model.liblinear").read_bytes(), (node.out / "model.liblinear").read_bytes())

    def test_a_locked_mismatched_or_corrupt_checkpoint_is_refused(self):
        def assert_refused(code, reason, *arguments):
            self.launch("node", "--state", self.directory / "state-node", *arguments).assert_ends(code, reason)

        node = self.start_with_state("node", *SLOW)
        node.await_status(lambda s: s["checkpoint"]["updates"], "a checkpoint is written")
        assert_refused(1, "another process uses this directory", *IDLE)
        node.signal(SIGTERM)
        node.end()
        assert_refused(4, "belongs to cluster tests-", *SLOW, "--cluster", "other")
        assert_refused(
            4,
            "cannot resume the checkpoint in --state: --lambda is 0.001 here and 0.000125 in the run",
            *SLOW,
            "--lambda",
            "1e-3",
        )
        assert_refused(4, "--epochs is 9 here and not set in the run; repeat the options", *SLOW, "--epochs", 9)
        assert_refused(
            4, "training data has fingerprint [0-9a-f]{16} here and [0-9a-f]{16} in the run", "--train", TEST
        )
        other = self.start("other", *SLOW)  # meanwhile, the cluster has started another run
        other.await_training()
        assert_refused(4, "the checkpoint in --state belongs to run", "--join", other.gossip)
        content = (self.directory / "state-node/checkpoint").read_bytes()
        self.write("state-node/checkpoint", content[:-1] + bytes([content[-1] ^ 1]))
        assert_refused(3, "remove it to start a new run", *SLOW)

    def test_a_full_disk_is_reported_and_the_run_continues(self):
        node = self.start_with_state("node", *SLOW)
        node.await_status(lambda s: s["checkpoint"]["written_total"] > 0, "a checkpoint is written")
        # A file size limit simulates a full disk.
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (100_000, resource.RLIM_INFINITY))
        node.await_status(lambda s: s["checkpoint"]["failed_total"] > 1, "two checkpoints have failed")
        before = node.status()["training"]["updates_total"]
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
        written = node.status()["checkpoint"]["written_total"]
        node.await_status(lambda s: s["checkpoint"]["written_total"] > written, "checkpoints succeed again")
        self.assertGreater(node.status()["training"]["updates_total"], before)
        self.assertEqual(node.log.count("event=checkpoint_failed"), 1, "a repeated error is logged once a minute")
        node.await_log("File too large")
        self.assertEqual([name for name in os.listdir(self.directory / "state-node") if name.startswith(".")], [])
        self.assertRegex(node.text("/metrics"), r'hogwild_checkpoints_total\{result="failure"\} [1-9]')
