"""Assigns each test to a tier, and turns skips into failures in CI."""

import os
import signal

import pytest

TIER_OF_FOLDER = {"system": "system", "integration": "system", "kubernetes": "kubernetes", "release": "release"}
TIERS = {"default", "engines", "long", "real_data", *TIER_OF_FOLDER.values()}


def pytest_configure(config):
    """Selects the default tier unless markers or paths are given, and restores the SIGINT handler."""
    if not config.option.markexpr and config.args_source == config.ArgsSource.TESTPATHS:
        config.option.markexpr = "default"
    # A background job ignores SIGINT, and the nodes that tests interrupt would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.hookimpl(tryfirst=True)  # must run before -m filters the tests
def pytest_collection_modifyitems(items):
    """Marks each test with the tier of its folder, unless it already has a tier. Slow tests go to `system`."""
    for item in items:
        if any(marker.name in TIERS for marker in item.iter_markers()):
            continue
        fallback = "system" if item.get_closest_marker("slow") else "default"
        item.add_marker(TIER_OF_FOLDER.get(item.path.parent.name, fallback))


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
