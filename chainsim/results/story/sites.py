"""Says which nodes moved to their standby sites, and which parties their entry nodes failed."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.results.service.periods import ClientDowntime
from chainsim.results.story.faults import moment
from chainsim.results.story.names import Names, city_name, own_system, party_of
from chainsim.results.story.recovery import interruptions
from chainsim.results.summary import RunSummary
from chainsim.results.summary_parts.highlight_values import Move
from chainsim.text.prose import MAX_NAMED, first_few, listed
from chainsim.text.quantities import long_duration, plural

_NOTABLE_US: Final = 1_000_000
"""A client that only passes a dead node, after a time-out that had another cause, loses less."""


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


def entry_failures(summary: RunSummary, names: Names) -> Iterator[str]:
    """Yield a clause for the parties that lost the same time to the same entry nodes."""
    clients = summary.service.clients
    failed = [client for client in clients if (client.entry_us or 0) >= _NOTABLE_US]
    if not failed:
        return
    # The parties' own outages come first, or an entry node's seconds would seem to be all.
    down: dict[str, list[str]] = {}
    for client in clients:
        if client.down_us:
            down.setdefault(long_duration(client.down_us), []).append(client.id)
    for length, ids in list(down.items())[:MAX_NAMED]:
        yield f"{names.of(ids)} {'were' if ids[1:] else 'was'} down for {length}"
    has_stopped = bool(interruptions(summary))
    alike: dict[tuple[str, str], list[str]] = {}
    for client in failed:
        length = long_duration(client.entry_us or 0)
        if has_stopped or client.down_us:
            length = f"a further {length}"
        alike.setdefault((length, entry_cause(client, names)), []).append(client.id)
    groups = list(alike.items())  # the longest absences come first
    for (length, cause), ids in groups[:MAX_NAMED]:
        whose = "their" if ids[1:] else "its"
        yield f"{names.of(ids)} lost {length} of service, because {whose} {cause}"
    if groups[MAX_NAMED:]:
        yield "entry nodes also failed other parties"


def entry_cause(client: ClientDowntime, names: Names) -> str:
    """Name a client's failed entry nodes: ``entry node (Bank A) was down``."""
    states = client.entry_nodes or {}
    how = " or ".join(dict.fromkeys(states.values()))
    noun, verb = ("nodes", "were") if len(states) > 1 else ("node", "was")
    return f"entry {noun} ({names.of(states)}) {verb} {how}"
