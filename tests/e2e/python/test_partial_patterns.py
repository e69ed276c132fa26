"""A model that lists only some pairs of a feature and a class behaves like the same model with explicit zeros."""

import pickle
import tracemalloc
from urllib.parse import unquote

import pytest
from customers import make_customers, np, pd
from scipy import sparse

from hogwild import HogwildClassifier
from hogwild._archive import read_archive, write_archive
from hogwild._model import Model
from support import REPOSITORY, hogwild

pytestmark = pytest.mark.filterwarnings("ignore::hogwild.HogwildWarning")

TABLE, SCORE = make_customers(300)
CLASSES = pd.qcut(SCORE, 5, labels=False)
MATRIX = sparse.random(300, 40, density=0.1, format="csr", random_state=0)
STORED = REPOSITORY / "tests/e2e/compatibility/models/ca059aef"


def save_both_forms(X, directory):
    """Fits a model, sets some of its weights to 0, and returns its files with a full and with a partial pattern."""
    fields = read_archive(HogwildClassifier(alpha=0.01).fit(X, CLASSES)._model.content)
    weights = fields["weights"].reshape(-1, 5)
    weights[np.abs(weights) < np.abs(weights).max(axis=1, keepdims=True) / 2] = 0
    pairs = sparse.csr_matrix(weights)
    assert pairs.nnz < weights.size
    pattern = {"starts": pairs.indptr.astype("<u4"), "outputs": pairs.indices.astype("<u2")}

    full, partial = directory / "full.model", directory / "partial.model"
    full.write_bytes(write_archive(fields))
    partial.write_bytes(write_archive(fields | {"pattern": pattern, "weights": pairs.data}))
    return full, partial


def test_the_program_predicts_explains_and_exports_the_same(tmp_path):
    TABLE.to_csv(tmp_path / "rows.csv", index=False)

    def list_outputs(model):
        outputs = [hogwild("predict", model, tmp_path / "rows.csv", "--probabilities", "--contributions").stdout]
        for name in ["weights.csv", "weights.liblinear"]:
            hogwild("export", model, tmp_path / name)
            outputs.append((tmp_path / name).read_text())
        return outputs

    full, partial = map(list_outputs, save_both_forms(TABLE, tmp_path))
    assert partial == full


@pytest.mark.parametrize("X", [TABLE, MATRIX, MATRIX.toarray()], ids=["table", "sparse", "array"])
def test_an_estimator_builds_its_coefficients_on_first_use_and_respects_edits(X, tmp_path):
    full, partial = map(HogwildClassifier.load, save_both_forms(X, tmp_path))
    partial = pickle.loads(pickle.dumps(partial))
    assert partial.decision_function(X) == pytest.approx(full.decision_function(X))
    assert partial.coef_names_.tolist() == full.coef_names_.tolist()
    assert "coef_" not in vars(partial)

    assert type(partial.coef_) is np.ndarray
    assert partial.coef_.tolist() == full.coef_.tolist()
    assert partial.intercept_.tolist() == full.intercept_.tolist()

    before = partial.decision_function(X)
    for estimator in (full, partial):
        estimator.coef_[2] += 0.5
    partial.save(tmp_path / "edited.model")
    for edited in (partial, pickle.loads(pickle.dumps(partial)), HogwildClassifier.load(tmp_path / "edited.model")):
        assert edited.decision_function(X) == pytest.approx(full.decision_function(X))
    assert partial.decision_function(X) != pytest.approx(before)


def test_a_new_fit_replaces_the_coefficients():
    estimator = HogwildClassifier(alpha=0.01)
    assert not hasattr(estimator, "coef_")
    assert len(estimator.fit(TABLE, CLASSES).coef_) == 5
    assert len(estimator.fit(TABLE, CLASSES % 3).coef_) == 3


def test_a_model_of_many_classes_loads_in_less_memory_than_its_coefficients():
    tracemalloc.start()
    estimator = HogwildClassifier.load(STORED / "classes.model")
    _, peak_bytes = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert peak_bytes < estimator.coef_.nbytes / 2


def test_loading_decodes_the_name_of_each_class_once(monkeypatch):
    decoded = []
    monkeypatch.setattr("hogwild._recipe.unquote", lambda name: decoded.append(name) or unquote(name))
    classes = HogwildClassifier.load(STORED / "classes.model").classes_
    assert decoded.count(classes[0]) == 1


def test_a_mask_in_an_older_pickle_gives_the_weights_that_the_program_reads():
    # Without a recipe, only the mask shows that the file is old.
    table_fields = dict.fromkeys(["recipe", "term_means", "column_shares", "state"])
    masked = Model(write_archive(read_archive((STORED / "classes.model").read_bytes()) | table_fields))
    converted = HogwildClassifier.load(STORED / "classes.model")._model
    assert "pattern" in read_archive(converted.content)
    assert (masked.weights != converted.weights).nnz == 0


def test_edited_weights_keep_the_pattern_of_the_state(tmp_path):
    estimator = HogwildClassifier.load(STORED / "classes.model")
    original = read_archive(estimator._model.content)
    assert len(original["state_pattern"]["outputs"]) == 0

    estimator.coef_[0] += 1
    estimator.save(tmp_path / "edited.model")
    edited = read_archive((tmp_path / "edited.model").read_bytes())
    assert edited["state_pattern"]["outputs"].tolist() == original["pattern"]["outputs"].tolist()
