"""A few labelled texts give a good model, although their weights can separate them."""

import json
import random
import time

import pytest

from support import trained
from support.model_file import read_model

ONE_THREAD = ("--threads", 1)


def draw_texts(rng, classes, rows_per_class, own_words=100, other_words=9000):
    """Returns rows with seven words that tend to belong to their class, and seven that mean nothing."""

    def draw_pair(label):
        owner = label if rng.random() < 0.65 else rng.randrange(classes)
        return f"own{owner}x{int(own_words ** rng.random())} any{int(other_words ** rng.random())}"

    labels = list(range(classes)) * rows_per_class
    return [{"text": " ".join(draw_pair(label) for _ in range(7)), "label": f"c{label}"} for label in labels]


def draw_embeddings(rng, classes, rows_per_class):
    labels = list(range(classes)) * rows_per_class
    vectors = ([round(rng.gauss(0.6 * (i % classes == label), 1), 3) for i in range(150)] for label in labels)
    return [{"vector": vector, "label": f"c{label}"} for vector, label in zip(vectors, labels)]


def write_rows(swarm, name, rows):
    return swarm.write(f"{name}.jsonl", (json.dumps(row) + "\n" for row in rows))


def measure(train, test, *options):
    return trained(train, "--test", test, *ONE_THREAD, *options)["result"]


@pytest.mark.parametrize("draw", [draw_texts, draw_embeddings])
def test_a_small_model_of_few_rows_is_confident_and_stays_so_in_updates(swarm, draw):
    rng, model = random.Random(1), swarm.directory / "model"
    train, test = write_rows(swarm, "train", draw(rng, 2, 20)), write_rows(swarm, "test", draw(rng, 2, 300))
    best = min(measure(train, test, "--lambda", 10.0**-k)["test_loss"] for k in (2, 4, 6))
    first = measure(train, test, "--model", model)["test_loss"]
    assert len(read_model(model)["weights"]) < 512
    assert first < best + 0.05

    # In the end, the embeddings have more than twice as many rows as weights.
    for rows in 5, 150, 5:
        update, earlier = write_rows(swarm, "new", draw(rng, 2, rows)), model.rename(swarm.directory / "earlier")
        assert measure(update, test, "--init", earlier, "--model", model)["test_loss"] < first + 0.01


@pytest.mark.extended
def test_many_classes_with_few_rows_survive_the_last_fit_and_an_update(swarm):
    rng, model = random.Random(3), swarm.directory / "model"
    train, new, test = (write_rows(swarm, str(rows), draw_texts(rng, 100, rows)) for rows in (8, 2, 20))
    given = measure(train, test, "--lambda", 1e-6)
    first = measure(train, test, "--model", model)
    updated = measure(new, test, "--init", model)

    assert given["test_accuracy"] - 0.01 < first["test_accuracy"] < updated["test_accuracy"]
    assert given["test_loss"] > first["test_loss"] > updated["test_loss"]
    assert [first["advice"], updated["advice"]] == [None, None]


def test_the_search_of_an_svm_ends_at_the_hard_margin(swarm):
    rng = random.Random(1)
    train, test = (write_rows(swarm, str(rows), draw_texts(rng, 10, rows, own_words=3000)) for rows in (400, 100))
    result = measure(train, test, "--loss", "hinge")
    assert result["exact_passes"] <= 50
    assert result["test_accuracy"] > measure(train, test, "--loss", "hinge", "--lambda", 1e-5)["test_accuracy"] - 0.01


def write_crawl(swarm, name, count):
    """Writes texts with a random time, dump and size, and with a source that has the label in half of the rows."""
    rng, rows = random.Random(name), []
    for label in [0, 1] * (count // 2):
        words = [rng.randrange(2000) for _ in range(30)] + [2 * rng.randrange(100) + label for _ in range(4)]
        row = {"text": " ".join(f"w{word}" for word in words), "label": label, "dump": f"d{rng.randrange(95)}"}
        row |= {"created": time.strftime("%FT%TZ", time.gmtime(1.6e9 + 6e7 * rng.random())), "size": rng.random()}
        rows.append(row | {"source": f"s{rng.choice([label, 2])}"})
    return write_rows(swarm, name, rows)


@pytest.mark.extended(except_for=["plain"])
@pytest.mark.parametrize("options", [[], ["--auto-features"]], ids=["plain", "auto-features"])
def test_useless_columns_beside_a_text_do_little_harm(swarm, options):
    train, test = write_crawl(swarm, "train", 400), write_crawl(swarm, "test", 2000)

    def measure_without(*columns):
        return measure(train, test, *options, *(f"--columns={name}=ignored" for name in columns))["test_loss"]

    text_alone = measure_without("source", "dump", "created", "size")
    assert measure_without("source") < 1.4 * text_alone
    assert measure_without("dump", "created", "size") < 0.7 * text_alone


def test_many_classes_of_a_small_table_get_a_lambda_near_the_best(swarm):
    rng = random.Random(2)
    centres = [[rng.gauss(0, 1.6) for _ in range(12)] for _ in range(32)]
    mixture = [[rng.gauss(0, 1) for _ in range(12)] for _ in range(12)]

    def draw_row(species):
        traits = [centre + rng.gauss(0, 1) for centre in centres[species]]
        measured = (round(sum(a * b for a, b in zip(traits, shares)), 3) for shares in mixture)
        return {f"x{i}": value for i, value in enumerate(measured)} | {"label": f"species{species}"}

    train, test = (write_rows(swarm, str(rows), [draw_row(i % 32) for i in range(rows)]) for rows in (256, 1000))
    assert measure(train, test)["test_loss"] < 1.1 * measure(train, test, "--lambda", 0.0003)["test_loss"]


def write_tiny_classes(swarm):
    """Writes training and test files of 400 classes with four titles each. A title has two of four own words."""
    rng = random.Random(1)
    own_words = [[rng.randrange(2800) for _ in range(4)] for _ in range(400)]

    def draw_row(label):
        words = [*rng.sample(own_words[label], 2), rng.randrange(50), rng.randrange(2800)]
        return {"title": " ".join(f"w{word}" for word in words), "label": f"c{label}"}

    return [write_rows(swarm, name, [draw_row(i % 400) for i in range(1600)]) for name in ("train", "test")]


def test_the_seed_does_not_decide_the_model_of_many_tiny_classes(swarm):
    files = write_tiny_classes(swarm)
    losses = [measure(*files, "--seed", seed)["test_loss"] for seed in (1, 2, 3)]
    assert max(losses) < 1.03 * min(losses)


def test_tiny_classes_are_not_separated_by_their_unique_words(swarm):
    rng = random.Random(1)

    def draw_row(label):
        own = [f"k{label}x{word}" for word in rng.sample(range(4), 2)]
        return {"title": " ".join([*own, *(f"u{rng.randrange(10**7)}" for _ in range(9))]), "label": f"c{label}"}

    files = [write_rows(swarm, name, [draw_row(i % 400) for i in range(1600)]) for name in ("train", "test")]
    assert measure(*files, "--hash", 22)["test_loss"] < 0.3


def test_an_l1_penalty_keeps_the_score_factor_of_many_tiny_classes(swarm):
    files = write_tiny_classes(swarm)
    losses = [measure(*files, "--l1", 1e-5, "--seed", seed)["test_loss"] for seed in (1, 2)]
    assert max(losses) < 1.03 * min(losses)
    assert max(losses) < 1.3 * measure(*files)["test_loss"]
