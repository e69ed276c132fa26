"""Draws a job from a seed: a table, a combination of options, and a way to train.

Every job is valid, so the program must accept it. NumPy never changes the numbers of `RandomState`, so a seed means the
same job on every machine until this generator changes.
"""

from dataclasses import dataclass

import numpy as np
import pyarrow as pa
from drawn_columns import COLUMN_KINDS, draw_categories, draw_embeddings, pick

TEST_ROWS = 400
REGRESSION_LOSSES = ["squared", "huber", "poisson"]
LOSSES = ["logistic", "hinge", "squared-hinge", *REGRESSION_LOSSES]
TRAINING_ROUTES = ["text file", "parquet", "nodes", "split"]
CROSSABLE_KINDS = ("double", "integer", "boolean", "category", "awkward", "timestamp")
CLASS_NAMES = {
    "two classes": [[0, 1], [-1, 1], [2, 1], [False, True], ["no", "yes"], ["stay", "churn"]],
    "many classes": [["a", "b", "c"], [10, 2, 33, 4], ["very low", "low", "mid", "high", "très haut"]],
}
# The probability of each optional trait, among the jobs that can have it.
CHANCES = {
    "--auto-features": 0.3,
    "--splines": 0.2,
    "--cross": 0.25,
    "--hash": 0.3,
    "--ngrams": 0.3,
    "--min-count": 0.3,
    "--lambda": 0.25,
    "--l1": 0.25,
    "--class-weight": 0.35,
    "--positive": 0.6,
    "--threshold": 0.6,
    "--cv": 0.2,
    "weight": 0.35,
    "group": 0.25,
    "exposure": 0.5,
    "sorted rows": 0.5,
    "updates": 0.5,
}
# The columns of a corpus, with their kinds. In the formats that can nest values, a name with dots is a nested field.
CORPUS_COLUMNS = {
    "vector": (draw_embeddings, "embedding"),
    "meta.vector": (draw_embeddings, "embedding"),
    "meta.source.site": (draw_categories, "categorical"),
}
TEXT_ENDINGS = [".csv", ".jsonl", ".jsonl.gz"]
ALL_TRAITS = {*CHANCES, *LOSSES, *TRAINING_ROUTES, *CLASS_NAMES, *COLUMN_KINDS, *CORPUS_COLUMNS, *TEXT_ENDINGS}


@dataclass(frozen=True)
class Job:
    """A training job. Its tables have the column `label`, and may have `weight`, `group` and `exposure`."""

    seed: int
    traits: set[str]  # The subset of ALL_TRAITS that the job has.
    loss: str
    options: list[str]  # The options of the first training. Updates inherit them from the model.
    route: str  # One of TRAINING_ROUTES.
    ending: str  # One of TEXT_ENDINGS, for the training files of all routes but Parquet.
    mode: str  # The --mode of any nodes.
    batches: list[pa.Table]  # The first batch trains a model, and each later batch updates it.
    test: pa.Table

    @property
    def is_regression(self):
        return self.loss in REGRESSION_LOSSES


def draw_job(seed):
    """Returns the Job of `seed`."""
    return JobBuilder(seed).build()


class JobBuilder:
    """Collects the columns, the options and the traits of one job while it draws them."""

    def __init__(self, seed):
        self.seed = seed
        self.rng = np.random.RandomState(seed)
        self.corpus_rng = np.random.RandomState([seed, 1])  # Its draws leave the other traits of a seed as they are.
        self.rows = self.pick(300, 1000, 2000) + TEST_ROWS
        self.loss = self.pick("logistic", "logistic", *LOSSES)
        self.route = self.pick(*TRAINING_ROUTES)
        self.columns = {}
        self.options = [f"--loss={self.loss}"]
        self.traits = {self.loss, self.route}

    def build(self):
        scores = self.add_features()
        if self.decide("sorted rows"):
            scores = self.sort_training_rows(scores)
        scores = self.add_corpus_columns(scores)

        self.add_feature_options()
        self.add_learning_options()

        if self.loss == "poisson":
            self.add_counts(scores)
        elif self.loss in REGRESSION_LOSSES:
            self.add_amounts(scores)
        else:
            self.add_classes(scores)

        table = pa.table(self.columns)
        batches, test = self.cut_into_batches(table[:-TEST_ROWS]), table[-TEST_ROWS:]
        mode = self.pick("async", "sync")
        ending = pick(self.corpus_rng, ".csv", *TEXT_ENDINGS)
        self.traits.add(ending)
        return Job(self.seed, self.traits, self.loss, self.options, self.route, ending, mode, batches, test)

    def pick(self, *choices):
        return pick(self.rng, *choices)

    def decide(self, trait):
        """Draws whether the job has `trait`, and records and returns the answer."""
        if self.rng.random() < CHANCES[trait]:
            self.traits.add(trait)
        return trait in self.traits

    def maybe_add_option(self, option, *values):
        """Adds `option` by chance, with one of `values` if there are any."""
        if self.decide(option):
            self.options.append(f"{option}={self.pick(*values)}" if values else option)

    def maybe_add_column(self, kind, values):
        """Adds a column of a special `kind` by chance, and names it after the kind."""
        if self.decide(kind):
            self.columns[kind] = values
            self.options.append(f"--columns={kind}={kind}")

    def add_features(self):
        """Adds the numeric column `x` and some random columns. Returns the true scores, whose deviation is 1."""
        scores = self.rng.normal(size=self.rows).round(4)
        self.columns["x"] = pa.array(scores)

        for number in range(self.rng.randint(1, 7)):
            kind = self.pick("double", "category", "category", *COLUMN_KINDS)
            column = COLUMN_KINDS[kind](self.rng, self.rows)
            is_missing = self.rng.random(self.rows) < self.pick(0, 0, 0.002, 0.1, 0.6)
            name = f"{kind}{self.pick('_', ' ', 'é')}{number}"

            self.traits.add(kind)
            self.columns[name] = pa.array(column.values, column.type, mask=is_missing)
            scores = scores + self.rng.normal() * (column.effect - column.effect.mean())
        return scores / scores.std()

    def sort_training_rows(self, scores):
        """Sorts by one column, so that nodes and updates get unlike rows. Returns `scores` in the new order."""
        table = pa.table(self.columns | {"score": scores})
        key = self.pick(*self.columns), self.pick("ascending", "descending")
        table = pa.concat_tables([table[:-TEST_ROWS].sort_by([key]), table[-TEST_ROWS:]])
        self.columns = {name: table[name] for name in self.columns}
        return table["score"].to_numpy()

    def add_corpus_columns(self, scores):
        """Adds each of CORPUS_COLUMNS by chance. Returns `scores` with their effects."""
        rng = self.corpus_rng
        for name, (draw, kind) in CORPUS_COLUMNS.items():
            if rng.random() < 0.3:
                column = draw(rng, self.rows)
                is_missing = rng.random(self.rows) < pick(rng, 0, 0.002, 0.3)

                self.traits.add(name)
                self.columns[name] = pa.array(column.values, column.type, mask=is_missing)
                self.options.append(f"--columns={name}={kind}")
                scores = scores + (column.effect - column.effect.mean()) / 2
        return scores / scores.std()

    def add_feature_options(self):
        self.maybe_add_option("--auto-features")
        self.maybe_add_option("--splines")
        self.maybe_add_option("--min-count", 2, 5)
        if crossable := [name for name in self.columns if name.startswith(CROSSABLE_KINDS)]:
            partner = self.pick(*crossable)
            self.maybe_add_option("--cross", f"x:{partner}", f"x@4:{partner}")
        if "text" in self.traits:
            self.maybe_add_option("--hash", 10)
            self.maybe_add_option("--ngrams", 2)

    def add_learning_options(self):
        self.maybe_add_option("--lambda", 0.001, 0.1)
        self.maybe_add_option("--l1", 0.003)
        if self.route in ("text file", "parquet"):
            self.maybe_add_option("--cv", 2)

        counts_with_zeros = self.rng.randint(4, size=self.rows)
        amounts = self.rng.lognormal(size=self.rows) * 10.0 ** self.rng.randint(-6, 9)
        self.maybe_add_column("weight", self.pick(counts_with_zeros, amounts))
        self.maybe_add_column("group", self.rng.randint(self.pick(8, 30, 200), size=self.rows))

    def add_counts(self, scores):
        self.maybe_add_column("exposure", self.rng.uniform(0.05, 2, self.rows))
        rates = np.exp(0.6 * scores.clip(-3, 3) + self.pick(-2, 0, 4))
        self.columns["label"] = self.rng.poisson(rates * self.columns.get("exposure", 1))

    def add_amounts(self, scores):
        noise = self.pick(0.2, 1) * self.rng.normal(size=self.rows)
        offset, unit = self.pick(0, 100), 10.0 ** self.rng.randint(6)
        self.columns["label"] = (scores + noise + offset) * unit

    def add_classes(self, scores):
        kind = self.pick("two classes", *CLASS_NAMES)
        classes = self.pick(*CLASS_NAMES[kind])
        self.traits.add(kind)

        # Each class is a range of the noisy scores. One of two classes may be rare.
        noisy = 2 * scores + self.rng.logistic(size=self.rows)
        cuts = [self.pick(0.2, 0.5, 0.8, 0.95)] if len(classes) == 2 else np.arange(1, len(classes)) / len(classes)
        labels = np.array(classes)[np.searchsorted(np.quantile(noisy, cuts), noisy)]
        labels[: 6 * len(classes)] = 6 * classes  # The first batch needs every class, even if the rows are sorted.
        self.columns["label"] = labels

        self.maybe_add_option("--class-weight", "balanced", f"{classes[0]}=3")
        if len(classes) == 2:
            self.maybe_add_option("--positive", *classes)
        if "--positive" in self.traits and self.loss == "logistic":
            self.maybe_add_option("--threshold", 0.3)

    def cut_into_batches(self, table):
        count = self.pick(2, 3) if self.decide("updates") else 1
        ends = [len(table) * number // count for number in range(count + 1)]
        return [table[start:end] for start, end in zip(ends, ends[1:])]
