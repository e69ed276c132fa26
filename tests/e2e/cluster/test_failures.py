"""A node that fails tells the others why, and trouble with files does not end nodes that could go on.

tests/e2e/system/test_full_disk.py covers full disks.
"""

import gzip
import pathlib
import re

import pytest

from support import DATA, ENDLESS, IDLE, SIGKILL, SIGTERM, TRAIN, hogwild, synthetic_rows, wait_until

ROW_COUNT = 2400
SECRET = "s3cret"


def write_parts(swarm, directory, rows, count=12):
    """Writes `rows` to `count` files of equal size, and returns their directory."""
    (swarm.directory / directory).mkdir(exist_ok=True)
    size = len(rows) // count
    for index in range(count):
        swarm.write(f"{directory}/{index:02}.svm", rows[index * size : (index + 1) * size])
    return swarm.directory / directory


def write_long_parts(swarm, directory, last_line):
    """Writes three compressed files. The last one ends in `last_line`, beyond the sample that all nodes read."""
    (swarm.directory / directory).mkdir()
    for index in range(3):
        text = "".join(synthetic_rows(ROW_COUNT)) + (last_line if index == 2 else "")
        # Neither the size nor the checksum of the last, empty member depends on the content.
        swarm.write(f"{directory}/{index}.svm.gz", gzip.compress(text.encode(), 0) + gzip.compress(b""))
    return swarm.directory / directory


def start_split(swarm, count, train, *arguments):
    return swarm.start_swarm(count, "--split", *arguments, data=("--train", train))


def test_the_reason_of_a_failure_is_in_members_log_watch_and_report(swarm):
    first, second, third = start_split(swarm, 3, TRAIN, *ENDLESS)
    first.await_training()
    watch = swarm.spawn("watch", second.http)
    watch.stdout.readline()
    row_file = swarm.write("bad.hwd", pathlib.Path(TRAIN).read_bytes())
    bad = swarm.start("bad", "--split", "--train", row_file, "--join", first.gossip)
    bad.await_own_updates()
    row_file.write_bytes(b"")
    third.signal(SIGKILL)  # The others must now read its share.
    bad.assert_ends(3)
    reason = f"{row_file}: .*changed"
    second.await_members(left=1)
    first.await_log(f"event=member_left name=bad .*failed with exit code 3: {reason}")
    (member,) = second.json("/v1/members?state=left")["members"]
    assert member["exit_code"] == 3
    assert re.search(reason, member["failure"])
    assert re.search(f"(?s)exit code 3.*bad failed: {reason}", hogwild("members", second.http).stdout)
    first.stop_run()
    assert re.search(rf"bad failed with exit code 3 \({reason}", watch.stdout.read())
    second.assert_ends()
    assert "level=warn event=member_left name=bad" in second.log
    nodes = {node["name"]: node for node in second.report()["nodes"]}
    assert (nodes["bad"]["exit_code"], nodes["node-1"]["exit_code"]) == (3, None)
    assert re.search(reason, (second.out / "report.html").read_text())


@pytest.mark.extended
def test_a_bad_line_in_shared_files_ends_all_nodes_before_the_run_and_no_value_is_sent(swarm):
    train = write_long_parts(swarm, "parts", f"1 5:{SECRET}\n")
    split = ["--split", "--train", train, "--expect", 4, "--seed", 1, "--log-level", 2]
    observer = swarm.start("observer", *IDLE)
    without_data = swarm.start("without-data", "--join", observer.gossip)
    without_data.await_alive(2)
    nodes = [swarm.launch(f"node-{number}", *split, "--join", observer.gossip) for number in range(4)]
    for node in nodes:
        node.assert_ends(3, f"event=data_load_failed .*2.svm.gz:2401:5: .*{SECRET}")
    without_data.assert_ends(3, "event=data_load_failed .*2.svm.gz:2401: invalid data")
    observer.await_log("event=member_left .*2.svm.gz:2401: invalid data")
    assert SECRET not in without_data.log + observer.log + observer.text("/v1/members")


def test_a_bad_line_in_the_copy_of_one_node_ends_only_that_node(swarm):
    good, bad = write_long_parts(swarm, "good", "1 5:1\n"), write_long_parts(swarm, "bad", "1 5:x\n")
    # Each of the three files is in the share of one node, so one of the three orders finds the line.
    for position in range(3):
        copies = [bad if index == position else good for index in range(3)]
        nodes = swarm.start_together(*(["--split", "--train", copy, "--log-level", 2, *ENDLESS] for copy in copies))
        victim = nodes.pop(position)
        victim.await_log("event=(evaluation|left) ")
        if "event=left " in victim.log:
            break
        swarm.kill_nodes()
    victim.assert_ends(3, "2.svm.gz:2401:5")
    shares = "event=statistics_pass_started segments=([0-9]+)"
    wait_until(lambda: sum(int(n) for node in nodes for n in re.findall(shares, node.log)) >= 3, "all files are read")
    for node in nodes:
        node.await_training()


@pytest.mark.extended
def test_a_changed_shared_file_ends_all_nodes_of_a_run(swarm):
    rows = synthetic_rows(ROW_COUNT)
    train = write_parts(swarm, "parts", rows, count=1) / "00.svm"
    train.write_bytes(gzip.compress(train.read_bytes(), 0))  # a single segment, so one node reads it
    nodes = start_split(swarm, 4, train, *ENDLESS)
    without_data = swarm.start("without-data", "--join", nodes[0].gossip)
    without_data.await_training()
    owner = wait_until(
        lambda: next((node for node in nodes if node.status()["training"]["node_updates_total"]), None), "an owner"
    )
    train.write_bytes(gzip.compress("".join(reversed(rows)).encode(), 0))
    owner.signal(SIGTERM)
    for node in nodes:
        if node is not owner:
            node.assert_ends(3, "event=data_load_failed .*differ from the run's data")
            assert "event=left exit_code=3" in node.log
    without_data.assert_ends(3, "event=data_load_failed .*invalid or changed data")


def test_two_newcomers_with_the_same_wrong_copy_do_not_end_a_run(swarm):
    rows = synthetic_rows(1000)
    right = write_parts(swarm, "right", rows * 12)
    # The swapped rows lie between two blocks of the sample that nodes compare, so only reading them shows it.
    wrong = write_parts(swarm, "wrong", [*rows[:25], rows[26], rows[25], *rows[27:]] * 12)
    (first,) = start_split(swarm, 1, right, *ENDLESS)
    first.await_training()
    for _ in range(2):
        swarm.launch(f"wrong-{len(swarm.nodes)}", "--split", "--train", wrong, "--join", first.gossip).assert_ends(3)
    first.stop_run()
    first.assert_ends()


def lose_files_and_a_node(swarm, *arguments):
    """Starts two nodes, moves their files away and kills one. Returns the other once it waits for the files."""
    parts = write_parts(swarm, "parts", synthetic_rows(ROW_COUNT))
    survivor, victim = start_split(swarm, 2, parts, *ENDLESS, *arguments)
    victim.await_own_updates()
    (swarm.directory / "parts").rename(swarm.directory / "away")
    victim.signal(SIGKILL)
    status = survivor.await_status(lambda s: s["node"]["wait_reason"] == "file", "the node waits for a file")
    assert re.search(r"parts/\d+\.svm: cannot be opened", status["node"]["waiting_for"])
    survivor.await_log("event=file_unreadable .*cannot be opened")
    return survivor


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_files_that_are_briefly_missing_do_not_end_a_node(swarm, mode):
    survivor = lose_files_and_a_node(swarm, "--mode", mode)
    (swarm.directory / "away").rename(swarm.directory / "parts")
    status = survivor.await_status(lambda s: not s["node"]["wait_reason"], "the node has read the file")
    survivor.await_updates(status["training"]["updates_total"] + ROW_COUNT)
    survivor.stop_run()
    survivor.assert_ends()


def test_a_run_that_waits_for_a_file_can_be_stopped_with_its_model(swarm):
    survivor = lose_files_and_a_node(swarm)
    survivor.stop_run()
    survivor.assert_ends(5)  # the model cannot be checked on all rows
    assert (survivor.out / "model.bin").exists()


@pytest.mark.slow
def test_a_node_leaves_with_code_1_if_files_stay_missing(swarm):
    lose_files_and_a_node(swarm).assert_ends(1, "(?s)event=data_load_failed .*event=left exit_code=1")


def test_a_node_with_a_damaged_row_file_leaves_and_says_why(swarm):
    row_file = bytearray(pathlib.Path(TRAIN).read_bytes())
    row_file[len(row_file) // 2] ^= 1
    observer = swarm.start("observer", *IDLE)
    node = swarm.start(
        "node", "--train", swarm.write("damaged.hwd", bytes(row_file)), "--expect", 1, "--join", observer.gossip
    )
    node.assert_ends(3, "(?s)damaged.hwd: .*damaged.*event=left exit_code=3")


def test_a_model_that_cannot_be_written_is_saved_in_the_temporary_directory(swarm):
    (swarm.directory / "node/model.bin/obstacle").mkdir(parents=True)
    model = swarm.directory / "model.bin"
    node = swarm.launch("node", *DATA, "--epochs", 1, "--model", model, env={"TMPDIR": str(swarm.directory)})
    node.assert_ends(1, "event=export_failed")
    rescued = pathlib.Path(re.search(r"event=model_rescued file=(\S+)", node.log)[1])
    assert (rescued.parent, rescued.stat().st_mode & 0o777) == (swarm.directory, 0o600)
    assert rescued.read_bytes() == model.read_bytes()
