"""An instant has the local hour of its column, in any notation and all year."""

import pathlib
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from support import SIGTERM, clean_environment, hogwild
from support.model_file import read_model

NEW_YORK = ZoneInfo("America/New_York")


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
    (swarm.directory / "zones").mkdir(exist_ok=True)
    swarm.write("zones/tzdata.zi", f"# version {version}\n{rules}" if version else rules)
    return clean_environment(TZDIR=str(swarm.directory / "zones"))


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
    environment = use_rules(swarm, version, "Z Etc/UTC 0 - UTC\nZ Asia/Tokyo 3:30 - JST\n")
    table = write_times(swarm, "a.csv", list_times(NEW_YORK, 2026, 1, 2))
    train(swarm, table, "--columns", "t=date@Asia/Tokyo", env=environment)
    assert read_zone(swarm)["offsets"][-1] == hours * 3600


@pytest.mark.parametrize("division", [[], ["--split"], ["--shard"]], ids=["whole", "split", "shard"])
def test_a_run_resumes_with_its_own_rules_after_the_systems_have_changed(swarm, division):
    table = write_times(swarm, "a.csv", list_times(NEW_YORK, 2026, 1, 28))
    job = ["--train", table, "--loss", "squared", "--columns", "t=date@Asia/Tokyo", *division]
    job += ["--expect", 1, "--state", swarm.directory / "state"]

    earlier_rules = use_rules(swarm, "2099a", "Z Etc/UTC 0 - UTC\nZ Asia/Tokyo 3:30 - JST\n")
    interrupted = swarm.start("interrupted", *job, "--rate", 200, env=earlier_rules)
    interrupted.await_own_updates()
    interrupted.signal(SIGTERM)
    interrupted.end()

    resumed = swarm.start("resumed", *job, env=use_pythons_rules(swarm))
    resumed.assert_ends(0, "event=run_resumed")
    assert read_model(resumed.out / "model.bin")["recipe"]["columns"][0]["zone"]["offsets"] == (3.5 * 3600,)
