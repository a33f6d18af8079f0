"""Says who was licensed, suspended, admitted or expelled."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator
from itertools import groupby
from typing import Final

from chainsim.results.fork.wording import scope
from chainsim.results.measuring.spans import NEVER_US
from chainsim.results.story.faults import moment
from chainsim.results.story.names import Names
from chainsim.results.summary import RunSummary
from chainsim.results.summary_parts.highlight_values import (
    AssetTotal,
    Highlights,
    LicenceChange,
    Reconfiguration,
)
from chainsim.support.text.prose import first_few, listed
from chainsim.support.text.quantities import plural
from chainsim.support.text.scales import spoken
from nodes.ledger.outcomes.custody import Custody
from nodes.ledger.values.codes import OK
from scenarios.values.client_ids import party_of

MAX_SENTENCES: Final = 8
"""Further changes of licences, or of validators, are only counted."""
_DECISIONS: Final = {
    "NOC_GRANTED": "the regulator gave {} a no-objection certificate",
    "APPLIED": "the regulator recorded the licence application of {}",
    "LICENSED": "the regulator licensed {}",
    "SUSPENDED": "the regulator suspended the licence of {}",
    "REVOKED": "the regulator revoked the licence of {}",
    "LAPSED": "the regulator let the no-objection certificate of {} lapse",
}


def licence_template(change: LicenceChange) -> str:
    """A clause on a change of licence, with a placeholder for the firms."""
    if (change.before, change.state) == ("SUSPENDED", "LICENSED"):
        return "the regulator reinstated the licence of {}"
    return _DECISIONS[change.state]


def seats_clause(change: Reconfiguration, name: Callable[[Iterable[str]], str]) -> str:
    """A clause on who joined or left the validators; ``name`` lists nodes."""
    sides = {"joined": change.joined, "left": change.left}
    what = listed([f"{name(ids)} {verb}" for verb, ids in sides.items() if ids])
    return f"{what} the validators"


def permissions(summary: RunSummary, names: Names) -> list[str]:
    """The clauses on licences, and on the seats that verbs changed, in the order of their times."""
    seats = list(membership(summary, names)) if are_seats_business(summary) else []
    seats += _withdrawals(summary, names)
    events = [*_licences(summary, names, sorted(at_us for at_us, _ in seats)), *seats]
    return [clause for _, clause in sorted(events, key=lambda event: event[0])]


def _withdrawals(summary: RunSummary, names: Names) -> Iterator[tuple[int, str]]:
    """Yield a clause on each of the first withdrawn admissions, with its time."""
    withdrawals = (summary.highlights or Highlights()).withdrawn_admissions or ()
    for node, at_us in withdrawals[:MAX_SENTENCES]:
        admission = f"the admission of {names.of([node])}"
        yield at_us, f"at {moment(summary, at_us)}, {admission} was withdrawn before the vote"


def custody(summary: RunSummary, names: Names) -> tuple[list[str], list[str]]:
    """The clauses on what lost licences have left stranded, and those on the other firms: what
    investors moved to them, or that nothing was stranded there."""
    highlights = summary.highlights or Highlights()
    decimals = summary.money.details.decimals

    def holdings(firm: Custody[AssetTotal]) -> str:
        amounts = (spoken(each.amount, each.asset, each.unit, decimals) for each in firm.holdings)
        return listed(first_few(amounts))

    branch = f" {scope(summary.fork)}" if summary.fork else ""
    stranded, others = [], []
    for firm in highlights.taken_over or ():
        # No count of customers: one may have moved twice, or only in part.
        others.append(f"moves brought {holdings(firm)} to {names.party(firm.custodian)}{branch}")
    for firm in highlights.custody or ():
        place = f"stranded at {names.party(firm.custodian)}"
        if firm.is_stranded:
            owners = f"{plural(firm.customers, 'customer')} had {holdings(firm)}"
            stranded.append(f"at the end{branch}, {owners} {place}, whose licence was not in force")
        else:
            others.append(f"at the end{branch}, nothing was {place}")
    for clauses in (stranded, others):
        if clauses[MAX_SENTENCES:]:
            clauses[MAX_SENTENCES:] = ["the programme's table of custody has the other firms"]
    return stranded, others


def _licences(summary: RunSummary, names: Names, seats_us: list[int]) -> Iterator[tuple[int, str]]:
    """Yield clauses on the changes of licences, each with its time. Like changes in a row share
    one, unless a seat changed between them."""
    highlights = summary.highlights or Highlights()
    if not highlights.licence_changes:  # up to release 0.12.0, a run stored only the states
        revoked = highlights.licences.get("REVOKED", ())
        suspended = [id_ for id_ in highlights.licences.get("SUSPENDED", ()) if id_ not in revoked]
        for state, firms in (("SUSPENDED", suspended), ("REVOKED", revoked)):
            if firms:
                yield 0, _DECISIONS[state].format(names.of(firms))
        return
    # The paragraph on the faults tells these revocations.
    faults = (fault for fault in summary.effective_faults if fault.kind == "revoke-licence")
    told = {(party_of(node), "REVOKED") for fault in faults for node in fault.nodes}
    changes = (each for each in highlights.licence_changes if (each.party, each.state) not in told)
    runs = groupby(changes, lambda it: (licence_template(it), bisect_left(seats_us, it.at_us)))
    groups = [(template, list(group)) for (template, _), group in runs]
    for template, group in groups[:MAX_SENTENCES]:
        at_us = group[-1].at_us
        when = f"{'by' if len(group) > 1 else 'at'} {moment(summary, at_us)}"
        yield at_us, f"{when}, {template.format(names.of(change.party for change in group))}"
    if rest := sum(len(group) for _, group in groups[MAX_SENTENCES:]):
        yield NEVER_US, f"{plural(rest, 'further change')} of licences took place"
    revocations = {each.party for each in highlights.licence_changes if each.state == "REVOKED"}
    revocations -= {party for party, _ in told}
    if kept := [node.id for node in summary.nodes if node.id in revocations and not node.removed]:
        who = names.of(kept)
        yield NEVER_US, f"despite the revocation, {who} still had a validator's seat at the end"


def are_seats_business(summary: RunSummary) -> bool:
    """Whether verbs asked for every change of seats, which then must not read as a fault's."""
    highlights = summary.highlights or Highlights()
    key = "VALIDATOR_UPDATE", OK
    asked = sum(tally.count for tally in highlights.steps or () if (tally.type, tally.code) == key)
    # A revocation takes the firm's seat without a further step.
    if not any(fault.kind == "revoke-licence" for fault in summary.effective_faults):
        revoked = set(highlights.licences.get("REVOKED", ()))
        asked += sum(not revoked.isdisjoint(it.left) for it in highlights.reconfigurations)
    return asked >= len(highlights.reconfigurations)


def membership(summary: RunSummary, names: Names) -> Iterator[tuple[int, str]]:
    """Yield clauses on the changes of the validator set, each with its time and new quorum."""
    changes = (summary.highlights or Highlights()).reconfigurations
    moves = [change for change in changes if change.joined or change.left]
    for change in moves[:MAX_SENTENCES]:
        at_us = change.at_us
        what = f"at {moment(summary, at_us)}, {seats_clause(change, names.of)}"
        yield at_us, f"{what}, so that decisions needed {change.quorum} of {change.size}"
        if change.not_caught_up:
            who = names.of(change.not_caught_up)
            yield at_us, f"in that term, {who} never caught up with the ledger, and so did not vote"
    if rest := len(moves[MAX_SENTENCES:]):
        yield NEVER_US, f"{plural(rest, 'further change')} of the validators took place"
    if rotations := [change for change in changes if change.rekeyed]:
        who = names.of(id_ for change in rotations for id_ in change.rekeyed)
        at_us = rotations[-1].at_us
        yield at_us, f"by {moment(summary, at_us)}, {who} had changed keys"
