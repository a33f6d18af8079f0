"""Plain-language phrases for the codes with which the ledger refuses a transaction.

A refusal has a code, such as ``E_FUNDS``, and a *detail*: a text with the particulars. Some limits
share their code with other refusals, so ``limit_in`` recognises them by the detail.
"""

from typing import Final

from nodes.ledger.outcomes.refusals import decode_refusal
from nodes.ledger.request_checks.references import REPEAT
from nodes.ledger.values import codes, details

REFUSALS: Final = {
    codes.E_ABROAD: "the limit on holdings abroad would have been exceeded",
    codes.E_ALLOT_MISMATCH: "the validators computed another allotment",
    codes.E_AMOUNT: "the amount was invalid or more than was there",
    codes.E_BACKING: "the backing was too small or already in use",
    codes.E_CALENDAR: "the calendar did not cover that year",
    codes.E_CAP: "a limit of the ledger was reached",
    codes.E_CHAIN: "the request was signed for another chain",
    codes.E_CONTRACT: "the contract refused it",
    codes.E_COUNTRY: "the holder's country was not allowed",
    codes.E_CURRENCY: "the amount was in the wrong currency or unit",
    codes.E_CUSTODY: "the rules on custodians did not allow it",
    codes.E_DATE: "the date was wrong",
    codes.E_DEADLINE: "the deadline had passed",
    codes.E_DENOM: "the amount was no multiple of the denomination",
    codes.E_DUP: "it existed or had been done already",
    codes.E_EDGE: "the licence could not change to that state",
    codes.E_EVIDENCE: "the evidence was invalid",
    codes.E_EXPIRED: "the request had expired",
    codes.E_FREE_BAL: "the available balance was too low",
    codes.E_FROZEN: "the holdings were frozen",
    codes.E_FUNDS: "the payer had too little cash",
    codes.E_FX_STALE: "there was no current exchange rate or commodity price",
    codes.E_HALTED: "the series was halted",
    codes.E_HOLDERS: "the limit on the number of investors was reached",
    codes.E_ISSUER: "the sender was not trusted with that credential",
    codes.E_KEY: "the new key was not acceptable",
    codes.E_LATE: "the request came after the close",
    codes.E_LEI: "the Legal Entity Identifier was invalid",
    codes.E_LICENCE: "a licence was not in force",
    codes.E_LOCKED: "the seller's holding period had not ended",
    codes.E_MAXBAL: "the holder's limit was reached",
    codes.E_NCB_CAP: "the limit on non-competitive bids was exceeded",
    codes.E_NONCE: "the request number was used already or too old",
    codes.E_NOT_DUE: "it was not yet that payment's turn",
    codes.E_NOT_INCORPORATED: "the firm had not incorporated its subsidiary",
    codes.E_NOT_MATURE: "the security had not matured",
    codes.E_NO_NOC: "the firm lacked a no-objection certificate",
    codes.E_NO_ORDER: "no valid legal order was cited",
    codes.E_NO_REGULATION: "the regulations were not in force yet",
    codes.E_PAUSED: "the ledger was paused",
    codes.E_PRICE: "the price or rate was not acceptable",
    codes.E_QUORUM: "too few validators had signed or would remain",
    codes.E_REVEAL: "the reveal was too early or did not match the seal",
    codes.E_ROLE: "the sender was not authorised",
    codes.E_SCHEMA: "the rules in force had no such transaction",
    codes.E_SIG: "the signature was not that of the sender's key",
    codes.E_STALE_ATTEST: "the vault's attestation was too old",
    codes.E_STATE: "a step did not fit the state of the ledger",
    codes.E_TERMS: "the terms were invalid",
    codes.E_TOPIC: "a required credential or approval was missing",
    codes.E_TRAVEL: "the travel-rule data was missing",
    codes.E_UNVERIFIED: "a holder was unverified or barred",
    codes.E_WINDOW: "the holder's limit on transfers in a period was exceeded",
    REPEAT: "the same transaction had been submitted before",
}
"""The phrase for each code with which the ledger refuses a transaction."""
AT_LIMIT: Final = {
    "programme": "the programme's cap would have been exceeded",
    "stock": "the vault had too little stock left",
    "seats": "four validators must remain",
}
"""The phrases for the limits that share their code with other refusals."""
HOLDERS: Final = "holders"
"""The result of ``limit_in`` for any limit on who may hold a security, and how much. The detail of
such a refusal needs no phrase: it states the limit."""


def limit_in(detail: str) -> str:
    """Returns the limit that a refusal's detail reports: a key of ``AT_LIMIT``, ``HOLDERS``, or an
    empty string for none."""
    match detail and decode_refusal(detail):
        case details.Detail(details.ISSUANCE_CAP):
            return "programme"
        case details.Detail(details.ONLY_IN_VAULT):
            return "stock"
        case details.Detail(details.TOO_FEW_REMAIN):
            return "seats"
        case details.Detail(
            details.ABROAD
            | details.ABROAD_AS_SETTLED
            | details.SHARE
            | details.INVESTORS
            | details.LOCKED
        ):
            return HOLDERS
    return ""


def refusal(code: str, detail: str = "", limit: str = "") -> str:
    """Says in words why the ledger refused a transaction, with the detail if that says more.
    ``limit`` is the result of ``limit_in``."""
    if limit == HOLDERS and detail:
        return detail
    reason = AT_LIMIT.get(limit) or REFUSALS.get(code, f"a rule of the ledger forbade it ({code})")
    match decode_refusal(detail):
        case details.Detail(details.PAST_DEADLINE | details.WRONG_KEY):  # the phrase says as much
            return reason
        case details.Detail(details.TOO_FEW_REMAIN, details.Fields(count=1 | 2)):
            return "four validators must remain; `admit` others, which needs rules version 12"
        case details.Detail(details.TOO_FEW_REMAIN):
            return "four validators must remain, so first `admit` another"
    return f"{reason}: {detail}" if detail else reason
