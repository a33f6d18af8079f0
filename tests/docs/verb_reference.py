"""The fields and the permitted senders of every verb, for the reference page."""

from __future__ import annotations

from collections.abc import Iterator

from scenarios.verbs.spec import FIELDS, Verb
from tests.docs import transaction_reference, workload_reference

TRANSACTIONS = (
    ("issue", "of debt", "OFFER_OPEN"),
    ("issue", "of debt: the buyer", "SUBSCRIBE"),
    ("issue", "of a commodity", "COMMODITY_MINT"),
    ("issue", "of cash", "CASH_MINT"),
    ("pay", "", "TRANSFER"),
    ("sell", "", "DVP_PROPOSE"),
    ("redeem", "of a commodity", "COMMODITY_REDEEM"),
    ("redeem", "of cash", "CASH_BURN"),
    ("freeze", "", "FREEZE"),
    ("unfreeze", "", "UNFREEZE"),
    ("onboard", "", "PARTY_REGISTER"),
    ("license", "", "LICENCE_SET"),
    ("suspend", "", "LICENCE_SET"),
    ("revoke", "", "LICENCE_SET"),
    ("move", "to a custodian", "ACCOUNT_OPEN"),
    ("move", "with `by`", "FORCED_TRANSFER"),
    ("admit", "", "VALIDATOR_UPDATE"),
    ("expel", "", "VALIDATOR_UPDATE"),
)
"""Each case of a verb, with the transaction whose access rule decides who may use it."""


def senders() -> Iterator[tuple[str, str, str]]:
    """Each case of a verb, its transaction, and the roles that the ledger lets send it."""
    for verb, case, transaction in TRANSACTIONS:
        roles = transaction_reference.senders(transaction)
        yield f"`{verb}` {case}".strip(), f"`{transaction}`", roles


def fields_by_verb() -> Iterator[tuple[str, str, str]]:
    """Each verb with its required and its optional fields."""
    for verb, (required, optional) in FIELDS.items():
        yield f"`{verb}`", _listed(required), _listed(optional)


def meanings() -> Iterator[tuple[str, str, str]]:
    """The name, type and meaning of each field that is not itself a verb."""
    for name, kind, _default, meaning in workload_reference.field_rows(Verb, ""):
        if name.strip("`") not in FIELDS:
            yield name, kind, meaning


def _listed(fields: tuple[str, ...]) -> str:
    return ", ".join(f"`{field.rstrip('_')}`" for field in fields)
