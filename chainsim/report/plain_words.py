"""Plain-language phrases for faults, refusals and figures, for non-technical readers."""

from __future__ import annotations

from typing import Final

from chainsim.results.story import alarms
from chainsim.results.summary import RunSummary
from nodes.ledger import codes
from scenarios.faults import FAULTS
from scenarios.metrics import METRICS

LASTING: Final = {kind: fault.PHRASE for kind, fault in FAULTS.items() if not fault.SUDDEN}
"""Phrases for the kinds of fault that last for a time."""
SUDDEN: Final = {kind: fault.PHRASE for kind, fault in FAULTS.items() if fault.SUDDEN}
"""Phrases for the fault kinds whose duration is irrelevant."""

STALLS: Final = alarms.STALLS
"""Phrases for the causes of a stall, at their released import path."""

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

IN_HOURS: Final = {
    "uptime_ppm": "of the opening hours, the network was in service",
    "time_down": "of the opening hours were without service",
    "time_slow": "of the opening hours had slow service",
}
"""The words after a figure that counts only opening hours."""


def plain(summary: RunSummary, name: str) -> str:
    """The plain-language description of the figure ``name``, shown after its value."""
    return (IN_HOURS.get(name) if summary.service.hours else None) or METRICS[name].plain


def refusal(code: str) -> str:
    """Says in words why the ledger refused a settlement."""
    return REFUSALS.get(code, f"a rule of the ledger forbade it ({code})")
