"""Words the trouble from which a healthy network has recovered.

An example is "Recovered from an outage of 3 s at 00:00:17: v0 was down." The outages and overloads
are those of the history panel, which not every view shows. If the network has had neither, the
sentence recalls the longest *absence*: a time in which one party alone was without service.
"""

from collections.abc import Iterator
from typing import NamedTuple

from msgspec.structs import replace

from chainsim.dashboard.model.market.parties import ABSENCES
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.sentences.situation import node_name, time_words
from chainsim.report.wording.names import own_system
from chainsim.results.values.service.periods import HALTED_STATES, LABELS, Period
from chainsim.results.values.spans import NEVER_US
from chainsim.support.text.quantities import long_duration
from scenarios.values.client_ids import party_of


class Disruption(NamedTuple):
    """An outage or overload that has ended."""

    noun: str
    from_us: int
    length_us: int
    period: Period | None
    """The period of the service that explains it. An overload that made nothing late has none."""


def recovery_sentences(scene: Scene) -> Iterator[str]:
    """Yields ever shorter sentences on the longest past trouble; none if there was no trouble."""
    longest = max(_disruptions(scene), key=lambda disruption: disruption.length_us, default=None)
    if longest is None:
        yield from _absence_sentences(scene)
        return
    brief = f"Recovered from an {longest.noun} of {long_duration(longest.length_us)}"
    dated = f"{brief} at {time_words(scene, longest.from_us)}"
    for cause in _cause_clauses(scene, longest.period):
        yield f"{dated}: {cause}."
        yield f"{brief}: {cause}."
    yield f"{dated}."
    yield f"{brief}."


def _disruptions(scene: Scene) -> Iterator[Disruption]:
    for outage in scene.outages:
        if outage.is_over and not outage.is_start_up(scene.faults):
            yield Disruption("outage", outage.from_us, outage.length_us, outage.origin)
    saturated = [period for period in scene.service.periods if period.state == "saturated"]
    for from_us, until_us in scene.overloads:
        if until_us != NEVER_US:
            within = (period for period in saturated if from_us <= period.from_us < until_us)
            longest = max(within, key=lambda period: period.length_us, default=None)
            yield Disruption("overload", from_us, until_us - from_us, longest)


def _cause_clauses(scene: Scene, period: Period | None) -> Iterator[str]:
    """Yields ever shorter clauses on the cause of a ``Disruption`` with this period."""
    if period is not None:
        names = tuple(node_name(scene, node) for node in period.reason.nodes)
        reason = replace(period.reason, nodes=names)
        if words := reason.worded(" and ", is_over=True):
            yield f"{words} was the limit" if reason.kind == "queue-full" else words
    if period is None or period.state == "saturated":
        yield "requests came faster than they were served"
        yield "too many requests"
    elif period.state in HALTED_STATES:
        yield LABELS[period.state]
    elif period.state == "changing-leader":
        yield "a change of leader"


def _absence_sentences(scene: Scene) -> Iterator[str]:
    ended = []
    for client in scene.service.clients:
        ended += [(client.id, absence) for absence in client.absences or () if absence.is_over]
    if not ended:
        return
    client_id, absence = max(ended, key=lambda pair: pair[1].until_us - pair[1].from_us)
    name = scene.info.party(party_of(client_id))
    if party_of(client_id) != client_id:
        name = own_system(name)
    verb = "had" if absence.kind == "entry" else "was"
    length = long_duration(absence.until_us - absence.from_us)
    brief = f"Earlier, {name} {verb} {ABSENCES[absence.kind]} for {length}"
    yield f"{brief} from {time_words(scene, absence.from_us)}."
    yield f"{brief}."
