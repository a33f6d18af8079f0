"""Finds what parties are still owed at the end of a run, beyond the run without faults.

A party that has merely failed to pay has gained nothing. So coupons, contracts' debts and plain
payments that are unpaid count in full, for the creditor and against the debtor, whether a verb or a
contract was to make them.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from chainsim.results.comparison.one_way import Route, route_of, shortfalls
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.changes import SmallerPayment
from chainsim.results.values.money.obligations import FAILURES
from nodes.ledger.values.records import Party

type Claims = Counter[tuple[str, str]]
"""(party, asset) -> what the party is owed, less what it owes."""

_ONE_WAY_KINDS: Final = ("transfer", "payment", "mint", "burn")
"""The kinds of rows in which nothing comes in return."""


def unpaid_coupons(table: SettlementTable, baseline: SettlementTable) -> Claims:
    """Return the claims from coupons that are unpaid in ``table``, less those of ``baseline``."""
    claims = _net(table, _legs(filter(_is_open_coupon, table.rows)))
    claims.subtract(_net(baseline, _legs(filter(_is_open_coupon, baseline.rows))))
    claims.update(_undeclared_coupons(table, baseline))
    return claims


def _undeclared_coupons(table: SettlementTable, baseline: SettlementTable) -> Claims:
    """The claims from the coupons that contracts would have declared in steps that ``table`` has
    missed. Like a coupon of a day that was never opened, they are still owed."""
    missed = _declared_coupons(table, is_binding=False)
    shortfall = _declared_coupons(baseline, is_binding=True)
    shortfall.subtract(_declared_coupons(table, is_binding=True))
    return Counter({key: _still_owed(amount, shortfall[key]) for key, amount in missed.items()})


def _declared_coupons(table: SettlementTable, *, is_binding: bool) -> Claims:
    coupons = (row for row in table.rows if row.kind == "coupon" and row.is_declared)
    return _net(table, _legs(row for row in coupons if row.is_binding == is_binding))


def _still_owed(missed: int, shortfall: int) -> int:
    """The part of a contract's ``missed`` payments that is still lacking at the end. Unlike a verb,
    a later call may make up for a missed one. Both amounts may be negative."""
    low, high = sorted((0, shortfall))
    return min(max(missed, low), high)


def open_debts(table: SettlementTable, baseline: SettlementTable) -> Claims:
    """Return the claims from contracts' open debts in ``table``, less those of ``baseline``."""
    claims = _net(table, _legs(filter(_is_open_debt, table.rows)))
    claims.subtract(_net(baseline, _legs(filter(_is_open_debt, baseline.rows))))
    return claims


def missed_payments(
    joined: SettlementTable, table: SettlementTable, baseline: SettlementTable
) -> tuple[Claims, list[SmallerPayment]]:
    """Return the claims from plain payments that were due in both runs, but made in only one.
    ``joined`` is ``table`` with its comparisons.

    A call of a contract is such a payment if it pays from its own sender. A party may also pay less
    because another party missed a call, or because a call moved less. Only the contract knows
    whether that is still owed, so those amounts are returned too. The claims then cancel all
    differences in that contract's one-way payments, so that none passes for a gain.
    """
    claims, of_calls = Counter[tuple[str, str]](), Counter[Route]()
    for row, leg, missed in _missed_legs(joined):
        route = route_of(row, leg, joined.owner)
        if not row.is_of_contract:
            _add_claim(claims, route, missed)
        elif _is_call_of_payer(row, route):
            of_calls[route] += missed
    unexplained = shortfalls(table, baseline)
    for route, missed in of_calls.items():
        owed = _still_owed(missed, unexplained[route])
        _add_claim(claims, route, owed)
        unexplained[route] -= owed
    paid_less = _smaller_payments(unexplained)
    doubtful = {payment.contract for payment in paid_less}
    for route, amount in unexplained.items():
        if route.contract in doubtful:
            _add_claim(claims, route, amount)
    return claims, paid_less


def _missed_legs(joined: SettlementTable) -> Iterator[tuple[Movement, Leg, int]]:
    """Yield each leg of a plain payment that only one run made, with its row and its amount. The
    amount is negative if it was the run without faults that missed the payment."""
    for row in joined.rows:
        if row.kind not in _ONE_WAY_KINDS:
            continue
        for account, compared in row.comparisons.items():
            if compared.escaped:  # An authority's order was to stop it, so it was not owed.
                continue
            if compared.effect == "lost":
                yield from ((row, leg, leg.amount) for leg in row.legs(account))
            elif compared.effect == "extra" and compared.outcome in (*FAILURES, "open"):
                yield from ((row, leg, -leg.amount) for leg in row.legs(account))


def _is_call_of_payer(row: Movement, route: Route) -> bool:
    """Whether the payer itself sent the row's call, and that call failed in one of the runs."""
    call = row.plan.origin
    if call is None or call.plan is None:
        return False
    has_paid_nothing = call.succeeded and row.settled_us is None
    return route.payer in ("", call.plan.party) and not has_paid_nothing


def _smaller_payments(shortfall: Counter[Route]) -> list[SmallerPayment]:
    """Return what each payer kept in all, the largest amount first. A payer that only paid another
    party has kept nothing, and that party's gain is real."""
    kept = Counter[tuple[str, str, str]]()
    for route, amount in shortfall.items():
        kept[route.contract, route.payer, route.asset] += amount
    return [SmallerPayment(*key, amount) for key, amount in kept.most_common() if amount > 0]


def _add_claim(claims: Claims, route: Route, amount: int) -> None:
    if route.payer:
        claims[route.payer, route.asset] -= amount
    if route.payee:
        claims[route.payee, route.asset] += amount


def contracts_with_unknown_claims(
    table: SettlementTable, baseline: SettlementTable, parties: Iterable[Party]
) -> list[str]:
    """Return the contracts in which a debt that is open in only one run can't be valued.

    That is so if the contract has moved another asset from the debtor to that debt's creditor or to
    itself, and no debt says that it comes back. Only the contract's code knows whether that was a
    price, or collateral as in a repo. Collateral that is reserved in its owner's account leaves no
    such doubt.
    """
    # A contract takes an asset by burning it, which has no target, or by paying its own party.
    takers = defaultdict[str, set[str]](lambda: {""})
    for party in parties:
        if party.contract:
            takers[party.contract].add(party.id)
    contracts = set()
    for run, other in ((table, baseline), (baseline, table)):
        given = _assets_given(run)
        for contract, debtor, creditor, owed_asset in _owed(run) - _owed(other):
            net = Counter[str]()
            for taker in takers[contract] | {creditor}:
                net.update(given[contract, debtor, taker])
            if set(+net) - {owed_asset}:
                contracts.add(contract)
    return sorted(contracts)


def _owed(table: SettlementTable) -> Counter[tuple[str, str, str, str]]:
    """The sum of the open debts, by (contract, debtor, creditor, asset)."""
    owed = Counter[tuple[str, str, str, str]]()
    for row in filter(_is_open_debt, table.rows):
        for source, target, asset, amount in _legs([row]):
            owed[row.reference, table.owner(source), table.owner(target), asset] += amount
    return owed


def _assets_given(table: SettlementTable) -> defaultdict[tuple[str, str, str], Counter[str]]:
    """(contract, giver, taker) -> asset -> what the giver has paid the taker through the contract,
    less what the taker has paid or owes it. The party "" stands for minting and burning."""
    given = defaultdict[tuple[str, str, str], Counter[str]](Counter)
    for row in table.rows:
        if row.is_of_contract and row.settled_us is not None:
            for source, target, asset, amount in _legs([row]):
                giver, taker = source and table.owner(source), target and table.owner(target)
                given[row.reference, giver, taker][asset] += amount
                given[row.reference, taker, giver][asset] -= amount
    for (contract, debtor, creditor, asset), amount in _owed(table).items():
        given[contract, creditor, debtor][asset] -= amount
    return given


def _is_open_coupon(row: Movement) -> bool:
    return row.kind == "coupon" and row.is_binding and not row.ending


def _is_open_debt(row: Movement) -> bool:
    """A debt that a missed call would have opened has a row too, but nobody owes it."""
    return row.kind == "debt" and bool(row.opened_by) and row.is_binding and not row.ending


def _legs(rows: Iterable[Movement]) -> Iterator[Leg]:
    for row in rows:
        for account in row.amounts:
            yield from row.legs(account)


def _net(table: SettlementTable, legs: Iterable[Leg]) -> Claims:
    net = Counter[tuple[str, str]]()
    for leg in legs:
        if leg.source:  # What is minted has no source, and what is burnt no target.
            net[table.owner(leg.source), leg.asset] -= leg.amount
        if leg.target:
            net[table.owner(leg.target), leg.asset] += leg.amount
    return net
