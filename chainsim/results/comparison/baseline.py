"""Matches each settlement of a run with the same settlement in the run without faults.

The run without faults is the *baseline*, and the settlement in it is the *counterpart*. A
``Movement`` is a payment, trade, coupon or the like, and has one *row* for each account in its
``amounts``. Where a row is late, failed or unlike its counterpart, ``Join`` attaches a
``Comparison``: the effect of the faults, the value harmed, and the cause.

The effect is "lost" (the row settles only without faults), "extra" (only with them), "changed"
(other amounts), "late" or "delayed" (later, but within its deadline). A *void* row did not settle,
but counts as no failure, for example because the scenario expects its refusal.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator
from fractions import Fraction
from itertools import chain, count
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.comparison.calls import same_steps
from chainsim.results.comparison.causes import Causes
from chainsim.results.comparison.harm import Match, business_key, harms, step_key
from chainsim.results.tables.settlements.movement import Lateness, Leg, Movement, Plan
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.changes import Cause, merge_causes
from chainsim.results.values.money.ending import Ending
from chainsim.results.values.money.obligations import BREACHES, Comparison, Effect
from chainsim.results.values.money.orders import AuthorityOrder
from chainsim.results.values.spans import NEVER_US

Holding = tuple[str, str]
"""(party, asset)."""
Row = tuple[Movement, str]
"""One row of a movement, named by its key in ``Movement.amounts``."""


class Join:
    """Builds ``table``: the run's settlements with their ``comparisons``, followed by the rows that
    settled only without faults."""

    def __init__(
        self, table: SettlementTable, baseline: SettlementTable, causes: Causes | None
    ) -> None:
        """If ``causes`` is None, the rows are compared, but no difference gets a cause."""
        # An account that only the run without faults has opened still belongs to its owner.
        table = replace(table, accounts={**baseline.accounts, **table.accounts})
        self._steps: Final = same_steps(table, baseline) if table.steps else {}
        """With contracts: this run's steps, by their positions in the baseline's plan."""
        self._causes: Final = causes
        self._normal_wait: Final = table.normal_wait
        self._owner: Final = table.owner
        self._restrictions_us: Final = table.restrictions_us
        self._baseline_restrictions_us: Final = baseline.restrictions_us
        self.holding_causes: Final = causes.of_holdings() if causes else {}
        self.received_later: Final = Counter[Holding]()
        """The net amounts that parties received in both runs, but later in this one."""
        self.longest_delays_us: Final = Counter[Holding]()
        self.extra_credit: Final = Counter(table.lent)
        """The unpaid credit beyond that of the run without faults, by (account, currency)."""
        self.extra_credit.subtract(baseline.lent)
        self.runs: Final = table, baseline
        """The settlements of this run and of the baseline, without comparisons."""
        unmatched = dict(_keyed_rows(baseline))
        matches = []
        for key, (row, account) in _keyed_rows(table):
            counterpart, _ = unmatched.pop(key, (None, ""))
            matches.append(Match(row, account, counterpart))
        matches = list(self._match_across_accounts(matches, unmatched))
        # For each match, by position: the share of its failure or lateness that the faults caused.
        shares = harms(matches, unmatched.values())
        positions, rows = count(), []
        for row in table.rows:
            position_by_account = {account: next(positions) for account in row.amounts}
            # A void row is a failure after all if the faults are to blame for it.
            is_unexcused = row.is_void and any(map(shares.get, position_by_account.values()))
            shown = _as_failure(row) if is_unexcused else row
            comparisons = {}
            for account, position in position_by_account.items():
                counterpart = matches[position].counterpart
                if compared := self._compared(shown, account, counterpart, shares.get(position, 0)):
                    comparisons[account] = compared
            rows.append(replace(shown, comparisons=comparisons) if comparisons else shown)
        rows += [
            self._missing(baseline_row, account)
            for baseline_row, account in unmatched.values()
            if baseline_row.settled_us is not None
        ]
        self.table: Final = replace(table, rows=rows, baseline_liquidity=baseline.liquidity)

    def _match_across_accounts(
        self, matches: Iterable[Match], unmatched: dict[Hashable, Row]
    ) -> Iterator[Match]:
        """Yields the matches, and finds a counterpart for each coupon or redemption without one.

        If the faults delayed a change of custodian, the two runs pay the same holder in different
        accounts. The counterparts that are found this way are removed from ``unmatched``.
        """
        income = {
            (business_key(row, 0), self._owner(account)): key
            for key, (row, account) in unmatched.items()
            if row.kind in ("coupon", "redemption")
        }
        for match in matches:
            row, account, counterpart = match
            key = None
            if counterpart is None:
                key = income.pop((business_key(row, 0), self._owner(account)), None)
            if key is None:
                yield match
                continue
            counterpart, other = unmatched.pop(key)
            counterpart = replace(
                counterpart, amounts={account: counterpart.amounts[other]}, payout=row.payout
            )
            yield Match(row, account, counterpart)

    def _compared(
        self, row: Movement, account: str, counterpart: Movement | None, share: Fraction | int = 0
    ) -> Comparison | None:
        """Compares a row with its counterpart; None if the faults left it alone and it is neither
        late nor failed. ``share`` is the fraction of its lateness or failure that the faults
        caused."""
        effect, is_breach = self._effect(row, account, counterpart), row.outcome in BREACHES
        if not effect and not is_breach:
            return None
        comparison = Comparison(
            effect=effect, is_shared=is_breach and share < 1 and effect != "extra"
        )
        if counterpart:
            value = counterpart.value(account)
            comparison = replace(
                comparison,
                outcome=counterpart.outcome,
                value=value,
                settled_us=counterpart.settled_us,
            )
            order = counterpart.blocked_by.get(account)
            # The row escaped an authority's order, such as a freeze, that blocked its counterpart.
            if effect == "extra" and order and not self._met_same_limits(row, counterpart, order):
                comparison = replace(comparison, escaped=order)
        if share:
            value = row.value(account) or comparison.value
            comparison = replace(comparison, harm=value and round(value * share))
        cause = (
            self._cause(row, account, effect, bool(share))
            if self._causes and (effect or share)
            else None
        )
        # The row missed its deadline for one reason, but an absent party may explain its full
        # delay.
        if self._causes and cause and cause.kind != "absent" and row.outcome == "late":
            cause_of_whole_delay = self._causes.of_delay(row.plan.step)
            if cause_of_whole_delay and cause_of_whole_delay.kind == "absent":
                comparison = replace(comparison, prolonged_by=cause_of_whole_delay)
        # A row that has a cause of its own keeps it; the comparison only explains its delay.
        if cause and row.cause and not cause.move and row.settled_us is not None:
            cause = replace(row.cause, delay=UNSET if cause.kind == "unknown" else cause)
        return replace(comparison, cause=cause)

    def _met_same_limits(self, row: Movement, counterpart: Movement, order: AuthorityOrder) -> bool:
        """Whether ``order`` is a limit on a series' holders that applied equally to a row and to
        its blocked counterpart. The row then did not escape the order; it merely fitted under the
        limit."""
        if order.type != "SERIES_RESTRICT":
            return False
        series = order.reference
        stopped_us = counterpart.ended_us or counterpart.plan.at_us or NEVER_US
        # Compare how many changes of the limits preceded each. A change in the same block counts as
        # before the counterpart, which it blocked, and as after the row.
        actual = bisect_left(self._restrictions_us.get(series, ()), row.settled_us or 0)
        return actual == bisect_right(self._baseline_restrictions_us[series], stopped_us)

    def _effect(self, row: Movement, account: str, counterpart: Movement | None) -> Effect | None:
        """The effect of the faults on a row. Also counts what its parties received later."""
        if counterpart is None or counterpart.settled_us is None:
            return None if row.settled_us is None else "extra"
        if row.settled_us is None:
            return "lost"
        legs = list(row.legs(account)), list(counterpart.legs(account))
        delay_us = row.settled_us - counterpart.settled_us
        is_delayed = self._normal_wait.is_exceeded(counterpart.settled_us, row.settled_us)
        if is_delayed and self._causes:
            for holding, amount in (self._gains(legs[0]) & self._gains(legs[1])).items():
                self.received_later[holding] += amount
                self.longest_delays_us[holding] = max(self.longest_delays_us[holding], delay_us)
        if legs[0] != legs[1]:
            return "changed"
        if row.outcome == "late" != counterpart.outcome:
            return "late"
        return "delayed" if is_delayed else None

    def _gains(self, legs: Iterable[Leg]) -> Counter[Holding]:
        """The net amount of each asset that each party receives from ``legs``."""
        net = Counter[Holding]()
        for leg in legs:
            for account, sign in ((leg.source, -1), (leg.target, 1)):
                if account:
                    net[self._owner(account), leg.asset] += sign * leg.amount
        return net

    def _cause(self, row: Movement, account: str, effect: Effect | None, is_harm: bool) -> Cause:
        """The root cause of the ``effect`` on a row. For a late or delayed row, that is the cause
        of the delay. Otherwise the first known one counts: why an auction left bonds unsold, why
        the row's transactions had another result, why its balances differed, or why it was
        delayed."""
        causes, (origin, step) = self._causes, (row.plan.origin, row.plan.step)
        assert causes is not None
        delay = causes.of_delay(step, row.due.at_us if row.outcome == "late" else None)
        if effect in ("late", "delayed") or (is_harm and row.outcome == "late"):
            return delay or causes.of_change(step) or Cause("unknown")
        steps, accounts = (origin.step if origin else None, step), (account, *row.sides(account))
        ranked = [
            causes.of_unsold(row.reference) if row.kind == "auction" else None,
            merge_causes(causes.of_change(index, accounts) for index in steps),
            *chain.from_iterable(
                self.holding_causes.get((side, row.asset), ()) for side in accounts
            ),
            delay,
        ]
        return next(
            (cause for cause in ranked if cause and cause.kind != "unknown"), Cause("unknown")
        )

    def _missing(self, counterpart: Movement, account: str) -> Movement:
        """Makes a void row for a settlement that only the baseline has, such as the coupon of a
        bond that the faults left unsold. A contract's row stays linked to its call."""
        has_call = counterpart.is_of_contract or counterpart.is_declared
        origin = counterpart.plan.origin if has_call else None
        row = replace(
            counterpart,
            amounts={account: counterpart.amounts[account]},
            is_owed=False,
            outcome="void",
            ending=Ending("only-without-faults"),
            lateness=Lateness(),
            is_delayed=False,
            cause=None,
            plan=Plan(origin and self._steps.get(origin.step), at_us=counterpart.plan.at_us),
        )
        lost = self._compared(row, account, counterpart)
        return replace(row, comparisons={account: lost}) if lost else row


def _as_failure(row: Movement) -> Movement:
    """Turns a void row into a failure. The scenario expects its refusal, but without faults it
    would have settled."""
    assert row.ending is not None
    ending = replace(row.ending, kind="refused" if row.ending.code else "expired-unagreed")
    return replace(row, outcome="unsold" if row.kind == "auction" else "failed", ending=ending)


def _keyed_rows(table: SettlementTable) -> Iterator[tuple[Hashable, Row]]:
    """Yields each row with a key that is equal in both runs. Request numbers would not do, since
    faults can change them."""
    seen = Counter[Hashable]()
    for row in table.rows:
        name: Hashable = step_key(row.plan.origin) or (row.kind, row.series, row.reference)
        if row.is_of_contract:  # One call may both pay an account and open a debt to it.
            name = (name, row.kind, row.asset, row.debtor)
        elif row.is_declared:
            name = (name, row.kind, row.series)
        for account in row.amounts:
            seen[name, account] += 1
            yield (name, account, seen[name, account]), (row, account)
