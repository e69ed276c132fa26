"""An instant has the local hour of its column, in any notation and all year."""

import pathlib
import tempfile
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from support import SIGTERM, clean_environment, hogwild
from support.model_file import read_model

NEW_YORK = ZoneInfo("America/New_York")
IN_TOKYO = ["--loss", "squared", "--columns", "t=date@Asia/Tokyo"]


def list_times(zone, year, month, days):
    start = datetime(year, month, 1, tzinfo=UTC)
    return [(start + timedelta(minutes=30 * i)).astimezone(zone) for i in range(48 * days)]


def write_times(swarm, name, times, spell=datetime.isoformat):
    return swarm.write(name, ["t,label\n", *(f"{spell(time)},{time.hour}\n" for time in times)])


def spell_in_utc(time):
    return f"{time.astimezone(UTC):%F %T}Z"


def train(swarm, table, *options, **keywords):
    return hogwild("train", table, "--loss", "squared", "--model", swarm.directory / "m.bin", *options, **keywords)


def use_rules(swarm, version, rules):
    """Returns an environment in which the system's tzdata.zi has these rules."""
    directory = pathlib.Path(tempfile.mkdtemp(dir=swarm.directory))
    (directory / "tzdata.zi").write_text(f"# version {version}\n{rules}" if version else rules)
    return clean_environment(TZDIR=str(directory))


def use_offset_in_tokyo(swarm, offset, version="2099a"):
    return use_rules(swarm, version, f"Z Etc/UTC 0 - UTC\nZ Asia/Tokyo {offset} - JST\n")


def use_pythons_rules(swarm):
    return use_rules(swarm, "2099a", pathlib.Path("/usr/share/zoneinfo/tzdata.zi").read_text())


def read_zone(swarm):
    return read_model(swarm.directory / "m.bin")["recipe"]["columns"][0]["zone"]


@pytest.mark.parametrize(
    ("name", "spell", "options"),
    [
        ("America/New_York", lambda time: f"{time.isoformat()}[{time.tzinfo}]", []),
        ("Australia/Lord_Howe", lambda time: f"{spell_in_utc(time)}[{time.tzinfo}]", []),
        ("Europe/Dublin", spell_in_utc, ["--columns", "t=date@Europe/Dublin"]),
        ("Africa/Casablanca", lambda time: f"{time:%d/%m/%Y %R}", ["--columns", "t=date:dmy@Africa/Casablanca"]),
    ],
)
def test_a_model_of_january_knows_the_hours_of_later_years_without_a_database(swarm, name, spell, options):
    january = write_times(swarm, "january.csv", list_times(ZoneInfo(name), 2026, 1, 28), spell)
    train(swarm, january, *options, env=use_pythons_rules(swarm))
    times, outputs = list_times(ZoneInfo(name), 2049, 1, 365), set()
    environment = clean_environment(TZDIR=str(swarm.directory))
    for notation in datetime.isoformat, spell_in_utc, lambda time: f"{time.astimezone(NEW_YORK):%F %I:%M %p %z}":
        later = write_times(swarm, "later.csv", times, notation)
        outputs.add(hogwild("predict", swarm.directory / "m.bin", later, env=environment).stdout)
    (output,) = outputs
    assert [round(float(line)) for line in output.split()] == [time.hour for time in times]


def test_a_new_offset_asks_for_the_zone(swarm):
    train(swarm, write_times(swarm, "january.csv", list_times(NEW_YORK, 2026, 1, 28)))
    local, utc = (
        hogwild(
            "predict", swarm.directory / "m.bin", write_times(swarm, "a.csv", list_times(NEW_YORK, 2026, 7, 1), spell)
        )
        for spell in (datetime.isoformat, spell_in_utc)
    )
    assert local.stdout == utc.stdout
    assert 'converted to the offset -05:00, such as "2026-06-30T20:00:00-04:00"' in local.stderr
    assert "--columns 't=date@ZONE'" in local.stderr
    assert "offset" not in utc.stderr


@pytest.mark.parametrize(("kind", "zone"), [("date", "+00:00"), (f"date@{NEW_YORK}", str(NEW_YORK))])
def test_shards_of_winter_and_summer_get_the_zone_that_train_gets(swarm, kind, zone):
    files = [write_times(swarm, f"{month}.csv", list_times(NEW_YORK, 2026, month, 9)) for month in (1, 7)]
    job = ["--columns", f"t={kind}"]
    alone = train(swarm, swarm.directory / "*.csv", *job)
    for node in swarm.start_together(*(["--shard", "--train", file, "--loss", "squared", *job] for file in files)):
        node.assert_ends()
    for model, log in (swarm.directory / "m.bin", alone.stdout + alone.stderr), (node.out / "model.bin", node.log):
        assert read_model(model)["recipe"]["columns"][0]["zone"]["name"] == zone
        assert ("date@ZONE" in log) == (kind == "date")


@pytest.mark.parametrize("name", ["Mars/Olympus", "/usr/share/zoneinfo/UTC", "../zoneinfo/UTC", "Europe"])
def test_an_unknown_zone_is_an_error_whose_remedy_works(swarm, name):
    table = write_times(swarm, "a.csv", list_times(NEW_YORK, 2026, 1, 2), lambda time: f"{spell_in_utc(time)}[{name}]")
    assert f'unknown time zone "{name}"' in train(swarm, table, "--columns", f"t=date@{name}", code=3).stderr
    refusal = train(swarm, table, code=3).stderr
    assert f"""unknown time zone "{name}"; name its zone with --columns 't=date@ZONE'""" in refusal

    train(swarm, table, "--columns", f"t=date@{NEW_YORK}")
    assert read_zone(swarm)["name"] == str(NEW_YORK)


def test_an_old_name_has_the_rules_of_the_new_one_without_a_file_of_its_own(swarm):
    table, zones = write_times(swarm, "a.csv", list_times(NEW_YORK, 2026, 1, 2)), []
    for name in "US/Eastern", str(NEW_YORK):
        train(swarm, table, "--columns", f"t=date@{name}", env=use_pythons_rules(swarm))
        zones.append(read_zone(swarm))
    assert zones[0] == zones[1] | {"name": "US/Eastern"}


@pytest.mark.parametrize(
    ("version", "hours"), [("2099a", 3.5), ("2099a-dirty", 3.5), ("2020a", 9), ("unknown", 9), (None, 9)]
)
def test_the_systems_rules_count_unless_the_programs_are_newer(swarm, version, hours):
    environment = use_offset_in_tokyo(swarm, "3:30", version)
    table = write_times(swarm, "a.csv", list_times(NEW_YORK, 2026, 1, 2))
    train(swarm, table, "--columns", "t=date@Asia/Tokyo", env=environment)
    assert read_zone(swarm)["offsets"][-1] == hours * 3600


def start_in_tokyo(swarm, division, offsets, *options):
    """Starts a node for each offset, which Tokyo has in the rules of that node."""
    for month in 1, 2:
        write_times(swarm, f"{month}.csv", list_times(NEW_YORK, 2026, month, 20))
    job = [*IN_TOKYO, "--expect", len(offsets), *division, *options]
    nodes = []
    for number, offset in enumerate(offsets, 1):
        own = ["--train", swarm.directory / (f"{number}.csv" if division == ["--shard"] else "[12].csv")]
        own += ["--state", swarm.directory / f"state-{number}", *(["--join", nodes[0].gossip] if nodes else [])]
        nodes.append(swarm.start(f"node-{number}", *job, *own, env=use_offset_in_tokyo(swarm, offset)))
    return nodes


def assert_hours_are_learned(swarm, nodes):
    for node in nodes:
        node.assert_ends()
    times = list_times(NEW_YORK, 2026, 2, 1)
    output = hogwild("predict", nodes[0].out / "model.bin", write_times(swarm, "day.csv", times)).stdout
    assert [round(float(line)) for line in output.split()] == [time.hour for time in times]


def assert_rules_are_refused(node):
    node.assert_ends(4, r"different rules for the time zone of the column \W+t\W+.*same version of tzdata")
    assert not (node.out / "model.bin").exists()


@pytest.mark.parametrize("offset", [3, "9 - JST 2026 Feb 13 3u\n3 - JST 2026 Feb 13 9u\n9"], ids=["all", "few"])
def test_shards_whose_rules_give_other_hours_train_only_after_the_remedy(swarm, offset):
    test = ["--test", write_times(swarm, "test.csv", list_times(NEW_YORK, 2026, 1, 3))]
    first, second = start_in_tokyo(swarm, ["--shard"], [offset, 9], *test)
    assert_rules_are_refused(first)

    arguments = ["--shard", "--train", swarm.directory / "1.csv", "--join", second.gossip, *test]
    again = swarm.start("again", *IN_TOKYO, *arguments, env=use_offset_in_tokyo(swarm, 9))
    assert_hours_are_learned(swarm, [again, second])


@pytest.mark.parametrize("division", ["--split", "--shard"])
def test_recipes_that_differ_only_in_their_rules_are_refused(swarm, division):
    january = write_times(swarm, "january.csv", list_times(NEW_YORK, 2026, 1, 20))
    files = [write_times(swarm, f"{month}.csv", list_times(NEW_YORK, 2026, month, 20)) for month in (4, 5)]
    nodes = []
    for file, offset in zip(files, [9, "9 - JST 2026 Feb\n3"], strict=True):
        recipe = file.with_suffix(".bin")
        hogwild("train", january, *IN_TOKYO, "--model", recipe, env=use_offset_in_tokyo(swarm, offset))
        arguments = [division, "--train", file if division == "--shard" else swarm.directory / "[45].csv"]
        arguments += ["--recipe", recipe, "--expect", 2, *(["--join", nodes[0].gossip] if nodes else [])]
        nodes.append(swarm.start(f"node-{file.stem}", "--loss", "squared", *arguments))

    assert_rules_are_refused(nodes[0])


@pytest.mark.parametrize("offset", [3, 9])
def test_shards_need_the_same_hours_for_a_column_that_an_update_takes_up(swarm, offset):
    empty = swarm.write("empty.csv", ["x,t,label\n", *(f"{i % 5},,{i % 24}\n" for i in range(100))])
    train(swarm, empty)
    nodes = []
    for month, own in (1, offset), (2, 9):
        times = list_times(NEW_YORK, 2026, month, 20)
        rows = [f"0,{spell_in_utc(time)},{time.hour}\n" for time in times]
        arguments = ["--shard", "--train", swarm.write(f"{month}.csv", ["x,t,label\n", *rows]), "--expect", 2]
        arguments += ["--init", swarm.directory / "m.bin", *(["--join", nodes[0].gossip] if nodes else [])]
        nodes.append(swarm.start(f"node-{month}", *IN_TOKYO, *arguments, env=use_offset_in_tokyo(swarm, own)))

    if offset != 9:
        assert_rules_are_refused(nodes[0])
        return
    nodes[0].assert_ends()
    output = hogwild("predict", nodes[0].out / "model.bin", swarm.directory / "2.csv").stdout
    assert [round(float(line)) for line in output.split()] == [time.hour for time in times]


@pytest.mark.parametrize("division", ["--split", "--shard"])
@pytest.mark.parametrize("offset", ["9 - JST 2030\n3", "3 - JST 2020\n9"], ids=["later", "earlier"])
def test_rules_that_agree_on_the_times_of_the_rows_change_nothing(swarm, division, offset):
    test = write_times(swarm, "test.csv", list_times(NEW_YORK, 2026, 1, 3))
    nodes = start_in_tokyo(swarm, [division], [9, offset], "--test", test)
    assert_hours_are_learned(swarm, nodes)
    for node in nodes:
        assert node.report()["result"]["test_rmse"] < 0.1


FROM_APRIL = "3 - JST 2026 Apr\n9"


@pytest.mark.parametrize(
    ("division", "before", "after"),
    [
        ([], [3], [9]),
        (["--split"], [3, 3], [9, 9]),
        (["--shard"], [3, 3], [9, 9]),
        (["--shard"], [3, 3], [3, 9]),
        ([], [3], [FROM_APRIL]),
        (["--split"], [3, 3], [FROM_APRIL, FROM_APRIL]),
    ],
    ids=["whole", "split", "shards", "one shard", "test rows", "split test rows"],
)
def test_a_run_resumes_with_its_own_rules(swarm, division, before, after):
    test = ["--test", write_times(swarm, "test.csv", list_times(NEW_YORK, 2026, 5, 3))]
    interrupted = start_in_tokyo(swarm, division, before, *test, "--rate", 200)
    for node in interrupted:
        node.await_own_updates()
    for node in interrupted:
        node.signal(SIGTERM)
        node.end()

    resumed = start_in_tokyo(swarm, division, after, *test)
    assert_hours_are_learned(swarm, resumed)
    assert any("event=run_resumed" in node.log for node in resumed)
    (offset,) = read_model(resumed[0].out / "model.bin")["recipe"]["columns"][0]["zone"]["offsets"]
    assert offset / 3600 in before
