"""Pairs each securities account with the cash account that should get its coupons and redemptions.

A scenario need not state that account. The loader then infers it from the accounts' names
(``bank-a/bonds`` goes with ``bank-a/cash``), or from the account that pays for the purchases. The
two accounts must have the same owner and the same custodian (the bank that keeps them).
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from scenarios.tables.genesis_spec import AccountSpec
from scenarios.values.derived_ids import account_id
from scenarios.workload import Workload
from scenarios.workload.auction import Auction
from scenarios.workload.dvp import Dvp
from scenarios.workload.log import Log
from scenarios.workload.script import Script

USUAL_NAMES: Final = ("bonds", "cash")
"""The workloads' default names of a party's securities account and cash account."""


def usual_cash_accounts(accounts: Sequence[AccountSpec]) -> dict[str, str]:
    """Map each ``NAME/bonds`` to ``NAME/cash``, where they have the same owner and custodian."""
    by_id = {account.id: account for account in accounts}
    return dict(pair for pair in _by_name(by_id, *USUAL_NAMES) if _belong_together(by_id, *pair))


def paying_accounts(
    accounts: Sequence[AccountSpec], workloads: Sequence[Workload]
) -> dict[str, list[str]]:
    """Map securities accounts to the accounts that pay for their purchases in the workloads."""
    by_id = {account.id: account for account in accounts}
    payers: dict[str, list[str]] = {}
    for holding, cash in dict.fromkeys(pair for load in workloads for pair in _pairs(by_id, load)):
        if _belong_together(by_id, holding, cash):
            payers.setdefault(holding, []).append(cash)
    return payers


def _pairs(accounts: Mapping[str, AccountSpec], workload: Workload) -> Iterator[tuple[str, str]]:
    """Yield each (securities account, cash account) with which a workload may buy."""
    if isinstance(workload, Auction | Dvp | Log):
        yield from _by_name(accounts, workload.securities, workload.cash)
    # A script spells out its transactions: bids and orders name both accounts, and a trade has a
    # delivery leg and a payment leg.
    if not isinstance(workload, Script):
        return
    for step in workload.steps:
        match step.body:
            case {"securities_account": str(holding), "cash_account": str(cash)}:
                yield holding, cash
            case {"delivery": {"target": str(holding)}, "payment": {"source": str(cash)}}:
                yield holding, cash


def _by_name(
    accounts: Mapping[str, AccountSpec], securities: str, cash: str
) -> Iterator[tuple[str, str]]:
    """Pair each account ``NAME/<securities>`` with the id ``NAME/<cash>``."""
    for id_, account in accounts.items():
        if account.owner and id_ == account_id(account.owner, securities):
            yield id_, account_id(account.owner, cash)  # which shortens an id that is too long
        elif id_.endswith(f"/{securities}"):
            yield id_, id_.removesuffix(securities) + cash


def _belong_together(accounts: Mapping[str, AccountSpec], holding: str, cash: str) -> bool:
    """Whether both accounts exist, and have the same owner and the same custodian."""
    one, other = accounts.get(holding), accounts.get(cash)
    return bool(one and other and (one.owner, one.custodian) == (other.owner, other.custodian))
