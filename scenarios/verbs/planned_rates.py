"""Predicts the home currency's rate against the US dollar, to convert a price like "4400 USD".

The ledger prices a commodity in the home currency, so a dollar price is converted whenever it is
used. The rate is that of the latest *verb* (scenario action) ``fix`` of the home currency, or else
the latest *fixing* (official rate) of the genesis, a script or the workload ``days``.
"""

from bisect import bisect_right, insort
from fractions import Fraction
from functools import cached_property
from operator import attrgetter
from typing import Final, NamedTuple

from nodes.ledger.transactions import FxFixing
from scenarios.verbs.surroundings import Surroundings


class Moment(NamedTuple):
    """A place in the order of events. Tuples of this kind sort in that order."""

    sent_us: int
    """The time, which for a verb is no earlier than the workloads' fixings of its day."""
    due_us: int
    is_drafted: bool = False
    """Whether a verb's list is planned later, so that it follows other verbs of the same time."""

    @classmethod
    def at(cls, at_us: int) -> Moment:
        """The moment of a workload's transaction, which doesn't wait for the day's fixings."""
        return cls(at_us, at_us)


class _Rate(NamedTuple):
    """The home currency's rate from a moment on."""

    moment: Moment
    per_usd: Fraction
    is_scripted: bool = False


def _latest(rates: list[_Rate], moment: Moment) -> _Rate | None:
    """The last of the sorted ``rates`` up to and including ``moment``."""
    count = bisect_right(rates, moment, key=attrgetter("moment"))
    return rates[count - 1] if count else None


class PlannedRates:
    """The home currency's rates from the workloads, and from the verbs that are known so far."""

    def __init__(self, surroundings: Surroundings) -> None:
        self._surroundings: Final = surroundings
        self._of_verbs: list[_Rate] = []

    def note(self, moment: Moment, per_usd: Fraction) -> None:
        """Take account of a ``fix`` of the home currency."""
        insort(self._of_verbs, _Rate(moment, per_usd), key=attrgetter("moment"))

    def forget_drafts(self) -> None:
        self._of_verbs = [rate for rate in self._of_verbs if not rate.moment.is_drafted]

    @cached_property
    def _of_workloads(self) -> list[_Rate]:
        surroundings, home = self._surroundings, self._surroundings.genesis.currency
        fixings = sorted(surroundings.genesis.fx_fixes, key=attrgetter("date"))
        rates = [
            _Rate(Moment(0, 0), fix.per_usd) for fix in fixings if (fix.currency or home) == home
        ]
        for at_us, sender, body, is_daily, _ in surroundings.rate_fixings():
            if not isinstance(body, FxFixing) or (body.currency or home) != home:
                continue
            if surroundings.takes_fixing(at_us, sender, body.date):
                rates.append(_Rate(Moment.at(at_us), body.per_usd, is_scripted=not is_daily))
        return sorted(rates, key=attrgetter("moment"))

    def per_usd(self, moment: Moment) -> Fraction | None:
        """The units of the home currency for a US dollar; None if it has had no rate."""
        fixed, other = _latest(self._of_verbs, moment), _latest(self._of_workloads, moment)
        if fixed is None:
            return other.per_usd if other else None
        # A script's later fixing lasts until the next day, when `days` repeats the verb's rate.
        if other and other.is_scripted and other.moment > fixed.moment:
            today = self._surroundings.today
            if today(other.moment.sent_us) == today(moment.sent_us):
                return other.per_usd
        return fixed.per_usd
