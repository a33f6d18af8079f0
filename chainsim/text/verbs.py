"""Words the outcome of a verb, for the summary, the dashboard and the test kit."""

from __future__ import annotations

from typing import Final

from nodes.ledger.codes import E_DUP
from scenarios.verbs.outcome import Remainder, VerbOutcome
from scenarios.verbs.spec import PlannedVerb
from scenarios.workload.base import Submission

_REMAINDERS: Final = {
    Remainder.PROPOSED_TRADE: "the trade stays proposed until its deadline",
    Remainder.RESERVED_TRADE: "both sides of the trade stay reserved until its deadline",
    Remainder.UNSETTLED_AUCTION: (
        "the auction stays unsettled; it reserves nothing, but the central bank could still "
        "complete it"
    ),
    Remainder.OPEN_OFFER: "the offer stays open",
    Remainder.RESERVED_ORDER: "the offer stays unsettled, and the buyer's cash stays reserved",
}


def stop_reason(outcome: VerbOutcome, verb: PlannedVerb, step: Submission) -> str:
    """Why a verb ended at ``step`` although the ledger has not refused that."""
    if outcome.code == E_DUP and verb.first:
        return f'the reference belongs to "{verb.first.spec}"'
    return f"the {step.type} of {step.party} had not succeeded after 24 hours"


def remark(outcome: VerbOutcome, verb: PlannedVerb) -> str:
    """A clause on the deal that a failed verb leaves, or on an unpaid `price`; else empty."""
    if outcome.remainder:
        until = " until the pause ends" if outcome.awaits_unpause else ""
        return _REMAINDERS[outcome.remainder] + until
    if outcome.ok and (verb.first or verb).commodity and verb.spec.price is not None:
        return "nothing was paid, as `price` only values a commodity; `sell` takes money for it"
    return ""
