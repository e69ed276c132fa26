"""The saved Spark models of released versions open whole, as docs/reference/compatibility.md promises.

If a test fails, fix the package. Never regenerate the files in spark/; see make_files.py.
"""

import json
import shutil

import pytest
from pickled_estimators import pd
from saved_spark_models import SETTINGS, describe, load_frame
from stored_files import INPUTS, ROOT, assert_contains, for_each, read_json

from support.spark import start_spark

pytestmark = [pytest.mark.engines, pytest.mark.filterwarnings("ignore::UserWarning")]


@pytest.fixture(scope="module")
def spark(tmp_path_factory):
    with start_spark(tmp_path_factory.mktemp("spark"), SETTINGS) as session:
        yield session


def load(path):
    """Loads the directory beside the record `path`."""
    api = pytest.importorskip("hogwild.spark")
    return getattr(api, read_json(path)["class"]).load(str(path.with_suffix("")))


@for_each("path", "spark/*/*.json")
def test_a_saved_stage_has_the_same_parameters_and_predictions_also_when_it_is_saved_again(spark, path, tmp_path):
    stage = load(path)
    assert_contains(describe(spark, stage), read_json(path))
    stage.save(str(tmp_path / "again"))
    assert_contains(describe(spark, type(stage).load(str(tmp_path / "again"))), read_json(path))


@for_each("path", "spark/*/classifier.json")
def test_a_saved_model_can_be_updated(spark, path):
    estimator = load(path).to_sklearn()
    later, test = (pd.read_csv(INPUTS / f"{part}.csv") for part in ["later", "test"])
    columns, before = list(estimator.feature_names_in_), estimator.coef_.copy()
    accuracy = estimator.score(test[columns], test.grade)
    assert estimator.partial_fit(later[columns], later.grade).score(test[columns], test.grade) > accuracy - 0.03
    assert estimator.coef_.tolist() != before.tolist()


@for_each("path", "spark/*/unfitted.json")
def test_a_saved_estimator_can_be_fitted(spark, path):
    assert load(path).fit(load_frame(spark, "later")).classes == ["low", "so-so", "très-bon"]


def test_a_model_of_a_newer_version_is_refused(spark, tmp_path):
    stored = ROOT / "spark/ca059aef/regressor"
    shutil.copytree(stored / "metadata", tmp_path / "metadata")
    row = spark.read.parquet(str(stored / "data")).first()
    newer = (row.model, json.dumps(json.loads(row.state) | {"version": 1000}))
    spark.createDataFrame([newer], "model binary, state string").write.parquet(str(tmp_path / "data"))
    with pytest.raises(ValueError, match="newer version of hogwild.*upgrade"):
        pytest.importorskip("hogwild.spark").SparkHogwildRegressorModel.load(str(tmp_path))
