"""Shared code for testing determinism by repeating a user's code in a new Python process.

Such a process has a hash seed of its own, so it shows whether a result depends on the order of a
set. Users' protocols and contracts are tested in this way.
"""

import os
from typing import Final

from chainsim.support.system import own_python

NESTED_VARIABLE: Final = "CHAINSIM_REPEATING"
"""An environment variable that marks the new process. If the user's module runs a scenario when it
is imported, that run then skips the test, and so doesn't start processes without end."""
ACTS_DIFFERENTLY: Final = (
    "it acts differently there. Replace any patch by a subclass, and sort the sets in its loops"
)
"""The reason for ``NotRepeated`` if new processes agree with each other, but not with the run."""


class NotRepeated(Exception):
    """A run couldn't be repeated in a new process. The text is a clause that says why."""

    def warning(self, code: str) -> str:
        """The sentence for the author of ``code``."""
        return f"{code} was not tested for determinism in a new process, because {self}"


def is_repeating() -> bool:
    """Whether this process is itself such a new process."""
    return NESTED_VARIABLE in os.environ


def environment(hash_seed: int) -> dict[str, str]:
    """The environment variables of a new process, which must start with ``own_python.PYTHON``."""
    return own_python.environment() | {NESTED_VARIABLE: "1", "PYTHONHASHSEED": str(hash_seed)}
