"""Sums up what the faults cost, from the table of settlements joined with that without faults."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from fractions import Fraction
from typing import Final

from chainsim.results.changes.values import Cause
from chainsim.results.money.movement import Movement
from chainsim.results.money.summary.totals import usage
from chainsim.results.money.summary.values import Impact
from chainsim.results.money.table import SettlementTable
from chainsim.results.money.valuation import Valuation
from chainsim.results.summary import FaultLine
from nodes.ledger.currencies import USD

TWO_SIDED: Final = ("trade", "auction")
"""The rows that are also the payee's own: it delivers in a trade, or fails to sell its bonds."""


class Targets:
    """Finds the parties whose clients or validators were hit by the faults behind a harm."""

    def __init__(self, faults: Sequence[FaultLine], parties: Mapping[str, str]) -> None:
        """``parties`` maps the ids of clients to those of their parties."""
        self._faults: Final = faults
        self._parties: Final = parties
        self._found: Final[dict[Cause | None, set[str]]] = {}

    def behind(self, cause: Cause | None) -> set[str]:
        """The targets of the faults that explain a cause; of all faults if none does."""
        if cause not in self._found:
            faults = self._explaining(cause) if cause else ()
            self._found[cause] = self._hit_by(faults or self._faults)
        return self._found[cause]

    def _hit_by(self, faults: Sequence[FaultLine]) -> set[str]:
        return {self._parties.get(node, node) for fault in faults for node in fault.nodes}

    def _explaining(self, cause: Cause) -> list[FaultLine]:
        """The faults that hit the party that a cause blames, and those behind its outage."""
        is_blamed = cause.kind in ("absent", "clock", "fault")
        blamed = cause.censor or cause.party
        found = [it for it in self._faults if is_blamed and blamed in self._hit_by([it])]
        if outage := cause.outage:
            begun = (it for it in self._faults if it.from_us < outage.until_us)
            active = [it for it in begun if it.until_us is None or it.until_us >= outage.from_us]
            named = [it for it in active if outage.blames(it.nodes)]
            found += named or [it for it in active if it.from_us <= outage.from_us]
        return found


class _Tally:
    """The exact sums of one ``Impact``."""

    def __init__(self) -> None:
        self.count = self.unknown = 0
        self.is_unsettled = False
        self.value = self.on_others = self.still_open = Fraction()
        self.liquidity: Final = defaultdict[date | None, Fraction](Fraction)
        self.assets: Final = set[str]()

    def impact(self, unit: str, valuation: Valuation) -> Impact:
        converted = self.assets | {unit} if self.assets - {unit} else set()
        return Impact(
            asset=unit,
            count=self.count,
            value_failed_or_late=round(self.value),
            value_on_others=round(self.on_others),
            extra_liquidity=round(max(self.liquidity.values(), default=0)),
            still_open=round(self.still_open),
            at_least=bool(self.unknown or self.still_open),
            is_unsettled=self.is_unsettled,
            per_usd_e4={it: valuation.per_usd_e4[it] for it in sorted(converted - {USD})},
        )


def impacts(table: SettlementTable, targets: Targets, valuation: Valuation) -> tuple[Impact, ...]:
    """The impact in the home currency, and in each other affected asset that has no rate to it."""
    tallies = defaultdict[str, _Tally](_Tally, {valuation.home: _Tally()})
    for batch in table.batches:
        for account, other in batch.comparisons.items():
            struck = targets.behind(other.cause)
            debtor, creditor = map(table.owner, batch.sides(account))
            is_own = debtor in struck or (batch.kind in TWO_SIDED and creditor in struck)
            for asset, minor in _amounts(table, batch, account, valuation):
                tally, worth = tallies[valuation.unit_of(asset)], valuation.worth(minor or 0, asset)
                tally.assets.add(asset)
                tally.unknown += minor is None
                tally.is_unsettled |= batch.outcome in ("open", "unpaid")
                if batch.outcome == "open":
                    tally.still_open += worth
                else:
                    tally.count += 1
                    tally.value += worth
                    tally.on_others += 0 if is_own else worth
    for it in filter(lambda it: it.extra, usage(table)):
        tally = tallies[valuation.unit_of(it.currency)]
        tally.assets.add(it.currency)
        tally.liquidity[it.date] += valuation.worth(it.extra, it.currency)
    units = sorted(tallies, key=lambda it: (it != valuation.home, it in table.units, it))
    return tuple(tallies[unit].impact(unit, valuation) for unit in units)


def _amounts(
    table: SettlementTable, batch: Movement, account: str, valuation: Valuation
) -> Iterator[tuple[str, int | None]]:
    """Yield (asset, amount) of what the faults made fail, be late or stay open in a row. An
    exchange of two currencies counts in both only if no rate connects them."""
    other = batch.comparisons[account]
    is_held_up = batch.outcome == "open" and other.effect == "lost"
    if (minor := other.value if is_held_up else batch.value_due_to_faults(account)) == 0:
        return
    yield batch.asset, minor
    if batch.kind == "trade" and batch.series in table.currencies:
        leg = batch.deliveries[account]
        if valuation.unit_of(leg.asset) != valuation.unit_of(batch.asset):
            yield leg.asset, leg.amount
