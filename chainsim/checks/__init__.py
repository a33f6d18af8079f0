"""The checks that judge a run. Start at ``suite``, which lists them all and is loaded on demand."""

from typing import TYPE_CHECKING

from consensus.support.module_aliases import forward_attributes

if TYPE_CHECKING:
    from chainsim.checks.suite import *  # noqa: F403
else:
    __getattr__ = forward_attributes(__name__, "suite")
