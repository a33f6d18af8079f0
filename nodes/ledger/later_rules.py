"""Explains the refusals that a later version of the rules lifts.

Receipts are hashed, so their details can't name a version that came after them. Outputs add this
advice where they show a refusal.
"""

from __future__ import annotations

from collections.abc import Iterator

from nodes.ledger import transactions as tx
from nodes.ledger.access import row_for
from nodes.ledger.genesis import Genesis
from nodes.ledger.role_refusals import WrongSender
from nodes.ledger.rules import RuleSet


def refusals(genesis: Genesis, sender: str, sent: tx.Transaction) -> Iterator[tuple[int, str]]:
    """Yield each rules version that a transaction needs, with the detail that earlier versions
    refuse it with. Only the parties, accounts and series of genesis are known here."""
    body, role, banks = sent.body, genesis.roles.get(sender, ""), RuleSet.banks_subscribe.since
    if isinstance(body, tx.RulesUpgrade):
        return
    yield sent.rules_needed(), "no transaction of a known type and form"
    if row := row_for(sent.type, role):
        yield row.since, WrongSender(role, sent.type).detail
    if isinstance(body, tx.DvpPropose):
        assets = {body.delivery.amount.asset, body.payment.amount.asset}
        if len(assets.intersection(genesis.currencies)) == 2:
            detail = "the delivery is of a series, the payment of a currency"
            yield RuleSet.currency_exchange.since, detail
    elif isinstance(body, tx.OfferOpen):
        if any(it.metal and it.id == body.amount.asset for it in genesis.series):
            yield RuleSet.metal_offers.since, f"{body.amount.asset} is no bond or bill"
        for id_ in (it for it in body.exchanges if genesis.roles.get(it) == "dealer"):
            yield banks, f"{id_} is no exchange"
    elif isinstance(body, tx.Subscribe):
        account = next((it for it in genesis.accounts if it.id == body.securities_account), None)
        if account and genesis.roles.get(account.custodian) == "dealer":
            yield banks, f"{account.id} is not a client's account at an exchange"


def advice(genesis: Genesis, sender: str, sent: tx.Transaction, detail: str) -> str:
    """The upgrade that a transaction needs, if old rules refused it with ``detail``; else empty."""
    later = {text: it for it, text in refusals(genesis, sender, sent) if it > genesis.rules_version}
    if isinstance(sent.body, tx.Subscribe) and genesis.roles.get(sender) == "vasp":
        # An exchange that is refused so has used its own account, which genesis may not have.
        own = f"{sent.body.securities_account} is not a client's account at an exchange"
        if not genesis.rules.exchanges_subscribe:
            later.setdefault(own, RuleSet.exchanges_subscribe.since)
    if detail not in later:
        return ""
    version = max(later.values())
    return f"this needs rules version {version}: first send RULES_UPGRADE with version = {version}"
