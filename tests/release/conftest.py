"""Builds the released files once for all tests of this folder."""

import os
import pathlib
import shutil

import pytest
from release_support import check_output

from support import REPOSITORY
from support.environment import outside_access


@pytest.fixture(scope="session", autouse=True)
def _outside_access():
    with outside_access():
        yield


@pytest.fixture(scope="session")
def release(tmp_path_factory):
    """The directory that release.sh wrote. RELEASE_DIR names an existing one to test instead."""
    if os.geteuid() != 0:
        pytest.skip("needs root")
    if not shutil.which("buildah"):
        pytest.skip("buildah is not installed")
    if directory := os.environ.get("RELEASE_DIR"):
        return pathlib.Path(directory).resolve()
    directory = tmp_path_factory.mktemp("release")
    check_output("sh", REPOSITORY / "daemon/packaging/release.sh", directory)
    return directory


@pytest.fixture(scope="session")
def program(release):
    """The released static program."""
    (path,) = release.glob("hogwild-*-linux-*")
    return path
