"""Describes the restrictions on an account that its balances don't show, for ``chainsim show``.

These are an authority's *orders* (a freeze of a whole party or account, or a *bar* that shuts a
party out of the market), an unverified identity, the licence of an exchange (role ``vasp``), a
pause of the whole ledger, and a halt or a shortfall of a token that it holds. A frozen amount shows
in the balances, but its order doesn't.
"""

from collections.abc import Collection, Iterator
from functools import cached_property, partial
from typing import Final, NamedTuple

from chainsim.chain import lookup
from chainsim.chain.browse.entries import Entries
from chainsim.chain.browse.reserves import (
    LastStatements,
    recorded_backing,
    refusal_text,
    refused_backing,
    shortfall_text,
    stored_statements,
)
from chainsim.chain.lookup import ReceiptRow
from chainsim.chain.state import LedgerState
from chainsim.support.text.amounts import unit_of
from nodes.ledger import transactions as tx
from nodes.ledger.settlement.restraint import lifted_accounts
from nodes.ledger.store import kinds
from nodes.ledger.values.records import EXCHANGE


class _Order(NamedTuple):
    """An order that freezes a whole party or account. If ``authority`` is empty, it bars the
    party."""

    party: str
    account: str = ""
    authority: str = ""
    reference: str = ""


class Restrictions:
    """The restrictions after the last block of one chain."""

    def __init__(self, entries: Entries) -> None:
        self._entries: Final = entries
        self._source: Final = entries.source

    def of(self, owner: str, accounts: Collection[str]) -> Iterator[str]:
        """Yields a sentence for each restriction on these accounts of one owner."""
        state = self._source.state
        # Without the ledger's final state, only the blocks' receipts tell which orders stand.
        for order in _orders_in_force(state, owner, accounts) if state else self._receipts_by_order:
            if order.party == owner or order.account in accounts:
                yield self._describe_order(order)
        if state is None:
            return
        yield from self._frozen_amounts(state, accounts)
        if (party := state.get(kinds.PARTY, owner)) and not party.verified:
            yield f"The identity of {owner} is not verified."
        records = (state.get(kinds.ACCOUNT, account) for account in accounts)
        # The owner's licence is always shown, and a custodian's only if it isn't in good order.
        for id_ in sorted({owner, *(account.custodian for account in records if account)}):
            firm = state.get(kinds.PARTY, id_)
            if firm and firm.role == EXCHANGE and (id_ == owner or firm.licence != "LICENSED"):
                yield f"The exchange {id_} has the licence state {firm.licence}."
        yield from pause_notes(state)

    def _frozen_amounts(self, state: LedgerState, accounts: Collection[str]) -> Iterator[str]:
        """Yields a sentence for each order that freezes an amount in one of these accounts."""
        freezes = state.entries(kinds.FREEZE)
        for key in sorted(key for key in freezes if key[1] in accounts):
            _, account, asset = key
            for order in freezes[key].orders:
                amount = self._source.subjects.units.text(order.amount, asset)
                frozen = f"{order.by} has frozen {amount} in {account}"
                yield f"In force: {frozen}, citing {order.order}."

    def of_tokens(self, assets: Collection[str]) -> Iterator[str]:
        """Yields a line for each of these assets that is halted, or short of backing."""
        source = self._source
        if (state := source.state) is None:
            return
        for id_ in sorted(assets):
            troubles = ["halted"] if state.get(kinds.HALTED, id_) else []
            if (series := state.get(kinds.SERIES, id_)) and series.metal:
                quantity, unit = partial(source.amount, asset=id_), unit_of(series)
                refused = refused_backing(self._vault_statements, id_, quantity)
                troubles.append(shortfall_text(recorded_backing(state, id_, quantity), unit))
                troubles.append(refusal_text(refused, unit))
            if any(troubles):
                yield f"The token {id_} as a whole: {'; '.join(filter(None, troubles))}."

    @cached_property
    def _vault_statements(self) -> LastStatements:
        return stored_statements(self._source.database)

    def _describe_order(self, order: _Order) -> str:
        if receipt := self._receipts_by_order.get(order):
            return f"In force since block {receipt.height:,}: {self._entries.line(receipt)}."
        # The order is in a block that this copy lacks, or on the chain that this one continues.
        if not order.authority:
            return f"In force: {order.party} is barred from the market."
        frozen = order.account or f"all accounts of {order.party}"
        return f"In force: {order.authority} has frozen {frozen}."

    @cached_property
    def _receipts_by_order(self) -> dict[_Order, ReceiptRow]:
        """Maps each order that the stored blocks impose, and don't lift, to its receipt."""
        types = ("FREEZE", "UNFREEZE", "PARTY_BAR", "PARTY_READMIT")
        standing: dict[_Order, ReceiptRow] = {}
        for receipt in lookup.accepted(self._source.database, types):
            match body := receipt.body:
                # A freeze of a certain amount shows in the balances, so it is left out here.
                case tx.FreezeOrder(amount=None):
                    standing[_Order(body.party, body.account, receipt.sender, body.order)] = receipt
                case tx.UnfreezeOrder(amount=None):
                    standing.pop(_Order(body.party, body.account, receipt.sender, body.order), None)
                    for account in lifted_accounts(receipt.data.items()):
                        standing.pop(_Order("", account, receipt.sender, body.order), None)
                case tx.PartyBar():
                    standing[_Order(body.party)] = receipt
                case tx.PartyReadmit():
                    standing.pop(_Order(body.party), None)
        return standing


def pause_notes(state: LedgerState | None) -> tuple[str, ...]:
    """A note if the whole ledger is paused."""
    return ("The ledger is paused.",) if state and state.get(*kinds.PAUSED) else ()


def _orders_in_force(state: LedgerState, owner: str, accounts: Collection[str]) -> Iterator[_Order]:
    """Yields the orders that the ledger's state has against an owner and its accounts."""
    if state.get(kinds.BARRED, owner) is not None:
        yield _Order(owner)
    if freeze := state.get(kinds.FROZEN, "party", owner):
        yield from (_Order(owner, "", order.by, order.order) for order in freeze.orders)
    for account in accounts:
        if freeze := state.get(kinds.FROZEN, "account", account):
            yield from (_Order("", account, order.by, order.order) for order in freeze.orders)
