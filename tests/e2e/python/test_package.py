"""The package as a whole: its imports, its version and its docstrings."""

import doctest
import inspect
import re
import subprocess
import sys

import pytest

import hogwild
from support import clean_environment, run

ESTIMATORS = ["HogwildClassifier", "HogwildRegressor"]


def run_python(*arguments):
    command = [sys.executable, *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False, env=clean_environment())


def test_the_package_needs_no_dependencies_and_names_the_extra_for_the_estimators():
    completed = run_python(
        "-S", "-c", "import hogwild; print(hogwild.__version__); from hogwild import HogwildRegressor"
    )
    assert completed.stdout.split() == run("--version").stdout.split()[1:2]
    assert "install it with: pip install 'hogwild[sklearn]'" in completed.stderr


@pytest.mark.slow
def test_only_tables_need_pyarrow():
    pytest.importorskip("pandas")
    code = """
import sys
sys.modules["pyarrow"] = None
import pandas, hogwild
print(hogwild.HogwildClassifier().fit([[1], [2]] * 9, [1, 2] * 9).coef_names_)
hogwild.HogwildClassifier().fit(pandas.DataFrame({"x": ["a", "b"]}), [1, 2])
"""
    completed = run_python("-c", code)
    assert completed.stdout == "['x0']\n", completed.stderr
    assert completed.stderr.endswith("pip install 'hogwild[dataframe]'\n")


@pytest.mark.parametrize(
    ("extra", "code"),
    [
        ("dask", "from hogwild._cluster.dispatch import import_dask_engine; import_dask_engine()"),
        ("spark", "import hogwild.spark"),
    ],
)
def test_a_missing_engine_names_its_extra(extra, code):
    completed = run_python("-c", f"import sys; sys.modules['dask'] = sys.modules['pyspark'] = None; {code}")
    assert completed.stderr.endswith(f"pip install 'hogwild[{extra}]'\n")


def list_documented(docstring, section):
    text = inspect.cleandoc(docstring).partition(f"{section}\n{'-' * len(section)}\n")[2].partition("\n\n")[0]
    return set(re.findall(r"(?m)^(\w+) : ", text))


@pytest.mark.parametrize("name", ESTIMATORS)
def test_the_docstrings_list_all_parameters_and_attributes_and_their_examples_work(name):
    pandas = pytest.importorskip("pandas")
    pytest.importorskip("sklearn")
    estimator_type = getattr(hogwild, name)
    estimator = estimator_type().fit(pandas.DataFrame({"x": [1, 2] * 20}), [1, 2] * 20)
    assert list_documented(estimator.__doc__, "Parameters") == set(estimator.get_params())
    attributes = {name for name in dir(estimator) if re.fullmatch(r"[a-z]\w*_", name)}
    assert list_documented(estimator.__doc__, "Attributes") == attributes
    for method_name, method in inspect.getmembers(estimator, inspect.ismethod):
        if method.__module__.startswith("hogwild") and not method_name.startswith("_"):
            assert list_documented(method.__doc__, "Parameters") == set(inspect.signature(method).parameters)
    examples = doctest.DocTestParser().get_doctest(estimator.__doc__, {}, name, None, None)
    results = doctest.DocTestRunner().run(examples)
    assert (results.failed, results.attempted > 0) == (0, True)
