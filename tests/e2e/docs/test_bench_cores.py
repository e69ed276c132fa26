"""The parts of `bench cores`. Handwritten traces stand in for perf, which few hosts allow."""

import sys

import pytest

from support import HOGWILD, REPOSITORY

sys.path.append(str(REPOSITORY))

from bench.harness import RunError
from bench.threads import check, critical_path, methods

TICK_SECONDS = 1e-4
IN, BLOCK, PREEMPT = (f"PERF_RECORD_SWITCH_CPU_WIDE {kind}" for kind in ("IN", "OUT", "OUT preempt"))
FORK = "PERF_RECORD_FORK(1:2):(1:1)"
WAKE_FIRST = "sched:sched_waking: comm=hogwild pid=1 prio=120 target_cpu=001"


def sample(function):
    return f"cpu-clock/period=500000/: 7f00 hogwild::sgd::{function}(int)"


def replay(*turns):
    """Returns the ticks by function of each part of the profile. A turn is a thread, and its ticks and events."""
    lines, now = [], 0
    for thread, *steps in turns:
        for step in IN, *steps:
            if isinstance(step, int):
                now += step
            else:
                lines.append(f"  {thread} {now * TICK_SECONDS:.9f}: {step}")
    return {
        part: {function: round(seconds / TICK_SECONDS) for function, seconds in totals.items()}
        for part, totals in vars(critical_path.replay(lines, root=1)).items()
    }


def test_the_critical_path_leads_through_the_slower_thread_and_omits_other_processes():
    profile = replay(
        (1, 2, sample("read"), FORK, PREEMPT),
        (2, 3, sample("slow"), PREEMPT),
        (99, 5, sample("other"), PREEMPT),
        (1, 3, sample("fast"), BLOCK),
        (2, 2, WAKE_FIRST, BLOCK),
        (1, 1, sample("write"), BLOCK),
    )
    assert profile["work"] == {"read": 2, "slow": 5, "fast": 3, "write": 1}
    assert profile["path"] == profile["serial"] | {"slow": 5} == {"read": 2, "slow": 5, "write": 1}
    assert profile["serial"]["slow"] == 2


def test_a_program_can_exclude_its_preparations():
    mark = critical_path.START_MARK
    profile = replay((1, 4, sample("load"), f"PERF_RECORD_COMM: {mark}:1/1", 2, sample("fit"), BLOCK))
    assert profile["path"] == profile["work"] == {"fit": 2}
    assert methods.measure(["echo", f"12.5 s since {mark}"]).seconds == 12.5


def test_a_trace_with_gaps_is_refused():
    with pytest.raises(RunError, match="lost events"):
        replay((99, "PERF_RECORD_LOST lost 7"))


def test_a_failed_command_has_no_time():
    with pytest.raises(RunError, match="exit code 7"):
        methods.measure(["sh", "-c", "exit 7"])


def test_the_check_exposes_a_method_that_overlooks_waiting():
    def divide_evenly(command):
        return methods.Result(seconds=1 / command[-1], peak_mib=0)

    assert [shape for shape in check.KNOWN_GAINS if check.check_shape(divide_evenly, "", shape, 16)] == ["parallel"]


@pytest.mark.parametrize(("host_cores", "heading"), [(16, "measured gain"), (15, "estimated gain")])
def test_only_a_small_host_estimates_and_says_so(monkeypatch, tmp_path, capsys, host_cores, heading):
    pytest.importorskip("polars")
    from bench.speed import cores

    def estimate(_command):
        lines = [f"1 0.0: {IN}", f"1 {TICK_SECONDS}: {BLOCK}"]
        return methods.Result(TICK_SECONDS, 1, critical_path.replay(lines, root=1))

    monkeypatch.setattr(cores, "count_cores", lambda: host_cores)
    monkeypatch.setattr(cores, "require_tracing", lambda: None)
    monkeypatch.setattr(cores, "estimate", estimate)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(sys, "argv", ["cores", "narrow", "--scale=0.0001", "--runs=1", *[f"--hogwild={HOGWILD}"] * 2])

    cores.main()

    output = capsys.readouterr().out
    assert heading in output
    assert ("cannot see memory bandwidth" in output) == (heading == "estimated gain")
    assert output.count("| narrow |") == 2
