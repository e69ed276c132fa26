"""Input that cannot be used as it is gets advice. Each test follows that advice, and checks the model."""

import math
import random
import re
import subprocess

import pytest

from support import hogwild, trained, wait_until


def refuse(*arguments):
    return hogwild("train", *arguments, code=3).stderr


def measure_accuracy(*arguments):
    return trained(*arguments, "--test", "20%")["result"]["test_accuracy"]


def run_conversion(swarm, message):
    """Runs the command in `message`, which converts the file OLD, and returns the path of its output."""
    subprocess.run(re.search(r"awk .* OLD >NEW", message)[0], shell=True, check=True, cwd=swarm.directory)
    return swarm.directory / "NEW"


def test_a_table_without_a_header_trains_with_the_advised_options(swarm):
    path = swarm.write("train.txt", "0\t1\t5\t68fd1e64\n1\t2\t\t80e26c9b\n" * 30)
    advice = re.search(r"add (.*) \(and (.*) NUMBER if it has no header\)", refuse(path))
    assert measure_accuracy(path, *advice[1].split(), *advice[2].split(), 1) == 1


def test_fasttext_lines_in_a_file_that_is_named_like_a_table_train_with_the_advised_option(swarm):
    path = swarm.write("t.csv", "__label__tea __label__milk milky chai\n__label__coffee dark roast\n" * 20)
    advice = re.search(r"fastText format; add (.*)", refuse(path))[1]
    assert measure_accuracy(path, *advice.split()) == 1


@pytest.mark.parametrize("field", [0, 1])
def test_libffm_lines_are_converted_even_with_the_id_0_and_repeated_ids(swarm, field):
    message = refuse(swarm.write("OLD", f"1 {field}:0:0.5 2:40:0.5\n0 {field}:12:0.5 2:12:0.5\n" * 30))
    assert "libffm" in message
    assert measure_accuracy(run_conversion(swarm, message)) == 1


def test_scikit_learn_writes_valid_ids_with_the_advised_parameter(tmp_path):
    datasets, path = pytest.importorskip("sklearn.datasets"), str(tmp_path / "t.svm")
    X, y = [[1, 0], [0, 1]] * 30, [0, 1] * 30
    datasets.dump_svmlight_file(X, y, path)
    assert "zero_based=False" in refuse(path)
    datasets.dump_svmlight_file(X, y, path, zero_based=False)
    assert measure_accuracy(path) == 1


def test_integer_codes_with_outliers_are_learned_as_categories(swarm):
    codes = [*random.Random(1).choices(range(20), k=1000), *[70000] * 3]
    path = swarm.write("t.csv", ["app,label\n", *(f"{code},{code % 2}\n" for code in codes)])
    declaration = re.search(r"ids or codes, use --columns '(.*?)'", hogwild("train", path).stderr)[1]
    assert measure_accuracy(path, "--columns", declaration) > 0.99


def test_two_weighted_rows_give_a_model_of_the_rate(swarm):
    clicks, model = [(f"ad{i % 2}", 100 + 200 * (i % 2) + i % 41 - 20) for i in range(410)], swarm.directory / "model"
    rates = swarm.write("rates.csv", ["ad,n,label\n", *(f"{ad},1000,{n / 1000}\n" for ad, n in clicks)])
    options = ("--columns", "n=weight", "--loss", "logistic")
    assert "write each row twice" in refuse(rates, *options)
    hogwild("train", rates, "--columns", "n=weight", "--loss", "squared")

    counts = swarm.write("counts.csv", ["ad,n,label\n", *(f"{ad},{n},1\n{ad},{1000 - n},0\n" for ad, n in clicks)])
    hogwild("train", counts, *options, "--model", model)
    predictions = swarm.serve(model).predict([{"ad": "ad0"}, {"ad": "ad1"}])["predictions"]
    assert [row["probabilities"]["1"] for row in predictions] == pytest.approx([0.1, 0.3], abs=0.01)


@pytest.mark.parametrize(("distinct", "repeats"), [(30, 10), (300, 1), (70_000, 1)])
@pytest.mark.parametrize(
    ("name", "header", "row"),
    [("t.svm", "", "{} 1:1"), ("t.csv", "x,label\n", "a,{:%}"), ("t.jsonl", "", '{{"x": "a", "label": {}}}')],
    ids=["svmlight", "percentages", "json"],
)
def test_rates_are_refused_however_many_there_are(swarm, name, header, row, distinct, repeats):
    rows = [row.format(i / distinct) + "\n" for i in range(distinct)] * repeats
    assert "look like rates" in refuse(swarm.write(name, [header, *rows]), "--loss", "logistic")


def test_fractions_are_classes_if_they_are_listed_and_stay_so_in_an_update(swarm):
    labels, model = [str(i / 32) for i in range(32)], swarm.directory / "model"
    rows = [f"{label} {i}:1\n" for i, label in enumerate(labels, 1)]
    hogwild(
        "train", swarm.write("old.svm", rows * 5), "--loss", "logistic", "--labels", ",".join(labels), "--model", model
    )
    hogwild("train", swarm.write("new.svm", rows * 4), "--init", model)


def test_shards_of_a_table_refuse_rates_that_are_many_only_together(swarm):
    rows = [f"{i / 32},a\n" for i in range(32)] * 5
    parts = [swarm.write(f"{i}.csv", ["label,x\n", *rows[i::2]]) for i in range(2)]
    nodes = swarm.start_together(*(["--shard", "--train", part, "--loss", "logistic"] for part in parts))

    # The first node to see the merged labels exits. The other may then wait for a replacement, as for any failed shard.
    wait_until(lambda: any(node.process.poll() is not None for node in nodes), "a node refuses the labels")
    for node in nodes:
        if node.process.poll() is not None:
            node.assert_ends(3, "look like rates")
        assert not (node.out / "model.bin").exists()


@pytest.mark.parametrize("route", ["--shard", "--split"])
def test_a_node_refuses_rates_in_svmlight_text(swarm, route):
    rates = swarm.write("rates.svm", [f"{i / 32} 1:1\n" for i in range(32)] * 5)
    swarm.launch("node", rates, route, "--expect=1", "--loss", "logistic").assert_ends(3, "look like rates")


def test_a_rare_code_that_looks_like_an_outlier_gets_the_advice_for_codes(swarm):
    rows = [f"{[212, 215][i % 2] if i else 7180},{i % 7},{int(i % 7 > i % 5)}\n" for i in range(2000)]
    warning = hogwild("train", swarm.write("t.csv", ["area,calls,label\n", *rows])).stderr
    assert "much larger than the rest" in warning
    assert "--columns 'area=categorical'" in warning


def write_cars(swarm, smallest_price=1):
    rng = random.Random(1)
    cars = [(rng.randrange(16), 60 + int(150 * rng.random() ** 2)) for _ in range(3000)]
    rows = [
        f"{age},{power},{int(9000 * math.exp(0.01 * power - 0.2 * age + 0.4 * rng.random()))}\n" for age, power in cars
    ]
    return swarm.write("cars.csv", ["age,power,label\n", *rows, *[f"15,60,{smallest_price}\n"] * 30])


@pytest.mark.parametrize("route", [[], ["--solver", "sgd"]], ids=str)
def test_negative_prices_get_advice_that_halves_the_error(swarm, route):
    job = [write_cars(swarm), "--test", "20%", *route]
    result = trained(*job)["result"]
    options = re.search(r"predictions are negative.*; (--loss poisson) may", result["advice"])[1].split()
    better = trained(*job, *options)["result"]
    assert better["test_rmse"] < result["test_rmse"] / 2
    assert "negative" not in (better["advice"] or "")


@pytest.mark.parametrize("smallest_price", [0, -5])
def test_negative_predictions_get_no_advice_unless_all_labels_are_positive(swarm, smallest_price):
    assert trained(write_cars(swarm, smallest_price), "--test", "20%")["result"]["advice"] is None


@pytest.mark.parametrize("command", [["train"], ["local", 2, "--split", "--first-port", 0, "--train"]], ids=str)
@pytest.mark.parametrize(("word", "period"), [("on request", 30), ("<1.0", 12), ("ask", 3)])
def test_words_among_prices_are_an_error_that_names_the_first_one(swarm, monkeypatch, command, word, period):
    monkeypatch.chdir(swarm.directory)
    rows = [f"{30 + i % 97},{5000 * (15 + i % 97 + i % 10) if i % period else word}\n" for i in range(1, 2000)]
    message = hogwild(*command, swarm.write("flats.csv", ["area,label\n", *rows]), code=3).stderr
    assert re.search(rf'flats.csv:{period + 1}:\d+: found the label "{word}".* empty label are skipped', message)

    emptied = swarm.write("emptied.csv", ["area,label\n", *(row.replace(word, "") for row in rows)])
    assert trained(emptied)["settings"]["loss"] == "squared"


def test_balanced_weights_with_tiny_classes_get_the_advice_to_drop_them(swarm):
    rng = random.Random(1)
    common = [f"{rng.gauss(i % 3, 0.4):.3f},c{i % 3}\n" for i in range(900)]
    for tiny, is_advised in [([], False), (["0.5,rare\n"] * 2, True)]:
        table = swarm.write("t.csv", ["x,label\n", *common, *tiny])
        advice = trained(table, "--class-weight", "balanced")["result"]["advice"] or ""
        assert ("merge or drop" in advice) == is_advised


@pytest.mark.parametrize("option", ["--init", "--recipe"])
@pytest.mark.parametrize("listed", ["cat,fox", "cat,dog", "cat,dog,owl"])
def test_labels_that_differ_from_the_classes_of_a_model_are_refused_by_name(swarm, option, listed):
    table = swarm.write(
        "t.csv", ["x,label\n", *(f"{i % 3 + i / 999},{['cat', 'dog', 'fox'][i % 3]}\n" for i in range(99))]
    )
    model = swarm.directory / "my.model"
    hogwild("train", table, "--model", model)
    assert re.search(
        r"classes cat, dog.* fox, but --labels lists cat", refuse(table, option, model, "--labels", listed)
    )
    hogwild("train", table, option, model, "--labels", "fox,dog,cat")


def test_a_leak_warning_has_the_whole_name_of_the_column(swarm):
    name = "reason_that_the_customer_gave_when_cancelling_the_contract"
    table = swarm.write("t.csv", [f"{name},x,label\n", *(f"r{i % 4},{i % 7},{i % 2}\n" for i in range(2000))])
    assert f'"{name}"' in hogwild("train", table, "--test", "20%").stdout


def test_a_threshold_for_many_classes_is_refused_before_all_rows_are_read(swarm):
    (swarm.directory / "rows").mkdir()
    rows = [f"{i},c{i % 5}\n" for i in range(200_000)]
    first = swarm.write("rows/0.csv", ["x,label\n", *rows])
    for part in range(1, 60):
        first.with_stem(str(part)).hardlink_to(first)
    swarm.write("rows/33-malformed.csv", ["x,label\n", *rows, "1,c1,a surplus field\n", *rows])
    assert "malformed" in refuse(swarm.directory / "rows")
    assert "--threshold" in refuse(swarm.directory / "rows", "--threshold", 0.2)


def test_numeric_codes_are_classes_if_most_rows_have_a_word(swarm):
    rows = [f"{i % 150},{'normal' if i % 5 else 100 + 7 * (i % 150)}\n" for i in range(3000)]
    assert trained(swarm.write("t.csv", ["x,label\n", *rows]))["settings"]["loss"] == "logistic"


def read_notes(*arguments):
    completed = hogwild("train", *arguments)
    return completed.stdout + completed.stderr


def write_names(swarm, repeats):
    """Returns a table of single words, whose endings decide their labels."""
    rng = random.Random(1)
    rows = [("".join(rng.choices("bcdfgklmnprst", k=8)), rng.random() < 0.5) for _ in range(1500)]
    lines = [f"{stem}{'ina' if y else 'ert'},{rng.randrange(60)},{int(y)}\n" for stem, y in rows + rows[:repeats]]
    return swarm.write("names.csv", ["name,age,label\n", *lines])


@pytest.mark.parametrize("repeats", [0, 100])
def test_single_words_are_learned_with_the_advised_options(swarm, repeats):
    path = write_names(swarm, repeats)
    column, option = re.search(r"--columns '(\S+)' with (\S+) to learn", read_notes(path)).groups()
    assert measure_accuracy(path, "--columns", column, option) > 0.95


@pytest.mark.parametrize(
    ("options", "ineffective"),
    [
        ("--char-ngrams", "--char-ngrams"),
        ("--ngrams=2", "--ngrams"),
        ("--auto-features --char-ngrams", "--char-ngrams"),
        ("--auto-features", None),
        ("--ngrams=1", None),
        ("--char-ngrams --columns=name=text", None),
    ],
)
def test_an_option_for_texts_says_if_it_has_no_effect(swarm, options, ineffective):
    notes = read_notes(write_names(swarm, 0), *options.split())
    assert re.findall(r"(\S+) has no effect", notes) == ([ineffective] if ineffective else [])


@pytest.mark.parametrize(
    ("loss", "kind", "is_extreme"),
    [
        ("poisson", "exposure", False),
        ("poisson", "weight", False),
        ("poisson", "numeric", True),
        ("squared", "weight", True),
    ],
)
def test_a_large_count_is_not_extreme_if_an_exposure_may_explain_it(swarm, loss, kind, is_extreme):
    rng = random.Random(1)
    sizes = [5_000_000, *(rng.randrange(10_000, 40_000) for _ in range(400))]
    lines = [f"{rng.random()},{people},{int(people * rng.uniform(0.001, 0.002))}\n" for people in sizes]
    path = swarm.write("districts.csv", ["income,people,label\n", *lines])
    notes = read_notes(path, "--loss", loss, f"--columns=people={kind}")
    assert ("delete that row" in notes) == is_extreme


@pytest.mark.parametrize("networks", [["192.168.100"], ["192.168.100", "172.116.200", "10.0.0"]], ids=["one", "mixed"])
@pytest.mark.parametrize("fraction", ["", ",5"], ids=["integers", "decimal_comma"])
def test_ip_addresses_are_categories(swarm, networks, fraction):
    rng = random.Random(1)
    hosts = [rng.randrange(100, 130) for _ in range(2000)]
    lines = [f"{rng.choice(networks)}.{host};{rng.randrange(1000)}{fraction};{host % 2}\n" for host in hosts]
    notes = read_notes(swarm.write("flows.csv", ["source;bytes;label\n", *lines]))
    assert "categorical columns: source\n" in notes
    assert "not numeric" not in notes
    assert ("decimal comma" in notes) == bool(fraction)


def test_ip_addresses_that_rarely_repeat_are_not_split_into_words(swarm):
    rng = random.Random(1)
    addresses = [".".join(str(rng.randrange(256)) for _ in range(4)) for _ in range(2000)]
    lines = [f"{addresses[host]},{host % 2}\n" for host in rng.choices(range(len(addresses)), k=3000)]
    notes = read_notes(swarm.write("flows.csv", ["source,label\n", *lines]))
    assert "categorical columns: source\n" in notes


def test_ip_addresses_that_never_repeat_are_ignored_with_a_note(swarm):
    lines = [f"10.{i % 7}.{i // 250}.{i % 250},{i % 2},{i % 2}\n" for i in range(2000)]
    notes = read_notes(swarm.write("flows.csv", ["source,size,label\n", *lines]))
    assert "ignored columns: source\n" in notes
    assert "--columns 'source=text' with --char-ngrams" in notes


def test_billions_with_dots_between_their_digits_remain_numbers(swarm):
    rng = random.Random(1)
    amounts = [192_168_100_142, *(rng.randrange(10**9, 250 * 10**9) for _ in range(50))]
    lines = [f"{amount:,};{index % 2}\n".replace(",", ".") for index, amount in enumerate(amounts)]
    assert "numeric columns: debt\n" in read_notes(swarm.write("debts.csv", ["debt;label\n", *lines]))


def test_at_most_five_held_out_outliers_are_reported(swarm):
    rng = random.Random(1)
    rows = [[1e6 if row == column else rng.random() for column in range(100)] + [row % 2] for row in range(200)]
    lines = [",".join(map(str, row)) + "\n" for row in [[*(f"c{i}" for i in range(100)), "label"], *rows]]
    assert read_notes(swarm.write("wide.csv", lines), "--test=20%").count("the held-out value") == 5


@pytest.mark.parametrize("name", ["rates.csv", "rates.svm"])
def test_labels_that_look_like_rates_are_classes_if_they_are_listed(swarm, name):
    rates = [str(percent / 100) for percent in range(1, 22)]
    header, separator = (["label,x\n"], ",") if name.endswith("csv") else ([], " 1:")
    path = swarm.write(name, [*header, *(f"{rates[i % 21]}{separator}{i % 7}\n" for i in range(2100))])
    assert "look like rates" in refuse(path, "--loss=logistic")
    hogwild("train", path, "--loss=logistic", "--labels", ",".join(rates))


@pytest.mark.parametrize("source", ["flows.txt", "-", "/dev/stdin"])
def test_a_model_of_a_table_predicts_a_table_of_any_name(swarm, source):
    rows = "size,label\n" + "1,normal\n9,attack\n" * 20
    path, model = swarm.write("flows.txt", rows), swarm.directory / "flows.model"
    hogwild("train", path, "--from=csv", "--model", model)
    predicted = hogwild("predict", model, path if source == path.name else source, input=rows).stdout
    assert predicted == "normal\nattack\n" * 20


@pytest.mark.parametrize("name", ["flows.svm", "flows.svmlight", "flows.svm.gz"])
def test_a_model_of_a_table_asks_for_the_recipe_of_an_svmlight_file(swarm, name):
    rows, model = "size,label\n" + "1,normal\n9,attack\n" * 20, swarm.directory / "flows.model"
    hogwild("train", swarm.write("flows.csv", rows), "--model", model)
    assert "with --recipe" in hogwild("predict", model, swarm.write(name, "1 1:0.5\n"), code=3).stderr
    assert hogwild("predict", model, "-", "--recipe", model, input=rows).stdout == "normal\nattack\n" * 20
