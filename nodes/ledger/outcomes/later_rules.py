"""Explains the refusals that a later version of the rules lifts.

Receipts are hashed, so their details can't name a version that came after them. Outputs add this
advice where they show a refusal.
"""

from __future__ import annotations

from collections.abc import Iterator

from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.outcomes.refusals import Refusal, decode_refusal
from nodes.ledger.request_checks.access import row_for
from nodes.ledger.rules import RuleSet
from nodes.ledger.values import details
from nodes.ledger.values.details import Detail, Fields
from nodes.ledger.values.role_refusals import WrongSender


def refusals(genesis: Genesis, sender: str, sent: tx.Transaction) -> Iterator[tuple[int, Refusal]]:
    """Yield each rules version that a transaction needs, with the detail that earlier versions
    refuse it with. Only the parties, accounts and series of genesis are known here."""
    body, role, banks = sent.body, genesis.roles.get(sender, ""), RuleSet.banks_subscribe.since
    if isinstance(body, tx.RulesUpgrade):
        return
    yield sent.rules_needed(), Detail(details.UNKNOWN_FORM)
    if row := row_for(sent.type, role):
        yield row.since, WrongSender(role, sent.type)
    if isinstance(body, tx.DvpPropose):
        assets = {body.delivery.amount.asset, body.payment.amount.asset}
        if len(assets.intersection(genesis.currencies)) == 2:
            yield RuleSet.currency_exchange.since, Detail(details.WRONG_LEGS)
    elif isinstance(body, tx.OfferOpen):
        if any(it.metal and it.id == body.amount.asset for it in genesis.series):
            yield (
                RuleSet.metal_offers.since,
                Detail(details.NO_DEBT, Fields(asset=body.amount.asset)),
            )
        for id_ in (it for it in body.exchanges if genesis.roles.get(it) == "dealer"):
            yield banks, Detail(details.NO_EXCHANGE, Fields(name=id_))
    elif isinstance(body, tx.Subscribe):
        account = next((it for it in genesis.accounts if it.id == body.securities_account), None)
        if account and genesis.roles.get(account.custodian) == "dealer":
            yield banks, Detail(details.NO_CLIENT, Fields(name=account.id))


def advice(genesis: Genesis, sender: str, sent: tx.Transaction, detail: str) -> str:
    """The upgrade that a transaction needs, if old rules refused it with ``detail``; else empty."""
    needs = refusals(genesis, sender, sent)
    later = {refusal: since for since, refusal in needs if since > genesis.rules_version}
    if isinstance(sent.body, tx.Subscribe) and genesis.roles.get(sender) == "vasp":
        # An exchange that is refused so has used its own account, which genesis may not have.
        own = Detail(details.NO_CLIENT, Fields(name=sent.body.securities_account))
        if not genesis.rules.exchanges_subscribe:
            later.setdefault(own, RuleSet.exchanges_subscribe.since)
    if decode_refusal(detail, sent.type) not in later:
        return ""
    version = max(later.values())
    return f"this needs rules version {version}: first send RULES_UPGRADE with version = {version}"
