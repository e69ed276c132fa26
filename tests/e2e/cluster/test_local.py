"""`hogwild local`, which starts a cluster on one machine, and `hogwild watch`, which follows a run."""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess

import pytest

from support import (
    ANY_PORTS,
    DATA,
    ENDLESS,
    HOGWILD,
    LIMIT_SECONDS,
    REPOSITORY,
    SIGHUP,
    SIGINT,
    SIGKILL,
    SIGTERM,
    TEST,
    TRAIN,
    clean_environment,
    free_port,
    hogwild,
    run,
    shell,
    synthetic_rows,
    wait_until,
)
from support.terminal import Terminal, strip_ansi_escapes
from support.upload_server import SENT_FILES, Target

ROW = r"(?m)^ +\d+\.\d+ +\d+\.\d\d +\d+ "
PENGUINS = [REPOSITORY / "docs/examples/penguins.csv", "--label", "species", "--test", "20%"]


def find_processes(directory):
    """Returns the command lines that contain `directory`. Each test has its own directory."""
    found = []
    for file in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            found.append(file.read_bytes())
    return [command for command in found if bytes(directory) in command]


class BackgroundCommand:
    """A `hogwild local` process whose output is captured in a file."""

    def __init__(self, swarm, arguments, environment, launcher=()):
        path = swarm.directory / f"screen-{len(list(swarm.directory.glob('screen-*')))}"
        with path.open("wb") as screen:
            self.process = subprocess.Popen(
                [*launcher, HOGWILD, *map(str, arguments)],
                stdout=screen,
                stderr=subprocess.STDOUT,
                env=environment,
                stdin=subprocess.DEVNULL,
                start_new_session=True,
            )
        self._path = path
        swarm.defer(self.end)
        swarm.defer(self.process.terminate)

    @property
    def screen(self):
        return self._path.read_text()

    def await_text(self, pattern):
        def poll():
            has_ended = self.process.poll() is not None
            match = re.search(pattern, self.screen)
            assert match or not has_ended, f"the command exited without printing {pattern!r}:\n{self.screen}"
            return match

        return wait_until(poll, pattern)

    def stop_run(self):
        """Stops the run through its first node, once that node has evaluated the model."""
        self.await_text(ROW)
        hogwild("stop", self.await_text(r"node-1  (http://\S+)\s")[1])

    def signal_node(self, name, number):
        os.kill(int(self.await_text(rf"{name} .* process (\d+)\n")[1]), number)

    def end(self):
        return self.process.wait(LIMIT_SECONDS)


def read_until(process, pattern):
    """Returns the output of a process up to and including the next line that matches `pattern`."""
    output = ""
    for line in process.stdout:
        output += line
        if re.search(pattern, line):
            return output
    pytest.fail(f"the output ended without {pattern!r}:\n{output}")


def build_arguments(swarm, command, *arguments, train=TRAIN, test=TEST, out="out"):
    data = [*(["--train", train] if train else []), *(["--test", test] if test else [])]
    return [command, *arguments, *data, "--out", swarm.directory / out]


def environment(swarm):
    return clean_environment(TMPDIR=str(swarm.directory), HOGWILD_CLUSTER="")  # `local` chooses its own name


def start_in_background(swarm, *arguments, **options):
    return BackgroundCommand(swarm, build_arguments(swarm, *arguments, **options), environment(swarm))


def run_to_end(swarm, *arguments, code=0, input=None, **options):
    return hogwild(
        *build_arguments(swarm, "local", *arguments, **options), code=code, input=input, env=environment(swarm)
    )


def assert_no_processes_remain(swarm):
    wait_until(lambda: find_processes(swarm.directory) == [], "all child processes have exited")


@pytest.mark.parametrize(("mode", "name"), [("async", "my.model"), ("sync", "model.bin")])
def test_nodes_train_and_the_result_is_shown(swarm, mode, name):
    model, weights = swarm.directory / name, swarm.directory / "weights.csv"
    completed = run_to_end(swarm, mode, "3", "--model", model, "--weights-csv", weights, out=mode)
    assert re.search(r"accuracy +9\d\.\d\d %", completed.stdout)
    assert re.search(r"model +\S+, identical on all 3 nodes", completed.stdout)
    assert re.search(ROW, completed.stdout)
    assert re.search(
        r"seconds +epoch +rows +rows/s +train_loss +test_loss +accuracy +passes\n(.*\n)*( +[\d.]+[kM]?){7}%",
        completed.stdout,
    )
    models = {(swarm.directory / mode / f"node-{i}" / "model.bin").read_bytes() for i in [1, 2, 3]}
    assert len(models) == 1
    for file in [model, weights]:
        exported = file.with_stem("exported")
        hogwild("export", swarm.directory / mode / "node-1" / "model.bin", exported, "--keep-state")
        assert file.read_bytes() == exported.read_bytes()
    assert_no_processes_remain(swarm)


def test_log_level_0_shows_only_the_result_and_missing_test_data_is_reported(swarm):
    completed = run_to_end(swarm, "async", "2", "0", test=None)
    assert not re.search(ROW, completed.stdout)
    assert re.search(r"accuracy +unknown without test data; use --test to measure it", completed.stdout)
    out = swarm.directory / "out" / "node-1"
    for text in [
        (out / "all_logs.txt").read_text(),
        run("report", out).stdout,
        run("train", TRAIN, "--epochs", "1").stdout,
    ]:
        assert "unknown without test data" in text


def test_log_level_0_prints_a_short_result_and_the_link_of_every_uploaded_file(swarm):
    target = swarm.enter(Target())
    local = start_in_background(
        swarm, "local", "sync", 3, 0, *PENGUINS, *ENDLESS, "--upload", target.url, train=None, test=None
    )
    url = local.await_text(r"node-1  (http://\S+)\s")[1]
    read_until(swarm.spawn("watch", url), ROW)
    hogwild("stop", url)
    assert local.end() == 0, local.screen
    assert sorted(target.stored) == SENT_FILES
    assert sorted(re.findall(rf"{target.url}/link/(\S+)", local.screen)) == SENT_FILES
    others = [
        line for line in local.screen.splitlines() if line and target.url not in line and " | warning: " not in line
    ]
    assert len(others) <= 12, local.screen


@pytest.mark.parametrize(
    ("command", "code"), [(["train"], 0), (["local", "sync", 2], 0), (["train", "--loss", "x"], 2)]
)
def test_only_paths_are_wider_than_a_narrow_terminal(swarm, command, code):
    out = ["--out", swarm.directory / "out"] if "local" in command else []
    terminal = swarm.enter(Terminal([HOGWILD, *command, *PENGUINS, *out], columns=72))
    assert terminal.end() == code, terminal.read()
    lines = strip_ansi_escapes(terminal.read()).splitlines()
    prose = [line for line in lines if " /" not in line]
    assert 60 < max(map(len, prose)) <= 72, terminal.read()


def test_a_warning_is_a_wrapped_sentence_on_a_terminal_and_one_line_in_a_pipe(swarm):
    token = swarm.write("token", "0123456789abcdef" * 2)
    token.chmod(0o644)
    command = ["local", "async", 1, *PENGUINS, "--first-port", 0, "--out", swarm.directory / "out"]
    command += ["--http-token-file", token]
    sentence = re.search(rf"node-1 \| warning: [a-z ]+ \(file: {token}\): .*chmod 600", hogwild(*command).stderr)[0]

    terminal = swarm.enter(Terminal([HOGWILD, *command], columns=50))
    assert terminal.end() == 0
    assert sentence not in terminal.read()
    assert sentence in " ".join(terminal.read().split())
    assert "event=" not in terminal.read()


def test_rows_from_standard_input_reach_all_nodes(swarm):
    completed = run_to_end(swarm, "async", 2, train="-", input="".join(synthetic_rows(1000)))
    assert "identical on both nodes" in completed.stdout


def test_an_inherited_child_process_is_not_mistaken_for_a_node(swarm):
    command = f"exec hogwild local async 2 --epochs 1 --out {swarm.directory}/out --train <(hogwild data convert synth:rcv1?n=3000 -)"
    assert "identical on both nodes" in shell(f"bash -c '{command} --solver sgd --max-time 1s --rate 2000'")


def test_a_run_resumes_from_its_state_directory(swarm):
    state = ["--state", swarm.directory / "state"]
    first = start_in_background(swarm, "local", "async", "2", *ENDLESS, *state)
    first.await_text(ROW)
    first.process.send_signal(SIGINT)
    first.end()
    second = start_in_background(swarm, "local", "async", "2", *ENDLESS, *state)
    second.await_text(ROW)
    second.process.send_signal(SIGINT)
    assert second.end() == 130, second.screen
    assert any(json.loads(file.read_text())["run"]["resumed_from"] for file in swarm.directory.rglob("report.json"))


def test_two_concurrent_runs_do_not_collide(swarm):
    first = start_in_background(swarm, "local", "async", "2", *ENDLESS)
    first.await_text("node-2  http://")
    second = run_to_end(swarm, "async", "2")
    first.stop_run()
    assert first.end() == 0, first.screen
    ports = [set(re.findall(r"node-\d  http://127\.0\.0\.1:(\d+)", text)) for text in [second.stdout, first.screen]]
    assert [len(found) for found in ports] == [2, 2]
    assert not ports[0] & ports[1]
    assert f"the results of this run will be written to {swarm.directory}/out-2" in second.stdout
    models = [(swarm.directory / out / "node-1" / "model.bin").read_bytes() for out in ["out", "out-2"]]
    assert models[0] != models[1]


@pytest.mark.parametrize(("number", "code"), [(SIGINT, 130), (SIGTERM, 143), (SIGHUP, 129)])
def test_a_signal_stops_all_nodes_and_sets_the_exit_code(swarm, number, code):
    local = start_in_background(swarm, "local", "async", "2", "2", *ENDLESS)
    local.await_text(ROW)
    os.killpg(local.process.pid, number)  # as a terminal does
    assert local.end() == code, local.screen
    assert re.search(r"(?s)model trained so far.*/model\.bin.*stopped   interrupted", local.screen)
    assert_no_processes_remain(swarm)


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_after_ctrl_c_every_node_has_the_model_so_far(swarm, mode):
    local = start_in_background(swarm, "local", mode, 8, *ENDLESS, "--on-finish", "serve")
    local.await_text(ROW)
    os.setpriority(os.PRIO_PROCESS, local.process.pid, 19)  # Each signal that it sends now preempts it.
    local.process.send_signal(SIGINT)
    assert local.end() == 130
    assert len(list(swarm.directory.glob("out/node-*/model.bin"))) == 8
    assert local.screen.count("/model.bin") == 1
    assert "Serving" not in local.screen


def start_stalled_upload(swarm):
    """Starts one node, and returns the command once it has printed the result and waits for the upload."""
    target = swarm.enter(Target(["stall"]))
    local = start_in_background(swarm, "local", 1, "--epochs", 1, "--upload", target.url, "--first-port", 0)
    assert target.stalled.wait(LIMIT_SECONDS)
    local.await_text(r"/model\.bin")
    return local


def test_a_second_ctrl_c_kills_the_nodes(swarm):
    local = start_stalled_upload(swarm)

    def press_ctrl_c():
        local.process.send_signal(SIGINT)
        return local.process.poll()

    assert wait_until(press_ctrl_c, "the command has exited") == 130
    assert "Aborted: killing the nodes" in local.screen
    assert_no_processes_remain(swarm)


@pytest.mark.extended
def test_sighup_is_ignored_under_nohup(swarm):
    arguments = build_arguments(swarm, "local", 1, *ENDLESS, "--first-port", 0)
    local = BackgroundCommand(swarm, arguments, environment(swarm), launcher=["nohup"])
    local.await_text(ROW)
    local.process.send_signal(SIGHUP)
    local.stop_run()
    assert local.end() == 0, local.screen


@pytest.mark.extended
@pytest.mark.parametrize(("mode", "name"), [("async", "node-2"), ("sync", "node-1")])
def test_a_hung_node_is_killed_after_the_result(swarm, mode, name):
    local = start_in_background(swarm, "local", mode, 3, *ENDLESS, "--first-port", 0)
    local.await_text(ROW)
    local.signal_node(name, signal.SIGSTOP)
    hogwild("stop", local.await_text(r"node-3  (http://\S+)\s")[1])
    assert local.end() == 0, local.screen
    assert "identical on both nodes" in local.screen
    assert local.screen.endswith(f"Killed {name}, which had stopped responding\n")
    assert_no_processes_remain(swarm)


@pytest.mark.extended
def test_a_node_that_is_suspended_during_startup_is_resumed(swarm):
    local = start_in_background(swarm, "local", "async", 1, *ENDLESS, "--expect", 2, "--first-port", 0)
    seed = local.await_text(r"Add a node: .* --join (\S+)")[1]
    local.signal_node("node-1", signal.SIGSTOP)
    local.await_text("Resuming node-1")
    swarm.start("added", "--join", seed, env={"HOGWILD_CLUSTER": ""})
    local.stop_run()
    assert local.end() == 0, local.screen


@pytest.mark.extended
def test_a_hung_uploader_fails_only_the_upload(swarm):
    local = start_stalled_upload(swarm)
    local.signal_node("node-1", signal.SIGSTOP)
    assert local.end() == 0, local.screen
    assert re.search(r"(?s)upload +node-1 cannot be reached.*Killed node-1", local.screen)


@pytest.mark.extended
def test_a_node_that_wakes_during_the_run_returns(swarm):
    local = start_in_background(swarm, "local", "async", 3, *ENDLESS, "--first-port", 0)
    local.await_text(ROW)
    local.signal_node("node-1", signal.SIGSTOP)
    local.await_text("node-1 died")
    local.signal_node("node-1", signal.SIGCONT)
    local.await_text("node-1 is back")
    local.stop_run()
    assert local.end() == 0, local.screen
    assert "identical on all 3 nodes" in local.screen


@pytest.mark.extended
@pytest.mark.parametrize("count", [1, 2])
def test_ctrl_c_saves_the_model_although_a_node_is_suspended(swarm, count):
    local = start_in_background(swarm, "local", "async", count, *ENDLESS, "--first-port", 0)
    local.await_text(ROW)
    local.signal_node("node-1", signal.SIGSTOP)
    local.process.send_signal(SIGINT)
    assert local.end() == 130, local.screen
    assert (swarm.directory / f"out/node-{count}/model.bin").exists()
    assert ("Killed node-1" in local.screen) == (count > 1)  # The only node is resumed instead.


def test_sigterm_after_the_result_exits_with_0(swarm):
    local = start_in_background(swarm, "local", "async", "1", "--epochs", "1", "--on-finish", "serve")
    local.await_text("Serving the result")
    local.process.terminate()
    assert local.end() == 0, local.screen


def test_a_run_fails_if_its_files_cannot_be_written(swarm):
    (swarm.directory / "out/node-1/model.bin/obstacle").mkdir(parents=True)
    run_to_end(swarm, "async", 1, "--epochs", 1, code=1)
    swarm.write("file", "").chmod(0o700)
    assert "cannot create a file there" in run_to_end(swarm, code=1, out="file").stderr


@pytest.mark.parametrize(
    ("marker", "data"),
    [("Starting 2 nodes", "synth:rcv1?n=2000000"), ("event=training_started", TRAIN)],
    ids=["loading", "training"],
)
def test_killing_the_parent_process_leaves_no_nodes_running(swarm, marker, data):
    local = start_in_background(swarm, "local", "async", "2", "2", *ENDLESS, train=data)
    local.await_text(marker)
    local.process.kill()
    local.end()
    assert_no_processes_remain(swarm)


def test_insufficient_memory_is_reported_before_any_node_starts(swarm):
    # A multi-label model has all weights. With 2,000 labels and 30,000 features, each node needs gigabytes.
    rows = swarm.write("wide.svm", [f"{row % 2000},2000 {row + 1}:1\n" for row in range(30000)])
    completed = run_to_end(swarm, "async", "1000", "--loss", "hinge", train=rows, test=None, code=1)
    assert re.search(r"\d+ features .*and 1000 nodes needs .* available; .* fewer nodes", completed.stderr)
    assert "http://" not in completed.stdout


def test_a_key_encrypts_the_run_and_the_printed_command_adds_a_node(swarm):
    key = swarm.write("a key", hogwild("keygen").stdout)
    local = start_in_background(swarm, "local", "async", "2", "2", "--key-file", key, *ENDLESS)
    local.await_text("event=training_started")
    command = local.await_text(r"Add a node: +(.*)\n").group(1)
    assert "--key-file '" in command
    # Run the command through a shell, as if it were pasted.
    log = swarm.write("late.log", "")
    script = f"exec {command} --out {swarm.directory}/late --threads 1 --log-level 2 --log-file {log}"
    late = swarm.enter(subprocess.Popen(script, shell=True, env=environment(swarm), stdin=subprocess.DEVNULL))
    swarm.defer(late.kill)
    wait_until(lambda: "event=training_started" in log.read_text(), "the late node trains")
    local.stop_run()
    assert late.wait() == 0, log.read_text()
    assert local.end() == 0, local.screen
    models = {(swarm.directory / name / "model.bin").read_bytes() for name in ["out/node-1", "out/node-2", "late"]}
    assert len(models) == 1


def test_a_slow_run_shows_how_to_kill_a_node_survives_it_and_serves_until_ctrl_c(swarm):
    slow = ["--solver", "sgd", "--rate", 7000, "--max-time", "10m"]
    local = start_in_background(swarm, "local", "async", "3", *slow, "--on-finish", "serve")
    address = local.await_text(r"Look at it: +(http://\S+)").group(1).removeprefix("http://")
    local.await_text(ROW)
    killed = local.await_text(r"Kill a node: +kill -9 (\d+)").group(1)
    os.kill(int(killed), SIGKILL)
    local.await_text("node-3 died; 2 nodes continue")
    hogwild("stop", address)
    local.await_text("Serving the result; press Ctrl-C to stop")
    assert "identical on both nodes" in local.screen
    assert local.screen.count("node-3 died") == 1
    assert not re.search("event=|member failed", local.screen)
    hogwild("status", address)
    local.process.send_signal(SIGINT)
    assert local.end() == 130
    assert_no_processes_remain(swarm)


@pytest.mark.extended
@pytest.mark.parametrize(("number", "warns"), [(SIGKILL, False), (signal.SIGSTOP, True)], ids=["dead", "suspended"])
def test_a_lost_node_may_have_another_model_unless_it_is_a_dead_child(swarm, number, warns):
    local = start_in_background(swarm, "local", "2", "--solver", "sgd", "--rate", 7000, "--max-time", "10m")
    local.await_text(ROW)
    local.signal_node("node-2", number)
    local.await_text("node-2 died")
    local.stop_run()
    assert local.end() == 0

    warning = "; if a lost node kept running, its model may differ" if warns else ""
    assert re.search(rf"(?m)^lost +node-2{warning}$", local.screen)
    assert local.screen.count("differ") == warns
    assert (swarm.directory / "out/node-1/all_logs.txt").read_text().count("differ") == warns


def test_in_sync_mode_the_suggested_kill_causes_an_election_and_the_suggested_url_still_works(swarm):
    local = start_in_background(swarm, "local", "sync", 3, *ENDLESS)
    name, pid = local.await_text(r"(node-\d) \w+ the coordinator\nKill it: +kill -9 (\d+)\n").groups()
    assert re.search(rf"{name} .* process {pid}\n", local.screen)
    local.await_text(ROW)
    os.kill(int(pid), SIGKILL)
    local.await_text(rf"(?!{name})node-\d became the coordinator")
    url = local.await_text(r"Look at it: +(\S+)")[1]
    read_until(swarm.spawn("watch", url), ROW)
    hogwild("stop", url)
    assert local.end() == 0, local.screen


def replace_all_nodes(swarm, local, count, signal_number=SIGKILL):
    """Adds a node to the `count` nodes of `local`, and signals these. Returns the new node once it is observed."""
    seed = local.await_text(r"Add a node: .* --join (\S+)")[1]
    added = swarm.start("added", "--join", seed, env={"HOGWILD_CLUSTER": ""})
    added.await_own_updates()
    for number in range(1, count + 1):
        local.signal_node(f"node-{number}", signal_number)
    local.await_text(r"the run continues on added\.")
    wait_until((swarm.directory / "out/observer/all_logs.txt").exists, "the observer has entered the run")
    return added


@pytest.mark.extended(except_for=["async-1"])
@pytest.mark.parametrize(("mode", "count"), [("async", 1), ("sync", 2)])
def test_the_result_is_delivered_after_added_nodes_have_replaced_all_others(swarm, mode, count):
    target = swarm.enter(Target())
    model = swarm.directory / "my.model"
    outputs = ["--model", model, "--upload", target.url, "--first-port", 0]
    local = start_in_background(swarm, "local", mode, count, *PENGUINS, *ENDLESS, *outputs, train=None, test=None)
    added = replace_all_nodes(swarm, local, count)
    added.stop_run()

    assert local.end() == 0, local.screen
    added.assert_ends()
    assert f"identical on both nodes ({added.digest()[:8]})" in local.screen, local.screen
    assert "without a result" not in local.screen
    assert model.read_bytes() == (added.out / "model.bin").read_bytes()
    assert sorted(re.findall(rf"{target.url}/link/(\S+)", local.screen)) == SENT_FILES


@pytest.mark.extended
def test_the_result_is_delivered_if_all_but_the_added_nodes_hang(swarm):
    local = start_in_background(swarm, "local", "async", 2, *ENDLESS, "--first-port", 0)
    replace_all_nodes(swarm, local, 2, signal.SIGSTOP).stop_run()
    assert local.end() == 0, local.screen
    assert "observer/model.bin" in local.screen
    assert "Killed node-1, node-2" in local.screen


@pytest.mark.extended
def test_ctrl_c_leaves_the_run_to_the_added_nodes(swarm):
    local = start_in_background(swarm, "local", "async", 1, *ENDLESS, "--first-port", 0)
    added = replace_all_nodes(swarm, local, 1)
    local.process.send_signal(SIGINT)
    assert local.end() == 130, local.screen
    added.stop_run()
    added.assert_ends()


def test_ctrl_c_names_the_added_node_instead_of_promising_a_model(swarm):
    local = start_in_background(swarm, "local", "async", 2, *ENDLESS, "--first-port", 0)
    seed = local.await_text(r"Add a node: .* --join (\S+)")[1]
    local.await_text(ROW)
    added = swarm.start("extra", "--join", seed, env={"HOGWILD_CLUSTER": ""})
    added.await_own_updates()
    rows = len(re.findall(ROW, local.screen))
    wait_until(lambda: len(re.findall(ROW, local.screen)) > rows, "local has read the events so far")
    local.process.send_signal(SIGINT)
    assert local.end() == 130, local.screen
    # Events that the nodes sent before they exited, such as "node-2 left", may follow the message.
    assert "to the nodes that you have added (extra); no model will be saved here\n" in local.screen
    assert local.screen.count("will be saved") == 1, local.screen
    assert not list((swarm.directory / "out").rglob("model.bin"))
    added.stop_run()
    added.assert_ends()


@pytest.mark.extended(except_for=["sync-3"])
@pytest.mark.parametrize("level", [0, 1, 2, 3])
@pytest.mark.parametrize("mode", ["async", "sync"])
def test_the_result_and_the_links_are_the_last_lines_and_the_log_files_are_complete(swarm, mode, level):
    target = swarm.enter(Target(["stall"]))
    arguments = ["local", mode, 6, level, "--epochs", 1, "--upload", target.url, "--first-port", 0]
    local = start_in_background(swarm, *arguments)
    local.await_text(r"(?m)^accuracy ")  # The result does not wait for the upload.
    assert target.stalled.wait(LIMIT_SECONDS)
    target.released.set()
    assert local.end() == 0, local.screen

    before, after = re.split(r"(?m)^accuracy ", local.screen)
    assert (" event=" in before) == (level >= 2)
    assert " event=" not in after
    assert all(f"{target.url}/link/" in line for line in after.splitlines()[-len(SENT_FILES) :])
    assert all(" event=left " in log.read_text() for log in swarm.directory.glob("out/*/filtered_logs.txt"))


def test_a_log_that_is_redirected_on_its_own_continues_after_the_result(swarm):
    arguments = build_arguments(swarm, "local", "async", 2, 2, "--epochs", 1, "--on-finish", "serve", "--first-port", 0)
    local = swarm.spawn(*arguments, env=environment(swarm))
    read_until(local, "Serving the result")
    local.terminate()
    assert local.communicate(timeout=LIMIT_SECONDS)[1].count(" event=leave_started ") == 2


def test_the_result_is_the_last_output_of_a_node_on_a_terminal(swarm):
    command = [HOGWILD, "node", *DATA, *ANY_PORTS, "--epochs", 1, "--log-level", 3, "--out", swarm.directory / "out"]
    terminal = swarm.enter(Terminal(command))
    assert terminal.end() == 0, terminal.read()
    before, after = re.split(r"accuracy  \d", strip_ansi_escapes(terminal.read()))[-2:]
    assert " event=" in before
    assert " event=" not in after


@pytest.mark.extended
@pytest.mark.parametrize("number", [SIGKILL, SIGINT])
def test_the_result_is_incomplete_if_the_added_nodes_go_too(swarm, number):
    local = start_in_background(swarm, "local", "async", 1, *ENDLESS, "--first-port", 0)
    replace_all_nodes(swarm, local, 1).signal(number)
    assert local.end() == 5, local.screen
    assert "observer/model.bin" in local.screen


@pytest.mark.extended
def test_a_run_that_is_left_to_idle_nodes_is_not_awaited(swarm):
    local = start_in_background(swarm, "local", "async", 1, *ENDLESS, "--first-port", 0)
    seed = local.await_text(r"Add a node: .* --join (\S+)")[1]
    local.await_text(ROW)
    swarm.start("idle", "--mode", "idle", "--join", seed, env={"HOGWILD_CLUSTER": ""}).await_training()
    os.kill(int(local.await_text(r" process (\d+)\n")[1]), SIGKILL)
    assert local.end() == 5, local.screen
    assert "none of the remaining nodes has the training data" in local.screen


def test_killing_all_nodes_is_a_failure(swarm):
    local = start_in_background(swarm, "local", "async", 2, *ENDLESS)
    local.await_text(ROW)
    for pid in re.findall(r" process (\d+)\n", local.screen):
        os.kill(int(pid), SIGKILL)
    assert local.end() == 137
    assert re.search(r"\nnode-\d ended without a result \(exit code 137\)\n$", local.screen)
    assert "observer" not in local.screen


def test_watch_fails_over_to_another_node_when_the_watched_node_dies(swarm):
    nodes = swarm.start_swarm(3, *ENDLESS, "--loss-interval", "500ms")
    nodes[0].await_training()
    watch = swarm.spawn("watch", nodes[0].http)
    read_until(watch, ROW)
    nodes[0].signal(SIGKILL)
    rest = read_until(watch, "node-1 died; 2 nodes continue") + read_until(watch, ROW)
    nodes[1].stop_run()
    rest += watch.stdout.read()
    assert watch.wait() == 0, watch.stderr.read()
    nodes[1].assert_ends()
    assert f"identical on both nodes ({nodes[1].digest()[:8]})" in rest
    updates = [int(row.split()[2]) for row in rest.splitlines() if re.search(ROW, row)]
    assert updates == sorted(set(updates))


def test_watch_shows_a_finished_run_from_the_beginning(swarm):
    node = swarm.start_finished()
    completed = hogwild("watch", f"127.0.0.1:{free_port()}", node.http)
    assert re.search(ROW, completed.stdout)
    assert re.search(r"time .* Hogwild! \S+ s", completed.stdout)


def test_an_idle_member_shows_the_speed_and_the_result(swarm):
    node = swarm.start("node", *DATA, *ENDLESS)
    idle = swarm.start("idle", "--mode", "idle", "--join", node.gossip)
    idle.await_status(lambda s: s["training"]["updates_per_second"], "the update rate is known")
    watch = swarm.spawn("watch", idle.http)
    watch.stdout.readline()
    node.stop_run()
    assert "stopped   requested" in watch.communicate()[0]
    assert not idle.out.exists()


def test_every_view_of_the_result_warns_about_a_model_no_better_than_the_majority_class(swarm):
    # The only feature carries no information about the label.
    rows = swarm.write("rows.svm", [f"{min(i % 5, 3)} 1:{i % 7 + 1}\n" for i in range(700)])
    warning = "the accuracy is no better than always predicting the largest class"
    assert warning in run("train", rows, "--test", rows, "--epochs", 20).stdout
    node = swarm.start("node-1", "--train", rows, "--test", rows, "--epochs", 20, "--on-finish", "serve")
    assert warning in run("watch", node.http).stdout
    assert warning in run("status", node.http).stdout
    assert warning in (node.out / "report.html").read_text()
    train_accuracy = float((node.out / "train_stats.csv").read_text().splitlines()[-1].split(",")[3])
    assert train_accuracy < 0.55  # accuracy counts rows, not the four one-vs-rest outputs of each row


def test_watch_exits_with_1_when_all_nodes_die(swarm):
    nodes = swarm.start_swarm(2, *ENDLESS)
    nodes[0].await_training()
    watch = swarm.spawn("watch", nodes[0].http)
    watch.stdout.readline()
    for node in nodes:
        node.signal(SIGKILL)
    _, errors = watch.communicate()
    assert watch.returncode == 1
    assert "none of the run's nodes can be reached any more" in errors
