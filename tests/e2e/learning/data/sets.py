"""Small sets as people have them, and how they are split: the same on every machine, without any package.

The three files are common knowledge (UCI: iris, wine, and the ten means of breast cancer in Wisconsin). The others are
made, each around one habit of real columns: another unit, a constant, a year, a rare class.
"""

import csv
import hashlib
import math
import pathlib
import random

HERE = pathlib.Path(__file__).parent
SPLITS = 20


def from_file(name):
    with open(HERE / f"{name}.csv", encoding="ascii") as file:
        rows = [[float(value) for value in row] for row in list(csv.reader(file))[1:]]
    return [row[1:] for row in rows], [int(row[0]) for row in rows]


def normals(random_, count=5):
    return [random_.gauss(0, 1) for _ in range(count)]


def made(name, row_of, rows=500, noise=0.8):
    """Rows of row_of(random) -> (columns, score): the label says whether score and some noise are above 0."""
    random_ = random.Random(name)
    x, y = [], []
    for _ in range(rows):
        columns, score = row_of(random_)
        x.append([float(f"{value:.6g}") for value in columns])
        y.append(1 if score + random_.gauss(0, noise) > 0 else -1)
    return x, y


def measured(name, row_of, centre, unit, rows=500, noise=0.8):
    """The same, but each label is a number: the score and some noise, in that unit from that centre on."""
    random_ = random.Random(f"measured {name}")
    x, y = [], []
    for _ in range(rows):
        columns, score = row_of(random_)
        x.append([float(f"{value:.6g}") for value in columns])
        y.append(float(f"{centre + unit * (score + random_.gauss(0, noise)):.6g}"))
    return x, y


def proline():
    """The last column of wine from the others."""
    x, _ = from_file("wine")
    return [row[:-1] for row in x], [row[-1] for row in x]


def constant(random_):
    x = normals(random_)
    return [*x, 1000], x[0] - x[1] + 0.5 * x[2]


def kelvin(random_):
    x = normals(random_)
    return [*x, 293 + 5 * random_.gauss(0, 1)], x[0] - x[1]


def years(random_):
    x, year = normals(random_), random_.randint(1980, 2025)
    return [year, *x], x[0] - x[1] + (year - 2002) / 10


def scales(random_):
    x = normals(random_, 10)
    return [value * 10.0 ** (power - 3) for power, value in enumerate(x)], sum(x[::2]) - sum(x[1::2])


def timestamps(random_):
    """Seconds since 1970, and amounts that few rows have."""
    x, day = normals(random_, 4), random_.random()
    amount = random_.choice([0] * 30 + [1e6, 2e6])
    return [1.7e9 + 86400 * 365 * day, amount, *x], 2 * x[0] + x[1] + 3 * (day - 0.5)


def rare(random_):
    x = normals(random_)
    return x, 1.5 * x[0] + x[1] - 3.2


def census(random_):
    """Numbers as they are, beside columns of zeros and ones."""
    age, hours = random_.randint(17, 80), max(1, round(random_.gauss(40, 12)))
    gain = random_.choice([0] * 11 + [random_.randint(100, 15000)])
    weight = random_.randint(20_000, 500_000)
    work, region = random_.randrange(6), random_.randrange(9)
    row = [age, weight, gain, hours, *(float(work == k) for k in range(6)), *(float(region == k) for k in range(9))]
    return row, (age - 45) / 12 + (hours - 44) / 10 + gain / 4000 + (work - 3) / 2


def counts(random_):
    x = [min(200, int(random_.expovariate(1 / mean))) for mean in (1, 2, 3, 8, 20, 60)]
    return x, math.log1p(x[3]) + math.log1p(x[5]) - math.log1p(x[4]) - math.log1p(x[1]) - 1.5


def alike(random_):
    """Columns that say nearly the same."""
    x = normals(random_, 3)
    return [*x, *(value + 0.05 * random_.gauss(0, 1) for value in x), x[0] + x[1]], x[0] - x[1] + x[2]


def tails(random_):
    """Amounts: most are small, some are huge."""
    x = normals(random_, 6)
    return [math.exp(1.5 * value) for value in x], x[0] + x[1] - x[2]


def places(random_):
    """Latitude and longitude in one town, and an area: most columns vary very little."""
    x = normals(random_, 3)
    return [48.14 + 0.02 * x[0], 11.58 + 0.03 * x[1], 80 + 25 * x[2]], 2 * x[0] - x[1] + x[2]


def durations(random_):
    """A start and an end, of which only the difference matters."""
    start, duration = random_.uniform(0, 1000), random_.gauss(0, 1)
    return [start, start + 100 + 25 * duration, *normals(random_, 2)], 2 * duration


def wide(random_):
    """More columns than rows; the few that matter are larger."""
    x = normals(random_, 200)
    return [*(3 * value for value in x[:10]), *x[10:]], sum(x[:5]) - sum(x[5:10])


def blobs(classes=7, rows=700):
    random_ = random.Random("blobs")
    centres = [[random_.gauss(0, 2) for _ in range(6)] for _ in range(classes)]
    y = [random_.randrange(classes) for _ in range(rows)]
    return [[float(f"{random_.gauss(value, 1):.6g}") for value in centres[label]] for label in y], y


SETS = {
    "iris": lambda: from_file("iris"),
    "wine": lambda: from_file("wine"),
    "breast cancer": lambda: from_file("breast_cancer"),
    "constant": lambda: made("constant", constant),
    "kelvin": lambda: made("kelvin", kelvin),
    "years": lambda: made("years", years),
    "scales": lambda: made("scales", scales),
    "timestamps": lambda: made("timestamps", timestamps),
    "rare class": lambda: made("rare", rare, rows=1500),
    "census": lambda: made("census", census, rows=1000),
    "counts": lambda: made("counts", counts),
    "alike": lambda: made("alike", alike),
    "tails": lambda: made("tails", tails),
    "few rows": lambda: made("few", kelvin, rows=120, noise=0.5),
    "wide": lambda: made("wide", wide, rows=150),
    "blobs": blobs,
    "places": lambda: made("places", places),
    "durations": lambda: made("durations", durations),
}

NUMBERS = {
    "proline": proline,
    "prices": lambda: measured("prices", census, 250_000, 60_000, rows=1000),
    "shares": lambda: measured("shares", kelvin, 0.01, 0.002),
    "far from 0": lambda: measured("far from 0", years, 1.0e6, 3),
    "units": lambda: measured("units", scales, 0, 1),
    "few rows": lambda: measured("few rows", constant, 5, 10, rows=120),
    "counts": lambda: measured("counts", counts, 20, 5),
    "alike": lambda: measured("alike", alike, -7, 0.1),
    "tails": lambda: measured("tails", tails, 100, 30),
    "timestamps": lambda: measured("timestamps", timestamps, 1e-6, 1e-6),
    "places": lambda: measured("places", places, 500, 100),
    "precise": lambda: measured("precise", scales, 100, 10, noise=0.03),
}


def split(rows, seed):
    """Indexes of rows to train and to test on: 7 and 3 of 10."""
    order = list(range(rows))
    random.Random(seed).shuffle(order)
    return order[: rows * 7 // 10], order[rows * 7 // 10 :]


def write(path, x, y, rows):
    """Those rows as svmlight text."""
    with open(path, "w", encoding="ascii") as file:
        for row in rows:
            values = " ".join(f"{i}:{value!r}" for i, value in enumerate(x[row], start=1) if value)
            file.write(f"{y[row]} {values}\n")


def fingerprint(x, y):
    """Names the rows: other ones would make peers.json say nothing."""
    return hashlib.sha256(repr((x, y)).encode()).hexdigest()[:16]
