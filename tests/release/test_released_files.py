"""Installs each file of daemon/packaging/release.sh where nothing else is installed, and uses it there."""

import hashlib
import json
import platform
import re
import shutil
import zipfile

import pytest
from release_support import assert_trains, check_output, create_venv

from support import REPOSITORY

BUNDLED_PACKAGES = ["libc6-dev", "libssl-dev", "libeigen3-dev", "liblzma-dev", "libutf8proc-dev", "libjs-chart.js"]


@pytest.fixture
def wheel(release):
    (path,) = release.glob("*.whl")
    return path


def test_the_checksums_cover_all_files(release):
    files = [path for path in release.iterdir() if path.name != "SHA256SUMS"]
    expected = {f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}" for path in files}
    assert set((release / "SHA256SUMS").read_text().splitlines()) == expected


def test_the_program_trains_in_an_empty_root(program, tmp_path):
    shutil.copy(program, tmp_path / "hogwild")
    assert_trains("chroot", tmp_path, "/hogwild")


def test_the_image_trains(release, tmp_path):
    (archive,) = release.glob("hogwild-*-image-*.tar")
    buildah = ["buildah", "--storage-driver=vfs", f"--root={tmp_path}/images", f"--runroot={tmp_path}/run"]
    check_output(*buildah, "from", "--name=test", f"docker-archive:{archive}")
    config = json.loads(check_output(*buildah, "--log-level=error", "inspect", "test"))["OCIv1"]["config"]
    assert config["User"] == "65532:65532"
    assert_trains(*buildah, "run", "--isolation=chroot", "test", "--", *config["Entrypoint"])


def test_the_debian_package_installs_upgrades_and_purges(release):
    (package,) = release.glob("*.deb")
    check_output("sh", REPOSITORY / "tests/release/check_package.sh", package)


def test_the_wheel_holds_the_same_program_and_its_licence_notices(wheel, program):
    machine = platform.machine()
    assert wheel.name.endswith(f"-py3-none-manylinux_2_17_{machine}.musllinux_1_1_{machine}.whl")
    name = "-".join(wheel.name.split("-")[:2])
    with zipfile.ZipFile(wheel) as archive:
        is_same_program = archive.read(f"{name}.data/scripts/hogwild") == program.read_bytes()
        notices = archive.read(f"{name}.dist-info/licenses/copyright").decode()
        metadata = archive.read(f"{name}.dist-info/METADATA").decode()
    assert is_same_program
    assert [package for package in BUNDLED_PACKAGES if f"==== {package} ====" not in notices] == []
    assert "\nLicense-File: copyright\n" in metadata


def test_the_wheel_trains_on_a_dataframe_and_passes_the_checks_of_a_recent_scikit_learn(wheel, tmp_path):
    scripts = create_venv(tmp_path)
    check_output(scripts / "pip", "install", "--no-index", wheel)
    assert_trains(scripts / "hogwild")
    check_output(scripts / "python", "-I", "-c", "import hogwild")

    check_output(scripts / "pip", "install", "--no-compile", f"{wheel}[dataframe]", "scikit-learn==1.9.*", "pandas")
    checks = """
from hogwild import HogwildClassifier, HogwildClassifierCV, HogwildRegressor
from sklearn.utils.estimator_checks import check_estimator
for estimator in HogwildClassifier, HogwildClassifierCV, HogwildRegressor:
    check_estimator(estimator())
"""
    check_output(scripts / "python", "-I", "-W", "ignore", "-c", checks, PATH="")  # the wheel's own program

    # The five lines of the README, on the same rows as the command line.
    example = re.search(r"(?s)```python\n(.*?)```", (REPOSITORY / "README.md").read_text())[1]
    table = REPOSITORY / "docs/examples/penguins.csv"
    example = example.replace("docs/examples/penguins.csv", str(table))
    accuracy = check_output(scripts / "python", "-I", "-W", "error", "-c", example, PATH="")
    report = json.loads(check_output(scripts / "hogwild", "train", table, "--label=species", "--report=-"))
    assert float(accuracy) == pytest.approx(report["result"]["train_accuracy"], abs=0.003)
    code = "import hogwild, importlib.resources as r; assert (r.files(hogwild) / 'py.typed').is_file()"
    check_output(scripts / "python", "-I", "-c", code)
