"""The command ``hogwild``, which turns into the program that is installed inside this package."""

import os
import sys

PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bin", "hogwild")


def main() -> None:
    """Replace this process by the program, which then reads Parquet with the Python of this environment."""
    os.environ["PATH"] = os.pathsep.join([os.path.dirname(sys.executable), *os.get_exec_path()])
    os.execv(PROGRAM, sys.argv)


if __name__ == "__main__":
    main()
