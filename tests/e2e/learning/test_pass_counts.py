"""The solver must leave out the passes that cannot improve the predictions, and only those."""

import pytest

from support import trained

np = pytest.importorskip("numpy")

TALL_ROWS = 240_000


def draw_measurements(rows, columns, noise):
    """Returns correlated columns, and a target that is a linear function of them plus noise."""
    random = np.random.default_rng(1)
    x = (random.normal(size=(rows, columns)) + random.normal(size=(rows, 1))).astype("f4")
    return x, x @ random.normal(size=columns) + random.normal(0, noise, rows)


def train_on_arrays(swarm, x, y, *options):
    np.save(swarm.directory / "x.npy", x)
    np.save(swarm.directory / "y.npy", y)
    return trained(f"{swarm.directory}/x.npy,{swarm.directory}/y.npy", "--threads", 1, "--seed", 1, *options)


def test_a_tall_problem_stops_near_its_sampling_error(swarm):
    x, y = draw_measurements(TALL_ROWS, 20, noise=2)
    result = train_on_arrays(swarm, x, y)["result"]
    exact = train_on_arrays(swarm, x, y, "--lambda", 0)["result"]
    assert result["exact_passes"] <= 4
    assert result["train_loss"] == pytest.approx(exact["train_loss"], rel=0.1 * 21 / TALL_ROWS)


@pytest.mark.parametrize("copies", [20, 300])
def test_a_tall_file_of_copies_gets_the_penalty_of_its_distinct_rows(swarm, copies):
    x, y = draw_measurements(TALL_ROWS // copies, 20, noise=10)
    distinct = train_on_arrays(swarm, x, y)
    repeated = train_on_arrays(swarm, np.tile(x, (copies, 1)), np.tile(y, copies))
    assert repeated["settings"]["lambda"] == pytest.approx(distinct["settings"]["lambda"], rel=0.2)


def test_rare_columns_that_nearly_coincide_do_not_delay_a_tall_regression(swarm):
    random = np.random.default_rng(0)
    x = np.hstack([random.normal(size=(TALL_ROWS, 5)), random.random((TALL_ROWS, 24)) < 1e-4]).astype("f4")
    x[:, 6::2] = np.maximum(x[:, 5::2], random.random((TALL_ROWS, 12)) < 2e-5)
    y = x @ random.normal(0, 4, size=29) + random.normal(0, 0.05, TALL_ROWS)

    result = train_on_arrays(swarm, x, y)["result"]
    exact = train_on_arrays(swarm, x, y, "--lambda", 0)["result"]
    assert result["exact_passes"] <= 6
    assert result["train_loss"] == pytest.approx(exact["train_loss"], rel=0.1 * 30 / TALL_ROWS)


def test_a_tall_problem_with_one_category_reaches_its_minimum(swarm):
    # The model is too large for the evidence, and its validation rows must not be whole categories.
    random = np.random.default_rng(1)
    shops = random.integers(520, size=530_000)
    labels = random.random(len(shops)) < random.beta(2, 2, size=520)[shops]
    lines = (f"{label:d} {shop + 1}:1\n" for label, shop in zip(labels.tolist(), shops.tolist()))
    result = trained(swarm.write("train.svm", lines), "--threads", 1, "--seed", 1)["result"]

    rates = (np.bincount(shops, labels) / np.bincount(shops))[shops]
    assert result["train_loss"] == pytest.approx(-np.log(np.where(labels, rates, 1 - rates)).mean(), rel=5e-4)


def write_phrases(swarm, name, rows, topical_share, vocabulary):
    """Writes short texts of two topics. A share of the words belongs to the topic of their text."""
    random = np.random.default_rng(rows)
    topics = random.integers(2, size=rows)
    words = (vocabulary ** random.random((rows, 12))).astype(int)
    is_topical = random.random(words.shape) < topical_share
    words = np.where(is_topical, vocabulary + 2 * words + topics[:, None], words)
    lines = (f"topic{topic},{' '.join(f'w{word}' for word in row)}\n" for topic, row in zip(topics, words))
    return swarm.write(name, ["label,text\n", *lines])


def train_on_phrases(swarm, **shape):
    train, test = write_phrases(swarm, "train.csv", 12_000, **shape), write_phrases(swarm, "test.csv", 4000, **shape)
    return trained(train, "--test", test, "--ngrams", 2, "--threads", 1, "--seed", 2)["result"]


def test_a_model_that_separates_its_rows_takes_few_passes(swarm):
    result = train_on_phrases(swarm, topical_share=0.2, vocabulary=3000)
    assert result["exact_passes"] <= 33
    assert result["test_loss"] < 0.195


def test_a_model_that_separates_its_rows_is_not_overfitted_by_unfinished_trials(swarm):
    assert train_on_phrases(swarm, topical_share=0.3, vocabulary=30_000)["test_loss"] < 0.125
