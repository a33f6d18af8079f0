"""Joins the table of settlements in full with that of the same run without faults."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.results.changes.causes import Causes
from chainsim.results.changes.values import Cause
from chainsim.results.money.ending import Ending
from chainsim.results.money.movement import Lateness, Leg, Movement, Plan
from chainsim.results.money.summary.obligations import BREACHES, Comparison, Effect
from chainsim.results.money.table import SettlementTable

Holding = tuple[str, str]
"""(party, asset)."""
Row = tuple[Movement, str]
"""One row of a batch, named by its key in ``Movement.amounts``."""


class Join:
    """A run's table with its ``comparisons``, and the rows that settled only without faults."""

    def __init__(
        self, table: SettlementTable, baseline: SettlementTable, causes: Causes, late_us: int
    ) -> None:
        """A row is delayed if it settles more than ``late_us`` later than in ``baseline``."""
        self._causes: Final = causes
        self._late_us: Final = late_us
        self._owner: Final = table.owner
        self.holding_causes: Final = causes.of_holdings()
        self.received_later: Final = Counter[Holding]()
        """The net amounts that parties received in both runs, but later in this one."""
        self.longest_delays_us: Final = Counter[Holding]()
        twins = dict(_keyed(baseline))
        comparisons: dict[int, dict[str, Comparison]] = defaultdict(dict)
        for key, (batch, account) in _keyed(table):
            twin, _ = twins.pop(key, (None, ""))
            if other := self._compared(batch, account, twin):
                comparisons[id(batch)][account] = other
        rows = [replace(row, comparisons=comparisons.get(id(row), {})) for row in table.rows]
        missing = [self._missing(*it) for it in twins.values() if it[0].settled_us is not None]
        self.table: Final = replace(
            table, rows=[*rows, *missing], baseline_liquidity=baseline.liquidity
        )

    def _compared(self, batch: Movement, account: str, twin: Movement | None) -> Comparison | None:
        """The comparison of a row with its twin; None if it is unremarkable."""
        effect = self._effect(batch, account, twin)
        if not effect and batch.outcome not in BREACHES:
            return None
        other = Comparison(effect=effect)
        if twin:
            value = twin.value(account)
            other = replace(other, outcome=twin.outcome, value=value, settled_us=twin.settled_us)
        if effect or not other.shares(batch.outcome):
            return replace(other, cause=self._cause(batch, account, effect))
        return other

    def _effect(self, batch: Movement, account: str, twin: Movement | None) -> Effect | None:
        """The effect of the faults on a row. Also counts what its parties received later."""
        if twin is None or twin.settled_us is None:
            return None if batch.settled_us is None else "extra"
        if batch.settled_us is None:
            return "lost"
        legs = list(batch.legs(account)), list(twin.legs(account))
        if (delay_us := batch.settled_us - twin.settled_us) > self._late_us:
            for holding, amount in (self._gains(legs[0]) & self._gains(legs[1])).items():
                self.received_later[holding] += amount
                self.longest_delays_us[holding] = max(self.longest_delays_us[holding], delay_us)
        if legs[0] != legs[1]:
            return "changed"
        if batch.outcome == "late" != twin.outcome:
            return "late"
        return "delayed" if delay_us > self._late_us else None

    def _gains(self, legs: Iterable[Leg]) -> Counter[Holding]:
        net = Counter[Holding]()
        for leg in legs:
            for account, sign in ((leg.source, -1), (leg.target, 1)):
                if account:
                    net[self._owner(account), leg.asset] += sign * leg.amount
        return net

    def _cause(self, batch: Movement, account: str, effect: Effect | None) -> Cause:
        """The cause that affected the step which requests the row, or the one which settles it, or
        else one of its balances. Only the settling step explains a delay."""
        is_delay = effect in ("late", "delayed")
        steps = (
            [batch.plan.step]
            if is_delay or batch.plan.origin is None
            else [batch.plan.origin.step, batch.plan.step]
        )
        found = [self._causes.of_step(it) for it in steps if it is not None]
        for it in () if is_delay else (account, *batch.sides(account)):
            found += self.holding_causes.get((it, batch.asset), ())
        known = [it for it in found if it and it.kind != "unknown"]
        # An outage that merely delayed a step explains other amounts only if nothing else does.
        return min(known, key=lambda it: it.kind == "outage", default=Cause("unknown"))

    def _missing(self, twin: Movement, account: str) -> Movement:
        """A void row for one that settled without faults, such as the coupon of an unsold bond."""
        batch = replace(
            twin,
            amounts={account: twin.amounts[account]},
            is_owed=False,
            outcome="void",
            ending=Ending("only-without-faults"),
            lateness=Lateness(),
            is_delayed=False,
            plan=Plan(at_us=twin.plan.at_us),
        )
        lost = self._compared(batch, account, twin)
        return replace(batch, comparisons={account: lost}) if lost else batch


def _keyed(table: SettlementTable) -> Iterator[tuple[Hashable, Row]]:
    """Yield each row under a key that no fault can change, as it could a request's number."""
    seen = Counter[Hashable]()
    for batch in table.rows:
        step = batch.plan.origin and batch.plan.origin.plan
        name = (
            (step.at_us, step.party, step.operation)
            if step
            else (batch.kind, batch.series, batch.reference)
        )
        for account in batch.amounts:
            seen[name, account] += 1
            yield (name, account, seen[name, account]), (batch, account)
