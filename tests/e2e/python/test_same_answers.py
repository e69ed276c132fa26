"""`hogwild predict`, the server and Python give the same predictions and the same warnings."""

import warnings

import pytest
from customers import pd

from hogwild import HogwildClassifier
from support.awkward_rows import AWKWARD_ROWS, Answer, ask_predict, strip_place, train_model


def ask_server(server, row):
    answer = server.predict([row])
    probability = answer["predictions"][0]["probabilities"]["default"]
    return Answer(probability, [strip_place(warning) for warning in answer.get("warnings", [])])


def ask_python(estimator, row):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        probability = estimator.predict_proba(pd.DataFrame([row]))[0, 0]
    return Answer(probability, [str(warning.message) for warning in caught])


def test_awkward_rows_get_the_same_answer_on_every_route(swarm):
    model = train_model(swarm)
    server, estimator = swarm.serve(model), HogwildClassifier.load(model)
    for name, (row, warning) in AWKWARD_ROWS.items():
        expected = ask_predict(swarm, model, row)
        assert len(expected.warnings) == (1 if warning else 0), name
        assert all(warning in line for line in expected.warnings), name
        for answer in ask_server(server, row), ask_python(estimator, row):
            assert answer == (pytest.approx(expected.probability, rel=1e-5), expected.warnings), name
