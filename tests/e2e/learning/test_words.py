"""A word has an effect if, and only if, training saw it."""

import random

import pytest

from support import hogwild, trained

UNSEEN = " ".join(f"unseen{i}" for i in range(10))


def write_reviews(swarm, name, words, suffix=""):
    """Writes 400 texts whose class is the index of their word of `words`. `suffix` gets the row's number."""
    rng = random.Random(1)
    filler = [f"word{i}" for i in range(30)]
    rows = (f"{' '.join(rng.choices(filler, k=4))} {words[i % 2]} {suffix.format(i)},{i % 2}\n" for i in range(400))
    return swarm.write(name, ["text,label\n", *rows])


def predict(swarm, model, texts):
    table = swarm.write("new.csv", ["text\n", *(text + "\n" for text in texts)])
    return [float(line.split()[-1]) for line in hogwild("predict", model, table, "--scores").stdout.splitlines()]


@pytest.mark.parametrize("ngrams", [1, 2])
def test_later_words_are_learned_and_unseen_words_have_no_effect(swarm, ngrams):
    first, second = swarm.directory / "first.bin", swarm.directory / "second.bin"
    trained(write_reviews(swarm, "a.csv", ["bad", "good"]), "--ngrams", ngrams, "--hash", 22, "--model", first)
    trained(write_reviews(swarm, "b.csv", ["poor", "fine"]), "--init", first, "--model", second)
    for model, texts in (first, ["word1 bad", "good"]), (second, ["word1 poor", "fine"]):
        scores = predict(swarm, model, texts)
        assert scores[0] < -1 < 1 < scores[1]
        assert predict(swarm, model, [f"{text} {UNSEEN}" for text in texts]) == pytest.approx(scores)


def test_words_of_held_out_rows_are_unseen(swarm):
    model = swarm.directory / "model.bin"
    trained(write_reviews(swarm, "a.csv", ["bad", "good"], "only{}"), "--test", "25%", "--hash", 22, "--model", model)
    plain, *scores = predict(swarm, model, ["good", *(f"good only{i}" for i in range(400))])
    assert scores.count(pytest.approx(plain)) == 100


def test_memorized_texts_get_no_warning_about_leaks(swarm):
    report = trained(write_reviews(swarm, "a.csv", ["", ""], "only{}"), "--lambda", 1e-6)
    assert report["result"]["train_accuracy"] == 1
    assert not report["train"]["data_warnings"]
