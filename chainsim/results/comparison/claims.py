"""Finds what parties are still owed at the end of a run, beyond the run without faults.

A party that has merely failed to pay has gained nothing. So coupons, contracts' debts and plain
payments that are unpaid count in full, for the creditor and against the debtor.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.table import SettlementTable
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
    return claims


def open_debts(table: SettlementTable, baseline: SettlementTable) -> Claims:
    """Return the claims from contracts' open debts in ``table``, less those of ``baseline``."""
    claims = _net(table, _legs(filter(_is_open_debt, table.rows)))
    claims.subtract(_net(baseline, _legs(filter(_is_open_debt, baseline.rows))))
    return claims


def missed_payments(joined: SettlementTable) -> Claims:
    """Return the claims from plain payments that were due in both runs, but made in only one.
    ``joined`` has the comparisons. A contract's payment is left out, since its debts say what is
    owed."""
    missed, extra = list[Leg](), list[Leg]()
    for row in joined.rows:
        if row.kind not in _ONE_WAY_KINDS or row.is_of_contract:
            continue
        for account, compared in row.comparisons.items():
            if compared.escaped:  # An authority's order was to stop it, so it was not owed.
                continue
            if compared.effect == "lost":
                missed += row.legs(account)
            elif compared.effect == "extra" and compared.outcome in (*FAILURES, "open"):
                extra += row.legs(account)
    claims = _net(joined, missed)
    claims.subtract(_net(joined, extra))
    return claims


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
