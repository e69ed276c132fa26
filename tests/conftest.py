"""Provides the fixture `swarm`, gives each test a tier and a timeout, and turns skips into failures in CI."""

import collections
import os
import signal
import zoneinfo

import pytest

# The tests run in parallel, so the thread pools of NumPy and SciPy would only take CPU time from other tests.
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
pytest.register_assert_rewrite("support")

from support import Swarm  # noqa: E402 (must follow the registration)

TIER_OF_FOLDER = {"system": "system", "integration": "system", "kubernetes": "kubernetes", "release": "release"}
TIERS = {"default", "engines", "long", *TIER_OF_FOLDER.values()}
# These tiers compile the program, pull images or read large files. pytest.ini has the timeout of the other tiers.
TIMEOUT_SECONDS_OF_TIER = {"kubernetes": 1800, "release": 3600, "long": 7200}
# An unexpected warning fails a test of the default and the extended tier. Deprecations depend on the versions of
# packages, and the progress of SGD on the timing of threads, so those warnings are only shown.
WARNING_FILTERS = ["error::UserWarning", "error::RuntimeWarning", "default:the training loss is still decreasing"]


@pytest.fixture
def swarm():
    """Yields a Swarm, which starts nodes in a temporary directory and kills them after the test."""
    with Swarm() as swarm:
        yield swarm


def pytest_configure(config):
    """Selects the default tier unless markers or paths are given, and resets what the nodes would inherit."""
    if not config.option.markexpr and config.args_source == config.ArgsSource.TESTPATHS:
        config.option.markexpr = "default"
    # A background job ignores SIGINT, and nohup ignores SIGHUP. The nodes that tests interrupt would inherit that.
    # The workers of xdist inherit this. They may run outside of their main thread, where the call would fail.
    if not hasattr(config, "workerinput"):
        signal.signal(signal.SIGINT, signal.default_int_handler)
        signal.signal(signal.SIGHUP, signal.SIG_DFL)
    os.umask(0o022)  # Debian 13 and Ubuntu give their users 002.
    zoneinfo.reset_tzpath(["/usr/share/zoneinfo"])  # the program's database; some builds of Python bring another


@pytest.hookimpl(tryfirst=True)  # must run before -m filters the tests
def pytest_collection_modifyitems(config, items):
    """Marks each test with its tier, and with that tier's timeout and warning filters."""
    if config.args_source == config.ArgsSource.TESTPATHS:
        validate_default_cases(items)
        interleave_folders(items)

    for item in items:
        tier = find_tier(item)
        # The cases of `except_for` must lose the marker, or `-m extended` would run them again.
        item.own_markers = [marker for marker in item.own_markers if marker.name != "extended"]
        item.add_marker(tier)
        if tier in ("default", "extended"):  # Later filters take precedence, so a test's own must follow.
            item.add_marker(pytest.mark.filterwarnings(*WARNING_FILTERS), append=False)
        if tier in TIMEOUT_SECONDS_OF_TIER and not item.get_closest_marker("timeout"):
            item.add_marker(pytest.mark.timeout(TIMEOUT_SECONDS_OF_TIER[tier]))


def find_tier(item):
    """Returns the tier that a test is marked with, or that of its folder. `slow` and `timing` imply `system`."""
    marks = [marker.name for marker in item.iter_markers()]
    for mark in marks:
        if mark in TIERS:
            return mark

    if item.path.parent.name in TIER_OF_FOLDER:
        return TIER_OF_FOLDER[item.path.parent.name]
    if "slow" in marks or "timing" in marks:
        return "system"
    if "extended" in marks and item.nodeid not in list_default_cases(item):
        return "extended"
    return "default"


def list_default_cases(item):
    """Returns the full ids of the cases that `extended(except_for=...)` on a test keeps in the default tier."""
    function = item.nodeid.partition("[")[0]
    markers = item.iter_markers("extended")
    return [f"{function}[{case}]" for marker in markers for case in marker.kwargs.get("except_for", [])]


def validate_default_cases(items):
    """Fails if `except_for` names an unknown case. Otherwise, a renamed case would silently leave the default tier."""
    unknown = {case for item in items for case in list_default_cases(item)} - {item.nodeid for item in items}
    if unknown:
        raise pytest.UsageError(f"except_for names cases that do not exist: {sorted(unknown)}")


def interleave_folders(items):
    """Lets the folders take turns, file by file, so that tests that wait for nodes run beside tests that compute."""
    files_in_folder = collections.Counter()
    turn_of_file = {}
    for path in dict.fromkeys(item.path for item in items):
        turn_of_file[path] = files_in_folder[path.parent]
        files_in_folder[path.parent] += 1
    items.sort(key=lambda item: turn_of_file[item.path])


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    fail_if_skipped_in_ci((yield).get_result())


@pytest.hookimpl(hookwrapper=True)
def pytest_make_collect_report():
    fail_if_skipped_in_ci((yield).get_result())


def fail_if_skipped_in_ci(report):
    """Turns a skip into a failure if CI=true. CI installs all dependencies, so a skip means a broken setup."""
    if report.skipped and os.environ.get("CI") == "true" and not hasattr(report, "wasxfail"):
        report.outcome = "failed"
        report.longrepr = f"{report.longrepr[2]} (a skip is a failure with CI=true)"
