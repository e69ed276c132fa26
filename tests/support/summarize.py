"""Adds up the steps of tests/run.sh and prints `N passed, N failed[, N skipped]`. Exits with 1 if anything failed."""

import collections
import os
import pathlib
import sys
from xml.etree import ElementTree

# Boost.Test reports the cases that --run_test leaves out as skipped, with this reason.
NOT_SELECTED = "- reason: 'disabled'"


def read_outcomes(report):
    """Yields (outcome, name) for each selected test case of a JUnit report."""
    try:
        cases = ElementTree.parse(report).iter("testcase")
    except ElementTree.ParseError:  # the program crashed before it finished the report
        yield "failed", report.name
        return
    for case in cases:
        name = f"{case.get('classname', '')}.{case.get('name')}"
        if case.find("failure") is not None or case.find("error") is not None:
            yield "failed", name
        elif case.find("skipped") is None:
            yield "passed", name
        elif NOT_SELECTED not in case.findtext("system-out", ""):
            yield "skipped", name


def read_step_outcomes(directory):
    """Returns the outcomes of a step. A step without reports is one test, and a nonzero exit status is a failure."""
    outcomes = [outcome for report in sorted(directory.glob("*.xml")) for outcome in read_outcomes(report)]
    if os.environ.get("CI") == "true":
        outcomes = [
            ("failed", f"{name} was skipped, which CI=true does not allow") if outcome == "skipped" else (outcome, name)
            for outcome, name in outcomes
        ]
    status = directory / "status"
    if not status.exists() or int(status.read_text()) != 0:
        if all(outcome != "failed" for outcome, _ in outcomes):
            outcomes.append(("failed", "see its output above"))
    return outcomes or [("passed", directory.name)]


def main(results):
    counts = collections.Counter()
    for step in sorted(pathlib.Path(results).iterdir()):
        for outcome, name in read_step_outcomes(step):
            counts[outcome] += 1
            if outcome != "passed":
                print(f"{outcome.upper()} in {step.name}: {name}")
    skipped = f", {counts['skipped']} skipped" if counts["skipped"] else ""
    print(f"{counts['passed']} passed, {counts['failed']} failed{skipped}")
    return 1 if counts["failed"] else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
