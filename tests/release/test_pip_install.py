"""`pip install` builds the program and the Python package from source."""

import os
import re

import pytest
from release_support import assert_trains_a_cluster, assert_trains_and_predicts, check_output, create_venv, run

from support import REPOSITORY

# Use the same warning flags as run.sh, so that ccache can reuse its object files.
WERROR = ["--config-settings=setup-args=--werror"] if os.environ.get("CI") == "true" else []


@pytest.fixture(scope="module")
def scripts(tmp_path_factory):
    return create_venv(tmp_path_factory.mktemp("venv"))


def test_pip_installs_the_checkout(scripts, tmp_path):
    # Without git, so that the test also sees the version of a build from a source archive.
    check_output(scripts / "pip", "install", *WERROR, REPOSITORY, GIT_OBJECT_DIRECTORY="/nonexistent")
    assert_trains_and_predicts(scripts / "hogwild", directory=tmp_path)
    code = "import hogwild, importlib.metadata as m; print('hogwild', m.version('hogwild'))"
    assert check_output(scripts / "hogwild", "--version") == check_output(scripts / "python", "-I", "-c", code)


def test_pip_installs_from_a_git_url_and_the_package_predicts_a_table(tmp_path):
    scripts = create_venv(tmp_path)
    requirement = f"hogwild[dataframe] @ git+{REPOSITORY.as_uri()}"
    check_output(scripts / "pip", "install", "--no-compile", *WERROR, requirement)
    assert_trains_a_cluster(scripts / "hogwild", directory=tmp_path)

    code = """
import pyarrow
from hogwild import HogwildClassifier
X = pyarrow.table({"colour": ["red", "blue"] * 10})
print(HogwildClassifier().fit(X, ["warm", "cold"] * 10).predict(X[:2]))
"""
    assert check_output(scripts / "python", "-I", "-W", "ignore", "-c", code, PATH="") == "['warm' 'cold']\n"


def test_pip_names_a_missing_library_and_the_command_that_installs_it(scripts, tmp_path):
    if (REPOSITORY / "build/conda").exists():
        pytest.skip("the conda-forge environment has all libraries")
    result = run(scripts / "pip", "install", REPOSITORY, PKG_CONFIG_LIBDIR=str(tmp_path), PKG_CONFIG_PATH="")
    assert result.returncode != 0
    assert re.search(r"missing or too old:\s.*libspdlog-dev.*\s+Run 'sh run.sh build'", result.stdout), result.stdout
