"""The job of a sweep: everything that a worker needs in order to run a seed.

A sweep (``chainsim explore``) runs one *base* scenario under many seeds, each with its own faults.
"""

from contextlib import AbstractContextManager

import msgspec

from chainsim.explore.generate.model import FaultModel
from chainsim.explore.mutants import Planted
from chainsim.explore.sweep.effect import Goal
from consensus.declaring.lookup import without_users_code
from scenarios.schema import Scenario
from scenarios.user_code.users_code import users_code
from scenarios.workload.market.governed import GOVERNOR


class Job(msgspec.Struct, frozen=True, kw_only=True):
    """The settings for running a range of seeds, shared by all workers."""

    base: Scenario
    strategy: str
    """The method that chooses each seed's faults; a key of ``strategies.STRATEGIES``."""
    model: FaultModel
    """The kinds and numbers of faults that may be drawn."""
    stop_on_failure: bool = False
    mutant: Planted | None = None
    """A deliberate bug to install, in order to test the search itself."""
    origin: int = 0
    """The first seed of the sweep, if its strategy learns from earlier seeds."""
    digests: bool = False
    """Whether chunks return the digest of each run, which ``--twice`` compares."""
    backwards: bool = False
    """Whether a chunk runs its last seed first. The result must not depend on this."""
    further: tuple[str, ...] = ()
    """Optional checks to enable, from ``chainsim.checks.suite.ON_REQUEST``."""
    goal: Goal | None = None
    """The figure to make worst, in a search for the worst attack."""
    max_events: int | None = None
    """The limit on simulated events in each run of a search for the worst attack."""
    repeats_calls_in: int | None = None
    """The seed that also tests the determinism of the contracts, in another process."""

    def only_own_code(self) -> AbstractContextManager[None]:
        """A block that imports no other Python code than this job names. A resumed sweep reads the
        scenarios in its journal within one, because that folder may come from anybody. The search
        itself adds the contract ``GOVERNOR`` to some markets."""
        return without_users_code({*users_code(self.base, self.model.behaviours), GOVERNOR})
