"""The first line: whether the network is healthy now, since when, and because of whom."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum, auto

from msgspec.structs import replace

from chainsim.dashboard.model.probe import CUT
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.sentences.conditions import faults_of
from chainsim.dashboard.sentences.situation import names_of, shortage, waited
from chainsim.report.wording.network.faults import EVENTS
from chainsim.report.wording.summary.lanes import ABSENCES
from chainsim.results.values.service.periods import Outage
from chainsim.results.values.service.reasons import TEMPLATES
from chainsim.results.values.spans import NEVER_US, Spans
from chainsim.support.text.prose import listed
from chainsim.trace.inability import Inability
from consensus.types import NodeId


class Health(Enum):
    """The verdict on the present. A degraded network serves, but not all is well with it."""

    STARTING = auto()
    """The validators are booting."""
    HEALTHY = auto()
    """The ledger serves, and every validator takes part. Observers, removed validators and parties
    don't count."""
    DEGRADED = auto()
    """No outage is under way, but a validator is not well, links are cut, the ledger is saturated,
    or a rule was violated. The line gives the time at which the network was last healthy."""
    STOPPED = auto()
    """There is no quorum, no validator to lead it, or another outage is under way."""
    FORKED = auto()
    """Honest nodes hold different ledgers."""


def troubles(scene: Scene) -> dict[NodeId, str]:
    """The members that are not well now, each with words that can follow "is"."""
    probes = {node.id: node for node in scene.probe.nodes}
    impairments: dict[NodeId, str] = {}
    for line in scene.model.history.faults:
        if line.until_us is None and line.kind not in (*ABSENCES, *EVENTS):
            impairments |= dict.fromkeys(line.nodes, f"under a {line.kind} fault")
    states = {}
    for id_ in scene.committee.ids:
        node, why = probes.get(id_), scene.absent.get(id_)
        labels = [why.words] if why is Inability.ALONE else faults_of(scene, node)
        if why and not labels:
            labels = [why.words]
        if node and node.up and node.byzantine and why is not Inability.SILENT:
            labels.insert(0, "Byzantine")
        # A fault stays at the old site when its node moves to the standby.
        if not labels and id_ in impairments and not (node and node.moved_to):
            labels = [impairments[id_]]
        if labels:
            states[id_] = listed(labels)
    return states


def judge(scene: Scene) -> tuple[Health, str]:
    """The verdict, and the words that follow it."""
    if scene.fork:
        return Health.FORKED, scene.fork_account().heading
    if not scene.service.periods:
        return Health.STARTING, "The validators boot."
    is_halted = scene.margin.halted and not scene.margin.needs_byzantine
    outage = _present_outage(scene)
    if is_halted:
        reasons = [f"there is {shortage(scene)}"]
    else:
        reasons = list(_reasons(scene))
    if outage or is_halted:
        from_us = outage.from_us if outage else scene.now_us
        since = f"{_since(scene, from_us)} ({waited(scene, from_us)})"
        return Health.STOPPED, f"{since}: {'; '.join(reasons) or 'the leader is being replaced'}."
    troubled = list(_troubled_times(scene))
    from_us, until_us = troubled[-1] if troubled else (0, 0)
    if reasons:
        from_us = from_us if until_us >= scene.service.length_us else scene.now_us
        text = f"{_since(scene, from_us)}: {'; '.join(reasons)}."
        return Health.DEGRADED, f"{text} Service goes on." if scene.is_serving else text
    since = _since(scene, min(until_us, scene.now_us))
    count, spare = len(scene.margin.taking_part), scene.margin.more - 1
    who = f"all {count} validators take" if count > 1 else "the only validator takes"
    if len(scene.committee.leaders) == 1 and count > 1:
        sole_leader = names_of(scene, scene.committee.leaders)
        return Health.HEALTHY, f"{since}: {who} part; only {sole_leader} may lead."
    return Health.HEALTHY, f"{since}: {who} part; {spare or 'none'} can be spared."


def _present_outage(scene: Scene) -> Outage | None:
    outages = scene.service.outages()
    return outages[-1] if outages and not outages[-1].is_over else None


def _since(scene: Scene, at_us: int) -> str:
    clock = scene.info.clock
    if not at_us:
        return "since the start"
    return f"since {clock.time(at_us) if clock.date(at_us) == scene.today else clock.at(at_us)}"


def _reasons(scene: Scene) -> Iterator[str]:
    """Yields a clause for each thing that is wrong now."""
    by_state: dict[str, list[NodeId]] = {}
    for id_, state in troubles(scene).items():
        by_state.setdefault(state, []).append(id_)
    for state, ids in by_state.items():
        who = "all validators" if len(ids) == scene.margin.n > 1 else names_of(scene, ids)
        yield f"{who} {'are' if ids[1:] else 'is'} {state}"
    period = scene.service.periods[-1]
    # A reason has the states of validators as they were when its period began.
    names = tuple(map(scene.info.name, period.reason.nodes))
    reason = replace(period.reason, nodes=names, states=())
    if reason.timeout_us and reason.kind not in TEMPLATES:
        reason = replace(reason, kind="doubled-timeout")
    if cause := str(reason):
        yield f"the ledger is saturated ({cause})" if period.state == "saturated" else cause
    elif period.state == "changing-leader" or scene.view_change:
        # If all validators are well again, nothing else would name the one that failed.
        is_unnamed = names and not by_state
        yield f"{listed(list(names))} failed as leader" if is_unnamed else "a new leader is needed"
    elif not by_state and _has_cut_links(scene):
        yield "some links between validators are cut"
    if any(check.is_unsafe for check in scene.properties):
        yield "a rule of the ledger has been violated"


def _has_cut_links(scene: Scene) -> bool:
    members = [place for place, node in enumerate(scene.probe.nodes) if node.id in scene.committee]
    return any(scene.probe.links[one][other] == CUT for one in members for other in members)


def _troubled_times(scene: Scene) -> Spans:
    """The times in which the network was not healthy."""
    history, voters = scene.model.history, scene.voters
    spans = [(each.from_us, each.until_us or NEVER_US) for each in voters.absences]
    spans += [(it.from_us, it.until_us) for it in scene.service.periods if it.state != "serving"]
    spans += [(check.at_us, NEVER_US) for check in scene.properties if check.is_unsafe]
    ends_us = [*(each.from_us for each in voters.sets[1:]), NEVER_US]
    diverged = {node.id for node in scene.probe.nodes if node.diverged} & set(scene.committee.ids)
    for line in history.faults:
        if line.kind == "diverge" and diverged.intersection(line.nodes):
            spans.append((line.from_us, NEVER_US))
        if line.kind in EVENTS or line.kind == "crash":  # what these do shows as an absence
            continue
        # A fault counts only while one of its nodes is a member.
        for validators, end_us in zip(voters.sets, ends_us, strict=True):
            if not set(line.nodes).isdisjoint(validators.members):
                until_us = min(line.until_us or NEVER_US, end_us)
                spans.append((max(line.from_us, validators.from_us), until_us))
    return Spans.merged(span for span in spans if span[0] < span[1])
