#!/usr/bin/env python3
"""Runs the end-to-end tests, several at once, since most of them wait for daemons most of the time.

usage: run.py [-j PROCESSES] [TEST...]     a test is a module, a class or a method: test_sync, test_sync.Sync.test_...

Tests that are marked with @alone run after all others, one by one. Prints each test that did not pass, and the slowest
ones with the CPU seconds of their processes. The last line is `N passed, N failed, N skipped, N excused`:
an excused test was skipped for a reason that also counts where everything else must be installed.
"""

import argparse
import concurrent.futures
import multiprocessing
import os
import pathlib
import re
import resource
import signal
import sys
import time
import unittest

# Machines differ in what they can do, and a fresh clone has no data sets beside it.
EXCUSES = re.compile("the Reuters files are not here|kubelab is not here|scikit-learn is not here|npm does not give axe-core|"
                     "no control group of the first version|chromium cannot run here")
SHOWN_SLOWEST = 10


def cpu_seconds():
    """Of the processes that tests have waited for."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


class Timed(unittest.TestResult):
    """Keeps (seconds, CPU seconds, "passed" | "failed" | "skipped", test, what was said) of each test."""

    def __init__(self):
        super().__init__()
        self.buffer = True
        self.ended = []

    def startTest(self, test):
        self._said = ("passed", "")
        self._began = time.monotonic(), cpu_seconds()
        super().startTest(test)

    def stopTest(self, test):
        super().stopTest(test)
        outcome, said = self._said
        self.ended.append((time.monotonic() - self._began[0], cpu_seconds() - self._began[1], outcome, test.id(), said))

    def _keep(self, test, outcome, said):
        if isinstance(test, unittest.TestCase):
            self._said = (outcome, said)
        else:  # the set-up of a class
            self.ended.append((0, 0, outcome, str(test), said))

    def addError(self, test, error):
        self._keep(test, "failed", self._exc_info_to_string(error, test))

    addFailure = addError

    def addSubTest(self, test, subtest, error):
        if error is not None:
            self._keep(subtest, "failed", self._exc_info_to_string(error, test))

    def addSkip(self, test, reason):
        self._keep(test, "skipped", reason)


def run(names):
    result = Timed()
    unittest.defaultTestLoader.loadTestsFromNames(names).run(result)
    return result.ended


def tests_in(suite):
    for part in suite:
        if isinstance(part, unittest.TestSuite):
            yield from tests_in(part)
        else:
            yield part


def units(names):
    """{what one process runs in a row: whether nothing else may run beside it}: a test, or a class with a common set-up."""
    found = {}
    for test in tests_in(unittest.defaultTestLoader.loadTestsFromNames(names)):
        kind = type(test)
        shares = kind.setUpClass.__func__ is not unittest.TestCase.setUpClass.__func__
        name = f"{kind.__module__}.{kind.__qualname__}" if shares else test.id()
        found[name] = found.get(name, False) or hasattr(getattr(test, test._testMethodName, None), "runs_alone")
    return found


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("-j", type=int, default=3 * (os.cpu_count() or 1), metavar="PROCESSES")
    parser.add_argument("tests", nargs="*", metavar="TEST")
    options = parser.parse_args()
    signal.signal(signal.SIGINT, signal.default_int_handler)  # in a background job, all daemons would inherit that it is ignored
    here = pathlib.Path(__file__).parent
    sys.path.insert(0, str(here))
    began = time.monotonic()
    names = options.tests or sorted(path.stem for path in here.glob("test_*.py"))
    together, alone = [], []
    for unit, is_alone in units(names).items():
        (alone if is_alone else together).append(unit)
    ended = []
    for processes, tests in [(options.j, together), (1, alone)]:
        # Forked, so that all have the caches that importing the tests has made.
        with concurrent.futures.ProcessPoolExecutor(processes, mp_context=multiprocessing.get_context("fork")) as pool:
            running = {pool.submit(run, [test]): test for test in tests}
            for each in concurrent.futures.as_completed(running):
                error = each.exception()
                results = each.result() if error is None else [(0, 0, "failed", running[each], repr(error))]
                for seconds, _, outcome, test, said in results:
                    if outcome != "passed":
                        print(f"{outcome}: {test}, {seconds:.1f} s: {said}", flush=True)
                ended += results
    for seconds, cpu, _, test, _ in sorted(ended, reverse=True)[:SHOWN_SLOWEST]:
        print(f"{seconds:6.1f} s {cpu:6.1f} CPU s  {test}")
    said_of = {kind: [said for _, _, outcome, _, said in ended if outcome == kind] for kind in ["passed", "failed", "skipped"]}
    excused = sum(bool(EXCUSES.search(reason)) for reason in said_of["skipped"])
    print(f"{len(ended)} end-to-end tests in {time.monotonic() - began:.0f} s, {sum(cpu for _, cpu, *_ in ended):.0f} CPU s")
    print(f"{len(said_of['passed'])} passed, {len(said_of['failed'])} failed, {len(said_of['skipped'])} skipped, {excused} excused")
    return 1 if said_of["failed"] else 0


if __name__ == "__main__":
    sys.exit(main())
