"""Dates a vault's statement of its stock, for every sender: scenarios, tests and real parties.

A VAULT_ATTEST or VAULT_REPORT may arrive after holders have redeemed more of the commodity. Unless
it says how much had been redeemed at the count, it would bring that stock back.
"""

from msgspec import UNSET
from msgspec.structs import replace

from nodes.ledger.issuance.commodity import VaultAttest, VaultReport
from nodes.ledger.rules import RuleSet


def dated(
    body: VaultAttest | VaultReport, rules: RuleSet, *, redeemed: int, counted_us: int
) -> VaultAttest | VaultReport:
    """Return ``body`` as counted at ``counted_us``, when holders had ``redeemed`` this much in all.
    Values that it states are kept. Before rules version 12, nothing is added."""
    if not rules.dated_attestations:
        return body
    if isinstance(body, VaultAttest):
        if body.redeemed is UNSET:
            body = replace(body, redeemed=redeemed)
        if body.counted_us is UNSET:
            body = replace(body, counted_us=counted_us)
    elif body.amount is not None and body.counted_us is None:
        # The ledger would date this report by its arrival. It could then refuse an attestation
        # that was counted later as out of date.
        body = replace(body, counted_us=counted_us)
    return body
