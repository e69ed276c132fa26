"""Simulated loans, for tests that follow a credit-risk project."""

import csv
import io
import math
import random

PURPOSES = ["new car", "wedding costs", "house repair", "medical bills", "credit card debt"]


def make_loans(count, seed=1, intercept=-2.8):
    """Returns rows whose values are texts. The rate is in percent, from 5 to 29; the debt starts at 0, and a few are missing."""
    rng = random.Random(seed)
    rows = []
    for _ in range(count):
        rate, debt, is_long, region = rng.uniform(5, 29), rng.uniform(0, 40), rng.random() < 0.4, rng.randrange(4)
        score = intercept + 0.1 * (rate - 17) + 0.02 * (debt - 20) + 1.6 * is_long + 0.2 * region
        rows.append(
            {
                "rate": f"{rate:.2f}",
                "debt": "" if rng.random() < 0.02 else f"{debt:.2f}",
                "term": "60" if is_long else "36",
                "months": str(rng.randrange(120)),
                "year": str(rng.randrange(2010, 2016)),
                "region": f"r{region}",
                "purpose": f"{rng.choice(PURPOSES)} and {rng.choice(PURPOSES)}",
                "status": "default" if rng.random() < 1 / (1 + math.exp(-score)) else "paid",
            }
        )
    return rows


def write_loans(swarm, name, rows):
    """Writes `rows` as CSV, and returns the path."""
    text = io.StringIO()
    writer = csv.DictWriter(text, list(rows[0]), lineterminator="\n")
    writer.writeheader()
    writer.writerows(rows)
    return swarm.write(name, text.getvalue())
