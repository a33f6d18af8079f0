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


def _changed_sides(earlier: Result, today: Result) -> dict[str, tuple[str, str]]:
    """By side of a deal, in order of time: its earlier and today's cash account, if they differ."""
    changes = {}
    for side, account in today.get("cash accounts", {}).items():
        before = earlier["cash accounts"].get(side, account)
        if before != account:
            changes[side] = before, account
    return changes


def changed_accounts(earlier: Result, today: Result) -> list[tuple[str, str]]:
    """The earlier and today's cash account of each side of a deal for which they differ."""
    return list(_changed_sides(earlier, today).values())


def newly_unpaid(earlier: Result, today: Result) -> list[str]:
    """The deals whose buyer lacks the price today, and didn't in the release."""
    return [deal for deal in today.get("unpaid", ()) if deal not in earlier["unpaid"]]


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


def _is_rescued(side: str, earlier: Result, today: Result) -> bool:
    """Whether a side is the buyer's, who lacked the price in the release, and has it today."""
    deal, role = side.split()
    return role == "to" and deal in earlier["unpaid"] and deal not in today["unpaid"]


def _cash_stays_at_custodian(market: Market, earlier: Result, today: Result) -> bool:
    changes = _changed_sides(earlier, today)
    # A freeze hides whether the buyer had the price, but such a deal moves no cash either way.
    frozen = set(earlier.get("frozen", ())).intersection(today.get("frozen", ()))
    changes = {side: it for side, it in changes.items() if side.split()[0] not in frozen}
    for side, (_, account) in changes.items():
        is_for_cash = _opens_with_cash(market, account) or _needs_own_cash(market, account)
        if not (is_for_cash or _is_rescued(side, earlier, today)):
            return False
    return bool(changes)


def _follows_moved_cash(deal: str, earlier: Result, today: Result) -> bool:
    """Whether an earlier deal of a purchase's buyer has settled in another account than it did."""
    buyer = today["cash accounts"][f"{deal} to"].partition("/")[0]
    changes = _changed_sides(earlier, today)
    for side, account in today["cash accounts"].items():
        other = side.split()[0]
        if other == deal:
            break
        if side in changes and account.startswith(f"{buyer}/") and other not in today["unpaid"]:
            return True
    return False


def _cash_avoids_securities_account(market: Market, earlier: Result, today: Result) -> bool:
    accounts = [before for before, _ in changed_accounts(earlier, today)]
    if not accounts or any(_opens_with_cash(market, account) for account in accounts):
        return False
    # A purchase must still find the cash that coupons, logs and unordered steps have brought.
    if not all(_follows_moved_cash(deal, earlier, today) for deal in newly_unpaid(earlier, today)):
        return False
    if earlier["exit code"] == 0 and today["exit code"] != 0:
        # No rule serves both releases here, so the file must be told which field to write.
        return any(f'= "{account}"' in text for account in accounts for text in today["warnings"])
    return True


def _only_rescues_purchases(_market: Market, earlier: Result, today: Result) -> bool:
    changes = _changed_sides(earlier, today)
    return bool(changes) and all(_is_rescued(side, earlier, today) for side in changes)


CORRECTIONS: Final = (
    Correction("Cash at a second custodian", "0.13.0", _cash_stays_at_custodian),
    Correction("No cash in a securities account", "0.14.0", _cash_avoids_securities_account),
    Correction("A purchase finds its cash", "0.15.0", _only_rescues_purchases),
)
