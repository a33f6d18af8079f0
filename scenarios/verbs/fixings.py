"""Predicts the prices of a plan before version 13 of the ledger's rules; see ``planned_terms``.

A *fixing* is a commodity's official price for one business day. Fixings come from workloads
(scripts and ``commodity``), and from the *verb* (scenario action) ``issue``. An issue or a sale
that states no price uses the latest fixing. Before the first fixing, it uses the ``price`` of the
token's definition, its *series*.

``metal`` is the name of any commodity. Names that end in ``_e4`` are in ten-thousandths.
"""

from functools import cached_property
from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import CENTRAL_BANK, Series
from scenarios.values.quotes import rounded_e4
from scenarios.verbs.names import Names
from scenarios.verbs.prices import PAR
from scenarios.verbs.surroundings import Surroundings

_ByDay = dict[tuple[str, int], tuple[int, int]]
"""(metal, business day) -> the time and the price of the day's fixing."""


class Fixings:
    """Collects the fixings of workloads and of verbs, including verbs yet to be planned."""

    def __init__(self, surroundings: Surroundings, names: Names) -> None:
        self._surroundings: Final = surroundings
        self._names: Final = names
        self._of_verbs: Final[_ByDay] = {}
        self._drafted: Final[_ByDay] = {}
        """The fixings that the verbs of later workloads make in a draft of the plan."""

    @cached_property
    def _of_workloads(self) -> _ByDay:
        fixings: _ByDay = {}
        for at_us, sender, body, *_ in self._surroundings.price_fixings():
            # The ledger takes a price only from the central bank, and only for the
            # current day.
            if (
                isinstance(body, tx.PriceFixing)
                and body.metal
                and body.price_e4
                and self._names.roles.get(sender) == CENTRAL_BANK
                and body.date == self._surroundings.date_at(at_us)
            ):
                self._enter(fixings, body.metal, at_us, body.price_e4)
        return fixings

    def _enter(self, fixings: _ByDay, metal: str, at_us: int, price_e4: int) -> None:
        """Keep a day's first fixing, since the ledger refuses any other."""
        key, fixing = (metal, self._surroundings.today(at_us)), (at_us, price_e4)
        fixings[key] = min(fixings.get(key, fixing), fixing)

    def note(self, metal: str, at_us: int, price_e4: int, *, is_drafted: bool = False) -> None:
        """Record the fixing of an ``issue``."""
        self._enter(self._drafted if is_drafted else self._of_verbs, metal, at_us, price_e4)

    def forget_drafts(self) -> None:
        self._drafted.clear()

    def usual_e4(self, series: Series, at_us: int) -> int | None:
        """The price of a series at ``at_us``, for a verb that states no price.

        A commodity has its latest fixing, or else its series' price, or else None. Debt has its
        series' price, or else its face value.
        """
        if series.metal and self._surroundings.days.has_days:
            for day in range(self._surroundings.today(at_us), -1, -1):
                key = series.metal, day
                known = [self._of_workloads.get(key), self._of_verbs.get(key)]
                # A workload's price overrides that of a verb.
                if key in self._drafted and not self._surroundings.fixes_price(*key):
                    known.append(self._drafted[key])
                if (fixing := min(filter(None, known), default=None)) and fixing[0] <= at_us:
                    return fixing[1]
        price = self._surroundings.prices.get(series.id, None if series.metal else PAR)
        return None if price is None else rounded_e4(price)
