"""Hides the caller's settings from the tests and from all processes that they start."""

import contextlib
import locale
import os
import re
import time

import pytest

SETTINGS = re.compile(
    r"""
      TRAIN | TEST | OUT | UPLOAD | TARGET | BINARY | TOOLCHAIN                        # run.sh
    | IMAGE | NAMESPACE | KUBECTL | DATA_CLAIM | ROLLOUT_TIMEOUT                       # manifests/deploy.sh
    | HOGWILD_.* | AWS_.* | (?i:.*_proxy)                                              # the program
    | NOTIFY_SOCKET | WATCHDOG_.* | JOB_COMPLETION_INDEX | SUDO_UID                    # supervisors
    | LANG | LANGUAGE | LC_.* | TZ | TERM | NO_COLOR | FORCE_COLOR | COLUMNS | LINES   # formats
    | CDPATH | BASH_ENV | POSIXLY_CORRECT | PYTHONWARNINGS | PYTHONIOENCODING          # interpreters
    """,
    re.VERBOSE,
)
# A hidden variable gets this prefix, so that the workers of pytest-xdist inherit it.
PREFIX = "E2E_CALLER_"


def hide_caller_settings():
    """Hides the variables in SETTINGS, and selects UTF-8 and UTC, also for this process."""
    for name in list(filter(SETTINGS.fullmatch, os.environ)):
        os.environ.setdefault(PREFIX + name, os.environ.pop(name))
    os.environ.update(LC_ALL="C.UTF-8", TZ="UTC")
    locale.setlocale(locale.LC_CTYPE, "")
    time.tzset()


def get_caller_setting(name, default=None):
    """Returns the value that the caller gave to a hidden variable."""
    return os.environ.get(PREFIX + name, default)


@contextlib.contextmanager
def outside_access():
    """Restores the caller's proxies and credentials, for the tiers that download packages or use a real cluster."""
    names = (re.fullmatch(rf"{PREFIX}(AWS_.*|(?i:.*_proxy))", name) for name in os.environ)
    with pytest.MonkeyPatch.context() as patch:
        for name in list(filter(None, names)):
            patch.setenv(name[1], os.environ[name[0]])
        yield
