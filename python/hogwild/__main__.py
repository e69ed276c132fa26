"""The command ``hogwild``, which turns into the program that is installed inside this package."""

import os
import sys

PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bin", "hogwild")


def main() -> None:
    """Replace this process by the program."""
    os.execv(PROGRAM, sys.argv)


if __name__ == "__main__":
    main()
