"""Finds the stored files, which are in KIND/VERSION/, and reads and writes the JSON records beside them."""

import json
import pathlib

import pytest

ROOT = pathlib.Path(__file__).resolve().parent
INPUTS = ROOT / "inputs"


def for_each(argument, pattern, quick=None):
    """Runs a test for each path that matches `pattern`, with the id VERSION-NAME.

    If `quick` lists ids, the other cases belong to the extended tier.
    """
    paths = sorted(ROOT.glob(pattern))
    assert paths, f"no stored file matches {pattern}"

    def decorate(test):
        if quick is not None:
            test = pytest.mark.extended(except_for=quick)(test)
        return pytest.mark.parametrize(argument, paths, ids=lambda path: f"{path.parent.name}-{path.stem}")(test)

    return decorate


def read_json(path):
    return json.loads(path.read_text(encoding="utf-8"))


def write_json(path, record):
    """Writes a dict with a line for each key. Fails if the file exists."""
    lines = (f"{json.dumps(key)}: {json.dumps(value, ensure_ascii=False)}" for key, value in record.items())
    with open(path, "x", encoding="utf-8") as file:
        file.write("{\n" + ",\n".join(lines) + "\n}\n")


def close_to(expected):
    """Allows for the rounding of other CPUs and libraries: a score adds many features, which have 7 digits each."""
    return expected if isinstance(expected, str) else pytest.approx(expected, rel=2e-5, abs=2e-5)


def assert_contains(actual, expected, where=""):
    """Checks that JSON data has all of `expected`, up to rounding. Later versions may add fields."""
    if isinstance(expected, dict):
        for name, value in expected.items():
            assert_contains(actual[name], value, f"{where}.{name}")
    elif isinstance(expected, list):
        for item, value in zip(actual, expected, strict=True):
            assert_contains(item, value, f"{where}[]")
    else:
        assert actual == (close_to(expected) if isinstance(expected, float) else expected), where
