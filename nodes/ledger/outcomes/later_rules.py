"""Tells users when a transaction was refused only because the chain runs old ledger rules.

The ledger's rules have numbered versions, and later ones allow more. A refusal's text (its
*detail*) is hashed into the receipt and can never change, so it can't name the later version that
would accept the transaction. Outputs therefore call ``upgrade_advice`` where they show a refusal.

``RuleSet.x.since`` is the version that introduced the feature ``x``. The role "dealer" is a bank.
"""

from collections.abc import Iterator

from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.outcomes.refusals import Refusal, decode_refusal
from nodes.ledger.request_checks.access import access_row_for
from nodes.ledger.rules import RuleSet
from nodes.ledger.values import details
from nodes.ledger.values.details import Detail, Fields
from nodes.ledger.values.records import EXCHANGE
from nodes.ledger.values.role_refusals import WrongSender


def refusals(genesis: Genesis, sender: str, sent: tx.Transaction) -> Iterator[tuple[int, Refusal]]:
    """Yield (version, refusal) for each feature that the transaction ``sent`` uses: the version
    that introduced the feature, and the detail with which earlier versions refuse it.

    Only the parties, accounts and series of genesis are known here."""
    body, role = sent.body, genesis.roles.get(sender, "")
    banks_since = RuleSet.banks_subscribe.since
    if isinstance(body, tx.RulesUpgrade):
        return
    yield sent.rules_needed(), Detail(details.UNKNOWN_FORM)
    # The table of permissions says since which version this role may send this type.
    if row := access_row_for(sent.type, role):
        yield row.since, WrongSender(role, sent.type)
    if isinstance(body, tx.DvpPropose):
        assets = {body.delivery.amount.asset, body.payment.amount.asset}
        if len(assets.intersection(genesis.currencies)) == 2:
            yield RuleSet.currency_exchange.since, Detail(details.WRONG_LEGS)
    elif isinstance(body, tx.OfferOpen):
        if any(series.metal and series.id == body.amount.asset for series in genesis.series):
            yield (
                RuleSet.metal_offers.since,
                Detail(details.NO_DEBT, Fields(asset=body.amount.asset)),
            )
        for id_ in body.exchanges:
            if genesis.roles.get(id_) == "dealer":
                yield banks_since, Detail(details.NO_EXCHANGE, Fields(name=id_))
    elif isinstance(body, tx.Subscribe):
        matches = (account for account in genesis.accounts if account.id == body.securities_account)
        account = next(matches, None)
        if account and genesis.roles.get(account.custodian) == "dealer":
            yield banks_since, Detail(details.NO_CLIENT, Fields(name=account.id))


def upgrade_advice(genesis: Genesis, sender: str, sent: tx.Transaction, detail: str) -> str:
    """Returns a sentence that names the upgrade which the transaction needs, if ``detail`` shows
    that old rules caused its refusal. Otherwise returns ""."""
    needs = refusals(genesis, sender, sent)
    version_by_refusal = {
        refusal: since for since, refusal in needs if since > genesis.rules_version
    }
    if isinstance(sent.body, tx.Subscribe) and genesis.roles.get(sender) == EXCHANGE:
        # Old rules don't let an exchange subscribe for its own account. `refusals` can't detect
        # this case, because the account may have been opened after genesis.
        own_account_refusal = Detail(details.NO_CLIENT, Fields(name=sent.body.securities_account))
        if not genesis.rules.exchanges_subscribe:
            version_by_refusal.setdefault(own_account_refusal, RuleSet.exchanges_subscribe.since)
    if decode_refusal(detail, sent.type) not in version_by_refusal:
        return ""
    version = max(version_by_refusal.values())
    return f"this needs rules version {version}: first send RULES_UPGRADE with version = {version}"
