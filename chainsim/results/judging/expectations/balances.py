"""Checks the balances that a scenario expects (``expect.balance``) against those after the last
block. Each comparison becomes one line of the run's report.

An expectation names an account, or an investor. An investor may *move*, that is, change to another
custodian, and then has old and new accounts. Each planned transaction of a move carries a ``lane``,
which names the investor (``customer``) and the accounts involved, with the new account last.
"""

from collections.abc import Iterator
from itertools import product

from msgspec.structs import replace

from chainsim.results.judging.expectations.facts import Facts, line
from chainsim.results.values.summary import ExpectationLine, Shown
from chainsim.support.text.amounts import scenario_units
from scenarios.plan.censoring import ROUTINE
from scenarios.schema import Scenario
from scenarios.support.short_lists import join_capped
from scenarios.values.money import parse_amount, show_amount
from scenarios.verbs.names import Names, UnknownName


def balances(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Yields a line for each expected balance. For an investor, the balance is that of its current
    account, plus anything that was left behind in its accounts at earlier custodians."""
    if not scenario.expect.balance:
        return
    units = scenario_units(scenario)
    names = facts.names() if facts.names else None
    for row in scenario.expect.balance:
        expected, account = parse_amount(row.amount), row.account
        if names and facts.requests:
            account = names.balance_account(account, expected.asset, facts.requests.end_us)
        accounts = [account] if account == row.account else _with_former_accounts(account, facts)
        parts = {id_: facts.balance(id_, expected.asset, row.partition) for id_ in accounts}
        total = sum(parts.values())
        is_met, why = total == expected.minor, ""
        if total != parts[account]:
            why = f" in {join_capped(id_ for id_ in accounts if parts[id_])}"
        is_unopened = not any(id_ in facts.accounts for id_ in accounts)
        if is_unopened and names and (elsewhere := _owners_holdings(account, names, facts)):
            is_met, why = False, f" (it was never opened; its owner uses {join_capped(elsewhere)})"
        got = show_amount(replace(expected, minor=total), units.decimals) + why
        where = "" if row.partition == "free" else f" ({row.partition})"
        text = show_amount(expected, units.decimals)
        readable = Shown(
            units.text(expected.minor, expected.asset), units.text(total, expected.asset) + why
        )
        covered = f"the {row.partition} part, at height {facts.count('height'):,}"
        name = account if total == parts[account] else row.account
        verdict = line(f"balance {name}{where}", is_met, text, got, covered, readable)
        # A test may judge a run half-way. If the transactions still to come (`ahead`) do more than
        # keep the market running, they may yet change the balance, so a mismatch is not judged.
        if facts.ahead.difference(ROUTINE):
            verdict = facts.unless_early(verdict)
        yield verdict


def _with_former_accounts(account: str, facts: Facts) -> list[str]:
    """Returns ``account`` and, if an investor moves to it, the other accounts of all that
    investor's moves."""
    lanes = dict.fromkeys(step.lane for step, _ in facts.submissions if step.lane)
    owners = {lane.customer for lane in lanes if lane.accounts[-1] == account}
    accounts = [account]
    for lane in lanes:
        if lane.customer in owners:
            accounts += lane.accounts
    return list(dict.fromkeys(accounts))


def _owners_holdings(account: str, names: Names, facts: Facts) -> list[str]:
    """Returns the non-empty accounts of the party that was meant to own the unopened
    ``account``."""
    try:
        owner = names.owner(account, "")
    except UnknownName:  # A script tried to open it for a party that doesn't exist.
        return []
    assets = (*names.currencies, *names.series)
    keys = list(product(assets, ("free", "reserved", "frozen", "pledged")))
    owned = (id_ for id_, other in facts.accounts.items() if other.owner == owner)
    return [id_ for id_ in owned if any(facts.balance(id_, *key) for key in keys)]
