"""How a node handles signals, closed streams, unwritable files and exhausted resources, and which files it leaves."""

import contextlib
import os
import pathlib
import pty
import re
import resource
import signal
import socket
import time

import pytest

from support import (
    ANY_PORTS,
    AT_ONCE,
    DATA,
    ENDLESS,
    FILES,
    HOGWILD,
    IDLE,
    REPOSITORY,
    SIGHUP,
    SIGTERM,
    TEST,
    TRAIN,
    SwarmTest,
    clean_environment,
    connect,
    cpu_limit,
    enter_own_network,
    hogwild,
    scaled,
    shell,
    synthetic_rows,
    wait_until,
)

signal.signal(SIGHUP, signal.SIG_DFL)  # undo `nohup`, because child processes would inherit the ignored signal


class Termination(SwarmTest):
    def terminate(self, node):
        """Sends SIGTERM, and checks that the node leaves promptly, with a report and no partial files."""
        node.signal(SIGTERM)
        node.assert_ends(143, limit=AT_ONCE)
        self.assertEqual(node.report()["node"]["state"], "left")
        self.assertEqual(list(node.out.glob("*.partial")), [])

    @pytest.mark.timing
    def test_the_state_shows_whether_a_node_loads_trains_or_follows(self):
        pipe = self.directory / "rows.svm"
        os.mkfifo(pipe)
        node = self.start("node", "--train", pipe, *ENDLESS)
        idle = self.start("idle", *IDLE, "--join", node.gossip)
        with pipe.open("w") as rows:
            print(*synthetic_rows(3000), file=rows, flush=True)
            node.await_log(r" event=data_loading bytes=\d+ total_bytes=0 ")
            self.assertEqual([each.status()["node"]["state"] for each in (node, idle)], ["loading", "waiting"])
        node.await_status(lambda s: s["node"]["state"] == "training", "the node is training", limit=20)
        node.text("/readyz")
        idle.await_status(lambda s: s["node"]["state"] == "following", "the idle node follows the run")
        self.terminate(node)

    @pytest.mark.timing
    def test_a_node_that_waits_for_peers_exits_on_sigterm(self):
        node = self.start("node", "--train", TRAIN, "--expect", 3)
        node.signal(SIGTERM)
        node.assert_ends(143, limit=AT_ONCE)

    @pytest.mark.timing
    def test_a_node_with_unusable_data_exits_immediately(self):
        for data, reason in [
            ("/nonexistent", "No such file"),
            ("/dev/null", "no rows"),
            (self.write("bad.svm", "1 1:1\n1 1:x\n"), "bad.svm:2:5"),
        ]:
            self.launch("node", "--train", data).assert_ends(3, reason, limit=AT_ONCE)

    def test_a_port_in_use_is_reported(self):
        first = self.start("first", *IDLE)
        self.launch("second", "--http", first.http).assert_ends(1, first.http)

    @pytest.mark.timing
    def test_sighup_reopens_the_log_file_and_the_node_keeps_running(self):
        log = self.directory / "log"
        node = self.launch("node", *DATA, *ENDLESS, "--log-file", log)
        wait_until(lambda: log.exists() and "event=evaluation" in log.read_text(), "an evaluation")
        log.rename(self.directory / "log.1")
        node.signal(SIGHUP)
        wait_until(lambda: log.exists() and "event=evaluation" in log.read_text(), "an evaluation in the new log", 5)
        self.terminate(node)

    @pytest.mark.timing
    def test_sighup_during_startup_does_not_terminate_the_node(self):
        pipe = self.directory / "pipe"
        os.mkfifo(pipe)
        node = self.launch("node", "--train", TEST, *ENDLESS, "--init", pipe)
        status = pathlib.Path(f"/proc/{node.process.pid}/status")
        wait_until(lambda: re.search(r"SigBlk:\s*0*1\n", status.read_text()), "SIGHUP is blocked")
        node.signal(SIGHUP)
        pipe.write_text(hogwild("train", TEST, "--epochs", 1, "--model", "-").stdout)
        node.await_log("event=evaluation")
        self.terminate(node)

    @pytest.mark.timing
    def test_a_node_leaves_gracefully_when_its_terminal_closes(self):
        child, terminal = pty.fork()
        if child == 0:
            os.execve(
                HOGWILD,
                list(map(str, [HOGWILD, "node", *ANY_PORTS, *DATA, *ENDLESS, "--out", self.directory])),
                clean_environment(),
            )
        output = b""
        while b"accuracy" not in output:  # the header of the evaluation table
            output += os.read(terminal, 4096)
        os.close(terminal)
        started = time.monotonic()
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), 143)
        self.assertLess(time.monotonic() - started, scaled(AT_ONCE))
        self.assertIn('"left"', (self.directory / "report.json").read_text())

    def test_a_closed_or_stalled_log_pipe_does_not_block_the_node(self):
        for reader in ["goes", "stalls"]:
            out = self.directory / reader
            process = self.spawn(
                "node",
                *ANY_PORTS,
                *DATA,
                "--threads",
                1,
                "--out",
                out,
                "--log-level",
                3,
                "--max-time",
                "1s",
                "--loss-interval",
                "1ms",
            )
            process.stderr.readline()
            if reader == "goes":
                process.stderr.close()
            self.assertEqual(process.wait(scaled(20)), 0, reader)
            self.assertEqual(sorted(os.listdir(out)), FILES)

    def test_an_output_directory_is_locked_and_may_be_renamed_during_the_run(self):
        node = self.start("node", *DATA, *ENDLESS)
        node.await_training()
        wait_until(node.out.exists, "the output directory")
        (self.directory / "other").symlink_to(node.out)
        self.launch("other", *DATA).assert_ends(1, "another process uses this directory", limit=10)
        node.out.rename(self.directory / "moved")
        hogwild("stop", node.http)
        node.assert_ends(limit=10)
        self.assertEqual(node.report()["result"]["stop_reason"], "requested")
        for name in ["model.liblinear", "all_logs.txt", "filtered_logs.txt"]:
            self.assertGreater((node.out / name).stat().st_size, 0, name)

    def test_one_unwritable_file_does_not_prevent_writing_the_others(self):
        for name in ["model.bin", "model.liblinear", "weights.csv", "report.json"]:
            (self.directory / name / name / "obstacle").mkdir(parents=True)
            model = self.directory / f"{name}.model"
            node = self.launch(name, *DATA, "--epochs", 1, "--model", model, env={"TMPDIR": str(self.directory)})
            node.assert_ends(1, f"{name}: cannot be written")
            self.assertEqual([each for each in FILES if not (node.out / each).is_file()], [name])
            self.assertTrue(model.is_file())

    @pytest.mark.timing
    @pytest.mark.slow
    def test_an_unresponsive_dns_server_delays_neither_startup_nor_shutdown(self):
        enter_own_network(self)
        self.enterContext(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", 53))
        shell(f"mount --bind {self.write('resolv.conf', 'nameserver 127.0.0.1')} /etc/resolv.conf")
        started = time.monotonic()
        client = self.spawn("status", "seed.example")
        node = self.start(
            "node", "--insecure", "--gossip", "0.0.0.0:0", "--join", "a.example:1", "--join", "b.example:1"
        )
        node.signal(SIGTERM)
        node.assert_ends(143, "event=left exit_code=143")
        self.assertLess(time.monotonic() - started, scaled(AT_ONCE))
        self.assertIn("timed out", client.communicate(timeout=5 + scaled(AT_ONCE))[1])  # the client's timeout is 5 s
        self.assertEqual(client.returncode, 1)


class HostFaults(SwarmTest):
    def test_a_full_disk_fails_only_the_affected_node(self):
        train = [*DATA, "--expect", 2, "--epochs", 2]
        first = self.start("first", *train)
        # A file size limit below the model's size simulates a full disk.
        second = self.launch("second", *train, "--join", first.gossip, program=["prlimit", "--fsize=50000", HOGWILD])
        second.assert_ends(1, "File too large")
        first.assert_ends()
        self.assertEqual([(node.out / "model.liblinear").exists() for node in (first, second)], [True, False])

    @pytest.mark.timing
    @pytest.mark.slow
    def test_a_node_that_runs_out_of_file_descriptors_stays_in_the_cluster(self):
        """HTTP clients use up the descriptors. The node keeps gossiping, and responds again once some are free."""
        first, second = self.start_idle(2)
        open_now = len(os.listdir(f"/proc/{second.process.pid}/fd"))
        resource.prlimit(second.process.pid, resource.RLIMIT_NOFILE, (open_now + 10, open_now + 10))
        with contextlib.ExitStack() as connections:
            for _ in range(60):
                connections.enter_context(connect(second.http))
            time.sleep(4)
            first.await_members(alive=2, dead=0, limit=0)
        second.await_alive(2)

    def test_too_few_file_descriptors_at_startup_is_reported(self):
        self.launch("node", *IDLE, program=["prlimit", "--nofile=6", HOGWILD]).assert_ends(1, "Too many open files")

    @pytest.mark.system
    def test_the_cgroup_cpu_quota_sets_the_thread_count(self):
        with cpu_limit(1) as enter:
            process = self.spawn("node", *IDLE, *ANY_PORTS, preexec_fn=enter)
            config = shell(f"curl -s {re.search('http=([^ ]+)', process.stderr.readline())[1]}/v1/config || :")
            process.kill()
            process.wait()
        self.assertIn('"threads":1,', config)

    @pytest.mark.timing
    @pytest.mark.slow
    def test_wall_clock_jumps_affect_only_the_log_timestamps(self):
        clock, library = self.directory / "clock", self.directory / "stepped_clock.so"
        shell(f"cc -shared -fPIC -o {library} {REPOSITORY}/tests/e2e/support/stepped_clock.c")
        train = [*DATA, "--expect", 2, "--max-time", "5s", "--rate", 5000, "--log-level", 2, "--loss-interval", "200ms"]
        first = self.start("first", *train)
        # HOGWILD may be statically linked, in which case LD_PRELOAD has no effect.
        stepped = self.start(
            "stepped",
            *train,
            "--join",
            first.gossip,
            program=[HOGWILD.with_name("hogwild-other-version")],
            env={"E2E_CLOCK": clock, "LD_PRELOAD": library},
        )
        first.await_training()
        start = time.monotonic()
        clock.write_text(str(40 * 365 * 24 * 60 * 60))
        stepped.await_log(rf"(?m)^({time.gmtime().tm_year + 39}|{time.gmtime().tm_year + 40})-")
        for days in (3, -2, 40 * 365, 0):
            clock.write_text(str(days * 24 * 60 * 60))
            time.sleep(0.8)
        self.assertLess(abs(self.assert_same_result([first, stepped])["result"]["elapsed_seconds"] - 5), scaled(1.5))
        self.assertLess(time.monotonic() - start, scaled(30))
        self.assertNotRegex(first.log + stepped.log, "event=(member_suspect|member_failed|host_slept)")
