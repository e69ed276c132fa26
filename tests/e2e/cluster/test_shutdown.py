"""How a node handles signals, closed streams, unwritable files and exhausted resources, and which files it leaves."""

import contextlib
import datetime
import os
import pathlib
import pty
import re
import resource
import socket
import time

import pytest

from support import (
    ANY_PORTS,
    DATA,
    ENDLESS,
    FILES,
    HOGWILD,
    IDLE,
    LIMIT_SECONDS,
    REPOSITORY,
    SGD,
    SIGHUP,
    SIGTERM,
    TEST,
    TRAIN,
    clean_environment,
    connect,
    cpu_limit,
    hogwild,
    own_network,
    shell,
    synthetic_rows,
    wait_until,
)


def terminate(node):
    """Sends SIGTERM, and checks that the node leaves with a report and a complete log."""
    node.signal(SIGTERM)
    node.assert_ends(143)
    assert node.report()["node"]["state"] == "left"
    assert "event=left " in (node.out / "all_logs.txt").read_text()


@pytest.mark.extended
def test_the_state_shows_whether_a_node_loads_trains_or_follows(swarm):
    pipe = swarm.directory / "rows.svm"
    os.mkfifo(pipe)
    node = swarm.start("node", "--train", pipe, *ENDLESS)
    idle = swarm.start("idle", *IDLE, "--join", node.gossip)
    with pipe.open("w") as rows:
        print(*synthetic_rows(3000), file=rows, flush=True)
        node.await_log(r" event=data_loading bytes=\d+ total_bytes=0 ")
        assert [each.status()["node"]["state"] for each in (node, idle)] == ["loading", "waiting"]
    node.await_status(lambda s: s["node"]["state"] == "training", "the node is training")
    node.text("/readyz")
    idle.await_status(lambda s: s["node"]["state"] == "following", "the idle node follows the run")
    terminate(node)


@pytest.mark.timing
@pytest.mark.parametrize(("expect", "event"), [(1, "evaluation"), (3, "data_loaded")], ids=["training", "waiting"])
def test_a_node_exits_within_two_seconds_of_sigterm(swarm, expect, event):
    node = swarm.start("node", *DATA, *ENDLESS, "--expect", expect, "--log-level", 2)
    node.await_log(f"event={event} ")
    node.signal(SIGTERM)
    node.assert_ends(143, limit=2)


def test_a_node_that_waits_for_peers_exits_on_sigterm(swarm):
    node = swarm.start("node", "--train", TRAIN, "--expect", 3)
    node.signal(SIGTERM)
    node.assert_ends(143)


@pytest.mark.parametrize(
    ("data", "reason"), [("/nonexistent", "No such file"), ("/dev/null", "no rows"), ("bad.svm", "bad.svm:2:5")]
)
def test_a_node_with_unusable_data_exits_with_3(swarm, data, reason):
    swarm.write("bad.svm", "1 1:1\n1 1:x\n")
    swarm.launch("node", "--train", swarm.directory / data).assert_ends(3, reason)


def test_a_port_in_use_is_reported(swarm):
    first = swarm.start("first", *IDLE)
    swarm.launch("second", "--http", first.http).assert_ends(1, first.http)


def test_sighup_reopens_the_log_file_and_the_node_keeps_running(swarm):
    log = swarm.directory / "log"
    node = swarm.launch("node", *DATA, *ENDLESS, "--log-file", log)
    wait_until(lambda: log.exists() and "event=evaluation" in log.read_text(), "an evaluation")
    log.rename(swarm.directory / "log.1")
    node.signal(SIGHUP)
    wait_until(lambda: log.exists() and "event=evaluation" in log.read_text(), "an evaluation in the new log")
    terminate(node)


def test_sighup_during_startup_does_not_terminate_the_node(swarm):
    pipe = swarm.directory / "pipe"
    os.mkfifo(pipe)
    node = swarm.launch("node", "--train", TEST, "--init", pipe)
    status = pathlib.Path(f"/proc/{node.process.pid}/status")
    wait_until(lambda: re.search(r"SigBlk:\s*0*4003\n", status.read_text()), "SIGHUP, SIGINT and SIGTERM are blocked")
    node.signal(SIGHUP)
    pipe.write_bytes(hogwild("train", TEST, "--epochs", 1, "--model", "-", text=False).stdout)
    node.assert_ends(0)


def test_a_node_leaves_gracefully_when_its_terminal_closes(swarm):
    child, terminal = pty.fork()
    if child == 0:
        os.execve(
            HOGWILD,
            list(map(str, [HOGWILD, "node", *ANY_PORTS, *DATA, *ENDLESS, "--out", swarm.directory])),
            clean_environment(),
        )
    output = b""
    while b"accuracy" not in output:  # the header of the evaluation table
        output += os.read(terminal, 4096)
    os.close(terminal)
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 143
    assert '"left"' in (swarm.directory / "report.json").read_text()


@pytest.mark.extended
@pytest.mark.parametrize("reader", ["goes", "stalls"])
def test_a_closed_or_stalled_log_pipe_does_not_block_the_node(swarm, reader):
    out = swarm.directory / reader
    verbose = ["--log-level", 3, "--loss-interval", "1ms"]
    process = swarm.spawn("node", *ANY_PORTS, *DATA, *verbose, "--threads", 1, *SGD, "--max-time", "1s", "--out", out)
    process.stderr.readline()
    if reader == "goes":
        process.stderr.close()
    assert process.wait() == 0
    assert sorted(os.listdir(out)) == FILES


def test_an_output_directory_is_locked_and_may_be_renamed_during_the_run(swarm):
    node = swarm.start("node", *DATA, *ENDLESS)
    node.await_training()
    wait_until(node.out.exists, "the output directory")
    (swarm.directory / "other").symlink_to(node.out)
    swarm.launch("other", *DATA).assert_ends(1, "another process is using this directory")
    node.out.rename(swarm.directory / "moved")
    hogwild("stop", node.http)
    node.assert_ends()
    assert node.report()["result"]["stop_reason"] == "requested"
    assert (node.out / "model.bin").stat().st_size > 0
    assert "event=left " in (swarm.directory / "moved/all_logs.txt").read_text()


@pytest.mark.parametrize("name", ["model.bin", "val_stats.csv", "report.json"])
def test_one_unwritable_file_does_not_prevent_writing_the_others(swarm, name):
    (swarm.directory / name / name / "obstacle").mkdir(parents=True)
    model = swarm.directory / f"{name}.model"
    node = swarm.launch(name, *DATA, "--epochs", 1, "--model", model, env={"TMPDIR": str(swarm.directory)})
    node.assert_ends(1, f"{name}: cannot be written")
    assert [each for each in FILES if not (node.out / each).is_file()] == [name]
    assert model.is_file()


@pytest.mark.system
def test_an_unresponsive_dns_server_delays_neither_startup_nor_shutdown(swarm):
    swarm.enter(own_network())
    swarm.enter(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", 53))
    # A lookup takes 150 seconds, which is longer than any wait of this test.
    resolver = swarm.write("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
    shell(f"mount --bind {resolver} /etc/resolv.conf")
    client = swarm.spawn("status", "seed.example")
    node = swarm.start("node", "--insecure", "--gossip", "0.0.0.0:0", "--join", "a.example:1", "--join", "b.example:1")
    node.signal(SIGTERM)
    node.assert_ends(143, "event=left exit_code=143")
    assert "timed out" in client.communicate(timeout=LIMIT_SECONDS)[1]
    assert client.returncode == 1


def test_a_full_disk_fails_only_the_affected_node(swarm):
    train = [*DATA, "--expect", 2, "--epochs", 2]
    first = swarm.start("first", *train)
    # A file size limit below the model's size simulates a full disk.
    second = swarm.launch("second", *train, "--join", first.gossip, program=["prlimit", "--fsize=50000", HOGWILD])
    second.assert_ends(1, "File too large")
    first.assert_ends()
    assert [(node.out / "model.bin").exists() for node in (first, second)] == [True, False]


@pytest.mark.slow
def test_a_node_that_runs_out_of_file_descriptors_stays_in_the_cluster(swarm):
    """HTTP clients use up the descriptors. The node keeps gossiping, and responds again once some are free."""
    first, second = swarm.start_idle(2)
    open_now = len(os.listdir(f"/proc/{second.process.pid}/fd"))
    resource.prlimit(second.process.pid, resource.RLIMIT_NOFILE, (open_now + 10, open_now + 10))
    with contextlib.ExitStack() as connections:
        for _ in range(60):
            connections.enter_context(connect(second.http))
        time.sleep(4)
        first.await_members(alive=2, dead=0, limit=0)
    second.await_alive(2)


def test_too_few_file_descriptors_at_startup_is_reported(swarm):
    swarm.launch("node", *IDLE, program=["prlimit", "--nofile=6", HOGWILD]).assert_ends(1, "Too many open files")


@pytest.mark.system
def test_the_cgroup_cpu_quota_sets_the_thread_count(swarm):
    with cpu_limit(1) as enter:
        process = swarm.spawn("node", *IDLE, *ANY_PORTS, preexec_fn=enter)
        config = shell(f"curl -s {re.search('http=([^ ]+)', process.stderr.readline())[1]}/v1/config || :")
        process.kill()
        process.wait()
    assert '"threads": 1,' in config


def read_clock_offset_days(node):
    """Returns the number of days by which the node's latest log line is ahead of the real time."""
    logged_at = datetime.datetime.fromisoformat(re.findall(r"(?m)^(\S+) .*event=", node.log)[-1])
    return round((logged_at.timestamp() - time.time()) / (24 * 60 * 60))


@pytest.mark.slow
def test_wall_clock_jumps_affect_only_the_log_timestamps(swarm):
    clock, library = swarm.directory / "clock", swarm.directory / "stepped_clock.so"
    shell(f"cc -shared -fPIC -o {library} {REPOSITORY}/tests/e2e/support/stepped_clock.c")
    train = [*DATA, "--expect", 2, *ENDLESS, "--log-level", 2, "--loss-interval", "200ms"]
    launched_at = time.monotonic()
    first = swarm.start("first", *train)
    # HOGWILD may be statically linked, in which case LD_PRELOAD has no effect.
    stepped = swarm.start(
        "stepped",
        *train,
        "--join",
        first.gossip,
        program=[HOGWILD.with_name("hogwild-other-version")],
        env={"E2E_CLOCK": clock, "LD_PRELOAD": library},
    )
    first.await_training()
    for days in (40 * 365, 3, -2, 40 * 365, 0):
        clock.write_text(str(days * 24 * 60 * 60))
        wait_until(lambda: read_clock_offset_days(stepped) == days, f"the log is {days} days ahead")
        first.await_updates(first.status()["training"]["updates_total"] + 4000)
    first.stop_run()
    result = swarm.assert_same_result([first, stepped])["result"]
    assert result["stop_reason"] == "requested"  # a jump did not use up --max-time
    assert 0 < result["elapsed_seconds"] < time.monotonic() - launched_at
    assert not re.search("event=(member_suspect|member_failed|host_slept)", first.log + stepped.log)
