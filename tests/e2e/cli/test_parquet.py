"""Parquet files, partitioned directories and buckets, on every route."""

import csv
import datetime
import decimal
import os
import pathlib
import random
import shutil
import uuid

import pytest

from support import ENDLESS, SIGKILL, clean_environment, hogwild, trained, wait_until
from support.process import find_reader
from support.s3 import needs_s3, s3_server

pa = pytest.importorskip("pyarrow")
pq = pytest.importorskip("pyarrow.parquet")


@pytest.fixture(autouse=True)
def work_in_the_swarms_directory(swarm, monkeypatch):
    monkeypatch.chdir(swarm.directory)


def write(path, columns, **options):
    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
    pq.write_table(pa.table(columns), path, **options)


def write_lake(seed=0):
    """Writes 1800 rows in 18 row groups. The label needs both the partition and the codes, which are no numbers."""
    rng = random.Random(seed)
    for region, shift in {"east": -2, "north": 0, "west": 2}.items():
        routes, x = [rng.randrange(100, 110) for _ in range(600)], [rng.gauss(0, 1) for _ in range(600)]
        late = [value + shift + 4 * (route % 2) > 2 for route, value in zip(routes, x)]
        write(f"lake/region={region}/0", {"route": list(map(str, routes)), "x": x, "label": late}, row_group_size=100)
    pathlib.Path("lake/_temporary").mkdir(exist_ok=True)
    for name in ["_SUCCESS", "_temporary/0", "region=east/.0.crc", "region=east/_started"]:
        pathlib.Path("lake", name).write_text("not data")


def predict_table(model, data):
    hogwild("predict", model, data, "--output", "predicted.csv")
    with open("predicted.csv", newline="") as file:
        return list(csv.DictReader(file))


def test_a_large_file_gives_the_same_model_and_output_with_or_without_a_dictionary_of_strings():
    rng = random.Random(0)
    shops = rng.choices([None, "", " s1 ", "S2", "NULL", *(f"s{i}" for i in range(1500))], k=100_000)
    notes = rng.choices(["late and cold", "on time, and hot"], k=len(shops))
    labels = ["yes" if rng.random() < len(note) / 20 else "no" for note in notes]
    columns = {"shop": shops, "note": pa.array(notes, pa.large_string()), "label": labels}

    outputs = []
    for name, use_dictionary in {"plain": False, "coded": True}.items():
        write(f"{name}.parquet", columns, use_dictionary=use_dictionary)
        hogwild("train", f"{name}.parquet", "--threads", 1, "--seed", 1, "--model", f"{name}.model")
        output = hogwild("predict", f"{name}.model", f"{name}.parquet", "--keep", "shop", "--top", 1).stdout
        outputs.append(output.splitlines())

    assert [line.split(",")[0] for line in outputs[1][1:]] == [shop or "" for shop in shops]
    assert outputs[0] == outputs[1]


def test_a_lake_is_trained_on_tested_continued_and_predicted():
    write_lake()
    report = trained("lake", "--test", "lake/*/*", "--model", "a.model")
    assert report["run"]["rows"] == 1800
    assert report["result"]["test_accuracy"] > 0.98
    assert trained("lake/region=[ew]*", "--init", "a.model", "--test", "lake")["result"]["test_accuracy"] > 0.95
    rows = predict_table("a.model", "lake/region=west")
    assert list(rows[0]) == ["route", "x", "label", "region", "predicted_label"]
    assert [float(row["x"]) for row in rows] == pq.ParquetFile("lake/region=west/0").read()["x"].to_pylist()
    assert sum(row["label"] == row["predicted_label"] for row in rows) > 585


@pytest.mark.parametrize("header", ["x,amount\n", ""])
def test_directories_add_columns_to_csv(swarm, header):
    for base, region in enumerate(["__HIVE_DEFAULT_PARTITION__", "a%2Fb%2C 5%", "south"]):
        os.makedirs(f"sales/region={region}")
        swarm.write(
            f"sales/region={region}/0.csv", [header, *(f"{i % 97},{i % 97 + 50 * base}\n" for i in range(20000))]
        )
    job = ["--label", "last", f"--header={str(bool(header)).lower()}", "--loss", "squared", "--test", "10%"]
    (node,) = swarm.start_swarm(1, "--split", *job, data=("--train", "sales"))
    node.assert_ends()
    assert node.report()["result"]["test_rmse"] < 0.1
    hogwild("predict", node.out / "model.bin", "sales", "--output", "predicted.csv")
    rows = list(csv.reader(pathlib.Path("predicted.csv").read_text().splitlines()))[-60000::20000]
    assert [(row[2], round(float(row[3]))) for row in rows] == [("", 0), ("a/b, 5%", 50), ("south", 100)]


def test_values_of_every_type_arrive_exactly():
    noon = datetime.datetime(2026, 7, 1, 12)
    cases = {
        "long": (decimal.Decimal(2**70 + 1), pa.decimal128(38, 0), str(2**70 + 1)),
        "price": (decimal.Decimal("20.50"), pa.decimal128(9, 4), "20.5"),
        "zero": (decimal.Decimal(0), pa.decimal128(38, 10), "0"),
        "uuid": (uuid.UUID(int=255).bytes, pa.uuid(), str(uuid.UUID(int=255))),
        "bytes": (b"a\xff", pa.binary(), "a\\xff"),
        'a "text", é': ('x,"y"\nz', pa.large_string(), 'x,"y"\nz'),
        "coded": ("017", pa.dictionary(pa.int8(), pa.string()), "017"),
        "zoned": (noon, pa.timestamp("us", "Europe/Rome"), "2026-07-01 12:00:00Z[Europe/Rome]"),
        "day": (noon.date(), pa.date32(), "2026-07-01"),
        "wait": (datetime.timedelta(seconds=90), pa.duration("ms"), "PT90S"),
        "nan": (float("nan"), pa.float32(), ""),
        "null": (None, pa.null(), ""),
        "list": ([1], pa.list_(pa.int8()), "[1]"),
        "ids": ([2**63 + 1, 2], pa.list_(pa.uint64()), f"[{2**63 + 1},2]"),
        "tags": (['é"', None], pa.list_(pa.string()), '["é\\"",null]'),
        "spans": ([{"at": noon.date(), "ok": True}], None, '[{"at":"2026-07-01","ok":true}]'),
        "map": ([(1, [0.1])], pa.map_(pa.int8(), pa.list_(pa.float32())), '{"1":[0.1]}'),
    }
    columns = {name: pa.array([value, None] * 50, type_) for name, (value, type_, _) in cases.items()}
    write("a.parquet", columns | {"label": [1, 0] * 50})
    assert '"tags"' in hogwild("train", "a.parquet", "--model", "a.model").stdout
    present, missing = predict_table("a.model", "a.parquet")[:2]
    assert {name: present[name] for name in cases} == {name: text for name, (_, _, text) in cases.items()}
    assert {missing[name] for name in cases} == {""}


VECTORS = [[i % 7, i % 11, i % 5] for i in range(300)]
LABELS = [a - 2 * b + i % 4 / 3 for i, (a, b, _) in enumerate(VECTORS)]


def test_every_type_of_list_gives_the_same_embedding():
    write("a.parquet", {"v": VECTORS, "label": LABELS})
    assert trained("a.parquet", "--test", "a.parquet", "--model", "a.model")["result"]["test_rmse"] < 0.5

    floats = pa.array(VECTORS, pa.list_(pa.float32(), 3))
    arrays = [
        floats,
        floats.cast(pa.list_(pa.float16(), 3)),
        pa.fixed_shape_tensor(pa.float32(), [3]).wrap_array(floats),
        *(pa.array(VECTORS, pa.large_list(type_)) for type_ in [pa.float64(), pa.uint8(), pa.decimal128(5, 2)]),
        pa.array(map(str, VECTORS)),
    ]
    for number, array in enumerate(arrays):
        write(f"types/{number}.parquet", {"v": array}, row_group_size=70)
    expected = hogwild("predict", "a.model", "a.parquet").stdout.split()
    assert hogwild("predict", "a.model", "types").stdout.split() == expected * len(arrays)


@pytest.mark.parametrize("stray", [[1, 2], [1, None, 3]], ids=["short", "null"])
def test_a_damaged_embedding_is_an_error_with_its_row(stray):
    write("a.parquet", {"v": [None, *VECTORS[1:]], "label": LABELS})
    write("b.parquet", {"v": [*VECTORS[:122], stray, *VECTORS[123:]], "label": LABELS}, row_group_size=70)
    hogwild("train", "a.parquet", "--model", "a.model")
    for command in ["train"], ["predict", "a.model"]:
        error = hogwild(*command, "b.parquet", code=3).stderr
        assert all(part in error for part in ["b.parquet", "123", '"v"'])


def test_a_nested_field_can_be_the_label_or_be_kept_but_is_a_feature_only_if_named():
    meta = [{"y": y, "source": {"leak": y, "id": 2**60 + i} if i else None} for i, y in enumerate(LABELS)]
    write("a.parquet", {"x": [a for a, _, _ in VECTORS], "meta": meta})
    job = ["a.parquet", "--label", "meta.y", "--test", "a.parquet"]
    assert trained(*job, "--model", "a.model")["result"]["test_rmse"] > 5
    assert trained(*job, "--columns", "meta.source.leak=numeric")["result"]["test_rmse"] < 1

    hogwild("predict", "a.model", "a.parquet", "--keep", "meta.source.id", "--output", "kept.csv")
    lines = pathlib.Path("kept.csv").read_text().splitlines()
    assert [line.split(",")[0] for line in lines[:3]] == ["meta.source.id", "", str(2**60 + 1)]


def test_structs_that_differ_between_files_give_one_warning():
    for day in range(5):
        write(f"days/{day}.parquet", {"v": VECTORS, "meta": [{f"key{day}": 1}] * 300, "label": LABELS})
    assert sum("is absent from" in warning for warning in trained("days")["train"]["data_warnings"]) == 1


def test_a_nested_field_cannot_have_the_name_of_another_column():
    write("a.parquet", {"a": [{"b": 1}] * 300, "a.b": LABELS, "label": LABELS})
    assert '"a.b" names both a nested field and another column' in hogwild("train", "a.parquet", code=3).stderr


def test_the_sparse_vectors_of_spark_are_not_taken_for_embeddings():
    vectors = [{"type": 0, "size": 20, "indices": [a, 7 + b], "values": [1.0 + a, 1.0 + b]} for a, b, _ in VECTORS]
    write("a.parquet", {"x": [a for a, _, _ in VECTORS], "features": vectors, "label": LABELS})
    report = trained("a.parquet", "--test", "a.parquet")
    assert report["result"]["test_rmse"] > 5
    assert "vectors with indices and values" in " ".join(report["train"]["data_warnings"])


def test_numbers_give_the_scores_and_the_warnings_of_their_text():
    def make_columns(x):
        return {"x": x, "small": pa.array(x, pa.float32()), "count": [3, None, 2**40, -7] * 50, "note": ["a\nb"] * 200}

    x = [None if i % 9 == 0 else i / 7 for i in range(200)]
    write("a.parquet", make_columns(x) | {"label": [i + i % 4 / 3 for i in range(200)]})
    write("b.parquet", make_columns([*x[2:], float("nan"), 12345.5]), row_group_size=70)
    hogwild("train", "a.parquet", "--model", "a.model")
    predict_table("a.model", "b.parquet")
    direct = hogwild("predict", "a.model", "b.parquet")
    # The text of a float32 has only the digits that it needs.
    from_text = hogwild("predict", "a.model", "predicted.csv").stdout
    assert list(map(float, direct.stdout.split())) == pytest.approx(list(map(float, from_text.split())), rel=1e-5)
    assert 'such as "12345.5"' in direct.stderr


def test_days_may_differ_in_the_order_the_types_and_the_set_of_their_columns():
    shops, labels = [10**12 + i % 10 for i in range(200)], [i % 2 for i in range(200)]
    write("days/0.parquet", {"shop": pa.array([], pa.int8())})
    write("days/1.parquet", {"shop": shops, "label": labels})
    write("days/2.parquet", {"label": labels, "shop": list(map(float, shops))})
    write("days/3.parquet", {"new": ["a", "a", "b", "b"] * 50, "shop": list(map(str, shops)), "label": labels})
    error = hogwild("train", "days", code=3).stderr
    assert '"shop" has strings or categories in days/3.parquet, but numbers in days/1.parquet' in error
    output = hogwild("train", "days", "--columns", "shop=categorical", "--weights-csv", "weights.csv").stdout
    assert 'column "new" is absent from 2 of 4 files (for example, days/1.parquet)' in output
    assert "categorical columns: shop, new" in output
    assert pathlib.Path("weights.csv").read_text().count("shop=") == 10


@pytest.mark.extended
@pytest.mark.parametrize("empty_type", [pa.string(), pa.int32(), pa.timestamp("s"), pa.null()], ids=str)
def test_a_file_without_values_in_a_column_does_not_decide_its_kind(empty_type):
    hours = [datetime.datetime(2026, 1, 1) + datetime.timedelta(hours=i) for i in range(300)]
    columns = {"x": [i / 7 for i in range(300)], "t": hours, "town": ["Ulm", "Bonn"] * 150}
    write("days/0.parquet", {name: pa.nulls(3, empty_type) for name in columns} | {"label": [0.5, 1.5, 2.5]})
    write("days/1.parquet", columns | {"label": columns["x"]})
    output = hogwild("train", "days").stdout
    assert "numeric columns: x\ndate columns: t\ncategorical columns: town\n" in output


@pytest.mark.parametrize("declared", [[], ["--columns", "t=date@America/New_York"]], ids=["plain", "zone"])
def test_int96_times_are_instants(swarm, declared):
    hours = range(24 * 30)
    times = pa.array([1735707600 + 3600 * hour for hour in hours], pa.timestamp("s", "UTC"))  # midnight in New York
    columns = {"t": times, "label": [10 * (9 <= hour % 24 < 17) + hour % 7 / 70 for hour in hours]}
    write("a.parquet", columns, use_deprecated_int96_timestamps=True, store_schema=False)
    hogwild("train", "a.parquet", "--loss", "squared", *declared, "--model", "a.model")
    new = swarm.write("new.csv", "t\n2025-01-15T10:00:00-05:00\n2025-01-15T20:00:00-05:00\n")
    assert list(map(float, hogwild("predict", "a.model", new).stdout.split())) == pytest.approx([10, 0], abs=0.3)


def test_the_categories_and_periods_of_pandas_keep_their_meaning():
    pd = pytest.importorskip("pandas")
    frame = pd.DataFrame({"hour": pd.Categorical([3, 1, 2] * 40), "flag": pd.Categorical([True, False] * 60)})
    for frequency in "M", "Q", "Y", "W", "D", "h":
        frame[frequency] = pd.period_range("1965-03-17", periods=120, freq=frequency)
    frame.assign(label=[0, 1] * 60).to_parquet("a.parquet")
    output = hogwild("train", "a.parquet", "--model", "a.model").stdout
    assert "date columns: M, Q, Y, W, D, h\ncategorical columns: hour, flag\n" in output
    rows = pd.DataFrame(predict_table("a.model", "a.parquet"))
    for frequency in "M", "Q", "Y", "W", "D", "h":
        assert pd.to_datetime(rows[frequency]).tolist() == frame[frequency].dt.to_timestamp().tolist()


def test_values_after_the_first_few_decide_as_they_do_in_csv():
    pd = pytest.importorskip("pandas")
    days = sorted(pd.date_range("2020-01-01", periods=1800).strftime("%d/%m/%Y"))
    frame = pd.DataFrame({"day": pd.Categorical(days), "size": [i + 0.5 * (i > 40) for i in range(1800)]})
    frame["label"] = pd.Categorical(["1.1", "1.2", "2.1"] * 400 + ["other"] * 600)
    frame.to_parquet("a.parquet")
    frame.to_csv("a.csv", index=False)
    job = "--columns", "day=date", "--lambda", 0.01, "--test", "a.csv"
    expected, found = (trained(name, *job)["result"]["test_loss"] for name in ["a.csv", "a.parquet"])
    assert found == pytest.approx(expected, rel=1e-3)


def test_strings_with_and_without_a_dictionary_agree():
    days = pa.array([f"2024-01-{1 + i % 9:02}" for i in range(90)])
    for name, values in {"plain": days, "coded": days.dictionary_encode()}.items():
        write(f"lake/{name}", {"day": values, "label": [0, 1] * 45})
    assert trained("lake")["run"]["rows"] == 180


@pytest.mark.extended
def test_a_table_without_rows_has_no_predictions_and_no_model():
    write("a.parquet", {"x": [0.5, 1.5] * 10, "label": [0, 1] * 10})
    write("none.parquet", {"x": pa.array([], pa.float64()), "label": pa.array([], pa.int8())})
    hogwild("train", "a.parquet", "--model", "a.model")
    assert hogwild("predict", "a.model", "none.parquet").stdout == ""
    assert predict_table("a.model", "none.parquet") == []
    assert "no rows" in hogwild("train", "none.parquet", code=3).stderr


def test_a_damaged_column_is_an_error_only_if_it_is_needed():
    write("a.parquet", {"damaged": range(200), "x": [0.5, 1.5] * 100, "label": [0, 1] * 100})
    with open("a.parquet", "r+b") as file:
        file.seek(4)
        file.write(b"\xff" * 100)
    assert "a.parquet: " in hogwild("train", "a.parquet", code=3).stderr
    hogwild("train", "a.parquet", "--columns", "damaged=ignored", "--model", "a.model")
    assert hogwild("predict", "a.model", "a.parquet").stdout.split() == ["0", "1"] * 100


def test_errors_name_the_file_and_the_row():
    write("days/1.parquet", {"x": [0.5, 1.5] * 100, "label": ["a", "b"] * 99 + ["c", "b"]}, row_group_size=30)
    assert "days/1.parquet:199:" in hogwild("train", "days", "--labels", "a,b", code=3).stderr
    pathlib.Path("days/2.parquet").write_bytes(pathlib.Path("days/1.parquet").read_bytes()[:-9])
    assert "days/2.parquet: " in hogwild("train", "days", code=3).stderr


def test_a_missing_reader_is_named_with_the_command_that_installs_it(swarm):
    write_lake()
    swarm.write("pyarrow.py", "raise ImportError")
    for variable in ["PYTHONPATH", "PATH"]:
        environment = clean_environment(**{variable: str(swarm.directory)})
        error = hogwild("train", "lake", env=environment, code=3).stderr
        assert "lake: Parquet needs py" in error
        assert "python3 -m pip install 'pyarrow>=18'" in error
    hogwild("data", "info", "lake", env=clean_environment(PYTHONPATH=""))  # the working directory is not searched


def test_a_reader_that_is_killed_within_a_row_group_neither_loses_nor_repeats_a_row(swarm):
    hogwild("train", swarm.write("a.csv", "x,label\n" + "0.5,no\n1.5,yes\n" * 50), "--model", "a.model")
    values = random.Random(0).choices([0.5, 1.5], k=1_000_000)
    write("a.parquet", {"x": values})
    process = swarm.spawn("predict", "a.model", "a.parquet", "--threads", 2)
    start = process.stdout.read(1)  # the full pipe now holds the program in the first chunks
    os.kill(find_reader(process), SIGKILL)
    assert (start + process.stdout.read()).split() == ["yes" if value > 1 else "no" for value in values]
    assert "exited unexpectedly" in process.stderr.read()
    assert process.wait() == 0


def test_the_sample_reaches_the_end_of_a_sorted_row_group(swarm):
    labels = pa.array(["a"] * 99_900 + ["b"] * 100, pa.string_view())
    write("a.parquet", {f"unused{i}": pa.nulls(100_000) for i in range(40)} | {"x": labels, "label": labels})
    nodes = swarm.start_swarm(1, "--split", data=("--train", "a.parquet", "--test", "10%"))
    swarm.assert_same_result(nodes, accuracy=0.9999)


@pytest.mark.extended(except_for=["split"])
@pytest.mark.parametrize("route", ["split", "shard", "download"])
def test_nodes_reach_the_model_of_all_rows(swarm, route):
    write_lake()
    job = ["--test", "lake", "--lambda", 1e-3]
    arguments = {
        "split": [["lake", "--split", *job]] * 3,
        "shard": [[path, "--shard", *job] for path in pathlib.Path("lake").glob("region=*")],
        "download": [["lake", *job], []],
    }
    report = swarm.assert_same_result(swarm.start_together(*arguments[route]))
    assert report["run"]["rows"] == 1800
    assert report["result"]["test_loss"] == pytest.approx(trained("lake", *job)["result"]["test_loss"], rel=0.01)


def test_split_nodes_continue_a_model(swarm):
    write_lake()
    hogwild("train", "lake", "--model", "a.model")
    write_lake(seed=1)
    nodes = swarm.start_swarm(2, "--split", "--init", "a.model", data=("--train", "lake", "--test", "10%"))
    swarm.assert_same_result(nodes, accuracy=0.95)


def test_local_forks_its_nodes_after_reading():
    write_lake()
    assert "identical on both nodes" in hogwild("local", "async", 2, "--train", "lake", "--upload", "none").stdout


def test_a_killed_node_leaves_no_reader_and_another_reads_its_row_groups(swarm):
    write_lake()
    first, second = swarm.start_swarm(2, "--split", *ENDLESS, data=("--train", "lake", "--test", "10%"))
    second.await_own_updates()
    reader = pathlib.Path(f"/proc/{find_reader(second.process)}/exe")
    second.signal(SIGKILL)
    wait_until(lambda: not reader.exists(), "the reader has ended")
    first.await_updates(first.await_members(dead=1)["training"]["updates_total"] + 4000)
    first.stop_run()
    swarm.assert_same_result([first], accuracy=0.9)


@needs_s3
@pytest.mark.system
def test_a_bucket_is_read_like_a_directory(swarm):
    write_lake()
    bucket = swarm.enter(s3_server())
    for path in filter(pathlib.Path.is_file, pathlib.Path("lake").rglob("*")):
        bucket.put_object(Key=str(path.relative_to("lake")), Body=path.read_bytes())
    hogwild("train", "s3://lake", "--model", "a.model")
    for path in ["lake/", "lake/*/*", "lake/region=[ew]*", "lake/region=west/0"]:
        assert predict_table("a.model", f"s3://{path}") == predict_table("a.model", path)
    assert "s3://lake/region: no such files" in hogwild("train", "s3://lake/region", code=3).stderr

    node = swarm.start("a", "s3://lake", "--split", *ENDLESS)
    node.await_training()
    swarm.start("copy", shutil.move("lake", "copy"), "--join", node.gossip).await_own_updates()
    write_lake(seed=1)
    swarm.launch("other", "lake", "--join", node.gossip).assert_ends(4)


@needs_s3
@pytest.mark.system
def test_a_small_file_in_a_bucket_takes_at_most_six_requests(swarm):
    requests = []
    bucket = swarm.enter(s3_server(is_away=requests.append))
    write("a.parquet", {"x": [1.5, 2.5], "label": [False, True]})

    def count_requests(files):
        for number in range(files):
            bucket.upload_file("a.parquet", f"{files}/{number}.parquet")
        requests.clear()
        assert trained(f"s3://lake/{files}")["run"]["rows"] == 2 * files
        return len(requests)

    assert count_requests(12) - count_requests(2) <= 6 * 10


def test_the_index_of_dask_is_no_feature():
    for part in range(2):
        columns = {"x": [0.5, 1.5, 1.0, 2.5], "label": [0, 0, 1, 1], "__null_dask_index__": [0, 1, 2, 3]}
        write(f"table/part.{part}.parquet", columns)
    assert "numeric columns: x\n" in hogwild("train", "table", "--model", "a.model").stdout
    assert hogwild("predict", "a.model", "-", input="x\n9\n").stdout == "1\n"


def test_a_model_that_has_the_index_of_dask_as_a_feature_still_reads_it():
    pathlib.Path("rows.csv").write_text("__null_dask_index__,label\n0.5,0\n1.5,0\n7.5,1\n9.5,1\n")
    hogwild("train", "rows.csv", "--model", "a.model")
    write("rows.parquet", {"__null_dask_index__": [0.5, 9.5]})
    assert hogwild("predict", "a.model", "rows.parquet").stdout == "0\n1\n"


def test_names_in_upper_case_find_their_columns():
    columns = {"x": [0.5, 1.5, 1.0, 2.5], "meta": [{"size": size} for size in [1, 5, 9, 2]], "label": [0, 0, 1, 1]}
    write("lower.parquet", columns)
    write("upper.parquet", {name.upper(): values for name, values in columns.items()})
    output = hogwild("train", "upper.parquet", "--columns", "meta.size=numeric", "--model", "a.model").stdout
    assert "numeric columns: X, META.size\n" in output
    lower, upper = (hogwild("predict", "a.model", f"{name}.parquet", "--scores").stdout for name in ["lower", "upper"])
    assert lower == upper
    assert hogwild("predict", "a.model", "*.parquet", "--scores").stdout == lower + upper


def test_strings_that_are_not_utf8_are_refused():
    write("a.parquet", {"city": pa.array([b"Oslo", b"K\xf6ln"]).view(pa.string()), "label": [0, 1]})
    assert 'a.parquet: column "city" has text that is not UTF-8' in hogwild("train", "a.parquet", code=3).stderr


def test_the_reader_inherits_no_descriptor_and_does_not_try_every_number(swarm):
    write("a.parquet", {"x": [1.5, 2.5], "label": [False, True]})
    hook = """
import os, pathlib
os.closerange = None
pathlib.Path("open").write_text(" ".join(map(os.path.realpath, pathlib.Path("/proc/self/fd").iterdir())))
"""
    swarm.write("sitecustomize.py", hook)
    with open("inherited", "w") as file:
        hogwild("train", "a.parquet", env=clean_environment(PYTHONPATH=str(swarm.directory)), pass_fds=[file.fileno()])
    assert "hogwild-reader" in pathlib.Path("open").read_text()
    assert "inherited" not in pathlib.Path("open").read_text()


@pytest.mark.parametrize("log", ["data/_delta_log/0.json", "data/.hoodie/1.commit", "metadata/v1.metadata.json"])
def test_a_table_that_keeps_deleted_rows_is_refused(log):
    write("data/day=1/0.parquet", {"x": [1.5, 2.5], "label": [False, True]})
    os.makedirs(os.path.dirname(log))
    pathlib.Path(log).touch()
    for data in "data", "data/day=1":
        assert "may hold deleted rows" in hogwild("train", data, code=3).stderr
