"""No output is readable by a user who cannot read the input files."""

import os
import shlex
import stat
import struct
import tempfile
from pathlib import Path

import pytest

from support import ANY_PORTS, HOGWILD, NOBODY, hogwild, needs_root, needs_tool, shell

ROWS = "patient,age,label\n" + "".join(f"name {i % 30},{20 + i % 61},{i % 2}\n" for i in range(300))


def write_rows(path, mode):
    path.write_text(ROWS)
    path.chmod(mode)
    return path


def get_mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def train(rows, model, *options):
    """Trains a model, and returns its mode."""
    hogwild("train", rows, "--model", model, *options)
    return get_mode(model)


@pytest.mark.parametrize("mode", [0o600, 0o640, 0o644], ids=oct)
def test_the_outputs_of_every_command_get_the_mode_of_the_rows(tmp_path, mode):
    write_rows(tmp_path / "rows.csv", mode)
    write_rows(tmp_path / "open.csv", 0o644)
    for command in [
        "train rows.csv --model a.model --weights-csv weights.csv --report a.json --out out",
        "train open.csv --test rows.csv --model tested.model",
        "train open.csv --init a.model --model updated.model --force",
        "train open.csv --recipe a.model --model converted.model",
        "data convert rows.csv rows.hwd --model recipe.model",
        "predict a.model open.csv --output predicted.csv.gz --report predicted.html",
        "export a.model exported.model",
        "report out --report again.html --upload none",
    ]:
        hogwild(*command.split(), cwd=tmp_path)

    modes = {path.name: get_mode(path) for path in tmp_path.rglob("*") if path.is_file()}
    assert len(modes) > 15
    assert modes == dict.fromkeys(modes, mode) | {"open.csv": 0o644}


def test_one_private_file_of_a_folder_closes_a_model_that_was_open(tmp_path):
    folder, model = tmp_path / "rows", tmp_path / "model"
    folder.mkdir()
    write_rows(folder / "1.csv", 0o644)
    assert train(folder, model) == 0o644
    write_rows(folder / "2.csv", 0o600)
    assert train(folder, model) == 0o600


def test_a_pipe_follows_the_umask_and_a_redirected_file_does_not(tmp_path):
    rows, program = write_rows(tmp_path / "rows.csv", 0o600), shlex.quote(str(HOGWILD))
    shell(f"cat {rows} | {program} train - --from csv --model {tmp_path}/piped")
    shell(f"{program} train - --from csv --model {tmp_path}/redirected <{rows}")
    assert (get_mode(tmp_path / "piped"), get_mode(tmp_path / "redirected")) == (0o644, 0o600)


def test_a_closed_directory_limits_only_the_outputs_outside_of_it():
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        shared, closed = Path(name), Path(name, "closed")
        shared.chmod(0o755)
        closed.mkdir(0o700)
        rows = write_rows(closed / "rows.csv", 0o644)
        (shared / "link.csv").symlink_to(rows)

        assert train(rows, closed / "model") == 0o644
        assert train(rows, shared / "model") == 0o600
        assert train(shared / "link.csv", shared / "linked") == 0o600


def test_an_access_control_list_does_not_open_a_model_to_the_group(tmp_path):
    # The owner and one other user can read, but the mode shows 640. See acl(5) and linux/posix_acl_xattr.h.
    entries = [(0x01, 6, -1), (0x02, 4, os.getuid()), (0x04, 0, -1), (0x10, 4, -1), (0x20, 0, -1)]
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    rows = write_rows(tmp_path / "rows.csv", 0o600)
    os.setxattr(rows, "system.posix_acl_access", acl)

    assert get_mode(rows) == 0o640
    assert train(rows, tmp_path / "model") == 0o600


@pytest.mark.system
@pytest.mark.smoke
@needs_root
def test_a_model_gets_the_group_of_its_rows_and_loses_an_owner_who_cannot_read_them(tmp_path):
    rows, model = write_rows(tmp_path / "rows.csv", 0o640), tmp_path / "model"
    os.chown(rows, 0, 51001)
    model.touch()
    os.chown(model, NOBODY, NOBODY)
    assert train(rows, model) == 0o640
    assert (model.stat().st_uid, model.stat().st_gid) == (0, 51001)

    other = write_rows(tmp_path / "other.csv", 0o640)
    assert train(rows, model, "--test", other) == 0o600


@pytest.mark.parametrize("mode", [0o600, 0o644], ids=oct)
def test_checkpoints_and_the_results_of_a_node_without_files_are_always_private(swarm, mode):
    rows, state = write_rows(swarm.directory / "rows.csv", mode), swarm.directory / "state"
    first, joiner = swarm.start_together(["--train", rows, "--state", state], [])
    swarm.assert_same_result([first, joiner], accuracy=None)

    assert get_mode(state / "checkpoint") == 0o600
    assert {get_mode(first.out / name) for name in ["model.bin", "report.json", "report.html"]} == {mode}
    assert {get_mode(joiner.out / name) for name in ["model.bin", "report.json", "report.html"]} == {0o600}


@pytest.mark.parametrize("option", ["--init", "--test"])
def test_a_joiner_with_open_rows_keeps_the_other_files_of_the_job_private(swarm, option):
    rows, secret = write_rows(swarm.directory / "open.csv", 0o644), write_rows(swarm.directory / "rows.csv", 0o600)
    if option == "--init":
        model = swarm.directory / "model"
        assert train(secret, model) == 0o600
        secret = model

    nodes = swarm.start_together(["--train", rows, option, secret], ["--train", rows])
    swarm.assert_same_result(nodes, accuracy=None)
    assert {get_mode(node.out / name) for node in nodes for name in ["model.bin", "report.json"]} == {0o600}


def test_a_joiner_with_all_open_rows_of_the_job_follows_the_umask(swarm):
    rows = write_rows(swarm.directory / "open.csv", 0o644)
    nodes = swarm.start_together(["--train", rows, "--test", "20%"], ["--train", rows])
    swarm.assert_same_result(nodes, accuracy=None)
    assert {get_mode(node.out / "model.bin") for node in nodes} == {0o644}


@pytest.mark.parametrize("mode", [0o600, 0o644], ids=oct)
def test_a_log_file_that_quotes_the_rows_gets_their_mode(tmp_path, mode):
    rows, test, log = write_rows(tmp_path / "rows.csv", mode), tmp_path / "test.csv", tmp_path / "node.log"
    test.write_text("patient,age,label\nSmith,30,1\n")
    options = ["--test", test, "--out", tmp_path / "out", "--log-file", log, "--log-level", 2]
    hogwild("node", rows, *options, *ANY_PORTS)
    assert "Smith" in log.read_text()
    assert get_mode(log) == mode


@pytest.mark.system
@needs_tool("strace")
@pytest.mark.parametrize("mode", [0o640, 0o644], ids=oct)
def test_the_group_keeps_its_access_if_fchown_is_forbidden_as_in_the_systemd_unit(tmp_path, mode):
    rows, model = write_rows(tmp_path / "rows.csv", mode), tmp_path / "model"
    forbid = "strace -f -o /dev/null -e trace=fchown -e inject=fchown:error=EPERM"
    for _ in range(2):  # The second model replaces the first.
        shell(f"{forbid} {shlex.quote(str(HOGWILD))} train {rows} --model {model}")
        assert get_mode(model) == mode


def test_a_model_from_python_follows_the_umask(tmp_path):
    pandas = pytest.importorskip("pandas")
    from hogwild import HogwildClassifier

    table = pandas.read_csv(write_rows(tmp_path / "rows.csv", 0o600))
    HogwildClassifier().fit(table[["age"]], table["label"]).save(tmp_path / "model")
    assert get_mode(tmp_path / "model") == 0o644
