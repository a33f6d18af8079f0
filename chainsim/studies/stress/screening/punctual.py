"""Sums up the *punctual* payments: those that are on time both with and without an outage.

A stress test estimates many outages, and most payments are unharmed by each. For speed,
``fast_estimates`` keeps only sums of these, instead of a table row for each.

A payment that meets its deadline can still be *delayed*: it settles more than a tolerance after its
planned time. It is *held up* if it settles more than that tolerance later than in the *undisturbed*
run, the one without faults. Its ``source`` is (account, asset), and ``step`` its index in the plan.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from copy import copy
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.results.figures.harm.held_up import HeldAmount
from chainsim.results.tables.settlements.movement import Movement, Plan
from chainsim.results.values.money.ending import Ending
from chainsim.results.values.money.totals import Line, Sum
from chainsim.studies.stress.screening.plain_plan import PlannedPayment


class _Sums(msgspec.Struct):
    """The punctual payments of one currency and priority."""

    count: int = 0
    value: int = 0
    waited: int = 0
    """The sum of value times delay, for the value-weighted mean delay."""


class Punctual:
    """The contribution of the punctual payments to a run's money figures."""

    def __init__(self, tolerance_us: int = 0) -> None:
        self._tolerance_us: Final = tolerance_us
        self._sums: Final = defaultdict[tuple[str, bool], _Sums](_Sums)
        """The sums for each (currency, whether urgent)."""
        self._delayed: Final[dict[int, tuple[str, int, int, bool]]] = {}
        """For each delayed payment's step: (currency, value, delay, whether it is delayed anyway,
        that is, without faults too)."""
        self.waits: Final[list[HeldAmount]] = []
        """The wait of each payment that the outage held up."""

    def copy(self) -> Punctual:
        """Return a copy without ``waits``, in which one outage's changes can be applied."""
        other = Punctual(self._tolerance_us)
        other._sums.update((key, copy(sums)) for key, sums in self._sums.items())
        other._delayed.update(self._delayed)
        return other

    def add(self, payment: PlannedPayment, undisturbed_us: int) -> None:
        """Count a payment as it settles without faults."""
        sums = self._sums[payment.source[1], payment.is_urgent]
        sums.count += 1
        sums.value += payment.amount
        sums.waited += payment.amount * (undisturbed_us - payment.planned_us)
        self.move(payment, undisturbed_us, undisturbed_us)

    def move(self, payment: PlannedPayment, undisturbed_us: int, settled_us: int) -> None:
        """Change the time of an added payment from ``undisturbed_us`` to ``settled_us``."""
        asset = payment.source[1]
        shift_us = settled_us - undisturbed_us
        self._sums[asset, payment.is_urgent].waited += payment.amount * shift_us
        delay_us = settled_us - payment.planned_us
        if delay_us > self._tolerance_us:
            is_held_up = shift_us > self._tolerance_us
            self._delayed[payment.step] = asset, payment.amount, delay_us, not is_held_up
            if is_held_up:
                wait = HeldAmount(
                    undisturbed_us, settled_us, asset, payment.amount, payment.planned_us
                )
                self.waits.append(wait._replace(senders=((payment.payer, payment.planned_us),)))
        elif payment.step in self._delayed:
            del self._delayed[payment.step]

    def remove(self, payment: PlannedPayment, undisturbed_us: int) -> None:
        """Take out a payment that was added."""
        sums = self._sums[payment.source[1], payment.is_urgent]
        sums.count -= 1
        sums.value -= payment.amount
        sums.waited -= payment.amount * (undisturbed_us - payment.planned_us)
        self._delayed.pop(payment.step, None)

    def added_to(self, totals: Iterable[Line]) -> list[Line]:
        """Return ``totals``, the other settlements' sums by asset, with these payments added."""
        lines = {line.asset: line for line in totals}
        for (asset, _), sums in self._sums.items():
            if punctual := Sum(sums.count, sums.value):
                line = lines.get(asset) or Line(asset=asset)
                lines[asset] = replace(
                    line, due=line.due + punctual, on_time=line.on_time + punctual
                )
        return [self._with_delays(line) for line in lines.values()]

    def _with_delays(self, line: Line) -> Line:
        """Add the delayed payments in the line's asset to its sums and its longest delay."""
        delayed = []
        anyway = []
        longest_us = line.longest_delay_us
        for asset, value, delay_us, is_anyway in self._delayed.values():
            if asset == line.asset:
                longest_us = max(longest_us, delay_us)
                delayed.append(value)
                if is_anyway:
                    anyway.append(value)
        return replace(
            line,
            delayed=line.delayed + Sum.of(delayed),
            delayed_anyway=line.delayed_anyway + Sum.of(anyway),
            longest_delay_us=longest_us,
        )

    def equivalent_rows(self) -> Iterator[Movement]:
        """Yield a few stand-in rows with the same total value and mean delay as these payments, for
        code that computes its figures from rows."""
        for (asset, is_urgent), sums in self._sums.items():
            if not sums.value:
                continue
            # Delays are whole numbers, so an exact mean takes two rows.
            mean_us, rest = divmod(sums.waited, sums.value)
            for value, delay_us in ((sums.value - rest, mean_us), (rest, mean_us + 1)):
                yield Movement(
                    kind="payment",
                    amounts={"": value},
                    currency=asset,
                    is_urgent=is_urgent,
                    plan=Plan(at_us=0),
                    ending=Ending("settled", at_us=delay_us),
                    outcome="on-time",
                )
