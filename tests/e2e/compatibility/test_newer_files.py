"""A file of a newer version gets a clear error, and stays untouched."""

import json
import pickle
import re
import struct
import zlib

import pytest
from checkpointed_runs import expand
from stored_files import INPUTS, ROOT, read_json

from support import hogwild

NEWER = re.compile(r"newer version.*upgrade", re.DOTALL | re.IGNORECASE)


def make_newer_model(version):
    """Returns a model file that has another `version`, and a valid checksum."""
    _, _, rest = (ROOT / "models/ca059aef/svm.model").read_bytes()[:-4].partition(b"\n")
    content = b"hogwild model %d\n%b" % (version, rest)
    return content + struct.pack("<I", zlib.crc32(content))


def assert_refused(path, *command):
    """Checks that `command` fails because of the version of the file `path`, and does not change the file."""
    before = path.read_bytes()
    assert NEWER.search(hogwild(*command, code=3).stderr)
    assert path.read_bytes() == before


def test_a_newer_model_is_refused(swarm):
    model, rows = swarm.write("newer.model", make_newer_model(99)), INPUTS / "later.svm"
    assert_refused(model, "info", model)
    assert_refused(model, "predict", model, rows)
    assert_refused(model, "serve", model, "--http", "127.0.0.1:0")
    assert_refused(model, "export", model, swarm.directory / "public.model")
    assert_refused(model, "train", rows, "--init", model)


def test_a_newer_row_file_is_refused(swarm):
    content = (ROOT / "rows/ca059aef/sparse.hwd").read_bytes()
    rows = swarm.write("newer.hwd", content[:8] + struct.pack("<I", 99) + content[12:])
    assert_refused(rows, "train", rows)
    assert_refused(rows, "data", "info", rows)


def test_a_newer_checkpoint_is_refused(swarm):
    stored = ROOT / "checkpoints/ca059aef/svm-async-sgd.json"
    record, content = read_json(stored), b"hwckpt99\n" + stored.with_suffix(".1").read_bytes().partition(b"\n")[2]
    checkpoint = swarm.write("checkpoint", content)
    node = swarm.launch("a", *expand(record["nodes"][0]), "--cluster", record["cluster"], "--state", swarm.directory)
    node.assert_ends(3)
    assert NEWER.search(node.log)
    assert checkpoint.read_bytes() == content


@pytest.mark.parametrize("version", ["0.100.0", "100.0.0"])
def test_a_newer_report_is_refused(swarm, version):
    newer = read_json(ROOT / "reports/ca059aef/folds.json") | {"version": version}
    report = swarm.write("report.json", json.dumps(newer))
    assert_refused(report, "report", swarm.directory)
    assert_refused(report, "report", swarm.directory, "--report", report)


def test_python_refuses_a_newer_model_and_a_newer_pickle(swarm):
    pytest.importorskip("sklearn")
    from hogwild import HogwildClassifier

    with pytest.raises(ValueError, match=NEWER):
        HogwildClassifier.load(swarm.write("newer.model", make_newer_model(99)))

    state = pickle.loads((ROOT / "pickles/ca059aef/classifier-array.pickle").read_bytes()).__getstate__()
    for change in [{"version": 99}, {"fitted": state["fitted"] | {"model": make_newer_model(99)}}]:
        with pytest.raises(ValueError, match=NEWER):
            HogwildClassifier.__new__(HogwildClassifier).__setstate__(state | change)
