"""Rows that every route must answer alike: `hogwild predict`, the server, the form and Python."""

import re
from typing import NamedTuple

from .loans import make_loans, write_loans
from .process import hogwild

ORDINARY = {
    "rate": "13.5",
    "debt": "20.5",
    "term": "60",
    "months": "24",
    "year": "2014",
    "region": "r1",
    "purpose": "new car",
}
# Each row has the texts as a user types them, and a part of its only warning, or None.
AWKWARD_ROWS = {
    "ordinary": (ORDINARY, None),
    "next year": (ORDINARY | {"year": "2016"}, None),
    "other case": (ORDINARY | {"purpose": "NEW CAR"}, None),
    "usual gaps": (ORDINARY | {"debt": "", "purpose": ""}, None),
    "missing rate": (ORDINARY | {"rate": ""}, '"rate": values such as "" are missing'),
    "larger rate": (ORDINARY | {"rate": "1350"}, '"rate": values such as "1350" are far outside'),
    "smaller rate": (ORDINARY | {"rate": "0.135"}, "check whether the unit has changed"),
    "percent sign": (ORDINARY | {"rate": "13.5%"}, "check whether the unit has changed"),
    "new region": (ORDINARY | {"region": "north"}, '"region": values such as "north" did not occur in training'),
    "unknown words": (ORDINARY | {"purpose": "neues Auto"}, '"purpose": the text "neues Auto" has no known word'),
    "no words": (ORDINARY | {"purpose": "!!!"}, '"purpose": the text "!!!" has no known word'),
}


class Answer(NamedTuple):
    """The probability of "default", and the warnings after strip_place()."""

    probability: float
    warnings: list[str]


def strip_place(warning):
    """Removes the line or the row from a warning, since each route counts in its own input."""
    return re.sub(r" in (line|row) \d+", "", warning)


def train_model(swarm):
    """Trains a model that predicts "default" or "paid", and returns its path."""
    model = swarm.directory / "loans.model"
    history = write_loans(swarm, "history.csv", make_loans(2000))
    hogwild("train", history, "--label", "status", "--columns", "purpose=text", "--model", model)
    return model


def ask_predict(swarm, model, row):
    """Returns the Answer of `hogwild predict`."""
    result = hogwild("predict", model, write_loans(swarm, "row.csv", [row]), "--probabilities")
    probability = float(re.search(r"default:(\S+)", result.stdout)[1])
    return Answer(probability, [strip_place(line) for line in result.stderr.splitlines()])
