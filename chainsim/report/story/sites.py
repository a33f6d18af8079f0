"""Says which nodes moved to their standby sites, and which parties had no service."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.report.story.faults import moment
from chainsim.report.story.recovery import interruptions
from chainsim.report.wording.names import Names, city_name, own_system
from chainsim.report.wording.verdict import business_wait
from chainsim.results.values.highlights import Move, Unserved
from chainsim.results.values.service.periods import OUTAGE_STATES, ClientDowntime, Outage, spans_of
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import MAX_NAMED, first_few, listed
from chainsim.support.text.quantities import long_duration, plural
from chainsim.trace.entry_access import ObstacleKind
from scenarios.faults import NodeFault
from scenarios.schema import Scenario
from scenarios.values.client_ids import party_of

_NOTABLE_US: Final = 1_000_000
"""A client that only passes a dead node, after a time-out that had another cause, loses less."""
_OWN_KINDS: Final[dict[str, tuple[ObstacleKind, ...]]] = {
    "down": ("down", "paused"),
    "cut off": ("cut-off",),
}


def moves(summary: RunSummary, names: Names) -> Iterator[str]:
    """Yield a clause for the nodes that resumed in one city at one time."""
    together: dict[tuple[int, str], list[Move]] = {}
    for move in (summary.highlights and summary.highlights.moves) or ():
        together.setdefault((move.at_us, move.city), []).append(move)
    groups = list(together.items())
    for (at_us, city), group in groups[:MAX_NAMED]:
        validators = {move.node for move in group if not move.is_client}
        parties = dict.fromkeys(party_of(move.node) for move in group)
        who = [
            names.party(it) if it in validators else own_system(names.party(it)) for it in parties
        ]
        site = "standby sites" if who[1:] else "its standby site"
        where = f"{site} in {city_name(city)}"
        yield f"at {moment(summary, at_us)}, {listed(first_few(who))} resumed at {where}"
    if rest := sum(len(group) for _, group in groups[MAX_NAMED:]):
        yield f"{plural(rest, 'further move')} between sites followed"


def spared_standbys(summary: RunSummary, scenario: Scenario | None) -> str:
    """A hint at ``sites`` if a standby replaced one of several nodes that a fault names together.
    Unlike a city, such nodes usually fail for a reason that their standbys share."""
    moved = (summary.highlights and summary.highlights.moves) or ()
    if scenario is None or not moved:
        return ""
    faults = dict(enumerate(scenario.faults))
    for line in summary.effective_faults:
        fault = faults.get(line.index)
        if not isinstance(fault, NodeFault) or fault.sites or not fault.is_outage():
            continue
        if line.places or len(line.nodes) < 2:
            continue
        until_us = line.until_us or NEVER_US
        if any(it.node in line.nodes and line.from_us < it.at_us < until_us for it in moved):
            return 'if the standby sites would fail too, give the fault sites = "both"'
    return ""


def unserved(summary: RunSummary, names: Names) -> Iterator[str]:
    """Yield a clause for the parties that lost the same time, if their business waited for long."""
    alike: dict[str, list[Unserved]] = {}
    for line in summary.unserved:
        alike.setdefault(long_duration(line.absent_us), []).append(line)
    groups = list(alike.items())
    for length, lines in groups[:MAX_NAMED]:
        who, wait = names.of(line.party for line in lines), business_wait(lines)
        if failed_by_entry(summary):  # entry_failures gives the times
            yield f"as {who} had no service, {wait}"
        elif interruptions(summary):  # this time may lie before the stop, or after it
            yield f"while the network was serving, {who} had no service for {length}"
            yield f"in all, {wait}"
        else:
            yield f"for {length}, {who} had no service, and {wait}"
    if rest := [line for _, lines in groups[MAX_NAMED:] for line in lines]:
        who = names.of(line.party for line in rest)
        yield f"likewise, {who} had no service, and {business_wait(rest)}"


def failed_by_entry(summary: RunSummary) -> list[ClientDowntime]:
    """The clients that their entry nodes kept from the network for a notable time."""
    return [client for client in summary.service.clients if (client.entry_us or 0) >= _NOTABLE_US]


def entry_failures(summary: RunSummary, names: Names) -> Iterator[str]:
    """Yield a clause for the parties that lost the same time to the same entry nodes."""
    clients, end_us = summary.service.clients, summary.service.length_us
    failed = failed_by_entry(summary)
    if not failed:
        return
    has_stopped = bool(interruptions(summary))
    served = ~summary.service.spans(*OUTAGE_STATES)
    # The parties' own outages come first, or an entry node's seconds would seem to be all.
    own: dict[str, list[str]] = {}
    for client in clients:
        for state, kinds in _OWN_KINDS.items():
            # An outage of the service has been told already, so its time is left out.
            if time_us := (spans_of(client.absences or (), *kinds) & served).within(0, end_us):
                length = ("a further " if has_stopped else "") + long_duration(time_us)
                own.setdefault(f"{state} for {length}", []).append(client.id)
    for how, ids in list(own.items())[:MAX_NAMED]:
        yield f"{names.of(ids)} {'were' if ids[1:] else 'was'} {how}"
    alike: dict[tuple[str, str], list[str]] = {}
    for client in failed:
        length = long_duration(client.entry_us or 0)
        if has_stopped or any(client.id in ids for ids in own.values()):
            length = f"a further {length}"
        cause = names.entry_failure((client.entry_nodes or {}).items())
        # A party that always had some entry node was still served, but late.
        is_late = client.absences is not None and not spans_of(client.absences, "entry")
        loss = f"waited {length} for answers" if is_late else f"lost {length} of service"
        if any(it.entry_nodes and not it.is_over for it in client.absences or ()):
            loss += " by the end of the run"
        alike.setdefault((loss, cause), []).append(client.id)
    groups = list(alike.items())  # the longest absences come first
    for (loss, cause), ids in groups[:MAX_NAMED]:
        whose = "their" if ids[1:] else "its"
        yield f"in all, {names.of(ids)} {loss}, because {whose} {cause}"
    if groups[MAX_NAMED:]:
        yield "entry nodes also failed other parties"


def cut_off_by(outage: Outage, names: Names) -> str:
    """The cause of an outage in which no party could reach the ledger; empty for any other."""
    reason = outage.origin.reason
    if reason.kind != "clients-cut-off":
        return ""
    entry = names.entry_failure(zip(reason.nodes, reason.states, strict=True))
    return "no party could reach the ledger" + (f" while the {entry}" if reason.nodes else "")
