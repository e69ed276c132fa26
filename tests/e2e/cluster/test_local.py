"""`hogwild local` and `demo`: swarms on this machine. `hogwild watch`, which follows them and any other run."""

import contextlib
import json
import os
import pathlib
import re
import subprocess

from support import (
    DATA,
    ENDLESS,
    HOGWILD,
    SIGHUP,
    SIGINT,
    SIGKILL,
    SIGTERM,
    TEST,
    TRAIN,
    SwarmTest,
    clean_environment,
    free_port,
    hogwild,
    run,
    shell,
    synthetic_rows,
    wait_until,
)

ROW = r"(?m)^ +\d+\.\d+ +\d+\.\d\d +\d+ "


def processes_below(directory):
    """Command lines with that directory: each test has one of its own."""
    found = []
    for file in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            found.append(file.read_bytes())
    return [command for command in found if bytes(directory) in command]


class Started:
    """A `hogwild local` or `demo` that is under way."""

    def __init__(self, test, words, environment):
        path = test.directory / f"screen-{len(list(test.directory.glob('screen-*')))}"
        with path.open("wb") as screen:
            self.process = subprocess.Popen(
                [HOGWILD, *map(str, words)],
                stdout=screen,
                stderr=subprocess.STDOUT,
                env=environment,
                stdin=subprocess.DEVNULL,
                start_new_session=True,
            )
        self._path = path
        test.addCleanup(self.process.wait, 60)
        test.addCleanup(self.process.terminate)

    @property
    def screen(self):
        return self._path.read_text()

    def await_text(self, pattern):
        return wait_until(lambda: re.search(pattern, self.screen), pattern)

    def end(self):
        return self.process.wait(60)


class Local(SwarmTest):
    def words(self, command, *arguments, train=TRAIN, test=TEST, out="out"):
        data = [*(["--train", train] if train else []), *(["--test", test] if test else [])]
        return [command, *arguments, *data, "--out", self.directory / out]

    def environment(self):
        return clean_environment(TMPDIR=str(self.directory), HOGWILD_CLUSTER="")  # It names its cluster itself.

    def begin(self, *arguments, **more):
        return Started(self, self.words(*arguments, **more), self.environment())

    def run_to_end(self, *arguments, code=0, input=None, **more):
        return hogwild(*self.words("local", *arguments, **more), code=code, input=input, env=self.environment())

    def assert_nothing_is_left(self):
        wait_until(lambda: processes_below(self.directory) == [], "the end of what was started", 15)

    def test_nodes_train_and_the_result_is_shown(self):
        for mode, name in [("async", "model.liblinear"), ("sync", "model.bin")]:
            model, weights = self.directory / name, self.directory / "weights.csv"
            ended = self.run_to_end(mode, "3", "--model", model, "--weights-csv", weights, out=mode)
            self.assertRegex(ended.stdout, r"accuracy +9\d\.\d\d %")
            self.assertRegex(ended.stdout, r"digest +[0-9a-f]+, model identical on all 3 nodes")
            self.assertRegex(ended.stdout, ROW)
            self.assertRegex(
                ended.stdout, r"time_s +epoch +updates +Mnnz/s +train_loss +test_loss +accuracy\n(.*\n)*( +[\d.]+){7}%"
            )
            models = {(self.directory / mode / f"node-{i}" / "model.liblinear").read_bytes() for i in [1, 2, 3]}
            self.assertEqual(len(models), 1)
            for file in [model, weights]:
                self.assertEqual(file.read_bytes(), (self.directory / mode / "node-1" / file.name).read_bytes())
        self.assert_nothing_is_left()

    def test_level_0_shows_the_result_alone_and_a_run_without_test_data_says_so(self):
        ended = self.run_to_end("async", "2", "0", test=None)
        self.assertNotRegex(ended.stdout, ROW)
        self.assertRegex(ended.stdout, r"accuracy +unknown without test data, see --test")
        out = self.directory / "out" / "node-1"
        for text in [
            (out / "report.html").read_text(),
            (out / "all_logs.txt").read_text(),
            run("report", out).stdout,
            run("train", TRAIN, "--epochs", "1").stdout,
        ]:
            self.assertIn("unknown without test data", text)

    def test_rows_from_standard_input_reach_all_nodes(self):
        self.assertIn(
            "identical on all 2 nodes",
            self.run_to_end("async", 2, train="-", input="".join(synthetic_rows(1000))).stdout,
        )

    def test_a_child_that_it_inherits_is_no_node(self):
        command = f"exec hogwild local async 2 --epochs 1 --out {self.directory}/out --train <(hogwild data synth synth:rcv1?n=3000)"
        self.assertIn("identical on all 2 nodes", shell(f"bash -c '{command} --max-time 1s --rate 2000'"))

    def test_a_run_goes_on_from_its_state(self):
        state = ["--state", self.directory / "state"]
        first = self.begin("local", "async", "2", "--rate", "20000", "--max-time", "5s", *state)
        first.await_text(ROW)
        first.process.send_signal(SIGINT)
        first.process.wait(60)
        self.run_to_end("async", 2, *state)
        self.assertTrue(
            any(json.loads(file.read_text())["run"]["resumed_from"] for file in self.directory.rglob("report.json"))
        )

    def test_two_runs_at_once_do_not_collide(self):
        first = self.begin("local", "async", "2", "--rate", "10000", "--max-time", "4s")
        first.await_text("node-2  http://")
        second = self.run_to_end("async", "2")
        self.assertEqual(first.end(), 0, first.screen)
        ports = [set(re.findall(r"node-\d  http://127\.0\.0\.1:(\d+)", text)) for text in [second.stdout, first.screen]]
        self.assertEqual([len(found) for found in ports], [2, 2])
        self.assertFalse(ports[0] & ports[1])
        self.assertIn(f"the results of this run go to {self.directory}/out-2", second.stdout)
        models = [(self.directory / out / "node-1" / "model.liblinear").read_bytes() for out in ["out", "out-2"]]
        self.assertNotEqual(*models)

    def test_a_signal_ends_all_and_tells_its_number(self):
        for number, code in [(SIGINT, 130), (SIGTERM, 143), (SIGHUP, 129)]:
            with self.subTest(signal=number):
                swarm = self.begin("local", "async", "2", "2", *ENDLESS)
                swarm.await_text("event=training_started")
                os.killpg(swarm.process.pid, number)  # as a terminal does
                self.assertEqual(swarm.end(), code, swarm.screen)
                self.assert_nothing_is_left()

    def test_termination_after_the_result_is_no_failure(self):
        swarm = self.begin("local", "async", "1", "--epochs", "1", "--on-finish", "serve")
        swarm.await_text("Serving the result")
        swarm.process.terminate()
        self.assertEqual(swarm.end(), 0, swarm.screen)

    def test_a_run_whose_files_cannot_be_written_has_failed(self):
        (self.directory / "out/node-1/model.bin/obstacle").mkdir(parents=True)
        self.run_to_end("async", 1, "--max-time", "1s", "--rate", 4000, code=1)
        self.write("file", "").chmod(0o700)
        self.assertIn("cannot create a file there", self.run_to_end(code=1, out="file").stderr)

    def test_a_swarm_whose_parent_is_killed_leaves_nothing_behind(self):
        # While the data are read, and while nodes train.
        for sign, data in [("Starting 2 nodes", "synth:rcv1?n=2000000"), ("event=training_started", TRAIN)]:
            with self.subTest(moment=sign):
                swarm = self.begin("local", "async", "2", "2", *ENDLESS, train=data)
                swarm.await_text(sign)
                swarm.process.kill()
                swarm.end()
                self.assert_nothing_is_left()

    def test_too_little_memory_is_told_before_anything_starts(self):
        ended = self.run_to_end(
            "async", "1000", train="synth:rcv1?n=1000", test="synth:rcv1?n=400000&part=test", code=1
        )
        self.assertRegex(ended.stderr, r"1000 nodes with \d+ features.* available")
        self.assertNotIn("http://", ended.stdout)

    def test_a_key_seals_the_run_and_lets_a_stranger_with_it_join(self):
        key = self.write("a key", hogwild("keygen").stdout)
        swarm = self.begin("local", "async", "2", "2", "--key-file", key, "--rate", "10000", "--max-time", "6s")
        swarm.await_text("event=training_started")
        command = swarm.await_text(r"Add a node: +(.*)").group(1)
        self.assertIn("--key-file '", command)
        # As a person would paste it.
        joined = subprocess.run(
            ["sh", "-c", f"exec {command} --out '{self.directory}/late' --threads 1"],
            env=clean_environment(),
            capture_output=True,
            text=True,
            timeout=60,
            stdin=subprocess.DEVNULL,
            check=False,
        )
        self.assertEqual(joined.returncode, 0, joined.stderr)
        self.assertEqual(swarm.end(), 0, swarm.screen)
        models = {
            (self.directory / name / "model.liblinear").read_bytes() for name in ["out/node-1", "out/node-2", "late"]
        }
        self.assertEqual(len(models), 1)

    def test_the_demo_says_how_to_kill_a_node_goes_on_without_it_and_serves_until_ctrl_c(self):
        demo = self.begin("demo", "async", "3", "--max-time", "4s")
        address = demo.await_text(r"Look at it: +(http://\S+)").group(1).removeprefix("http://")
        self.assertIn(" --rate 6667\n", demo.await_text("Add a node: .*\n").group(0))
        demo.await_text(ROW)
        killed = demo.await_text(r"Kill a node: +kill -9 (\d+)").group(1)
        subprocess.run(["kill", "-9", killed], check=True)
        demo.await_text("node-3 died; 2 nodes continue")
        demo.await_text("Serving the result; Ctrl-C ends it")
        self.assertIn("identical on all 2 nodes", demo.screen)
        hogwild("status", address)
        demo.process.send_signal(SIGINT)
        self.assertEqual(demo.end(), 130)
        self.assert_nothing_is_left()


class Watch(SwarmTest):
    def test_it_goes_on_with_another_node_when_the_one_that_it_follows_dies(self):
        nodes = self.start_swarm(3, "--rate", "5000", "--max-time", "6s", "--loss-interval", "500ms")
        nodes[0].await_training()
        watch = self.spawn("watch", nodes[0].http)
        for line in watch.stdout:
            if re.search(ROW, line):
                break
        nodes[0].signal(SIGKILL)
        rest, errors = watch.communicate(timeout=60)
        self.assertEqual(watch.returncode, 0, errors)
        self.assertIn("node-1 died; 2 nodes continue", rest)
        self.assertIn(f"digest     {nodes[1].digest()}, model identical on all 2 nodes", rest)
        updates = [int(row.split()[2]) for row in rest.splitlines() if re.search(ROW, row)]
        self.assertEqual(updates, sorted(set(updates)))

    def test_a_run_that_is_over_and_served_is_told_from_its_beginning(self):
        node = self.start_finished()
        ended = hogwild("watch", f"127.0.0.1:{free_port()}", node.http)
        self.assertRegex(ended.stdout, ROW)
        self.assertRegex(ended.stdout, r"updates +\d+ = 2\.\d\d epochs in \S+ s, stop reason: epochs")

    def test_an_idle_member_shows_the_speed_and_the_result(self):
        node = self.start("node", *DATA, *ENDLESS)
        idle = self.start("idle", "--mode", "idle", "--join", node.gossip)
        idle.await_status(lambda s: s["training"]["updates_per_second"], "the speed of the cluster")
        watch = self.spawn("watch", idle.http)
        watch.stdout.readline()
        node.stop_run()
        self.assertIn("stop reason: requested", watch.communicate(timeout=20)[0])
        self.assertFalse(idle.out.exists())

    def test_a_model_that_only_guesses_is_named_wherever_the_result_is_shown(self):
        rows = self.write(
            "rows.svm", [f"{min(i % 5, 3)} 1:{i % 7 + 1}\n" for i in range(700)]
        )  # the column has no information
        advice = "the model is no better than always predicting the largest class"
        self.assertIn(advice, run("train", rows, "--test", rows, "--epochs", 20).stdout)
        node = self.start("node-1", "--train", rows, "--test", rows, "--epochs", 20, "--on-finish", "serve")
        self.assertIn(advice, run("watch", node.http).stdout)
        self.assertIn(advice, run("status", node.http).stdout)
        self.assertIn(advice, (node.out / "report.html").read_text())
        train_accuracy = float((node.out / "train_stats.csv").read_text().splitlines()[-1].split(",")[3])
        self.assertLess(train_accuracy, 0.55)  # of rows, not of four decisions per row

    def test_nodes_that_all_die_end_it_with_1(self):
        nodes = self.start_swarm(2, *ENDLESS)
        nodes[0].await_training()
        watch = self.spawn("watch", nodes[0].http)
        watch.stdout.readline()
        for node in nodes:
            node.signal(SIGKILL)
        _, errors = watch.communicate(timeout=60)
        self.assertEqual(watch.returncode, 1)
        self.assertIn("no node of the run can be reached any more", errors)
