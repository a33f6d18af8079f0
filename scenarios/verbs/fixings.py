"""Predicts the prices of a plan before version 13 of the ledger's rules; see ``planned_prices``.

A *fixing* is a commodity's official price for one business day. Fixings come from workloads
(scripts and ``commodity``), and from the *verb* (scenario action) ``issue``. An issue or a sale
that states no price uses the latest fixing. Before the first fixing, it uses the ``price`` of the
token's definition, its *series*.

``metal`` is the name of any commodity. Names that end in ``_e4`` are in ten-thousandths.
"""

from collections.abc import Iterable
from contextlib import suppress
from decimal import Decimal
from functools import cached_property
from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import Series
from scenarios.values.units import UnitError, ten_thousandths
from scenarios.verbs.names import Names
from scenarios.verbs.prices import PAR
from scenarios.verbs.spec import Verb, VerbError
from scenarios.verbs.surroundings import Surroundings

_ByDay = dict[tuple[str, int], tuple[int, int]]
"""(metal, business day) -> the time and the price of the day's fixing."""


class Fixings:
    """Collects the fixings of workloads and of verbs, including verbs yet to be planned."""

    def __init__(self, surroundings: Surroundings, names: Names) -> None:
        self._surroundings: Final = surroundings
        self._names: Final = names
        self._of_verbs: Final[_ByDay] = {}
        self._foreseen: Final[_ByDay] = {}
        """The fixings that verbs of later workloads will make; see ``foresee``."""

    @cached_property
    def _of_workloads(self) -> _ByDay:
        fixings: _ByDay = {}
        for at_us, sender, body, *_ in self._surroundings.price_fixings():
            # The ledger takes a price only from the central bank (the role "sbp"), and only for the
            # current day.
            if (
                isinstance(body, tx.PriceFixing)
                and body.metal
                and body.price_e4
                and self._names.roles.get(sender) == "sbp"
                and body.date == self._surroundings.date_at(at_us)
            ):
                self._enter(fixings, body.metal, at_us, body.price_e4)
        return fixings

    def _enter(self, fixings: _ByDay, metal: str, at_us: int, price_e4: int) -> None:
        """Keep a day's first fixing, since the ledger refuses any other."""
        key, fixing = (metal, self._surroundings.today(at_us)), (at_us, price_e4)
        fixings[key] = min(fixings.get(key, fixing), fixing)

    def note(self, metal: str, at_us: int, price_e4: int) -> None:
        """Record the fixing of an ``issue``."""
        self._enter(self._of_verbs, metal, at_us, price_e4)

    def foresee(self, workloads: Iterable[Iterable[Verb]]) -> None:
        """Record the prices that the ``issue`` verbs of ``workloads`` will fix.

        Workloads are planned one after another, but run at the same time. So before a workload is
        planned, the caller passes those that follow it, whose fixings it may need.
        """
        self._foreseen.clear()
        references = set()
        for verbs in workloads:
            at_us = 0
            for verb in verbs:
                if verb.at is not None:  # A verb without a time follows the one above it.
                    at_us = verb.at
                price = verb.price
                if not (verb.issue and isinstance(price, Decimal | int)):
                    continue
                if (verb.by, verb.reference) in references:
                    continue
                if verb.reference:  # A verb that repeats a reference sends nothing.
                    references.add((verb.by, verb.reference))
                with suppress(VerbError, UnitError):  # reported when the verb is planned
                    series = self._names.series.get(self._names.money(verb.issue, "issue").asset)
                    if series and series.metal and self._surroundings.days.has_days:
                        due_us = max(at_us, self._surroundings.first_issue_us)
                        price_e4 = ten_thousandths(price)
                        self._enter(self._foreseen, series.metal, due_us, price_e4)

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
                if key in self._foreseen and not self._surroundings.fixes_price(*key):
                    known.append(self._foreseen[key])
                if (fixing := min(filter(None, known), default=None)) and fixing[0] <= at_us:
                    return fixing[1]
        price = self._surroundings.prices.get(series.id, None if series.metal else PAR)
        return None if price is None else ten_thousandths(price)
