"""Plain-language phrases for the ledger's refusals."""

from __future__ import annotations

from typing import Final

from nodes.ledger import codes

REFUSALS: Final = {
    codes.E_CAP: "a limit of the ledger was reached",
    codes.E_COUNTRY: "the holder's country was not allowed",
    codes.E_DEADLINE: "the deadline had passed",
    codes.E_DENOM: "the amount was no multiple of the denomination",
    codes.E_EXPIRED: "the request had expired",
    codes.E_FREE_BAL: "the available balance was too low",
    codes.E_FROZEN: "the holdings were frozen",
    codes.E_FUNDS: "the payer had too little cash",
    codes.E_FX_STALE: "there was no current exchange rate",
    codes.E_LATE: "the request came after the close",
    codes.E_LICENCE: "a licence was missing",
    codes.E_MAXBAL: "the holder's limit was reached",
    codes.E_PAUSED: "the ledger was paused",
    codes.E_ROLE: "the sender was not authorised",
    codes.E_STATE: "a step did not fit the state of the ledger",
    codes.E_UNVERIFIED: "a holder's identity was not verified",
}
"""Phrases for the receipt codes with which settlements commonly fail."""


def refusal(code: str) -> str:
    """Says in words why the ledger refused a settlement."""
    return REFUSALS.get(code, f"a rule of the ledger forbade it ({code})")
