"""A generated table in which each kind of column says something about the label."""

import pytest

np = pytest.importorskip("numpy")
pd = pytest.importorskip("pandas")
pytest.importorskip("pyarrow")
pytest.importorskip("sklearn")


def make_customers(n_rows=1500, seed=0):
    """Returns a DataFrame with numbers, categories, text, dates, booleans and missing values, and a score per row."""
    rng = np.random.default_rng(seed)
    age, plan, shop = rng.normal(40, 12, n_rows), rng.integers(0, 3, n_rows), rng.integers(0, 20, n_rows)
    is_happy, is_member = rng.random(n_rows) < 0.5, rng.random(n_rows) < 0.3
    joined = pd.Timestamp("2025-01-01") + pd.to_timedelta(rng.integers(0, 365 * 24, n_rows), unit="h")
    X = pd.DataFrame(
        {
            "age": np.where(rng.random(n_rows) < 0.1, np.nan, age.round(1)),
            "plan": pd.Categorical.from_codes(plan, ["basic", "plus", "pro"]),
            "zip": [f"{number:05}" for number in 1000 + shop],
            # The marks vary the reviews. A few that only repeat would be categories.
            "review": [
                f"the {'great' if happy else 'poor'} service of day {i % 90}{'!' * (i % 7)}"
                for i, happy in enumerate(is_happy)
            ],
            "joined": joined,
            "member": is_member,
        }
    )
    effects = (
        (age - 40) / 12 + (plan == 1) + 1.5 * (shop % 2) + 2 * is_happy + 1.5 * (joined.day_of_week >= 5) - is_member
    )
    return X, pd.Series(effects - 2.2 + rng.logistic(0, 0.3, n_rows), name="score")


def make_documents(n_rows=600):
    """Returns a DataFrame with embeddings and dicts, and a score per row. The field `meta.score` leaks that score."""
    rng = np.random.default_rng(0)
    vectors, is_german = rng.normal(3, 2, (n_rows, 4)).astype(np.float32), rng.random(n_rows) < 0.5
    scores = vectors @ [1, -2, 0, 0.5] + 4 * is_german + rng.normal(0, 0.5, n_rows)
    meta = [{"lang": "de" if german else "en", "score": score} for german, score in zip(is_german, scores.tolist())]
    return pd.DataFrame({"meta": meta, "vector": list(vectors)}), pd.Series(scores, name="quality")


def to_classes(score):
    """Returns the two classes of `score`, in a column named `status`."""
    return pd.Series(np.where(score > 0, "stays", "leaves"), name="status")
