"""Draws training jobs: a sample of a real table, and a combination of options."""

import functools
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import pandas as pd

from bench.harness import RunError

from .catalog import DEVELOPMENT_TABLES, HELD_OUT_TABLES, PENALTY_TABLES
from .real import prepare_split

TABLES = DEVELOPMENT_TABLES | HELD_OUT_TABLES | PENALTY_TABLES
SAMPLE_SIZES = 600, 1000, 2000, 4000
MIN_ROWS = 500
MIN_TEST_ROWS = 1000
MAX_TEST_ROWS = 3000
MIN_CLASS_ROWS = 12  # Each file of a job then has each class.
RARE_SHARE = 0.02
MIN_GROUPS = 30
MAX_SPLIT_ATTEMPTS = 200
UPDATED_FILES = 3
MIN_SAMPLED_ROWS = 100  # Downsampling keeps at least this many rows of the most frequent class.
LABEL, WEIGHT = "the label", "the weight"  # No table has columns of these names.


@dataclass(frozen=True)
class Job:
    """The rows and the options of one training.

    Attributes
    ----------
    table, loss : str
        The name of the table in the catalog, and the value of --loss.
    traits : list of str
        The names of the choices that differ from a default run, such as "class weights".
    options : list of str
        The options of `hogwild train`, without files and --lambda.
    train, test : DataFrame
        The rows, with the columns LABEL and WEIGHT.
    size : int
        The number of training rows that was asked for.
    sampling_factor : int
        The training rows keep one in this many rows of the most frequent class.
    """

    table: str
    loss: str
    traits: list[str]
    options: list[str]
    train: pd.DataFrame
    test: pd.DataFrame
    size: int
    sampling_factor: int = 1

    def write(self, directory: Path) -> list[Path]:
        """Write test.csv and the training files, and return the latter. Each file after the first is an update."""
        self.test.to_csv(directory / "test.csv", index=False)

        count = UPDATED_FILES if "updates" in self.traits else 1
        parts = self.train[LABEL].rank(method="first") % count  # This deals each class evenly.
        if "skewed update" in self.traits:
            # The last file gets nine in ten rows of the rarest class, and one in ten of the other rows.
            labels = self.train[LABEL]
            position = labels.groupby(labels).cumcount()
            is_late = (position % 10 == 0) != (labels == labels.value_counts().index[-1])
            parts = np.where(is_late, count - 1, position // 10 % (count - 1))

        files = [directory / f"train-{part}.csv" for part in range(count)]
        for part, file in enumerate(files):
            self.train[parts == part].to_csv(file, index=False)
        return files


@functools.cache
def read_table(name: str) -> pd.DataFrame:
    """Return all rows of a table of the catalog, with the weight 1. Its features keep their spelling."""
    table = TABLES[name]
    parts = [pd.read_csv(path, dtype=object, na_filter=False) for path in prepare_split(name, table, seed=1)]
    rows = pd.concat(parts, ignore_index=True).rename(columns={table.label: LABEL})
    return rows.astype({LABEL: table.label_type}).copy().assign(**{WEIGHT: 1.0})


@functools.cache
def list_mixed_columns(name: str) -> list[str]:
    """Return the columns that have a few words among their numbers. A sample may lack the words, and look numeric."""
    mixed = []
    for column, values in read_table(name).drop(columns=[LABEL, WEIGHT]).items():
        counts = values.value_counts().drop(["", "NA"], errors="ignore")
        words = counts[pd.to_numeric(counts.index, errors="coerce").isna()]
        if 0 < words.sum() < RARE_SHARE * counts.sum():
            mixed.append(column)
    return mixed


@functools.cache
def find_group_column(name: str) -> str | None:
    """Return the first categorical column that divides the table into many groups of several rows."""
    rows = read_table(name).drop(columns=[LABEL, WEIGHT]).head(MAX_TEST_ROWS)
    for column, values in rows.items():
        sizes = values.value_counts()
        if not MIN_GROUPS <= len(sizes) <= len(rows) / 3 or sizes.max() > len(rows) / 5:
            continue
        if column in TABLES[name].codes or pd.to_numeric(sizes.index, errors="coerce").isna().all():
            return column
    return None


def split_rows(rows: pd.DataFrame, group: str | None, random: np.random.Generator) -> list[pd.DataFrame]:
    """Return shuffled training rows and test rows. About 40 % of the rows, or of the groups, are for the test."""
    rows = rows.sample(frac=1, random_state=random)
    if group:
        rows[group] = rows[group].replace(["", "NA"], "other")  # hogwild refuses a row without a group.
    units = pd.factorize(rows[group])[0] if group else np.arange(len(rows))
    is_test = random.random(len(rows))[units] < 0.4
    return [rows[~is_test], rows[is_test].head(MAX_TEST_ROWS)]


def make_class_rare(train: pd.DataFrame, test: pd.DataFrame, size: int) -> list[pd.DataFrame]:
    """Return up to `size` training rows in which the second most frequent class is rare, and matching test rows.

    The test rows of that class get a smaller weight instead of being dropped, which keeps the test precise.
    """
    label = train[LABEL].value_counts().index[1]
    members, others = train[train[LABEL] == label], train[train[LABEL] != label]
    kept_others = others.head(size)
    kept_members = members.head(max(MIN_CLASS_ROWS, round(RARE_SHARE * len(kept_others))))

    odds_ratio = (len(kept_members) / len(kept_others)) / (len(members) / len(others))
    test = test.assign(**{WEIGHT: np.where(test[LABEL] == label, odds_ratio, 1.0)})
    return [train[train.index.isin(kept_members.index.union(kept_others.index))], test]


def draw_loss(name: str, random: np.random.Generator) -> str:
    """Return the table's default loss in half of the draws, and else another loss that suits its labels."""
    if TABLES[name].loss == "logistic":
        return str(random.choice(["logistic", "logistic", "hinge", "squared-hinge"]))
    labels = read_table(name)[LABEL]
    are_counts = (labels == labels.abs().round()).all()
    return str(random.choice(["squared", "squared", "huber", "poisson" if are_counts else "huber"]))


def draw_traits(name: str, random: np.random.Generator) -> list[str]:
    """Return the traits of a job on a table. They are drawn independently, so that all pairs occur."""
    chances = {"row weights": 0.25, "L1": 0.1, "automatic features": 0.4, "min-count": 0.2, "updates": 0.25}
    if TABLES[name].loss == "logistic":
        chances |= {"class weights": 0.5, "rare class": 0.4}
    if find_group_column(name):
        chances["groups"] = 0.35
    return [trait for trait, chance in chances.items() if random.random() < chance]


def list_options(traits: list[str], labels: pd.Series, random: np.random.Generator) -> list[str]:
    """Return the options that stand for `traits`, given the `labels` of the training rows."""
    options = []
    if "automatic features" in traits:
        options.append("--auto-features")
    if "min-count" in traits:
        options.append(f"--min-count={random.choice([2, 5])}")
    if "class weights" in traits:
        rarest = labels.value_counts().index[-1]
        options.append("--class-weight=" + ("balanced" if random.random() < 0.75 else f"{rarest}=10"))
    if "L1" in traits:
        # This is about the standard error of the gradient of a useless column, σ/√n.
        deviation = labels.std() if labels.dtype == float else 0.5
        options.append(f"--l1={deviation / np.sqrt(len(labels)):.2g}")
    return options


def draw_rows(name: str, traits: list[str], size: int, random: np.random.Generator) -> list[pd.DataFrame] | None:
    """Return the training and the test rows of a job, or None if there are too few rows or classes."""
    group = find_group_column(name) if "groups" in traits else None
    train, test = split_rows(read_table(name), group, random)
    train, test = make_class_rare(train, test, size) if "rare class" in traits else (train.head(size), test)
    if TABLES[name].loss == "logistic":
        train = train[train.groupby(LABEL)[LABEL].transform("size") >= MIN_CLASS_ROWS]
        test = test[test[LABEL].isin(train[LABEL].unique())]
    if len(train) < MIN_ROWS or len(test) < MIN_TEST_ROWS or train[LABEL].nunique() < 2:
        return None
    if "row weights" in traits:
        train = train.assign(**{WEIGHT: random.lognormal(sigma=0.75, size=len(train)).round(3)})
    return [train, test]


def try_table(name: str, random: np.random.Generator) -> Job | None:
    """Return a job on the table `name`, or None if that leaves too few rows or classes."""
    if len(read_table(name)) < MIN_ROWS + MIN_TEST_ROWS:
        return None
    loss, traits, size = draw_loss(name, random), draw_traits(name, random), random.choice(SAMPLE_SIZES)
    rows = draw_rows(name, traits, size, random)
    if rows is None:
        return None
    train, test = rows

    kinds = dict.fromkeys(list_mixed_columns(name), "categorical") | {WEIGHT: "weight"}
    if "groups" in traits:
        kinds[find_group_column(name)] = "group"
    columns = ",".join(f"{column}={kind}" for column, kind in kinds.items())
    options = [f"--label={LABEL}", f"--columns={columns}", f"--loss={loss}"]
    return Job(name, loss, traits, options + list_options(traits, train[LABEL], random), train, test, size)


def keep_one_in(k: int, train: pd.DataFrame) -> pd.DataFrame:
    """Return `train` with one in `k` rows of its most frequent class, and with weights that make up for that."""
    if k == 1:
        return train
    is_frequent = train[LABEL] == train[LABEL].value_counts().index[0]
    train = train.assign(**{WEIGHT: train[WEIGHT] * np.where(is_frequent, k, 1)})
    return train[~is_frequent | (is_frequent.cumsum() % k == 0)]


def downsample(job: Job, random: np.random.Generator) -> Job:
    """Return `job` with a sample of its most frequent class, if that class is large enough."""
    k = min(random.choice([5, 20, 50]), job.train[LABEL].value_counts().iloc[0] // MIN_SAMPLED_ROWS)
    if k < 2:
        return job
    return replace(job, traits=[*job.traits, "downsampling"], train=keep_one_in(k, job.train), sampling_factor=k)


def add_practices(job: Job, random: np.random.Generator) -> Job:
    """Return `job`, by chance with a small L1 penalty, with downsampling, or with a skewed update."""
    has_classes = TABLES[job.table].loss == "logistic"
    if "L1" not in job.traits and random.random() < 0.1:
        option = f"--l1={random.choice([1e-6, 1e-5])}"
        job = replace(job, traits=[*job.traits, "small L1"], options=[*job.options, option])
    if has_classes and random.random() < 0.25:
        job = downsample(job, random)
    if has_classes and "updates" in job.traits and random.random() < 0.4:
        job = replace(job, traits=[*job.traits, "skewed update"])
    return job


def draw_job(seed: int, names: list[str]) -> Job:
    """Return the job of `seed`, on one of the tables `names`. Raise RunError if all of them are too small."""
    random = np.random.default_rng(seed)
    for name in random.permutation(names):
        if job := try_table(str(name), random):
            return add_practices(job, random)
    raise RunError(f"none of these tables has {MIN_ROWS} training rows and {MIN_TEST_ROWS} test rows: {names}")


def redraw_splits(job: Job, seed: int) -> Iterator[Job]:
    """Yield `job` repeatedly, each time with other training and test rows of its table."""
    random = np.random.default_rng([seed, 1])
    for _ in range(MAX_SPLIT_ATTEMPTS):
        rows = draw_rows(job.table, job.traits, job.size, random)
        if rows is None:
            continue
        train, test = rows
        # --class-weight may name a class, which a split must then contain.
        names = (option.split("=")[1] for option in job.options if option.startswith("--class-weight"))
        if all(name == "balanced" or name in train[LABEL].astype(str).values for name in names):
            yield replace(job, train=keep_one_in(job.sampling_factor, train), test=test)
