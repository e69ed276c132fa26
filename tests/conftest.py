"""Sorts the tests into tiers, and turns skips into failures in CI."""

import os
import signal

import pytest

TIER_OF_FOLDER = {"system": "system", "integration": "system", "kubernetes": "kubernetes", "release": "release"}
TIERS = {"default", "long", "real_data", *TIER_OF_FOLDER.values()}


def pytest_configure(config):
    if not config.option.markexpr and config.args_source == config.ArgsSource.TESTPATHS:
        config.option.markexpr = "default"
    # A background job ignores SIGINT, and the nodes that tests interrupt would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.hookimpl(tryfirst=True)  # before -m selects
def pytest_collection_modifyitems(items):
    """Gives each test the tier of its folder, unless the test names a tier itself. Slow tests go to `system`."""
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
    """CI installs everything that a tier needs, so a skip there means that the set-up is broken."""
    if report.skipped and os.environ.get("CI") == "true" and not hasattr(report, "wasxfail"):
        report.outcome = "failed"
        report.longrepr = f"{report.longrepr[2]} (a skip is a failure with CI=true)"
