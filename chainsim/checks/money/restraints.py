"""Freezes, bars and licence restrictions are enforced.

A frozen quantity falls only by UNFREEZE, by an ordered transfer, or when its series is redeemed,
which turns it into frozen cash. From a frozen account only the latter two take anything. A barred
party receives coupons and redemptions, may withdraw cash and metal, and does nothing else. Client
balances at an exchange that may not hold client assets only fall, with two exceptions: coupons and
redemptions, which the issuer owes, and, by policy, settlement of what was fully reserved before a
suspension (docs/reference/ledger.md, invariants 7 and 8).
"""

from __future__ import annotations

from typing import Final

from chainsim.checks.context import CheckContext
from chainsim.checks.results import ChainProperty, successes
from chainsim.trace.records import Executed
from nodes.block import Block
from nodes.ledger.receipts import Receipt
from nodes.ledger.transactions import (
    AccountOpen,
    Body,
    FreezeOrder,
    LicenceSet,
    PartyBar,
    PartyReadmit,
    Redeem,
    UnfreezeOrder,
)

UNFREEZES: Final = ("UNFREEZE", "FORCED_TRANSFER", "REDEEM")
TAKES_OUT: Final = ("FORCED_TRANSFER", "REDEEM")
OWED_BY_ISSUERS: Final = ("COUPON_PAY", "REDEEM")
OUTSIDE_THE_MARKET: Final = (
    *OWED_BY_ISSUERS,
    "FORCED_TRANSFER",
    "CASH_BURN",
    "COMMODITY_REDEEM",
)
"""Transaction types that may change the holdings of a barred party."""


class Restraints(ChainProperty):
    """Checks that frozen assets move only by order, and that unlicensed firms take no deposits."""

    name = "restraints"
    kind = "money"

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        genesis = context.genesis
        parties = genesis.parties if genesis else ()
        self._licences: dict[str, str] = {p.id: p.licence for p in parties if p.role == "vasp"}
        self._custodian: dict[str, str] = {}
        """Client account -> its custodian."""
        self._owner: dict[str, str] = {}
        self._full_freezes: list[tuple[str, str, str, str]] = []
        """(account, party, authority, order) of each full freeze; account or party is empty."""
        self._barred: dict[str, None] = {}
        for account in genesis.accounts if genesis else ():
            self._custodian[account.id] = account.custodian
            self._owner[account.id] = account.owner
        self._unfrozen = self._inflows = self._restrained = 0

    def on_block(self, record: Executed, block: Block) -> None:
        for receipt in block.system_receipts:
            self._judge(record, receipt, None)
        for _, receipt, body in successes(block):
            self._judge(record, receipt, body)
            match body:
                case LicenceSet(party=party, state=state):
                    self._licences[party] = state
                case AccountOpen(id=account, owner=owner):
                    self._owner[account] = owner
                    if owner != receipt.client:
                        self._custodian[account] = receipt.client
                case FreezeOrder(account=account, party=party, amount=None, order=order):
                    self._full_freezes.append((account, party, receipt.client, order))
                    self._restrained += 1
                case UnfreezeOrder(account=account, party=party, amount=None, order=order):
                    self._lift(record, receipt, (account, party, receipt.client, order))
                case PartyBar(party=party):
                    self._barred[party] = None
                    self._restrained += 1
                case PartyReadmit(party=party):
                    self._barred.pop(party, None)

    def _lift(self, record: Executed, receipt: Receipt, order: tuple[str, str, str, str]) -> None:
        if order in self._full_freezes:
            self._full_freezes.remove(order)
        else:
            self._wrong(record, receipt, "lifts an order that was never given")

    def _judge(self, record: Executed, receipt: Receipt, body: Body | None) -> None:
        changes: dict[tuple[str, str], int] = {}
        for posting in receipt.postings:
            place = (posting.account, posting.asset)
            changes[place] = changes.get(place, 0) + posting.delta
            if posting.partition == "frozen" and posting.delta < 0:
                self._unfrozen += 1
                if receipt.type not in UNFREEZES or _pays_with(body, posting.asset):
                    what = f"takes {-posting.delta} {posting.asset} that is frozen"
                    self._wrong(record, receipt, f"{what} in {posting.account}")
        for (account, asset), change in changes.items():
            ordered = receipt.type in TAKES_OUT and not _pays_with(body, asset)
            if change < 0 and not ordered and self._is_frozen(account):
                what = f"takes {-change} {asset} out of {account}, which is frozen"
                self._wrong(record, receipt, what)
            owner = self._owner.get(account)
            if change and owner in self._barred and receipt.type not in OUTSIDE_THE_MARKET:
                what = f"moves {change} {asset} in {account}, whose owner is barred"
                self._wrong(record, receipt, what)
            firm = self._custodian.get(account, "")
            if change > 0 and firm in self._licences:
                self._inflows += 1
                if not self._may_take_in(firm, receipt.type):
                    state = self._licences[firm]
                    what = f"brings {change} {asset} to {account} at {firm}, which is {state}"
                    self._wrong(record, receipt, what)

    def _is_frozen(self, account: str) -> bool:
        owner = self._owner.get(account)
        return any(
            account == held or (owner and owner == who) for held, who, *_ in self._full_freezes
        )

    def _may_take_in(self, firm: str, type_name: str) -> bool:
        assert self.context.genesis is not None
        policies = self.context.genesis.policies
        licence = self._licences[firm]
        if licence in policies.custody_states or type_name in OWED_BY_ISSUERS:
            return True
        settles = licence == "SUSPENDED" and policies.suspended_settlement == "settle"
        return settles and type_name == "DVP_SETTLE"

    def _wrong(self, record: Executed, receipt: Receipt, what: str) -> None:
        who = f"{receipt.type} {receipt.number} of {receipt.client or 'the ledger'}"
        self.fail_at(record, f"{who} {what}")

    def empty(self) -> str:
        return (
            ""
            if self._unfrozen or self._inflows or self._restrained
            else "nothing was unfrozen, and no licensed firm received client assets"
        )

    def held(self) -> str:
        held = f"{self._unfrozen} unfrozen by order, {self._inflows} inflows to licensed firms"
        return held + (f", {self._restrained} fully frozen or barred" if self._restrained else "")


def _pays_with(body: Body | None, asset: str) -> bool:
    """Whether ``body`` is a redemption and ``asset`` the cash that the issuer pays."""
    return isinstance(body, Redeem) and body.series != asset
