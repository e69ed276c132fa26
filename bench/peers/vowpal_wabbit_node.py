"""Runs one node of a Vowpal Wabbit cluster, once it gets a signal. The start of Python then does not count.

Usage: python3 -m bench.peers.vowpal_wabbit_node ARGUMENTS...
Each of the ARGUMENTS has the options of one run.
"""

import importlib
import os
import signal
import sys

from .vowpal_wabbit import run_pass

READY = "waiting for the signal"
START_SIGNAL = signal.SIGUSR1


def main() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [START_SIGNAL])
    importlib.import_module("vowpalwabbit")
    print(READY, flush=True)
    signal.sigwait([START_SIGNAL])

    for arguments in sys.argv[1:]:
        run_pass(arguments)
    os._exit(0)  # The shutdown of Python should not count either.


if __name__ == "__main__":
    main()
