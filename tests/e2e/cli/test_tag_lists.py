"""Classes that are lists of tags cause a warning, and other names with several parts do not."""

import itertools

import pytest

from support import hogwild

WARNING = "look like lists of"


def list_subsets(tags):
    return [list(subset) for size in range(1, len(tags) + 1) for subset in itertools.combinations(tags, size)]


def train_on_classes(swarm, classes, repeats=10, code=0):
    rows = [f'c{i % 5},"{name}"\n' for i, name in enumerate(classes)] * repeats
    completed = hogwild("train", swarm.write("t.csv", ["x,label\n", *rows]), code=code)
    return completed.stdout + completed.stderr


@pytest.mark.parametrize("join", [",".join, "; ".join, "|".join, " ".join])
def test_lists_of_tags_cause_a_warning(swarm, join):
    assert f"the 7 classes {WARNING} 3 tags" in train_on_classes(swarm, map(join, list_subsets(["art", "law", "tax"])))


def test_the_error_about_too_many_classes_mentions_tags(swarm):
    assert f"{WARNING} 9 tags" in train_on_classes(swarm, map(",".join, list_subsets("abcdefghi")), repeats=1, code=3)


@pytest.mark.parametrize(
    "classes",
    [
        ["Paris, France", "Lyon, France", "Paris, Texas", "Austin, Texas", "France", "New York, New York"],
        [f"{colour}, {size}" for colour in ["red", "green", "blue"] for size in "SML"],
        [degree + word for degree in ["", "very ", "quite "] for word in ["good", "bad"]],
        ["food", "food|fruit", "food|fruit|other", "food|other", "toys", "toys|other"],
    ],
    ids=["places", "grid", "phrases", "tree"],
)
def test_names_with_several_parts_cause_no_warning(swarm, classes):
    assert WARNING not in train_on_classes(swarm, classes)


@pytest.mark.parametrize("classes", [["art", "law, tax"], [3, 7]], ids=["names", "numbers"])
def test_a_printed_list_of_one_is_that_label_and_an_empty_list_is_none(swarm, classes):
    def train(labels):
        rows, model = [f'c{i % 5},"{label}"\n' for i, label in enumerate(labels * 9)], swarm.directory / "model"
        hogwild("train", swarm.write("t.csv", ["x,label\n", *rows]), "--model", model, "--threads", 1)
        return model.read_bytes()

    assert train([[name] for name in classes] + [[]]) == train([*classes, ""])
