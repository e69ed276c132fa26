"""A category or a class is the same, whichever program has written it."""

import pytest

from support import hogwild
from support.model_file import read_model

PANDAS = ["17.0", "017", "True", "1.1", "1.10", "-3.00", f"{2**60}.0", f"{2**60 + 1}.0"]
SQL = ["17", "017", "true", "1.1", "1.10", "-3", f"{2**60}", f"{2**60 + 1}"]
JOB = ["--columns", "shop=categorical", "--cross", "shop:x"]


def write_shops(swarm, name, shops, classes):
    rows = (f"{shop},{x},{classes[i % 2]}\n" for x in range(30) for i, shop in enumerate(shops))
    return swarm.write(name, ["shop,x,label\n", *rows])


@pytest.mark.parametrize("route", ["one file", "two files", "--init", "--split", "--shard"])
def test_both_spellings_give_the_same_scores_and_the_classes_of_training(swarm, route):
    files = [
        write_shops(swarm, "a.csv", PANDAS, ["False", "True"]),
        write_shops(swarm, "b.csv", SQL, ["false", "true"]),
    ]
    both, model = swarm.directory / "*.csv", swarm.directory / "m.bin"
    if route in ("--split", "--shard"):
        sources = files if route == "--shard" else [both] * 2
        for node in swarm.start_together(*([route, "--train", source, *JOB] for source in sources)):
            node.assert_ends()
            model = node.out / "model.bin"
    else:
        hogwild("train", both if route == "two files" else files[0], *JOB, "--model", model)
    if route == "--init":
        hogwild("train", files[1], "--init", model.rename(swarm.directory / "old.model"), "--model", model)
    assert read_model(model)["recipe"]["columns"][0]["categories"] == sorted(SQL)
    first, second = (hogwild("predict", model, file, "--scores") for file in files)
    assert first.stdout == second.stdout
    # Classes keep the spelling of the first file. Shards are ordered by their hashes, so either may come first.
    spellings = [["False", "True"], ["false", "true"]] if route == "--shard" else [["False", "True"]]
    assert first.stdout.split()[::2] in [classes * 120 for classes in spellings]
    assert "did not occur" not in first.stderr + second.stderr


@pytest.mark.parametrize(
    ("written", "stated"),
    [
        (["False", "True"], ["FALSE", "TRUE"]),
        (["other", "17.0"], ["other", "17"]),
        (["17", "017"], ["17", "017"]),
        (PANDAS[-2:], SQL[-2:]),
    ],
)
def test_options_name_a_class_in_any_spelling(swarm, written, stated):
    table, model = write_shops(swarm, "a.csv", ["same"] * 3, written), swarm.directory / "m.bin"
    for labels, expected in ([], written[1]), (["--labels", ",".join(stated)], stated[1]):
        hogwild("train", table, *labels, "--class-weight", f"{stated[1]}=9", "--model", model)
        assert set(hogwild("predict", model, table).stdout.split()) == {expected}
