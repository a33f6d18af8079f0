"""Checks that chainsim is installed properly.

chainsim consists of four top-level packages, which a user's file of the same name could hide.
"""

from chainsim import _packages


def installation_problem() -> str:
    """The reason why chainsim can't run in this interpreter; empty if it can."""
    if not __debug__:
        return (
            "chainsim relies on its assertions, and python -O (or PYTHONOPTIMIZE) strips them: "
            "run it without that option."
        )
    return _packages.import_problem()
