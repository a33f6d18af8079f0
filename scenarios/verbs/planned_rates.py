"""Predicts the home currency's rate against the US dollar, to convert a price like "4400 USD".

The ledger prices a commodity in the home currency, so a dollar price is converted whenever it is
used. The rate is that of the latest *verb* (scenario action) ``fix`` of the home currency, or else
the latest *fixing* (official rate) of the genesis, a script or the workload ``days``. Names that
end in ``_e4`` are in ten-thousandths.
"""

from bisect import bisect_right, insort
from functools import cached_property
from operator import itemgetter
from typing import Final, NamedTuple

from nodes.ledger.transactions import FxFixing
from scenarios.verbs.surroundings import Surroundings


class Moment(NamedTuple):
    """A place in the order of events. Tuples of this kind sort in that order."""

    sent_us: int
    """The time, which for a verb is no earlier than the workloads' fixings of its day."""
    due_us: int
    is_foreseen: bool = False
    """Whether a verb's list is planned later, so that it follows other verbs of the same time."""


class PlannedRates:
    """The home currency's rates from the workloads, and from the verbs that are known so far."""

    def __init__(self, surroundings: Surroundings) -> None:
        self._surroundings: Final = surroundings
        self._of_verbs: list[tuple[Moment, int]] = []

    def note(self, moment: Moment, per_usd_e4: int) -> None:
        """Take account of a ``fix`` of the home currency."""
        insort(self._of_verbs, (moment, per_usd_e4), key=itemgetter(0))

    def forget_foreseen(self) -> None:
        self._of_verbs = [rate for rate in self._of_verbs if not rate[0].is_foreseen]

    @cached_property
    def _of_workloads(self) -> list[tuple[Moment, int]]:
        surroundings, genesis = self._surroundings, self._surroundings.genesis
        rates = [
            (0, fix.rate_e4, fix.currency)
            for fix in sorted(genesis.fx_fixes, key=lambda fix: fix.date)
        ]
        for at_us, sender, body, _ in surroundings.rate_fixings():
            if isinstance(body, FxFixing) and surroundings.takes_fixing(at_us, sender, body.date):
                rates.append((at_us, body.rate_e4, body.currency))
        return [
            (Moment(at_us, at_us), rate_e4)
            for at_us, rate_e4, currency in sorted(rates, key=itemgetter(0))
            if (currency or genesis.currency) == genesis.currency
        ]

    def per_usd_e4(self, moment: Moment) -> int | None:
        """The units of the home currency for a US dollar; None if it has had no rate."""
        for rates in (self._of_verbs, self._of_workloads):
            if count := bisect_right(rates, moment, key=itemgetter(0)):
                return rates[count - 1][1]
        return None
