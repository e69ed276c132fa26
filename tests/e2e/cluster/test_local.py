"""`hogwild local` and `hogwild demo`, which start a cluster on one machine, and `hogwild watch`, which follows a run."""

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


def find_processes(directory):
    """Returns the command lines that contain `directory`. Each test has its own directory."""
    found = []
    for file in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            found.append(file.read_bytes())
    return [command for command in found if bytes(directory) in command]


class BackgroundCommand:
    """A `hogwild local` or `hogwild demo` process whose output is captured in a file."""

    def __init__(self, test, arguments, environment):
        path = test.directory / f"screen-{len(list(test.directory.glob('screen-*')))}"
        with path.open("wb") as screen:
            self.process = subprocess.Popen(
                [HOGWILD, *map(str, arguments)],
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
    def build_arguments(self, command, *arguments, train=TRAIN, test=TEST, out="out"):
        data = [*(["--train", train] if train else []), *(["--test", test] if test else [])]
        return [command, *arguments, *data, "--out", self.directory / out]

    def environment(self):
        return clean_environment(TMPDIR=str(self.directory), HOGWILD_CLUSTER="")  # `local` chooses its own name

    def start_in_background(self, *arguments, **options):
        return BackgroundCommand(self, self.build_arguments(*arguments, **options), self.environment())

    def run_to_end(self, *arguments, code=0, input=None, **options):
        return hogwild(
            *self.build_arguments("local", *arguments, **options), code=code, input=input, env=self.environment()
        )

    def assert_no_processes_remain(self):
        wait_until(lambda: find_processes(self.directory) == [], "all child processes have exited", 15)

    def test_nodes_train_and_the_result_is_shown(self):
        for mode, name in [("async", "model.liblinear"), ("sync", "model.bin")]:
            model, weights = self.directory / name, self.directory / "weights.csv"
            completed = self.run_to_end(mode, "3", "--model", model, "--weights-csv", weights, out=mode)
            self.assertRegex(completed.stdout, r"accuracy +9\d\.\d\d %")
            self.assertRegex(completed.stdout, r"digest +[0-9a-f]+, model identical on all 3 nodes")
            self.assertRegex(completed.stdout, ROW)
            self.assertRegex(
                completed.stdout,
                r"seconds +epoch +rows +rows/s +train_loss +test_loss +accuracy\n(.*\n)*( +[\d.]+[kM]?){7}%",
            )
            models = {(self.directory / mode / f"node-{i}" / "model.liblinear").read_bytes() for i in [1, 2, 3]}
            self.assertEqual(len(models), 1)
            for file in [model, weights]:
                self.assertEqual(file.read_bytes(), (self.directory / mode / "node-1" / file.name).read_bytes())
        self.assert_no_processes_remain()

    def test_log_level_0_shows_only_the_result_and_missing_test_data_is_reported(self):
        completed = self.run_to_end("async", "2", "0", test=None)
        self.assertNotRegex(completed.stdout, ROW)
        self.assertRegex(completed.stdout, r"accuracy +unknown without test data, see --test")
        out = self.directory / "out" / "node-1"
        for text in [
            (out / "all_logs.txt").read_text(),
            run("report", out).stdout,
            run("train", TRAIN, "--epochs", "1").stdout,
        ]:
            self.assertIn("unknown without test data", text)

    def test_rows_from_standard_input_reach_all_nodes(self):
        self.assertIn(
            "identical on both nodes",
            self.run_to_end("async", 2, train="-", input="".join(synthetic_rows(1000))).stdout,
        )

    def test_an_inherited_child_process_is_not_mistaken_for_a_node(self):
        command = f"exec hogwild local async 2 --epochs 1 --out {self.directory}/out --train <(hogwild data synth synth:rcv1?n=3000)"
        self.assertIn("identical on both nodes", shell(f"bash -c '{command} --max-time 1s --rate 2000'"))

    def test_a_run_resumes_from_its_state_directory(self):
        state = ["--state", self.directory / "state"]
        first = self.start_in_background("local", "async", "2", "--rate", "20000", "--max-time", "5s", *state)
        first.await_text(ROW)
        first.process.send_signal(SIGINT)
        first.process.wait(60)
        self.run_to_end("async", 2, *state)
        self.assertTrue(
            any(json.loads(file.read_text())["run"]["resumed_from"] for file in self.directory.rglob("report.json"))
        )

    def test_two_concurrent_runs_do_not_collide(self):
        first = self.start_in_background("local", "async", "2", "--rate", "10000", "--max-time", "4s")
        first.await_text("node-2  http://")
        second = self.run_to_end("async", "2")
        self.assertEqual(first.end(), 0, first.screen)
        ports = [set(re.findall(r"node-\d  http://127\.0\.0\.1:(\d+)", text)) for text in [second.stdout, first.screen]]
        self.assertEqual([len(found) for found in ports], [2, 2])
        self.assertFalse(ports[0] & ports[1])
        self.assertIn(f"the results of this run go to {self.directory}/out-2", second.stdout)
        models = [(self.directory / out / "node-1" / "model.liblinear").read_bytes() for out in ["out", "out-2"]]
        self.assertNotEqual(*models)

    def test_a_signal_stops_all_nodes_and_sets_the_exit_code(self):
        for number, code in [(SIGINT, 130), (SIGTERM, 143), (SIGHUP, 129)]:
            with self.subTest(signal=number):
                local = self.start_in_background("local", "async", "2", "2", *ENDLESS)
                local.await_text(ROW)
                os.killpg(local.process.pid, number)  # as a terminal does
                self.assertEqual(local.end(), code, local.screen)
                self.assertRegex(local.screen, r"(?s)model so far.*stop reason: interrupted.* model\.bin ")
                self.assert_no_processes_remain()

    def test_sigterm_after_the_result_exits_with_0(self):
        local = self.start_in_background("local", "async", "1", "--epochs", "1", "--on-finish", "serve")
        local.await_text("Serving the result")
        local.process.terminate()
        self.assertEqual(local.end(), 0, local.screen)

    def test_a_run_fails_if_its_files_cannot_be_written(self):
        (self.directory / "out/node-1/model.bin/obstacle").mkdir(parents=True)
        self.run_to_end("async", 1, "--max-time", "1s", "--rate", 4000, code=1)
        self.write("file", "").chmod(0o700)
        self.assertIn("cannot create a file there", self.run_to_end(code=1, out="file").stderr)

    def test_killing_the_parent_process_leaves_no_nodes_running(self):
        # Kill it once during loading and once during training.
        for marker, data in [("Starting 2 nodes", "synth:rcv1?n=2000000"), ("event=training_started", TRAIN)]:
            with self.subTest(moment=marker):
                local = self.start_in_background("local", "async", "2", "2", *ENDLESS, train=data)
                local.await_text(marker)
                local.process.kill()
                local.end()
                self.assert_no_processes_remain()

    def test_insufficient_memory_is_reported_before_any_node_starts(self):
        completed = self.run_to_end(
            "async", "1000", train="synth:rcv1?n=1000", test="synth:rcv1?n=400000&part=test", code=1
        )
        self.assertRegex(completed.stderr, r"1000 nodes with \d+ features.* available")
        self.assertNotIn("http://", completed.stdout)

    def test_a_key_encrypts_the_run_and_the_printed_command_adds_a_node(self):
        key = self.write("a key", hogwild("keygen").stdout)
        local = self.start_in_background(
            "local", "async", "2", "2", "--key-file", key, "--rate", "10000", "--max-time", "6s"
        )
        local.await_text("event=training_started")
        command = local.await_text(r"Add a node: +(.*)").group(1)
        self.assertIn("--key-file '", command)
        # Run the command through a shell, as if it were pasted.
        joined = subprocess.run(
            ["sh", "-c", f"exec {command} --out '{self.directory}/late' --threads 1"],
            env=self.environment(),
            capture_output=True,
            text=True,
            timeout=60,
            stdin=subprocess.DEVNULL,
            check=False,
        )
        self.assertEqual(joined.returncode, 0, joined.stderr)
        self.assertEqual(local.end(), 0, local.screen)
        models = {
            (self.directory / name / "model.liblinear").read_bytes() for name in ["out/node-1", "out/node-2", "late"]
        }
        self.assertEqual(len(models), 1)

    def test_the_demo_shows_how_to_kill_a_node_survives_it_and_serves_until_ctrl_c(self):
        demo = self.start_in_background("demo", "async", "3", "--max-time", "4s")
        address = demo.await_text(r"Look at it: +(http://\S+)").group(1).removeprefix("http://")
        self.assertIn(" --rate 6667\n", demo.await_text("Add a node: .*\n").group(0))
        demo.await_text(ROW)
        killed = demo.await_text(r"Kill a node: +kill -9 (\d+)").group(1)
        subprocess.run(["kill", "-9", killed], check=True)
        demo.await_text("node-3 died; 2 nodes continue")
        demo.await_text("Serving the result; Ctrl-C ends it")
        self.assertIn("identical on both nodes", demo.screen)
        hogwild("status", address)
        demo.process.send_signal(SIGINT)
        self.assertEqual(demo.end(), 130)
        self.assert_no_processes_remain()


class Watch(SwarmTest):
    def test_it_fails_over_to_another_node_when_the_watched_node_dies(self):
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
        self.assertIn(f"digest     {nodes[1].digest()}, model identical on both nodes", rest)
        updates = [int(row.split()[2]) for row in rest.splitlines() if re.search(ROW, row)]
        self.assertEqual(updates, sorted(set(updates)))

    def test_a_finished_run_is_shown_from_the_beginning(self):
        node = self.start_finished()
        completed = hogwild("watch", f"127.0.0.1:{free_port()}", node.http)
        self.assertRegex(completed.stdout, ROW)
        self.assertRegex(completed.stdout, r"updates +\d+ = 2\.\d\d epochs in \S+ s, stop reason: epochs")

    def test_an_idle_member_shows_the_speed_and_the_result(self):
        node = self.start("node", *DATA, *ENDLESS)
        idle = self.start("idle", "--mode", "idle", "--join", node.gossip)
        idle.await_status(lambda s: s["training"]["updates_per_second"], "the update rate is known")
        watch = self.spawn("watch", idle.http)
        watch.stdout.readline()
        node.stop_run()
        self.assertIn("stop reason: requested", watch.communicate(timeout=20)[0])
        self.assertFalse(idle.out.exists())

    def test_every_view_of_the_result_warns_about_a_model_no_better_than_the_majority_class(self):
        # The only feature carries no information about the label.
        rows = self.write("rows.svm", [f"{min(i % 5, 3)} 1:{i % 7 + 1}\n" for i in range(700)])
        warning = "the model is no better than always predicting the largest class"
        self.assertIn(warning, run("train", rows, "--test", rows, "--epochs", 20).stdout)
        node = self.start("node-1", "--train", rows, "--test", rows, "--epochs", 20, "--on-finish", "serve")
        self.assertIn(warning, run("watch", node.http).stdout)
        self.assertIn(warning, run("status", node.http).stdout)
        self.assertIn(warning, (node.out / "report.html").read_text())
        train_accuracy = float((node.out / "train_stats.csv").read_text().splitlines()[-1].split(",")[3])
        self.assertLess(train_accuracy, 0.55)  # accuracy counts rows, not the four one-vs-rest outputs of each row

    def test_it_exits_with_1_when_all_nodes_die(self):
        nodes = self.start_swarm(2, *ENDLESS)
        nodes[0].await_training()
        watch = self.spawn("watch", nodes[0].http)
        watch.stdout.readline()
        for node in nodes:
            node.signal(SIGKILL)
        _, errors = watch.communicate(timeout=60)
        self.assertEqual(watch.returncode, 1)
        self.assertIn("no node of the run can be reached any more", errors)
