"""Runs that --max-time ends during their exact passes.

The passes that a limit allows vary between runs. tests/sgd/job/cut_short_test.cpp cancels jobs at every pass.
"""

import random

import pytest

from support import hogwild, trained


def generate_titles():
    """Yields CSV lines with short texts in 60 classes. Some texts occur twice, so the search for λ starts from zero."""
    rng = random.Random(1)
    yield "title,code\n"
    for _ in range(5000):
        code = rng.randrange(60)
        own = code * 8 + int(8 * rng.random() ** 2) if rng.random() < 0.7 else rng.randrange(480)
        title = f"w{own} w{rng.randrange(480)} w{int(60 * rng.random() ** 3)}"
        yield f"{title},c{code}\n"
        if rng.random() < 0.2:
            yield f"{title},c{rng.randrange(60)}\n"


@pytest.mark.parametrize("route", ["train", "async", "sync"])
def test_a_time_limit_in_the_exact_passes_saves_a_model_that_is_as_good_as_that_of_sgd(swarm, route):
    titles = swarm.write("titles.csv", generate_titles())
    test = swarm.write("test.csv", titles.read_text().splitlines(keepends=True)[:1000])
    rest = swarm.write("train.csv", ["title,code\n", *titles.read_text().splitlines(keepends=True)[1000:]])
    model = swarm.directory / "titles.model"
    job = ["--train", rest, "--test", test, "--label", "code", "--columns", "title=text", "--threads", 1]

    def run(name, *limit):
        if route == "train":
            return trained(*job, "--model", model, *limit)
        node = swarm.launch(name, *job, "--mode", route, "--model", model, *limit)
        node.assert_ends()
        return node.report()

    whole = run("whole")["result"]
    for percent in [5, 15, 40]:
        seconds = whole["sgd_seconds"] + percent / 100 * whole["exact_seconds"]
        report = run(f"cut-{percent}", "--max-time", f"{1 + 1000 * seconds:.0f}ms")
        result = report["result"]
        sgd_losses = [point["test_loss"] for point in report["history"] if not point["exact_passes"]]
        assert result["outcome"] == "complete"
        assert result["nonzero_weights"] > 0
        assert result["test_loss"] <= 1.02 * sgd_losses[-1]

        predicted = hogwild("predict", "--model", model, "--data", test)
        assert f"accuracy  {100 * result['test_accuracy']:.2f} %" in predicted.stderr
