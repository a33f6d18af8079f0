"""Describes the outcome of a verb in words, for the summary, the dashboard and the test kit.

A *verb* is a scripted action, such as ``pay`` or ``admit``, that sends one or more transactions
(its *steps*). ``admit`` and ``expel`` give and take a *seat*, a place in the validator set.
``move`` takes investors to another custodian; each investor's part of it is a *lane*.

A *remark* is a clause that is shown after a verb's outcome, such as "the offer stays open".
"""

import re
from collections.abc import Iterator
from typing import Final

from chainsim.support.text.refusals import refusal
from chainsim.support.text.remarks import Remark, RemarkKind
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import COMMODITY_UNITS, PLAIN_UNITS, Units
from nodes.ledger.governance.validators import FEWEST
from nodes.ledger.values.codes import E_DUP, E_FROZEN, E_UNVERIFIED, OK
from scenarios.support.short_lists import join_capped
from scenarios.verbs.outcome import QueueFate, Remainder, VerbOutcome
from scenarios.verbs.spec import Leftover, PlannedVerb, Seat, Verb
from scenarios.workload.base import Submission

_WHOLE_UNITS: Final = re.compile(r"(?<= )\d{4,}(?=(\.\d+)? [A-Z])")
"""Matches the digits before an amount's decimal point. Ids of assets begin with a capital."""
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
"""The remark on each kind of unfinished business that a failed verb can leave on the ledger."""
_SEATS: Final[dict[tuple[str, Seat], tuple[RemarkKind, str]]] = {
    ("admit", "taken"): ("success", "{} has caught up, and votes"),
    ("admit", "unused"): (
        "unfinished",
        "such a validator counts as failed until it catches up or is expelled",
    ),
    ("admit", "withdrawn"): (
        "caveat",
        "withdrawn, since {} was expelled before the vote on its seat",
    ),
    ("expel", "withdrawn"): ("success", "the admission of {} is withdrawn, so it got no seat"),
    ("expel", "lost"): ("success", "{} no longer votes"),
    ("expel", "none"): ("success", "{} had no seat"),
    ("expel", "kept"): ("caveat", "{} has been admitted again"),
    ("configure", "configured"): ("success", "the new settings are in force"),
    ("revoke", "lost"): ("success", "{} has lost its seat too"),
    ("revoke", "kept"): (
        "caveat",
        (
            f"{{}} keeps its seat, since {FEWEST} validators must remain; it goes when you `admit` "
            "another"
        ),
    ),
    ("revoke", "untouched"): (
        "caveat",
        "{} keeps its seat, since it had no full licence; `expel` takes that",
    ),
    ("revoke", "none"): ("success", "{} had no seat"),
}
"""(verb, what became of the seat) -> (kind of remark, its text with ``{}`` for the party)."""
_LICENCE_CHANGES: Final = {
    "NOC_GRANTED": "no-objection certificate",
    "APPLIED": "application",
    "LICENSED": "licence",
    "SUSPENDED": "suspension",
    "REVOKED": "revocation",
    "LAPSED": "lapsed certificate",
}
"""State of a firm's licence -> the noun for the change to that state."""


def with_unit(verb: Verb, units: Units) -> str:
    """Formats a verb for people. Cash and debt get separators of thousands, and a commodity gets
    its unit, such as ounces of gold. Loading the scenario has dropped both from the verb."""
    number, _, series = verb.subject.partition(" ")
    unit = units.series.get(series)
    # An amount without a decimal point is in minor units, so the unit would be wrong.
    if unit not in COMMODITY_UNITS or unit == PLAIN_UNITS or "." not in number:
        return _WHOLE_UNITS.sub(lambda digits: f"{int(digits[0]):,}", str(verb))
    return str(verb).replace(verb.subject, f"{number.rstrip('0').rstrip('.')} {unit} {series}", 1)


def stop_reason(outcome: VerbOutcome, verb: PlannedVerb, step: Submission) -> str:
    """Explains why a verb failed at ``step`` although the ledger did not refuse that step."""
    if outcome.code == E_DUP and verb.first:  # an earlier verb has the same idempotency key
        return f'the reference belongs to "{verb.first.spec}"'
    if outcome.code == E_UNVERIFIED:
        return f"the onboarding of {' or '.join(verb.newcomers)} has not succeeded"
    if outcome.code == E_FROZEN and step.lane:
        return f"a freeze has kept {step.lane.customer} from moving"
    if outcome.code == E_FROZEN:
        return (
            "it names an investor who was frozen during a move, and so got no new account; "
            "repeat the move, or name the old account"
        )
    if outcome.seat == "lost":
        return f"{verb.spec.subject} lost its new seat before it was seen to vote"
    if outcome.seat == "none":
        return f"{verb.spec.subject} had not caught up when its admission ended"
    if outcome.seat == "unused":
        return f"{verb.spec.subject} got a seat, but did not catch up in time"
    return "it was still incomplete after 24 hours"


def unsettled_reason(fate: QueueFate) -> str:
    """Explains why a deal that a verb has queued did not settle."""
    if fate == "waiting":
        return "it still waited in the queue at the end"
    return "it expired in the queue" if fate == "expired" else "it was cancelled in the queue"


def shortfall(outcome: VerbOutcome, verb: PlannedVerb, units: Units) -> str:
    """Says how much arrived if a purchase got less than it ordered, because other orders competed
    for the same offer. Returns an empty string for other outcomes."""
    if outcome.delivered is None or verb.purchase is None:
        return ""
    arrived = "nothing"
    if outcome.delivered:
        arrived = f"only {units.text(outcome.delivered, verb.purchase.series)}"
    return f"{arrived} arrived, since other orders through the buyer's firm shared the offer"


def unfinished_change(verb: PlannedVerb) -> str:
    """Describes a change of validators or settings that the ledger has accepted, but that has not
    taken effect yet."""
    if verb.spec.configure:
        return "the new settings are ordered, but not in force yet"
    if verb.spec.admit:
        return f"the seat is granted, but {verb.spec.admit} can't vote yet"
    return "the removal of the seat is ordered, but not in force yet"


def _describe_leftover(left: Leftover, units: Units) -> str:
    """Describes a holding that a move has left in the old account."""
    if left.kind == "coupon":
        return f"any unpaid coupon of {left.asset} that was recorded for {left.account}"
    text = f"{units.text(left.amount, left.asset)} {left.kind} in {left.account}"
    if left.kind != "free":
        return text
    return f"{text} ({'it came later' if left.code in ('', OK) else refusal(left.code)})"


def _change_name(body: tx.Body) -> str:
    """Names a lasting change that a verb made before it failed."""
    match body:
        case tx.PartyRegister():
            return f"the registration of {body.id}"
        case tx.AccountOpen():
            return f"the account {body.id}"
        case tx.LicenceSet():
            return f"the {_LICENCE_CHANGES[body.state]} of {body.party}"
        case tx.GoamlAttest():
            return f"the goAML attestation of {body.party}"
        case tx.SecpIncorporate():
            return f"the incorporation of {body.party}"
        case tx.RulesUpgrade():
            return f"the upgrade to rules version {body.version}"
    assert isinstance(body, tx.RegulationsCommence)
    return "the commencement of the regulations"


def remark(outcome: VerbOutcome, verb: PlannedVerb, units: Units) -> str:
    """Joins the texts of all ``verb_remarks`` into one line."""
    return "; ".join(note.text for note in verb_remarks(outcome, verb, units))


def verb_remarks(outcome: VerbOutcome, verb: PlannedVerb, units: Units) -> Iterator[Remark]:
    """Yields the remarks on a verb's outcome. They tell what a move or a failed verb has left
    behind, and what became of a seat. They also warn that a commodity's `price` moves no cash."""
    if outcome.leftovers:
        holdings = join_capped(_describe_leftover(left, units) for left in outcome.leftovers)
        yield Remark("left-behind", f"left behind: {holdings}")
    elif outcome.seat and (verb.spec.kind, outcome.seat) in _SEATS:
        kind, template = _SEATS[verb.spec.kind, outcome.seat]
        yield Remark(kind, template.format(verb.spec.subject))
    elif outcome.remainder:
        until = " until the pause ends" if outcome.awaits_unpause else ""
        yield Remark("unfinished", _REMAINDERS[outcome.remainder] + until)
    elif outcome.ok and verb.spec.queue and outcome.fate is None:
        yield Remark("success", "queued; it settles as soon as it is funded")
    elif outcome.ok and (verb.first or verb).commodity and verb.spec.price is not None:
        text = "nothing was paid, as `price` only values a commodity; `sell` takes money for it"
        yield Remark("caveat", text)
    if outcome.changes:
        yield Remark("unfinished", f"not undone: {', '.join(map(_change_name, outcome.changes))}")
    # A customer sends transactions through its custodian's *entry node*. After a failed move, these
    # customers can still use only the old custodian's.
    lanes = [lane for lane in verb.lanes if lane.old_entry_nodes]
    if outcome.code and lanes:
        routes = join_capped(
            f"{lane.customer} (via {', '.join(lane.old_entry_nodes)})" for lane in lanes
        )
        yield Remark("caveat", f"still dependent on the old custodian's entry node: {routes}")
