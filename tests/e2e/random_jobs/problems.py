"""Provides the rows and options of the equivalence test: from the random jobs, and from the recorded real jobs."""

import sys
from contextlib import suppress
from dataclasses import dataclass, field, replace

import numpy as np
import pyarrow as pa
from drawn_jobs import draw_job

from support import REPOSITORY

sys.path.append(str(REPOSITORY))

MAX_TEST_ROWS = 1000
# The loss is not the subject here, and these three have a metric that varies smoothly.
SIMPLER_LOSSES = {"hinge": "logistic", "squared-hinge": "logistic", "huber": "squared"}
RECORDED_KINDS = (
    "default/",
    "ids/",
    "far-values/",
    "letter-case/",
    "missing/",
    "dates/",
    "placeholder/",
    "poisson/",
    "text/",
)


@dataclass(frozen=True)
class Problem:
    """Typed training and test rows with a column `label`, and the options that shape the recipe."""

    name: str
    train: pa.Table
    test: pa.Table
    loss: str = "logistic"
    kinds: dict[str, str] = field(default_factory=dict)
    has_splines: bool = False
    cross: str | None = None

    def list_options(self):
        options = [f"--loss={self.loss}", *(f"--columns={name}={kind}" for name, kind in self.kinds.items())]
        return options + ["--splines"] * self.has_splines + [f"--cross={self.cross}"] * bool(self.cross)


def make_problem(name, train, test, options):
    """Returns the Problem with those of the command line's `options` that all routes support."""
    pairs = [option.partition("=")[::2] for option in options]
    values = dict(pairs)
    loss = values.get("--loss", "logistic")
    kinds = dict(value.split("=") for flag, value in pairs if flag == "--columns")

    # Text has only the offsets of times, so the manual advises declaring their zone.
    kinds |= {column.name: f"date@{column.type.tz}" for column in train.schema if getattr(column.type, "tz", None)}
    # Python has its own name for the column of weights, so only test rows without it count the same for all models.
    test = test.drop_columns([name for name, kind in kinds.items() if kind == "weight"])
    return Problem(
        name, train, test, SIMPLER_LOSSES.get(loss, loss), kinds, "--splines" in values, values.get("--cross")
    )


def draw_problem(seed):
    """Returns the Problem of the random job of `seed`, with all its batches as one table."""
    job = draw_job(seed)
    return make_problem(f"random job {seed}", pa.concat_tables(job.batches), job.test, job.options)


def draw_tag_problem(seed):
    """Returns the Problem of `seed` with lists of tags as its labels. Many rows have no tags."""
    problem = draw_problem(seed)
    rows = pa.concat_tables([problem.train, problem.test], promote_options="default")  # The test has no weights.
    is_high = rows["label"].to_pandas().rank(pct=True).to_numpy() > 0.7
    noisy_x = rows["x"].to_numpy() + np.random.RandomState([seed, 3]).normal(size=len(rows))
    marks = np.transpose([is_high, noisy_x > 0.8, noisy_x > 2])
    tags = pa.array([np.compress(row, ["high", "large x", "très large"]).tolist() for row in marks])

    rows = rows.set_column(rows.column_names.index("label"), "label", tags)
    kinds = {name: kind for name, kind in problem.kinds.items() if kind != "exposure"}
    train, test = rows[: len(problem.train)], rows[len(problem.train) :].select(problem.test.column_names)
    return replace(problem, name=f"{problem.name} with tags", train=train, test=test, loss="logistic", kinds=kinds)


def list_recorded_names():
    """Returns the names of the recorded jobs that differ in their rows, and not only in their options."""
    from bench.recorded.jobs import list_jobs

    jobs = list_jobs()
    names = [name for name in jobs if name.startswith(RECORDED_KINDS)]
    return [name for name in names if "update" not in name and not (name.startswith("text/") and jobs[name].options)]


def parse_column(texts):
    """Returns CSV fields with the type that a careful user would give them. Codes such as 02134 stay strings."""
    strings = pa.array([text or None for text in texts], pa.string())
    if any(text[:1] == "0" and text[1:2].isdigit() for text in texts):
        return strings
    for type_ in pa.int64(), pa.float64(), pa.bool_():
        with suppress(pa.ArrowInvalid):
            return strings.cast(type_)
    return strings


def read_recorded_problem(name):
    """Returns the Problem of a job of bench/recorded."""
    import pandas as pd
    from bench.recorded.jobs import list_jobs
    from bench.recorded.rows import LABEL

    job = list_jobs()[name]
    (train,), test = job.division(job.source())
    rows = pd.concat([train, test.head(MAX_TEST_ROWS)]).rename(columns={"label": "old label", LABEL: "label"})
    table = pa.table({column: parse_column(texts.tolist()) for column, texts in rows.items()})
    return make_problem(name, table[: len(train)], table[len(train) :], job.options)
