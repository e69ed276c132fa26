"""A word has an effect if, and only if, training saw it."""

import math
import random
import string

import pytest

from support import hogwild, trained

UNSEEN = " ".join(f"unseen{i}" for i in range(10))
PRICES = {"oak table": 300, "pine table": 200, "oak chair": 150, "pine chair": 50}  # with a deviation of 90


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


def make_titles(count, seed):
    """Returns pairs of a title and its price. Each title has two words of its own."""
    rng = random.Random(seed)
    words = ("".join(rng.choices(string.ascii_lowercase, k=8)) for _ in range(2 * count))
    return [(f"{next(words)} {kind} {next(words)}", PRICES[kind]) for kind in rng.choices(list(PRICES), k=count)]


def write_titles(swarm, name, titles, padding=0):
    """Writes a table whose prices have a noise of 10. `padding` adds bytes to each text, but no words."""
    rng = random.Random(name)
    rows = (f"{text}{'.' * padding},{rng.gauss(price, 10):.2f}\n" for text, price in titles)
    return swarm.write(name, ["text,label\n", *rows])


def measure_error_on_new_titles(swarm, model):
    texts, prices = zip(*make_titles(400, seed=2), strict=True)
    return math.dist(predict(swarm, model, texts), prices) / math.sqrt(len(prices))


@pytest.mark.parametrize(
    ("copies", "padding", "options"),
    [
        pytest.param(1, 0, [], id="words"),
        pytest.param(1, 0, ["--ngrams", 2], id="pairs"),
        pytest.param(2, 0, [], id="duplicated rows"),
        pytest.param(1, 0, ["--hash", 13], id="collisions"),
        pytest.param(1, 6000, [], id="larger than the sample"),
    ],
)
def test_new_words_do_not_inflate_known_words(swarm, copies, padding, options):
    model = swarm.directory / "model.bin"
    table = write_titles(swarm, "a.csv", make_titles(3000, seed=1) * copies, padding)
    trained(table, "--columns", "text=text", *options, "--model", model)
    assert measure_error_on_new_titles(swarm, model) < 10


def test_inflation_is_bounded_if_each_title_has_so_many_rows_that_its_words_are_common(swarm):
    model = swarm.directory / "model.bin"
    trained(write_titles(swarm, "a.csv", make_titles(1000, seed=1) * 10), "--columns", "text=text", "--model", model)
    assert measure_error_on_new_titles(swarm, model) < (math.sqrt(2) - 1) * 90


def test_shards_scale_their_words_like_one_file(swarm):
    titles = make_titles(2000, seed=1) * 5
    parts = [titles[:3000], [(f"{text} for sale", price) for text, price in titles[3000:]]]
    (swarm.directory / "all").mkdir()
    shards = [write_titles(swarm, f"all/{i}.csv", part) for i, part in enumerate(parts)]
    options, model = ["--columns", "text=text", "--lambda", 1e-5], swarm.directory / "model.bin"
    trained(swarm.directory / "all", *options, "--model", model)
    nodes = swarm.start_together(*(["--shard", "--train", shard, *options] for shard in shards))
    swarm.assert_same_result(nodes, accuracy=None)
    assert predict(swarm, nodes[0].out / "model.bin", PRICES) == pytest.approx(predict(swarm, model, PRICES), abs=0.5)
