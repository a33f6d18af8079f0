"""Words the dashboard's one-line explanation of the network's health.

An example is "No quorum: v1 and v2 are down." The sentence consists of clauses on the validators'
*troubles* (being down, cut off and so on) and on the service to clients. It comes in several
wordings, of which the panel shows the longest that fits.

A ``Scene`` is the state of the run that the current frame shows, and its ``margin`` says how close
the validators are to losing their quorum. *Members* are the validators of the current set. An
*impairment* is a fault that slows a machine, falsifies its clock or disturbs messages. The
*history* is the dashboard's list of past events.
"""

from collections.abc import Iterable, Iterator, Sequence
from enum import Enum, auto
from textwrap import shorten
from typing import Final

from msgspec.structs import replace

from chainsim.dashboard.model import vitals
from chainsim.dashboard.model.market import parties
from chainsim.dashboard.model.market.wording import order_noun
from chainsim.dashboard.model.marks import LaneState, Stretch
from chainsim.dashboard.model.open_requests import Waiter
from chainsim.dashboard.model.scene import Scene, Statement
from chainsim.dashboard.model.vitals import Flow, Health, has_cut_links, network_of, speed_health
from chainsim.dashboard.sentences.conditions import deed_of, state_words
from chainsim.dashboard.sentences.failed_money import failure_clauses
from chainsim.dashboard.sentences.situation import names_of, node_name, request_name, time_words
from chainsim.dashboard.sentences.wording import short_rate
from chainsim.report.wording.names import own_system
from chainsim.report.wording.network import effects
from chainsim.report.wording.network.fork import guilt
from chainsim.results.values.fork import Fork
from chainsim.results.values.service.reasons import TEMPLATES
from chainsim.support.text.prose import first_few, join_with_and, sentences
from chainsim.support.text.quantities import format_ppm_percent, long_duration, plural
from consensus.types import NodeId
from scenarios.faults.effects import OnMessages
from scenarios.values.client_ids import party_of


class Detail(Enum):
    """How much a clause says of its validators, from the most to the least."""

    TIMES = auto()
    """Validators are named, with the time at which their trouble began."""
    NAMES = auto()
    COUNTS = auto()
    """Several validators are counted, and a single one is named."""
    NUMBERS = auto()
    """Like ``COUNTS``, but with bare numbers if there are several states: "2 are down". An
    impairment has a short label: "slow disk at v0"."""
    LABELS = auto()
    """Like ``NUMBERS``, but the label of an impairment stands alone."""


BRIEF: Final = (Detail.NUMBERS, Detail.LABELS)


def causes(scene: Scene, recoveries: Iterable[str] = ()) -> Iterator[str]:
    """Yields ever shorter wordings of the reason for the network's health.

    First, counts replace the validators' names. Then labels replace the clauses on impairments.
    Finally, the last clauses are dropped one by one, and "see history" takes their place.
    ``recoveries`` are the wordings of past trouble, which is recalled if nothing is wrong now.
    """
    if scene.fork:
        yield from _fork_wordings(scene, scene.fork)
        return
    health, speed, margin = network_of(scene).health, speed_health(scene), scene.margin
    is_dry = speed.flow is Flow.WAITING and speed.dry_us >= vitals.RECENT_US
    is_stalled = is_dry or speed.flow is Flow.STALLED
    absent = list(_absent_client_clauses(scene, speed.absent))
    stall = f"nothing final for {long_duration(speed.dry_us)}"
    if health is Health.STARTING:
        yield "The validators boot."
        return
    if health is Health.HEALTHY:
        yield from _while_healthy(scene, absent, stall if is_stalled else "", recoveries)
        return
    lead = f"{stall}: " if is_stalled and health is Health.DEGRADED else ""
    if margin.halted and not margin.needs_byzantine:
        lead = "no leader: " if margin.lacks_leader else "no quorum: "
    names = tuple(scene.info.name(node) + end for node in scene.info.ids for end in " ,'")

    def sentence(clauses: list[str]) -> str:
        """Joins the clauses, with a capital unless they begin with a validator's name or id."""
        text = lead + ("; ".join(clauses) or "the leader is being replaced")
        return f"{text}." if text.startswith(names) else sentences([text])

    # Only the first tab names absent clients. In the other tabs, a longer sentence would take rows
    # from the list of what is due.
    if health is Health.DEGRADED and scene.tab == scene.info.tabs[0]:
        for level, clause in zip(Detail, absent, strict=False):
            yield sentence([*_validators(scene, level), *_service_clauses(scene, level), clause])
    for level in Detail:
        yield sentence([*_validators(scene, level), *_service_clauses(scene, level)])
    shortest = [*_validators(scene, Detail.LABELS), *_service_clauses(scene, Detail.LABELS)]
    if health is Health.DEGRADED:
        lead = ""  # the speed tile shows the stall too
    yield sentence(shortest)
    for count in reversed(range(1, len(shortest))):
        yield sentence([*shortest[:count], "see history"])


def _absent_client_clauses(scene: Scene, waiters: list[Waiter]) -> Iterator[str]:
    """Yields ever shorter clauses on the clients whose own problems hold up their requests."""
    if waiters:
        (_, start_us, client, _, obstacle), *others = waiters
        name = scene.info.party(party_of(client))
        name = name if party_of(client) == client else own_system(name)
        state = parties.ABSENCES.get(obstacle.kind, "impaired") if obstacle else "reconnecting"
        clause = f"{name} {'has' if obstacle and obstacle.kind == 'entry' else 'is'} {state}"
        more = f" ({len(others):,} more absent)" if others else ""
        yield f"{clause}, and has waited {long_duration(scene.now_us - start_us)}{more}"
        yield clause + more


def result_reasons(scene: Scene, result: Statement) -> Iterator[str]:
    """Yields ever shorter wordings of the reasons why a finished run fails or warns."""
    lead, reasons = "Failure" if result.tone == "bad" else "Warning", result.reasons
    yield f"{lead}: {'; '.join(reasons)}."
    for count in reversed(range(1, len(reasons))):
        yield f"{lead}: {'; '.join(reasons[:count])}; {len(reasons) - count} more."
    if scene.tab == "consensus":  # Its notes give the reasons in full.
        yield f"{lead}: see the result below."
        return
    for width in range(len(reasons[0]), 0, -1):
        yield f"{lead}: {shorten(reasons[0], width, placeholder='…')} (see history)."


def money_problems(scene: Scene) -> Iterator[str]:
    """Yields a clause for each thing that is wrong with the money now, the worst first."""
    safety = vitals.money_safety(scene)
    if not safety.is_safe:
        yield "The books are wrong"
    for token in safety.short:
        backed = format_ppm_percent(vitals.backed_ppm(token) or 0)
        yield f"{token.id} is {'halted and ' if token.is_halted else ''}only {backed} backed"
    overdue = scene.market.standing["overdue"].values() if scene.info.has_assets else ()
    if count := sum(part.count for part in overdue):
        yield f"{plural(count, 'deal')} {'are' if count > 1 else 'is'} overdue"
    if orders := scene.market.overdue_orders if scene.info.has_assets else ():
        yield f"{plural(len(orders), order_noun(orders))} {'are' if orders[1:] else 'is'} overdue"
    yield from (f"{token.id} is halted" for token in safety.halted if token not in safety.short)


def _leader_clause(scene: Scene) -> str:
    if scene.margin.n == 1 or not scene.leader:
        return ""
    if len(scene.committee.leaders) == 1:
        return f"; only {names_of(scene, scene.committee.leaders)} may lead"
    return f", and {scene.info.name(scene.leader)} leads"


def _while_healthy(
    scene: Scene, absent: list[str], stall: str, recoveries: Iterable[str]
) -> Iterator[str]:
    """Yields ever shorter wordings for a healthy network.

    ``absent`` has the results of ``_absent_client_clauses``. ``stall`` is a clause such as "nothing
    final for 5 s", or "" if the network is not stalled.
    """
    margin = scene.margin
    who = f"all {margin.n} validators take" if margin.n > 1 else "the only validator takes"
    if setting := _setting_clause(scene):
        yield sentences([f"{stall or 'requests wait'}, because {setting}"])
        yield f"{setting}."
        return
    if stall:
        yield sentences([f"{stall}, although {who} part"])
        return
    troubles = list(money_problems(scene))
    # What has failed comes last, and gives way to what is wrong now if there is no room for both.
    for failure in failure_clauses(scene):
        yield "; ".join([*absent[:1], *troubles, failure]) + "."
    yield from (f"{clause}; {'; '.join(troubles) or f'{who} part'}." for clause in absent)
    if troubles:
        yield f"{'; '.join(troubles)}, although {who} part."
        yield f"{troubles[0]}."
    else:
        yield from (f"{clause}." for clause in absent)
        present = [sentences([f"{who} part{ending}"]) for ending in (_leader_clause(scene), "")]
        # The tiles show the present too, so it gives way to the past if there is no room for both.
        for recovery in recoveries:
            yield from (f"{recovery} {sentence}" for sentence in present)
            yield recovery
        yield from present


def _setting_clause(scene: Scene) -> str:
    """Names the setting whose change makes requests wait now; empty if there is none."""
    settings = scene.model.history.settings
    if not settings.accepted:
        return ""
    first, now, speed = settings.first, settings.now, speed_health(scene)
    if scene.margin.halted or speed.wait_us < vitals.RECENT_US or speed.flow is Flow.ENDED:
        return ""
    is_open = scene.lanes.requests.oldest_open_us <= scene.now_us
    if scene.view_change:
        if now.view_change_timeout_us > first.view_change_timeout_us:
            return f"view_change_timeout is now {long_duration(now.view_change_timeout_us)}"
    elif scene.leader in scene.absent:
        if is_open and now.request_timeout_us > first.request_timeout_us:
            return f"request_timeout is now {long_duration(now.request_timeout_us)}"
    elif first.block_max_txs > now.block_max_txs <= scene.model.blocks[-1].transactions:
        return f"block_max_txs is now {now.block_max_txs:,}"
    # A raised interval explains a wait of its own length, but no longer one.
    elif max(first.block_interval_us, speed.wait_us - vitals.RECENT_US) < now.block_interval_us:
        return f"block_interval is now {long_duration(now.block_interval_us)}"
    return ""


def _fork_wordings(scene: Scene, fork: Fork) -> Iterator[str]:
    if fork.culprits:
        names = join_with_and([scene.info.name(node) for node in fork.culprits])
        yield f"Proven guilty of the fork: {names}."
        yield f"Proven guilty of the fork: {plural(len(fork.culprits), 'validator')}."
    else:
        yield sentences([next(guilt(fork, (), scene.info.name))])
        yield "The ledger has forked; no validator is proven guilty."


def _validators(scene: Scene, level: Detail) -> Iterator[str]:
    """Yields the clauses on members in trouble: one on a split of the network, then one for each
    state such as "down" (the worst first), and then one for each impairment."""
    sides = scene.margin.sides
    # ``sides`` are the connected groups, largest first. One validator apart from a larger group is
    # described as "cut off", not as a split.
    is_split = len(sides) > 1 and (len(sides[1]) > 1 or len(sides[0]) == 1)
    is_split = is_split and not scene.margin.needs_byzantine
    is_counted = level not in (Detail.TIMES, Detail.NAMES)
    impairments = _impairments(scene)
    groups: dict[str, list[NodeId]] = {}
    for node, (_, _, mark) in sorted(scene.troubles.items(), key=lambda item: -item[1].mark.state):
        # The clause on a split covers the validators that it separates, and a fault with stated
        # effects has its own clause.
        if not (is_split and mark.is_apart) and mark.fault not in impairments:
            groups.setdefault(state_words(scene, node, mark), []).append(node)
    if is_split:
        quorum, sizes = scene.margin.quorum, " | ".join(str(len(side)) for side in sides)
        why = f", and no side has {quorum}" if not is_counted and len(sides[0]) < quorum else ""
        yield f"the network is split {sizes}{why}"
    starts_us = {trouble.from_us for trouble in scene.troubles.values()}
    for state, ids in groups.items():
        who = names_of(scene, ids)
        if len(ids) == scene.margin.n > 1:
            who = "all validators"
        elif level in BRIEF and len(groups) > 1:
            who = str(len(ids))
        elif is_counted and len(ids) > 1:
            who = plural(len(ids), "validator")
        clause = f"{who} {'are' if len(ids) > 1 else 'is'} {state}"
        if level is Detail.TIMES:
            clause += _clause_ending(scene, ids, has_other_times=len(starts_us) > 1)
        yield clause
    clauses = []
    for index, stretches in impairments.items():
        clause = _impairment_clause(scene, index, list(stretches), level)
        from_us = min(stretch.from_us for stretch in stretches.values())
        if level is Detail.TIMES and from_us and starts_us != {from_us}:
            clause += f" since {time_words(scene, from_us)}"
        clauses.append(clause)
    yield from dict.fromkeys(clauses)


def _impairments(scene: Scene) -> dict[int, dict[NodeId, Stretch]]:
    """Maps the index of each active fault to the members that it impairs, each with its current
    period of impairment. A fault whose ``effects()`` are empty is left out, and so are members in
    worse trouble, such as being down or cut off."""
    impairments: dict[int, dict[NodeId, Stretch]] = {}
    for node, worst in scene.troubles.items():
        for stretch in scene.present(node) if worst.mark.state < LaneState.UNLINKED else ():
            index = stretch.mark.fault
            if index is not None and scene.scenario.faults[index].effects():
                impairments.setdefault(index, {})[node] = stretch
    return dict(sorted(impairments.items()))


def _impairment_clause(scene: Scene, index: int, ids: list[NodeId], level: Detail) -> str:
    """Says what the fault with this ``index`` does to the members ``ids``."""
    fault = scene.scenario.faults[index]

    def name(nodes: Sequence[NodeId]) -> str:
        if len(nodes) > 1 and set(nodes) == set(scene.committee.ids):
            return "all validators"
        if len(nodes) > 1 and level not in (Detail.TIMES, Detail.NAMES):
            return plural(len(nodes), "node")
        return join_with_and(first_few(node_name(scene, node) for node in nodes))

    if level in BRIEF:
        _, label, *_ = effects.labels(fault)
        return label if level is Detail.LABELS else f"{label} at {name(ids)}"
    effect, *_ = fault.effects()
    if not isinstance(effect, OnMessages):
        return effects.machine_clause(effect, name(ids), is_plural=len(ids) > 1)
    hit = next(line.nodes for line in reversed(scene.model.history.faults) if line.index == index)
    is_all = set(hit).issuperset(scene.committee.ids)
    messages = effects.hit_messages(fault, hit, name, is_all=is_all)
    return effects.messages_clause(fault, messages, "are")


def _clause_ending(scene: Scene, ids: list[NodeId], *, has_other_times: bool) -> str:
    """The end of a clause: what a Byzantine validator has done, or else when the trouble began, if
    other troubles began at other times."""
    troubles = [scene.troubles[node] for node in ids]
    mark = troubles[0].mark
    if mark.state is LaneState.CHEATS and mark.fault is not None and not ids[1:]:
        if kept_out := [request for request in scene.kept_out if ids[0] in request.by]:
            oldest = min(kept_out, key=lambda request: request.sent_us)
            return f": it keeps out the {request_name(scene, oldest)}"
        deed = deed_of(scene, ids[0], mark.fault)
        censorship = scene.censorships.get(mark.fault)
        if deed and censorship and censorship.until_us is not None:
            return f": it {deed} while it led"
        return f": it {deed}" if deed else ", but has made no attack yet"
    starts_us = {trouble.from_us for trouble in troubles}
    if has_other_times and len(starts_us) == 1 and troubles[0].from_us:
        return f" since {time_words(scene, troubles[0].from_us)}"
    return ""


def _service_clauses(scene: Scene, level: Detail) -> Iterator[str]:
    """Yields a clause for each thing that is wrong now, other than the state of a validator."""
    period = scene.service.periods[-1]
    # The reason lists the validators' states as they were when the period began, so drop those.
    names = tuple(node_name(scene, node) for node in period.reason.nodes)
    reason = replace(period.reason, nodes=names, states=())
    if reason.timeout_us and reason.kind not in TEMPLATES:
        reason = replace(reason, kind="doubled-timeout")
    if scene.margin.halted and not scene.margin.needs_byzantine and scene.troubles:
        if scene.margin.lacks_leader:
            yield "no other validator may lead"
    elif period.state == "saturated" and not scene.is_backlog_shrinking:
        limit = f"{reason} is the limit" if reason.kind == "queue-full" else str(reason)
        is_brief = level in BRIEF or not limit
        yield "the ledger is overloaded" if is_brief else f"the ledger is overloaded: {limit}"
    elif period.state != "saturated" and (cause := str(reason)):
        yield cause
    elif period.state == "changing-leader" or scene.view_change:
        # If all validators are well again, nothing else would name the one that failed.
        is_unnamed = names and not scene.troubles
        yield (
            f"the leader {join_with_and(list(names))} failed"
            if is_unnamed
            else "a new leader is needed"
        )
    elif scene.overloaded_since_us is not None:
        yield _backlog_clause(scene, level)
    elif not scene.troubles and has_cut_links(scene):
        yield "some links between validators are cut"
    if setting := _setting_clause(scene):
        yield setting
    if scene.unsafe_checks:
        yield "a rule of the ledger has been violated"


def _backlog_clause(scene: Scene, level: Detail) -> str:
    """Says whether an overload goes on or its backlog is shrinking, with the rates that show it."""
    offered, served, backlog, _ = scene.load
    rates = f"{short_rate(offered)} offered, {short_rate(served)} served"
    if scene.is_backlog_shrinking:
        state, figures = "an overload's backlog is shrinking", f"{rates}, {backlog:,} waiting"
    else:
        state, figures = "the ledger is overloaded", f"{plural(backlog, 'request')} waiting"
        if offered > served:
            figures = f"{rates}, {figures}"
    return state if level in BRIEF else f"{state}: {figures}"
