"""Compares ``expect.balance`` with the balances after the last block of the agreed chain.

An expectation names an account, or an investor. An investor may *move* to another custodian, and so
have old and new accounts. A ``lane`` describes one investor's move, with the new account last.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product

from msgspec.structs import replace

from chainsim.results.judging.expectations.facts import Facts, excused, line
from chainsim.results.values.summary import ExpectationLine, Shown
from chainsim.support.text.amounts import scenario_units
from scenarios.plan.censoring import ROUTINE
from scenarios.schema import Scenario
from scenarios.support.short_lists import listed
from scenarios.values.money import parse_amount, show_amount
from scenarios.verbs.names import Names, UnknownName


def balances(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Yields a line for each expected balance. An investor's name stands for its current account
    together with what its moves left in earlier ones."""
    if not scenario.expect.balance:
        return
    units = scenario_units(scenario)
    names = facts.names() if facts.names else None
    for row in scenario.expect.balance:
        wanted, account = parse_amount(row.amount), row.account
        if names and facts.requests:
            account = names.balance_account(account, wanted.asset, facts.requests.end_us)
        accounts = [account] if account == row.account else _with_former(account, facts)
        parts = {id_: facts.balance(id_, wanted.asset, row.partition) for id_ in accounts}
        total = sum(parts.values())
        is_met, why = total == wanted.minor, ""
        if total != parts[account]:
            why = f" in {listed(id_ for id_ in accounts if parts[id_])}"
        is_unopened = not any(id_ in facts.accounts for id_ in accounts)
        if is_unopened and names and (elsewhere := _owners_holdings(account, names, facts)):
            is_met, why = False, f" (it was never opened; its owner uses {listed(elsewhere)})"
        got = show_amount(replace(wanted, minor=total), units.decimals) + why
        where = "" if row.partition == "free" else f" ({row.partition})"
        text = show_amount(wanted, units.decimals)
        readable = Shown(
            units.text(wanted.minor, wanted.asset), units.text(total, wanted.asset) + why
        )
        covered = f"the {row.partition} part, at height {facts.count('height'):,}"
        name = account if total == parts[account] else row.account
        verdict = line(f"balance {name}{where}", is_met, text, got, covered, readable)
        # More than routine transactions are still to come, and they may yet change the balance.
        if facts.ahead.difference(ROUTINE):
            verdict = facts.unless_early(verdict)
        # Up to release 0.14.0, only the new account counted. A scenario that states that amount
        # must not fail, so it only gets a warning.
        has_arrived = account in facts.accounts and parts[account] == wanted.minor
        yield excused(verdict) if has_arrived else verdict


def _with_former(account: str, facts: Facts) -> list[str]:
    """An account and, if a move was to fill it, all others that its owner's moves involve."""
    lanes = dict.fromkeys(step.lane for step, _ in facts.submissions if step.lane)
    owners = {lane.customer for lane in lanes if lane.accounts[-1] == account}
    accounts = [account]
    for lane in lanes:
        if lane.customer in owners:
            accounts += lane.accounts
    return list(dict.fromkeys(accounts))


def _owners_holdings(account: str, names: Names, facts: Facts) -> list[str]:
    """The accounts in which the owner of a planned ``account`` holds anything."""
    try:
        owner = names.owner(account, "")
    except UnknownName:  # A script tried to open it for a party that doesn't exist.
        return []
    assets = (*names.currencies, *names.series)
    keys = list(product(assets, ("free", "reserved", "frozen", "pledged")))
    owned = (id_ for id_, other in facts.accounts.items() if other.owner == owner)
    return [id_ for id_ in owned if any(facts.balance(id_, *key) for key in keys)]
