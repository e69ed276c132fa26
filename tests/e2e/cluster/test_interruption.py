"""The last node out of an unfinished run writes the model so far, whatever ends it."""

import signal

from support import DATA, ENDLESS, FILES, IDLE, SIGINT, SIGTERM, TEST, SwarmTest, hogwild


class Interruption(SwarmTest):
    def await_some_training(self, node):
        node.await_status(lambda s: (s["training"]["updates_total"] or 0) > 3000, "3,000 updates")

    def assert_has_model_so_far(self, node):
        self.assertEqual(sorted(path.name for path in node.out.iterdir()), FILES)
        report = node.report()
        self.assertEqual((report["node"]["state"], report["result"]["stop_reason"]), ("left", "interrupted"))
        self.assertGreater(report["result"]["updates"], 3000)
        self.assertRegex(
            hogwild("predict", "--model", node.out / "model.bin", "--data", TEST).stderr, r"\b[789]\d\.\d+"
        )

    def test_every_way_to_end_the_only_node_keeps_the_model(self):
        endings = {
            "interrupt": (lambda node: node.signal(SIGINT), 130),
            "terminate": (lambda node: node.signal(SIGTERM), 143),
            "leave": (lambda node: hogwild("leave", node.http), 143),
        }
        for mode in ["async", "sync"]:
            for name, (end, code) in endings.items():
                with self.subTest(mode=mode, ending=name):
                    model = self.directory / f"{mode}-{name}.model"
                    node = self.start("node", *DATA, *ENDLESS, "--mode", mode, "--model", model)
                    self.await_some_training(node)
                    end(node)
                    node.assert_ends(code)
                    self.assert_has_model_so_far(node)
                    self.assertGreater(node.report()["result"]["test_accuracy"], 0.7)
                    self.assertTrue(model.is_file())

    def test_only_the_last_of_several_nodes_writes_the_model(self):
        first, last = self.start_swarm(2, *ENDLESS)
        self.await_some_training(first)
        hogwild("leave", first.http)
        first.assert_ends(143)
        self.assertFalse((first.out / "model.bin").exists())
        last.signal(SIGTERM)
        last.assert_ends(143)
        self.assert_has_model_so_far(last)

    def test_nodes_that_are_interrupted_together_write_one_model(self):
        for mode in ["async", "sync"]:
            with self.subTest(mode):
                nodes = self.start_swarm(3, *ENDLESS, "--mode", mode)
                self.await_some_training(nodes[0])
                for node in nodes:
                    node.signal(SIGINT)
                for node in nodes:
                    node.assert_ends(130)
                # A node may have handed its work over before the signal reached the others.
                writers = [node for node in nodes if (node.out / "model.bin").exists()]
                self.assertEqual(len({node.digest() for node in writers}), 1)
                self.assert_has_model_so_far(writers[0])

    def test_an_idle_member_that_holds_the_only_copy_writes_it(self):
        trainer = self.start("trainer", *DATA, *ENDLESS)
        idle = self.start("idle", *IDLE, "--join", trainer.gossip)
        self.await_some_training(idle)
        for node in [trainer, idle]:
            node.signal(SIGTERM)
            node.end()
        self.assert_has_model_so_far(idle)

    def test_an_idle_member_that_cannot_write_the_only_copy_fails_and_keeps_its_checkpoint(self):
        self.write("idle", "a file is where the output directory belongs")
        state = self.directory / "state"
        trainer = self.start("trainer", *DATA, *ENDLESS)
        idle = self.start("idle", *IDLE, "--join", trainer.gossip, "--state", state)
        self.await_some_training(idle)
        trainer.signal(SIGTERM)
        trainer.end()
        idle.stop_run()
        idle.assert_ends(1, "event=export_failed")
        self.assertTrue(list(state.glob("checkpoint*")))

    def test_a_leaving_node_refuses_to_stop_the_run(self):
        leaver, other = self.start_swarm(2, *ENDLESS, "--log-level", 2)
        self.await_some_training(leaver)
        other.signal(signal.SIGSTOP)  # The leaver now waits for seconds for this node's acknowledgement.
        leaver.text("/v1/leave", "POST", status=202)
        leaver.await_log("event=leave_begins")
        self.assertIn("is leaving", leaver.text("/v1/stop", "POST", status=409))

    def test_leaving_a_finished_run_is_a_success(self):
        node = self.start_finished()
        hogwild("leave", node.http)
        node.assert_ends(0)
