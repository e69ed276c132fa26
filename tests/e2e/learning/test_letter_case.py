"""Codes keep their letter case and their signs, and a value in another case finds its only match."""

import string

import pytest

from support import hogwild, trained
from support.model_file import read_model
from support.routes import ROUTES, predict_numbers, train_by_route
from support.sizes import small_sizes

pd = pytest.importorskip("pandas")
pytestmark = pytest.mark.filterwarnings("ignore:the labels are predicted almost perfectly")


def make_rows(values, repeats=20):
    """Returns rows whose label is the position of their value among `values`."""
    return pd.DataFrame({"code": list(values) * repeats, "label": list(range(len(values))) * repeats})


def predict_codes(swarm, model, values):
    return predict_numbers(swarm, model, pd.DataFrame({"code": list(values), "other": 0}))


@pytest.mark.parametrize("route", ROUTES)
def test_codes_stay_apart_and_words_do_not(swarm, route):
    codes = ["a0X", "a0x", "usr_aX", "usr_ax", "10³", "103", "Oslo"]
    rows = make_rows(codes)
    # Each twin is in another part.
    parts = [rows[rows.label % 2 == 0], pd.concat([rows[rows.label % 2 == 1], rows.tail(1).assign(code="OSLO")])]
    model = train_by_route(swarm, route, parts, "squared")
    assert len(read_model(model)["recipe"]["columns"][0]["categories"]) == len(codes)
    assert predict_codes(swarm, model, [*codes, "oslo"]) == pytest.approx([*range(7), 6], abs=0.1)


@pytest.mark.parametrize("route", ROUTES)
def test_a_declared_column_keeps_the_case_of_every_value(swarm, route):
    genotypes = ["AABB", "Aabb", "aabb", "Other"]
    rows = make_rows(genotypes)
    model = train_by_route(swarm, route, [rows[::2], rows[1::2]], "squared", {"code": "categorical"})
    assert predict_codes(swarm, model, [*genotypes, "OTHER"]) == pytest.approx([0, 1, 2, 3, 3], abs=0.1)


def test_a_twin_that_the_sample_misses_keeps_its_own_weight(swarm):
    ids = ["005Qy0" + letter for letter in string.ascii_lowercase[:5]]
    rows = make_rows(ids, repeats=6000)
    rows.loc[13_300:13_319] = ["005Qy0A", 9]
    with small_sizes():
        model = train_by_route(swarm, "train", [rows], "squared")
    assert "005Qy0A" not in read_model(model)["recipe"]["columns"][0]["categories"]
    assert predict_codes(swarm, model, ["005Qy0a", "005Qy0A", "005Qy0B"]) == pytest.approx([0, 9, 1], abs=0.1)


def test_classes_that_are_codes_stay_apart(swarm):
    chords, model = ["CM7", "Cm7", "GM7", "Gm7"], swarm.directory / "model"
    table = swarm.write("a.csv", ["notes,label\n", *[f"n{i},{chord}\n" for i, chord in enumerate(chords)] * 20])
    hogwild("train", table, "--model", model)
    assert hogwild("predict", model, table).stdout.split()[:4] == chords


def test_a_value_in_another_case_finds_its_only_match_everywhere(swarm):
    known, model = make_rows(["M", "F", "NY1", "Aa", "aa"]), swarm.directory / "model"
    table = swarm.write("a.csv", known.to_csv(index=False))
    test = swarm.write("test.csv", make_rows(["m", "f", "ny1"]).to_csv(index=False))
    report = trained(table, "--loss=squared", "--test", test, "--model", model)
    assert report["result"]["test_rmse"] < 0.1
    assert "did not occur" not in str(report["train"]["data_warnings"])

    # AA could mean either of two values, and so counts as the average.
    assert predict_codes(swarm, model, ["m", "f", "ny1", "AA"]) == pytest.approx([0, 1, 2, 2], abs=0.1)
    lower, upper = swarm.serve(model).predict([{"code": "f"}, {"code": "F"}])["predictions"]
    assert lower == upper


@pytest.mark.parametrize("sign", ["®", "™", "™\ufe0f", "℠"])
def test_a_sign_behind_a_word_is_no_part_of_it(swarm, sign):
    def write(sign):
        return swarm.write("a.csv", "label,title\n" + f"shoes,new Nike{sign} offer\ntoys,new Lego{sign} offer\n" * 20)

    model = swarm.directory / "model"
    hogwild("train", write(""), "--columns", "title=text", "--model", model)
    plain = hogwild("predict", model, write(""), "--scores").stdout
    assert hogwild("predict", model, write(sign), "--scores").stdout == plain
