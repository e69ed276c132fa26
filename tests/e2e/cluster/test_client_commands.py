"""The output of nodes and client commands, on a terminal and in a pipe."""

import json
import re
from urllib.request import urlopen

import pytest

from support import ANY_PORTS, DATA, ENDLESS, HOGWILD, IDLE, SGD, SIGINT, TRAIN, Swarm, hogwild, run, wait_until
from support.terminal import Terminal, strip_ansi_escapes


@pytest.fixture(scope="module")
def finished_node():
    with Swarm() as swarm:
        yield swarm.start_finished()


def test_piped_status_has_one_field_per_line_and_json_output_is_valid(finished_node):
    fields = dict(line.split(maxsplit=1) for line in run("status", finished_node.http).stdout.splitlines())
    assert (fields["node.name"], fields["node.state"]) == ("node-1", "finished")
    for name, key in [("status", "node"), ("members", "members")]:
        assert key in json.loads(run(name, "--json", finished_node.http).stdout)
    hogwild("status", f"http://{finished_node.http}/")


@pytest.mark.parametrize("command", ["status", "members"])
def test_every_line_fits_a_terminal_of_80_columns(finished_node, command):
    with Terminal([HOGWILD, command, finished_node.http]) as terminal:
        assert terminal.end() == 0
        text = terminal.read()
        assert "node-1" in text
        assert max(map(len, text.splitlines())) <= 80, text


def start_on_terminal(swarm, *arguments, **options):
    command = [
        HOGWILD,
        "node",
        "--name",
        "node-1",
        *ANY_PORTS,
        "--threads",
        1,
        "--out",
        swarm.directory / "out",
        *arguments,
    ]
    return swarm.enter(Terminal(command, **options))


def interrupt(terminal, pattern):
    """Sends SIGINT once the output matches `pattern`, and returns the final output."""
    terminal.await_text(pattern)
    terminal.process.send_signal(SIGINT)
    assert terminal.end() == 130
    return terminal.read()


def test_a_node_shows_human_readable_progress(swarm):
    terminal = start_on_terminal(
        swarm, *DATA, "--rate", 20000, *SGD, "--max-time", "10m", "--loss-interval", "300ms", columns=100
    )
    terminal.await_text(r"\x1b\[Ktraining  epoch [1-9]\d*\.\d+ .*?left")
    address = re.search(r"node-1  http://([\d.:]+)", strip_ansi_escapes(terminal.read()))[1]
    hogwild("stop", address, "--reason", "seen enough")
    assert terminal.end() == 0
    assert re.search(r"accuracy +9\d\.\d\d %", terminal.read())
    assert "event=" not in terminal.read()
    assert json.loads((swarm.directory / "out/report.json").read_text())["result"]["stop_reason"] == "seen enough"


def test_an_interrupted_single_node_saves_its_current_model(swarm):
    screen = interrupt(start_on_terminal(swarm, *DATA, *ENDLESS, "--on-finish", "serve"), r"\x1b\[Ktraining  epoch")
    assert re.search(rf"model +{swarm.directory}/out(?s:.*)stopped   interrupted", screen)
    assert "Serving" not in screen
    assert (swarm.directory / "out/model.bin").exists()


def test_an_interrupted_cluster_member_reports_that_it_left_without_a_model(swarm):
    out = swarm.directory / "out"
    out.mkdir()
    swarm.write("out/model.bin", "of an earlier run")
    other = swarm.start("node-2", *IDLE)
    screen = interrupt(
        start_on_terminal(swarm, *DATA, *ENDLESS, "--expect", 2, "--join", other.gossip),
        r"\x1b\[Ktraining  epoch.* 2 nodes",
    )
    assert re.search(rf"node-1 left before the run was over.*\n.*{out}", screen)
    assert (out / "earlier" / "model.bin").read_text() == "of an earlier run"
    assert not (out / "model.bin").exists()
    assert "model.bin" not in (out / "report.html").read_text()


def test_a_failed_join_is_explained_in_a_sentence(swarm):
    seed = swarm.start("node-2", *IDLE, "--cluster", "one")
    terminal = start_on_terminal(swarm, "--join", seed.gossip, "--cluster", "another", columns=500)
    address = terminal.await_text(r"node-1  http://([\d.:]+)\n")[1]
    wait_until(lambda: b"join_failed" in urlopen(f"http://{address}/v1/logs").read(), "the failure is logged")
    assert "event=" not in interrupt(terminal, rf"node-1 is waiting for [^\r]*{seed.gossip}: [^\r]*\n")


def test_a_joiner_names_the_cluster_and_its_size(swarm):
    seed = swarm.start("node-2", *IDLE, "--cluster", "one")
    terminal = start_on_terminal(swarm, "--join", seed.gossip, HOGWILD_CLUSTER="")
    screen = interrupt(terminal, 'Joined the cluster "one"')
    assert screen.count("Joined") == 1
    assert "Add a node" not in screen


def test_a_joiner_with_a_duplicate_name_prints_only_the_error(swarm):
    seed = swarm.start("node-1", *IDLE)
    terminal = start_on_terminal(swarm, "--join", seed.gossip)
    assert terminal.end() == 4
    assert "error: name in use (name: node-1, " in terminal.read()
    assert not re.search("event=|Joined|Add a node", terminal.read())


def test_a_refusal_by_the_run_is_a_sentence(swarm):
    seed = swarm.start("node-2", *DATA, *ENDLESS, "--seed", 1)
    terminal = start_on_terminal(swarm, "--join", seed.gossip, "--seed", 2)
    assert terminal.end() == 4
    assert "error: refused by run: --seed is 2 here" in terminal.read()
    assert "event=" not in terminal.read()


def test_a_join_timeout_is_a_sentence(swarm):
    terminal = start_on_terminal(swarm, *DATA, "--expect", 2, "--join-timeout", "1s")
    assert terminal.end() == 4
    assert "nodes missing: " in terminal.read()
    assert "event=" not in terminal.read()


def test_a_sentence_on_the_terminal_is_an_event_in_the_log_file(swarm):
    report = swarm.directory / "r.json"
    terminal = start_on_terminal(swarm, *DATA, *ENDLESS, "--report", report)
    terminal.await_text("training  epoch")
    report.mkdir()
    assert "report failed: " in interrupt(terminal, "training  epoch")
    log = (swarm.directory / "out/all_logs.txt").read_text()
    assert "event=report_failed reason=" in log
    assert "report failed" not in log


def test_a_resumed_run_is_announced_once(swarm):
    for announcements in [0, 1]:
        terminal = start_on_terminal(swarm, *DATA, *ENDLESS, "--state", swarm.directory / "state")
        assert interrupt(terminal, r"training  epoch").count("Resumed from a checkpoint") == announcements


def test_an_interrupted_idle_node_does_not_report_leaving_a_run(swarm):
    assert "left before" not in interrupt(start_on_terminal(swarm, "--mode", "idle"), "is waiting for")


@pytest.mark.parametrize("term", ["", "dumb"])
def test_a_dumb_or_unknown_terminal_gets_no_escape_sequences(swarm, term):
    terminal = start_on_terminal(swarm, "--train", TRAIN, "--epochs", 1, TERM=term)
    assert terminal.end() == 0
    assert "event=result" in terminal.read()
    assert "\x1b" not in terminal.read()


def test_a_gossip_port_is_not_reported_as_a_missing_node(swarm):
    (node,) = swarm.start_idle(1)
    for command in ["status", "watch"]:
        assert "may be a gossip port" in hogwild(command, node.gossip, code=1).stderr
