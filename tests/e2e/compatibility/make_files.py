"""Stores small files as the current program and Python package write them, for the tests in this folder.

    PYTHONPATH=tests/e2e:python build/venv/bin/python tests/e2e/compatibility/make_files.py VERSION [KIND...]

VERSION names the new folders, and is a release number or a commit. E2E_HOGWILD selects another program. The script only
adds what KIND/VERSION lacks. Existing files stand for those that users have, so never regenerate or edit them.
Of the new files, commit those that cover what the version has changed, and at least one of each kind.
"""

import argparse

from make_checkpoints import make_checkpoints
from make_inputs import make_class_inputs, make_inputs, make_tag_inputs
from make_models import make_models
from make_pickles import make_pickles
from make_rows_and_reports import make_reports, make_row_files
from make_spark_models import make_spark_models
from stored_files import INPUTS, ROOT

MAKERS = {
    "models": make_models,
    "rows": make_row_files,
    "reports": make_reports,
    "checkpoints": make_checkpoints,
    "pickles": make_pickles,
    "spark": make_spark_models,
}

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("version")
    parser.add_argument("kinds", nargs="*", help=f"any of {', '.join(MAKERS)}; all by default")
    arguments = parser.parse_args()
    if unknown := set(arguments.kinds) - set(MAKERS):
        parser.error(f"unknown kinds: {', '.join(unknown)}")

    if not INPUTS.exists():
        INPUTS.mkdir()
        make_inputs(INPUTS)
    if not (INPUTS / "test.libsvm").exists():
        make_class_inputs(INPUTS)
    if not (INPUTS / "test.jsonl").exists():
        make_tag_inputs(INPUTS)
    for kind in arguments.kinds or MAKERS:
        folder = ROOT / kind / arguments.version
        folder.mkdir(parents=True, exist_ok=True)
        MAKERS[kind](folder)
