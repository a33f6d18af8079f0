"""The interface of guided searches, which choose each run from the results of earlier ones.

For example, the search for the worst attack varies the attacks that have done the most harm so far.
"""

from typing import Protocol

from scenarios.schema import Scenario


class Feedback[Seen](Protocol):
    """Proposes a scenario for each seed, and learns from what the run of that seed has shown.
    ``Seen`` is what it learns, such as the protocol states that the run reached.

    Seeds are proposed in order and learnt in order, but several may be in progress at once. A
    proposal depends only on the results that ``may_begin`` has waited for, so a search is the same
    with any number of jobs, and after an interruption.
    """

    def may_begin(self, seed: int, /) -> bool:
        """Whether the search has all the earlier results that it needs to propose this seed."""

    def propose(self, seed: int, /) -> Scenario:
        """The scenario of the next seed."""

    def learn(self, seed: int, seen: Seen, /) -> None:
        """Add the result of the oldest seed in progress."""
