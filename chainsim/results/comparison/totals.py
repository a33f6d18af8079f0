"""Compares a run with the same run without faults, by receipt, by balance and by party.

The run with faults is called *disturbed*, and the other *undisturbed*. ``compare`` returns the
``Changes`` that the run's summary shows, with at most ``MAX_ROWS`` rows in each list.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence

from msgspec import UNSET

from chainsim.checks.context import CheckContext
from chainsim.results.comparison import claims
from chainsim.results.comparison.baseline import Holding, Join
from chainsim.results.comparison.causes import Causes
from chainsim.results.comparison.gains import gains, issuers_debts
from chainsim.results.comparison.outcomes import Outcomes
from chainsim.results.comparison.pairs import Pair
from chainsim.results.values.changes import (
    MAX_ROWS,
    Cause,
    ChangedBalance,
    ChangedReceipt,
    Changes,
    Cost,
    Gain,
    Race,
)
from nodes.ledger.outcomes.current_prices import CurrentPrices


def compare(
    undisturbed: Outcomes,
    disturbed: Outcomes,
    context: CheckContext,
    causes: Causes,
    join: Join,
    prices: CurrentPrices,
) -> Changes:
    """Return the differences between the two runs.

    ``context`` describes the disturbed run. ``causes`` has the receipts that differ, each with its
    cause, and ``join`` matches up the settlements of the two runs. ``prices`` are those at the
    end of the disturbed run.
    """
    table, differences = join.table, causes.differences
    # A key is (account, asset, partition), and `moved` is the net change of that balance.
    balances = [
        ChangedBalance(
            party=table.owner(key[0]),
            account=key[0],
            asset=key[1],
            partition=key[2],
            undisturbed=context.opening.get(key, 0) + undisturbed.moved[key],
            disturbed=context.opening.get(key, 0) + disturbed.moved[key],
            causes=join.holding_causes.get(key[:2], (Cause("unknown"),)),
        )
        for key in sorted(undisturbed.moved.keys() | disturbed.moved.keys())
        if undisturbed.moved[key] != disturbed.moved[key]
    ]
    costs = _costs(balances, join)
    receipts = tuple(_receipt(pair, cause) for pair, cause in differences[:MAX_ROWS])
    parties = context.genesis.parties if context.genesis else ()
    unvalued = claims.contracts_with_unknown_claims(*join.runs, parties)
    missed, paid_less = claims.missed_payments(table, *join.runs)
    unpaid = _unpaid(join, missed, with_debts=not unvalued)
    owned = [*costs, *unpaid]
    net_gains = gains([*owned, *issuers_debts(owned, prices, table.owner)], prices)
    assets = {row.asset for rows in (costs, balances, net_gains, paid_less) for row in rows}
    for receipt in receipts:
        assets.update(receipt.undisturbed_amounts, receipt.disturbed_amounts)
    # In a race, two purchases competed for the last room under a limit on a security's holders,
    # and the faults changed which of them succeeded.
    races = [
        Race(
            series=winner.series,
            winner=table.owner(winner.account),
            loser=table.owner(loser.account),
            cause=cause,
        )
        for winner, loser, cause in causes.races[:MAX_ROWS]
        if table.owner(winner.account) != table.owner(loser.account)
    ]
    is_arranged = any(fault.arranges_blocks() for fault in context.faults)
    # An attack's takings always show, if need be without the debts.
    has_gains = is_arranged or (bool(balances or net_gains) and not unvalued)
    return Changes(
        receipts=receipts,
        balances=_largest_rows(balances, lambda row: (abs(row.disturbed - row.undisturbed), 0)),
        costs=_largest_rows(costs, lambda cost: (abs(cost.difference), cost.delayed)),
        by_cause=dict(Counter(cause.kind for _, cause in differences).most_common()),
        balance_count=len(balances),
        cost_count=len(costs),
        units={id_: unit for id_, unit in table.units.items() if id_ in assets},
        decimals=dict(table.decimals),
        races=tuple(races) or UNSET,
        gains=_extremes(net_gains) if has_gains else UNSET,
        counts_unpaid=(has_gains and bool(unpaid)) or UNSET,
        unvalued_contracts=tuple(unvalued) or UNSET,
        is_arranged=is_arranged or UNSET,
        paid_less=tuple(paid_less[:MAX_ROWS]) or UNSET,
    )


def _unpaid(join: Join, missed_payments: claims.Claims, *, with_debts: bool) -> list[Cost]:
    """Return the differences in what the parties are still owed, less what they owe."""
    owed = claims.unpaid_coupons(*join.runs)
    owed.update(missed_payments)
    if with_debts:
        owed.update(claims.open_debts(*join.runs))
    return [
        Cost(party=party, asset=asset, difference=difference)
        for (party, asset), difference in owed.items()
        if difference
    ]


def _extremes(ranked: Sequence[Gain]) -> tuple[Gain, ...]:
    """Select up to ``MAX_ROWS`` rows from both ends: the largest gains, and the largest losses."""
    half = MAX_ROWS // 2
    return tuple(ranked) if len(ranked) <= MAX_ROWS else (*ranked[:half], *ranked[-half:])


def _receipt(pair: Pair, cause: Cause) -> ChangedReceipt:
    codes = pair.undisturbed.code, pair.disturbed.code
    if pair.is_deal:  # a trade or the like, which spans several transactions
        codes = codes[0] or "not settled", codes[1] or "not settled"
    return ChangedReceipt(
        party=pair.step.party,
        type=pair.step.type,
        source=pair.step.path.rstrip("."),
        planned_us=pair.step.at_us,
        undisturbed=codes[0],
        disturbed=codes[1],
        cause=cause,
        undisturbed_amounts=pair.undisturbed.amounts(),
        disturbed_amounts=pair.disturbed.amounts(),
        height=pair.disturbed.height,
    )


def _costs(balances: Iterable[ChangedBalance], join: Join) -> list[Cost]:
    """Return what each party gained, lost or received late in each asset because of the faults."""
    differences, delayed = Counter[Holding](), join.received_later
    for balance in balances:
        differences[balance.party, balance.asset] += balance.disturbed - balance.undisturbed
    # Borrowed cash is no gain, and must not hide a loss.
    for (account, currency), debt in join.extra_credit.items():
        differences[join.table.owner(account), currency] -= debt
    return [
        Cost(
            party=holding[0],
            asset=holding[1],
            difference=differences[holding],
            delayed=delayed[holding],
            longest_delay_us=join.longest_delays_us[holding],
        )
        for holding in sorted(differences.keys() | delayed.keys())
        if differences[holding] or delayed[holding]
    ]


def _largest_rows[Row: (ChangedBalance, Cost)](
    rows: Sequence[Row], size: Callable[[Row], tuple[int, int]]
) -> tuple[Row, ...]:
    """Select up to ``MAX_ROWS`` rows: the largest of each asset, then the second largest of each,
    and so on. Amounts of different assets can't be compared directly."""
    counts = Counter[str]()

    ranked = []
    for row in sorted(rows, key=size, reverse=True):
        counts[row.asset] += 1
        ranked.append((counts[row.asset], row))
    return tuple(row for _, row in sorted(ranked, key=lambda entry: entry[0])[:MAX_ROWS])
