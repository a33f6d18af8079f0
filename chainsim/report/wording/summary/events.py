"""Lists a run's business events as the rows of one table in its summary.

The events are changes of licences and of the validator set, transactions that the ledger refused,
*rulings* (orders of an authority, such as a freeze), *moves* (an investor's change of
custodian) and redemptions from a vault that is short.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from chainsim.report.wording.business import NOUNS, counted
from chainsim.report.wording.names import Names
from chainsim.report.wording.network.permissions import holdings, licence_template, seats_clause
from chainsim.report.wording.network.settings_changes import setting_clauses
from chainsim.results.values.acts import RULINGS, Act
from chainsim.results.values.highlights import (
    Highlights,
    LicenceChange,
    MembershipVote,
)
from chainsim.results.values.settings_changes import SettingsChange
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import join_with_and
from chainsim.support.text.quantities import plural
from chainsim.support.text.refusals import refusal
from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import OK
from scenarios.values.client_ids import party_of
from scenarios.verbs.table import VERBS

MAX_ROWS: Final = 200
"""The number of events that get a row; later ones are only counted."""

_CHANGES: Final = {"add": "the admission of", "remove": "the removal of", "rotate": "a new key for"}


class _Timed(NamedTuple):
    """An event, or a group of similar ones."""

    at_us: int | None
    """None if the time is unknown, and ``NEVER_US`` for a state at the end of the run."""
    event: str
    details: str
    last_us: int | None = None
    """The time of a group's last event, if it is known."""


class EventRow(NamedTuple):
    """A row of the table. Its cells are unescaped text, and may contain names that users chose."""

    when: str
    event: str
    details: str


def event_rows(summary: RunSummary, names: Names) -> list[EventRow]:
    """Returns a row for each event, earliest first. Events of unknown time come before all."""
    highlights = summary.highlights or Highlights()
    events = [*_licence_and_membership_events(summary, names)]
    events += map(_settings_event, summary.settings_changes)
    events += (_contested_vote(vote, names) for vote in highlights.membership_votes or ())
    events += (_act_event(act, summary, names) for act in highlights.all_acts)
    if moved := [counted(count, NOUNS[kind]) for kind, count in highlights.moved.items()]:
        details = f"moved {join_with_and(moved)} to another business day"
        events.append(_Timed(NEVER_US, "new holidays", details))
    # Holdings are stranded if their custodian is an exchange whose licence is not in force.
    for firm in highlights.custody or ():
        what = holdings(firm.holdings, summary) if firm.is_stranded else "nothing"
        details = f"{what} stranded at {names.party(firm.custodian)}"
        events.append(_Timed(NEVER_US, "custody", details))
    events.sort(key=lambda event: event.at_us or 0)
    rows = [_row(event, summary) for event in events[:MAX_ROWS]]
    if rest := len(events[MAX_ROWS:]):
        rows.append(EventRow("later", plural(rest, "more event"), ""))
    return rows


def _row(timed: _Timed, summary: RunSummary) -> EventRow:
    """An event's row. That of a group has the whole period, because its totals cover all of it."""
    first = _when(timed.at_us, summary)
    last = first if timed.last_us is None else _when(timed.last_us, summary)
    return EventRow(first if last == first else f"{first} to\n{last}", timed.event, timed.details)


def _when(at_us: int | None, summary: RunSummary) -> str:
    if at_us is None:
        return "unknown"
    if at_us == NEVER_US:
        return "by the end"
    clock = summary.clock
    is_one_day = clock.date(0) == clock.date(max(at_us, summary.virtual_time_us))
    return clock.at(at_us) if clock.is_real and not is_one_day else clock.time(at_us)


def _licence_and_membership_events(summary: RunSummary, names: Names) -> Iterator[_Timed]:
    """Yields the changes of licences, of the validator set and of validators' keys."""
    highlights = summary.highlights or Highlights()
    for change in highlights.licence_changes or ():
        details = licence_template(change).format(names.party(change.party))
        yield _Timed(change.at_us, "licence", details)
    if not highlights.licence_changes:  # up to release 0.12.0, a run stored only the states
        for state, firms in highlights.licences.items():
            template = licence_template(LicenceChange(0, "", "", state))
            yield _Timed(None, "licence", template.format(names.of(firms)))
    for epoch in highlights.reconfigurations:
        if epoch.joined or epoch.left:
            quorum = f"quorum {epoch.quorum} of {epoch.size}"
            yield _Timed(epoch.at_us, "membership", f"{seats_clause(epoch, names.of)}: {quorum}")
        if epoch.rekeyed:
            yield _Timed(epoch.at_us, "membership", f"{names.of(epoch.rekeyed)} changed keys")
    for node, at_us in highlights.withdrawn_admissions or ():
        yield _Timed(at_us, "membership", f"the admission of {names.of([node])} was withdrawn")
    licence_changes = highlights.licence_changes or ()
    revoked = {change.party for change in licence_changes if change.state == "REVOKED"}
    if kept := [node.id for node in summary.nodes if node.id in revoked and not node.removed]:
        seat = "still had a validator's seat, despite the revocation"
        yield _Timed(NEVER_US, "membership", f"{names.of(kept)} {seat}")


def _settings_event(change: SettingsChange) -> _Timed:
    what = "; ".join(setting_clauses(change))
    if change.at_us is None:
        return _Timed(change.accepted_us, "settings", f"accepted, but never in force: {what}")
    return _Timed(change.at_us, "settings", what)


def _contested_vote(vote: MembershipVote, names: Names) -> _Timed:
    """Describes a vote to change the validator set, in which Byzantine validators refused to sign
    or their signatures were needed."""
    result = {OK: "accepted", "": "in no block"}.get(vote.code, f"refused ({vote.code})")
    signatures = f"{plural(vote.honest_signatures, 'honest signature')} and {vote.needed} required"
    parts = [f"{_CHANGES[vote.change]} {names.of([vote.validator])}: {result}, with {signatures}"]
    if vote.refusers:
        parts.append(f"{names.of(vote.refusers)} refused to sign")
    if vote.needed_byzantine:
        parts.append(
            f"the run assumes that the Byzantine {names.of(vote.byzantine)} agreed to sign"
        )
    return _Timed(vote.at_us, "contested vote", "; ".join(parts))


def _act_event(act: Act, summary: RunSummary, names: Names) -> _Timed:
    """Describes an ``Act``, which is a group of similar transactions: rulings, moves, refused
    requests, redemptions, or *lapses* (cancellations of the bonds allotted to a buyer)."""
    parties = [names.party(act.subject)]
    if act.custodian:
        parties = [f"{parties[0]} to {names.party(act.custodian)}".lstrip()]
    if act.sender and party_of(act.sender) != act.subject:
        parties.append(f"by {names.of([act.sender])}")
    event, what = "move", holdings(act.amounts, summary)
    if what and act.count > 1:
        what += " in all"
    # Only the first transaction's detail is recorded, and it need not be true of the others.
    detail = (act.detail or "") if act.count == 1 else ""
    if act.kind == "ruling":
        event = RULINGS[act.type]
        if act.series:
            what = f"{act.series} {detail}".rstrip()
    elif act.kind == "redemption":
        event, what = "redemption", f"{what} during the shortfall"
    elif act.kind in ("lapse", "refusal"):
        noun = VERBS[act.verb].noun if act.verb else tx.NOUNS.get(act.type, act.type)
        event = f"refused {noun or 'request'}"  # A malformed request has no type.
        if act.kind == "lapse":
            event = "lapsed allotment"
        reason = refusal(act.code, detail, act.limit)
        what = f"{what}, but {reason}" if what else reason
    details = ": ".join(filter(None, (", ".join(filter(None, parties)), what)))
    if act.count > 1:
        details += f" ({act.count:,} transactions)"
    return _Timed(act.first_us, event, details.strip(), act.last_us)
