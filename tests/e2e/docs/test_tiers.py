"""Every test runs in some tier of tests/run.sh."""

import re

from support import REPOSITORY

TESTS = REPOSITORY / "tests"


def test_the_script_runs_each_tier_that_a_python_test_can_get(pytestconfig):
    conftest = pytestconfig.pluginmanager.get_plugin(str(TESTS / "conftest.py"))
    assert conftest.TIERS <= set(re.findall(r"(?m)^tier_(\w+)\(\)", (TESTS / "run.sh").read_text()))


def test_each_file_of_unit_tests_is_built():
    listed = {
        (build_file.parent / name).resolve()
        for build_file in TESTS.rglob("meson.build")
        for name in re.findall(r"'([^']+\.cpp)'", build_file.read_text())
    }
    assert set(TESTS.rglob("*_test.cpp")) <= listed


def test_each_file_of_unit_tests_has_a_suite_by_which_one_sh_selects_its_cases():
    suite = re.compile(r'BOOST_\w*TEST_SUITE\("?[a-z]')
    assert [path for path in TESTS.rglob("*_test.cpp") if not suite.search(path.read_text())] == []
