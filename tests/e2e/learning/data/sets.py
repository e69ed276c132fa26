"""Small, realistic data sets and their train/test splits. They are deterministic and need only the standard library.

The three CSV files are from UCI: iris, wine, and the ten mean features of Wisconsin breast cancer. The other sets are
generated, each with one trait of real data, such as mixed units, a constant column, a year or a rare class.
"""

import csv
import hashlib
import math
import pathlib
import random

HERE = pathlib.Path(__file__).parent
SPLITS = 20


def load_csv(name):
    """Returns (x, y) from a CSV file whose first column is the label."""
    with open(HERE / f"{name}.csv", encoding="ascii") as file:
        rows = [[float(value) for value in row] for row in list(csv.reader(file))[1:]]
    return [row[1:] for row in rows], [int(row[0]) for row in rows]


def normals(rng, count=5):
    return [rng.gauss(0, 1) for _ in range(count)]


def make_classification(name, make_row, rows=500, noise=0.8):
    """Returns (x, y) from `make_row(rng) -> (features, score)`. The label is the sign of the score plus noise."""
    rng = random.Random(name)
    x, y = [], []
    for _ in range(rows):
        columns, score = make_row(rng)
        x.append([float(f"{value:.6g}") for value in columns])
        y.append(1 if score + rng.gauss(0, noise) > 0 else -1)
    return x, y


def make_regression(name, make_row, centre, unit, rows=500, noise=0.8):
    """Returns (x, y) from `make_row(rng) -> (features, score)`. The target is centre + unit * (score + noise)."""
    rng = random.Random(f"measured {name}")
    x, y = [], []
    for _ in range(rows):
        columns, score = make_row(rng)
        x.append([float(f"{value:.6g}") for value in columns])
        y.append(float(f"{centre + unit * (score + rng.gauss(0, noise)):.6g}"))
    return x, y


def proline():
    """Returns the wine data with its last column, proline, as the target."""
    x, _ = load_csv("wine")
    return [row[:-1] for row in x], [row[-1] for row in x]


def constant(rng):
    x = normals(rng)
    return [*x, 1000], x[0] - x[1] + 0.5 * x[2]


def kelvin(rng):
    x = normals(rng)
    return [*x, 293 + 5 * rng.gauss(0, 1)], x[0] - x[1]


def years(rng):
    x, year = normals(rng), rng.randint(1980, 2025)
    return [year, *x], x[0] - x[1] + (year - 2002) / 10


def scales(rng):
    x = normals(rng, 10)
    return [value * 10.0 ** (power - 3) for power, value in enumerate(x)], sum(x[::2]) - sum(x[1::2])


def timestamps(rng):
    """Returns a row with a Unix timestamp and an amount that is usually zero."""
    x, day = normals(rng, 4), rng.random()
    amount = rng.choice([0] * 30 + [1e6, 2e6])
    return [1.7e9 + 86400 * 365 * day, amount, *x], 2 * x[0] + x[1] + 3 * (day - 0.5)


def rare(rng):
    x = normals(rng)
    return x, 1.5 * x[0] + x[1] - 3.2


def census(rng):
    """Returns a row with unscaled numeric features and one-hot features."""
    age, hours = rng.randint(17, 80), max(1, round(rng.gauss(40, 12)))
    gain = rng.choice([0] * 11 + [rng.randint(100, 15000)])
    weight = rng.randint(20_000, 500_000)
    work, region = rng.randrange(6), rng.randrange(9)
    row = [age, weight, gain, hours, *(float(work == k) for k in range(6)), *(float(region == k) for k in range(9))]
    return row, (age - 45) / 12 + (hours - 44) / 10 + gain / 4000 + (work - 3) / 2


def counts(rng):
    x = [min(200, int(rng.expovariate(1 / mean))) for mean in (1, 2, 3, 8, 20, 60)]
    return x, math.log1p(x[3]) + math.log1p(x[5]) - math.log1p(x[4]) - math.log1p(x[1]) - 1.5


def correlated(rng):
    """Returns a row with nearly collinear features."""
    x = normals(rng, 3)
    return [*x, *(value + 0.05 * rng.gauss(0, 1) for value in x), x[0] + x[1]], x[0] - x[1] + x[2]


def heavy_tails(rng):
    """Returns a row of log-normal amounts: most are small, and a few are huge."""
    x = normals(rng, 6)
    return [math.exp(1.5 * value) for value in x], x[0] + x[1] - x[2]


def coordinates(rng):
    """Returns a row with a latitude and longitude in one town, which vary very little, and an area."""
    x = normals(rng, 3)
    return [48.14 + 0.02 * x[0], 11.58 + 0.03 * x[1], 80 + 25 * x[2]], 2 * x[0] - x[1] + x[2]


def durations(rng):
    """Returns a row with a start and an end time, of which only the difference matters."""
    start, duration = rng.uniform(0, 1000), rng.gauss(0, 1)
    return [start, start + 100 + 25 * duration, *normals(rng, 2)], 2 * duration


def wide(rng):
    """Returns a row with 200 features, more than the set has rows. The ten informative features are larger."""
    x = normals(rng, 200)
    return [*(3 * value for value in x[:10]), *x[10:]], sum(x[:5]) - sum(x[5:10])


def blobs(classes=7, rows=700):
    rng = random.Random("blobs")
    centres = [[rng.gauss(0, 2) for _ in range(6)] for _ in range(classes)]
    y = [rng.randrange(classes) for _ in range(rows)]
    return [[float(f"{rng.gauss(value, 1):.6g}") for value in centres[label]] for label in y], y


CLASSIFICATION_SETS = {
    "iris": lambda: load_csv("iris"),
    "wine": lambda: load_csv("wine"),
    "breast cancer": lambda: load_csv("breast_cancer"),
    "constant": lambda: make_classification("constant", constant),
    "kelvin": lambda: make_classification("kelvin", kelvin),
    "years": lambda: make_classification("years", years),
    "scales": lambda: make_classification("scales", scales),
    "timestamps": lambda: make_classification("timestamps", timestamps),
    "rare class": lambda: make_classification("rare", rare, rows=1500),
    "census": lambda: make_classification("census", census, rows=1000),
    "counts": lambda: make_classification("counts", counts),
    "alike": lambda: make_classification("alike", correlated),
    "tails": lambda: make_classification("tails", heavy_tails),
    "few rows": lambda: make_classification("few", kelvin, rows=120, noise=0.5),
    "wide": lambda: make_classification("wide", wide, rows=150),
    "blobs": blobs,
    "places": lambda: make_classification("places", coordinates),
    "durations": lambda: make_classification("durations", durations),
}

REGRESSION_SETS = {
    "proline": proline,
    "prices": lambda: make_regression("prices", census, 250_000, 60_000, rows=1000),
    "shares": lambda: make_regression("shares", kelvin, 0.01, 0.002),
    "far from 0": lambda: make_regression("far from 0", years, 1.0e6, 3),
    "units": lambda: make_regression("units", scales, 0, 1),
    "few rows": lambda: make_regression("few rows", constant, 5, 10, rows=120),
    "counts": lambda: make_regression("counts", counts, 20, 5),
    "alike": lambda: make_regression("alike", correlated, -7, 0.1),
    "tails": lambda: make_regression("tails", heavy_tails, 100, 30),
    "timestamps": lambda: make_regression("timestamps", timestamps, 1e-6, 1e-6),
    "places": lambda: make_regression("places", coordinates, 500, 100),
    "precise": lambda: make_regression("precise", scales, 100, 10, noise=0.03),
}


def split(rows, seed):
    """Returns the row indexes of a random 70/30 train/test split."""
    order = list(range(rows))
    random.Random(seed).shuffle(order)
    return order[: rows * 7 // 10], order[rows * 7 // 10 :]


def write(path, x, y, rows):
    """Writes the rows with the indexes `rows` as svmlight text."""
    with open(path, "w", encoding="ascii") as file:
        for row in rows:
            values = " ".join(f"{i}:{value!r}" for i, value in enumerate(x[row], start=1) if value)
            file.write(f"{y[row]} {values}\n")


def fingerprint(x, y):
    """Returns a hash of the data, which detects a stale peers.json."""
    return hashlib.sha256(repr((x, y)).encode()).hexdigest()[:16]
