"""Lets the tests import the package from the checkout."""

import os
import sys

from support import REPOSITORY

sys.path.insert(0, str(REPOSITORY / "python"))
os.environ["PYTHONPATH"] = f"{REPOSITORY / 'python'}:{os.environ.get('PYTHONPATH', '')}"  # for subprocesses
