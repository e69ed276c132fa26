"""Lets the subprocesses of the tests import the package from the checkout."""

import os

from support import REPOSITORY

os.environ["PYTHONPATH"] = f"{REPOSITORY / 'python'}:{os.environ.get('PYTHONPATH', '')}"
