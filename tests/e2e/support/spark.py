"""Starts Spark for the tests of the engines tier."""

import contextlib
import os
import shutil
import sys

import pytest

from .process import REPOSITORY

# These tests are short, so the optimizing compiler and a parallel garbage collector would only cost time.
JVM_OPTIONS = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"


@contextlib.contextmanager
def start_spark(directory, settings):
    """Yields a session in a new JVM, which works in `directory` and has it on its PATH."""
    sql = pytest.importorskip("pyspark.sql")
    if shutil.which("java") is None:
        pytest.skip("java is not installed")
    defaults = {
        "spark.driver.extraJavaOptions": JVM_OPTIONS,
        "spark.executor.extraJavaOptions": JVM_OPTIONS,
        "spark.scheduler.minRegisteredResourcesRatio": 1,
        "spark.scheduler.maxRegisteredResourcesWaitingTime": "300s",
        "spark.local.dir": directory,
        "spark.sql.session.timeZone": "America/Denver",
        "spark.sql.shuffle.partitions": 2,
        "spark.ui.enabled": False,
        "spark.ui.showConsoleProgress": False,
    }
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(directory)
        patch.setenv("PATH", str(directory), prepend=os.pathsep)
        patch.setenv("PYTHONPATH", str(REPOSITORY / "python"), prepend=os.pathsep)
        patch.setenv("PYSPARK_PYTHON", sys.executable)
        patch.setenv("SPARK_LOCAL_IP", "127.0.0.1")
        # PySpark would keep the JVM, with this environment, for the next session.
        patch.setattr("pyspark.SparkContext._gateway", None)
        patch.setattr("pyspark.SparkContext._jvm", None)
        with sql.SparkSession.builder.config(map=defaults | settings).getOrCreate() as session:
            yield session
