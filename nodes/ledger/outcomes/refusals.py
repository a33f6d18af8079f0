"""Decodes the explanation (*detail*) in a refused transaction's receipt into a typed value.

A receipt stores its detail only as English text, which is hashed and can never change. Outputs call
``decode_refusal`` and write their own sentence from its result; they never parse the text.
"""

from functools import cache
from typing import get_args

from nodes.ledger.instruments.validation import Problem, explained_problems
from nodes.ledger.issuance.series import series_from_body
from nodes.ledger.request_checks.access import ROWS
from nodes.ledger.request_checks.references import first_result
from nodes.ledger.transactions import Body, SeriesDefine
from nodes.ledger.values import details
from nodes.ledger.values.records import CENTRAL_BANK, Referenced, Role
from nodes.ledger.values.role_refusals import (
    NoCosigner,
    NoSecondAuthority,
    RoleRefusal,
    WrongRegistration,
    WrongSender,
)
from nodes.ledger.versions import RULES_V8

Refusal = details.Detail | Problem | Referenced | RoleRefusal
"""A decoded detail. It is a message template with its values (``Detail``), an error in a security's
terms (``Problem``), the original result of a resubmitted transaction (``Referenced``), or a sender
or co-signer with the wrong role (``RoleRefusal``)."""


def decode_refusal(detail: str, type_name: str = "", body: Body | None = None) -> Refusal | None:
    """Decode a receipt's detail; None if it has no structured form.

    Refusals about roles and about terms are found by generating all that the transaction could get,
    and comparing their texts. The former need its ``type_name``, and the latter its ``body``.
    """
    if isinstance(body, SeriesDefine):
        series = series_from_body(body)
        # A commodity's problems were worded differently up to version 8 of the ledger's rules.
        for problem in (*explained_problems(series), *explained_problems(series, RULES_V8)):
            if problem.detail == detail:
                return problem
    return _role_refusals(type_name).get(detail) or first_result(detail) or details.parse(detail)


@cache
def _role_refusals(transaction: str) -> dict[str, RoleRefusal]:
    """The refusals about roles that a type of transaction can get, by their stored details."""
    refusals: list[RoleRefusal] = [NoSecondAuthority()]
    for role in get_args(Role):
        refusals.append(WrongSender(role, transaction))
        if transaction == "PARTY_REGISTER":
            refusals.extend(WrongRegistration(role, new_role) for new_role in get_args(Role))
    # Take co-signers only from the table of permissions (``ROWS``). For other transactions, "dealer
    # must co-sign" names a party whose id happens to be "dealer", and not the role.
    for row in ROWS:
        if row.transaction == transaction and row.co_signers in get_args(Role):
            refusals.append(NoCosigner(row.co_signers))
    if transaction == "CONTRACT_CALL":  # for a hold of the ministry
        refusals.append(NoCosigner(CENTRAL_BANK))
    return {refusal.detail: refusal for refusal in refusals}
