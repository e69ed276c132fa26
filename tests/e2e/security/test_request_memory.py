"""No prediction request within the documented limits takes 250 MiB, however its size is amplified."""

import itertools
import pathlib
import random
import re

import pytest

from support import hogwild

MAX_BODY_BYTES = 1 << 20
COLUMNS = "abcdef"


def fill(start, unit, end=""):
    """Returns the longest allowed body that repeats `unit` between `start` and `end`."""
    return start + unit * ((MAX_BODY_BYTES - len(start) - len(end)) // len(unit.encode())) + end


def train_plain(swarm):
    return [swarm.write("rows.csv", "label,a\n" + "".join(f"{i % 2},{i / 7}\n" for i in range(500)))]


def train_long_classes(swarm):
    return [swarm.write("rows.csv", "label,a\n" + "".join(f"{'xy'[i % 2] * 1000},{i / 7}\n" for i in range(500)))]


def train_crosses(swarm):
    """Returns the arguments for a model in which an empty row has over a hundred features."""
    draw = random.Random(1).random
    rows = "".join(f"{i % 2}," + ",".join(f"{draw():.4f}" for _ in COLUMNS) + "\n" for i in range(500))
    crosses = [f"--cross={a}:{b}" for a, b in itertools.combinations(COLUMNS, 2)]
    return [swarm.write("rows.csv", f"label,{','.join(COLUMNS)}\n{rows}"), "--splines", *crosses]


def train_text(swarm):
    rows = "".join(f"{'xy'[i % 2] * 1000}\tword{i % 2} w{i}\n" for i in range(500))
    return [swarm.write("rows.txt", rows), "--from", "text", "--char-ngrams"]


def train_svmlight(swarm):
    return [swarm.write("rows.svm", "".join(f"{i % 2} {i % 2 + 1}:1\n" for i in range(500)))]


# The model, the query, the body, and a part of the error, or None if the request is answered.
REQUESTS = {
    "widest header": (train_plain, "from=csv", fill("a", ",", "\n" * 100), "more fields than the limit"),
    "wide header": (train_plain, "from=csv", fill("a" + "," * 999_000, "\n"), "at most 16385 columns"),
    "widest allowed rows": (train_plain, "from=csv", fill("a" + "," * 16384 + "\n", "1" + "," * 16384 + "\n"), None),
    "short rows under a wide header": (train_plain, "from=csv", fill("a" + "," * 16000 + "\n", "1\n"), "fewer rows"),
    "most rows": (train_plain, "from=csv", fill("a\n", "1\n"), None),
    "long classes in csv": (train_long_classes, "from=csv", fill("a\n", "1\n"), "response is limited"),
    "long classes in json": (train_long_classes, "from=json", fill("[", '{"a":1},', "{}]"), "response is limited"),
    "long classes in text": (train_text, "from=text", fill("", "a\n"), "response is limited"),
    "empty objects": (train_crosses, "from=json", fill('[{"a":1}', ",{}", "]"), "fewer rows"),
    "empty fields": (train_crosses, "from=csv&contributions", fill("a,b,c,d,e,f\n", ",,,,,\n"), "fewer rows"),
    "nested keys": (train_plain, "from=json", fill('[{"a":1,"' + "k" * 4000 + '":{', '"k":1,', '"k":1}}]'), None),
    "text that grows when normalized": (train_text, "from=text", fill("", "\ufdfa"), None),
    "empty svmlight rows": (train_svmlight, "from=svmlight", fill("", "0\n"), None),
}


@pytest.mark.parametrize("name", REQUESTS)
def test_a_request_takes_less_than_250_mib(swarm, name):
    make_arguments, query, body, error = REQUESTS[name]
    model = swarm.directory / "my.model"
    hogwild("train", *make_arguments(swarm), "--model", model)
    server = swarm.serve(model)

    status, _, text = server.request(f"/v1/predict?{query}", "POST", body=body.encode())
    assert status == (400 if error else 200), text[:500]
    assert not error or error in text
    peak_kib = re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{server.process.pid}/status").read_text())[1]
    assert int(peak_kib) < 250 << 10
