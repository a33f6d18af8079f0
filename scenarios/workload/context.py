"""What a workload knows when it creates its submissions."""

from __future__ import annotations

import datetime
from collections.abc import Iterator

import msgspec

from nodes.ledger.calendar import next_business_day
from nodes.ledger.genesis import Genesis
from scenarios.errors import ScenarioError
from scenarios.keys import Keys
from scenarios.rng import Stream


class Context(msgspec.Struct, frozen=True):
    """The inputs from which a workload generates submissions: genesis, keys, seed and durations.

    ``index``, the workload's position in the file, names its random stream, so that appending a
    workload doesn't change the others' draws.
    """

    genesis: Genesis
    keys: Keys
    seed: int
    duration_us: int
    day_us: int
    index: int = 0

    def stream(self, purpose: str) -> Stream:
        """The random stream of this workload for one purpose."""
        return Stream(self.seed, f"workload/{self.index}/{purpose}")

    def days(self, start_us: int) -> Iterator[tuple[int, datetime.date]]:
        """Yield (start time, date) for each business day of the run."""
        at_us, day = start_us, self.genesis.first_business_day
        while at_us < self.duration_us:
            yield at_us, day
            at_us, day = at_us + self.day_us, next_business_day(day, self.genesis.closed)

    def sender(self, role: str) -> str:
        """The first party with a ledger role; empty if there is none."""
        return next((party.id for party in self.genesis.parties if party.role == role), "")

    def role_problems(self, *roles: str) -> Iterator[ScenarioError]:
        """Report each of ``roles`` that no genesis party has."""
        for role in roles:
            if not self.sender(role):
                yield ScenarioError("", f"needs a party with the role {role} in genesis")
