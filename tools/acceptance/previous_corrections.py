"""The corrections that may make a market's results differ from those of an earlier release.

Each is named in ``docs/upgrading.md``. A correction explains a difference only if the market meets
its condition, and today's code gives the earlier results once ``as_release`` turns it off.
The conditions read the market's tables, and share no code with the planner.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, NamedTuple

from tools.journal import Result

Market = dict[str, Any]
COMPARED: Final = ("refused", "exit code", "steps", "balances")


class Correction(NamedTuple):
    """A permitted difference from one release."""

    name: str
    """Its words in the upgrade notes."""
    release: str
    applies: Callable[[Market, Result, Result], bool]
    """Takes the market, the release's results and today's."""


def differences(earlier: Result, today: Result) -> list[str]:
    """The names of the results that differ."""
    return [name for name in COMPARED if earlier.get(name) != today.get(name)]


def changed_accounts(earlier: Result, today: Result) -> list[tuple[str, str]]:
    """The earlier and today's cash account of each side of a deal for which they differ."""
    changes = []
    for side, account in today.get("cash accounts", {}).items():
        before = earlier["cash accounts"].get(side, account)
        if before != account:
            changes.append((before, account))
    return changes


def _opens_with_cash(market: Market, account: str) -> bool:
    stated = {it["id"]: it["balance"] for it in market["genesis"]["accounts"]}
    return any(amount.endswith("USD") for amount in stated.get(account, ()))


def _needs_own_cash(market: Market, account: str) -> bool:
    """Whether a step moves cash through an account, or blocks its owner's usual one."""
    owner = account.partition("/")[0]
    custodians = {it["id"]: it.get("custodian") for it in market["genesis"]["parties"]}
    for step in market["steps"]:
        amount = step.get("pay") or step.get("issue") or step.get("redeem") or ""
        if amount.endswith("USD") and account in (step.get("from"), step.get("to")):
            return True
        if step.get("freeze") == f"{owner}/cash":
            return True
        if custodians[owner] in (step.get("suspend", ""), step.get("revoke", "")):
            return True
    return False


def _cash_stays_at_custodian(market: Market, earlier: Result, today: Result) -> bool:
    accounts = [account for _, account in changed_accounts(earlier, today)]
    are_for_cash = (_opens_with_cash(market, it) or _needs_own_cash(market, it) for it in accounts)
    return bool(accounts) and all(are_for_cash)


def _cash_avoids_securities_account(market: Market, earlier: Result, today: Result) -> bool:
    if earlier["exit code"] == 0 and today.get("exit code") != 0:
        return False  # A file that relied on cash in that account must still work.
    accounts = [before for before, _ in changed_accounts(earlier, today)]
    return bool(accounts) and not any(_opens_with_cash(market, it) for it in accounts)


CORRECTIONS: Final = (
    Correction("Cash at a second custodian", "0.13.0", _cash_stays_at_custodian),
    Correction("No cash in a securities account", "0.14.0", _cash_avoids_securities_account),
)
