"""Provides the fixture `browser`."""

import pytest

from support.browser import launch_chromium


@pytest.fixture(scope="module")
def chromium():
    with launch_chromium() as browser:
        yield browser


@pytest.fixture
def browser(chromium):
    """Yields the browser that the tests share, and closes the test's tabs afterwards."""
    yield chromium
    for context in chromium.contexts:
        context.close()
