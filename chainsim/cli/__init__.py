"""The command line, one file per command; ``group.COMMANDS`` lists them."""

import sys

from chainsim import _packages

if _problem := _packages.python_problem():  # the next import may already fail
    sys.stderr.write(f"{_problem}\n")
    sys.exit(2)

from chainsim.cli.entry import main

__all__ = ["main"]
