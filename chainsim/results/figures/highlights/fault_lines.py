"""Builds the summary's list of faults: one ``FaultLine`` for each period in which a fault was
active.

The run's ``History`` has the bare periods. This module adds details from the scenario, and corrects
the end of a period to the time at which its nodes really came back.

A line's ``nothing`` says why the fault had no effect, and is empty if it had one. Real nodes get no
probe of their service, so there a line is ``untested`` if it met no request and no outage.
"""

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from operator import attrgetter
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.figures.highlights.censored import censored_in
from chainsim.results.history.run_history import History, Stop
from chainsim.results.tables.requests.censorship import Censorship
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.service.periods import Period
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import FaultLine
from nodes.byzantine.coalition import removed_by
from nodes.ledger.values.codes import E_QUORUM
from scenarios.faults import fault_class
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.client import ClientFault
from scenarios.faults.membership import CommitteeChange, ProactiveRecovery
from scenarios.faults.network import Partition
from scenarios.faults.process import Crash
from scenarios.places.sites import nodes_with_standby
from scenarios.schema import Scenario

REQUEST_FAULTS: Final = (ClientFault, CommitteeChange, ProactiveRecovery)
"""The faults that consist of requests: an attacking client, and changes of validators or keys."""


def fault_lines(
    scenario: Scenario, requests: Requests, periods: Iterable[FaultLine]
) -> tuple[FaultLine, ...]:
    """Completes the ``periods`` in which faults were active, as ``fault_periods`` gives them."""
    validators = [validator.id for validator in scenario.validators]
    history, censorship = requests.history, Censorship(requests, scenario.faults)

    def completed(line: FaultLine) -> FaultLine:
        fault = scenario.faults[line.index]
        line = replace(line, hostile=fault.makes_hostile(), targets=tuple(fault.selectors()))
        if (leader := history.leader_before(line.from_us)) in line.nodes:
            line = replace(line, leader=leader)
        if fault.hits_both_sites:
            line = replace(line, standbys=nodes_with_standby(scenario, line.nodes))
        if isinstance(fault, Partition):
            return replace(line, groups=partition_sides(fault, validators))
        if isinstance(fault, ByzantineFault):
            if fault.traits.DEFENDS_MEMBERS and (refusers := _refusers(line, requests)):
                line = replace(line, refusers=refusers, nothing="")
            if fault.traits.CENSORS:
                line = replace(line, censored=censored_in(line, fault, requests, censorship))
            return replace(line, behaviour=fault.behaviour)
        if line.kind == "remove-validator" and (refusers := _removal_blockers(line, requests)):
            return replace(line, refusers=refusers, nothing="")
        if isinstance(fault, Crash):
            return _extend_over_failed_boots(line, fault, history)
        return line

    return tuple(part for line in periods for part in cut_at_restarts(completed(line), history))


def cut_at_restarts(line: FaultLine, history: History) -> Iterator[FaultLine]:
    """Yields a fault's period, cut short for the nodes that a ``restart`` fault brought back from a
    crash or power loss. Nodes that come back at different times get separate lines."""
    by_end: dict[int | None, list[str]] = {}
    stopped_nodes = line.nodes if line.kind in ("crash", "power-loss") else ()
    for node in stopped_nodes:
        stops, down_us = history.stops.get(node, ()), line.from_us
        if line.kind == "power-loss":
            # A power loss strikes only at the node's next disk write, if there is one. Its start is
            # therefore the first stop of the node that no other fault accounts for.
            others = (other for other in history.faults if other.index != line.index)
            begun = {other.from_us for other in others if node in other.nodes}
            unexplained_us = (stop.from_us for stop in stops if stop.from_us not in begun)
            down_us = next((at_us for at_us in unexplained_us if at_us >= line.from_us), NEVER_US)
        back_us = down_us
        while stop := _stop_at(history, node, back_us):
            back_us = stop.until_us
        # Only a restart ends the fault. A node that moves to its standby site also runs again, but
        # its first site stays down.
        is_revived = back_us < (line.until_us or NEVER_US) and any(
            other.kind == "restart" and node in other.nodes
            for other in history.faults
            if down_us <= other.from_us <= back_us
        )
        by_end.setdefault(back_us if is_revived else line.until_us, []).append(node)
    if len(by_end) <= 1:
        yield replace(line, until_us=next(iter(by_end), line.until_us))
        return
    for until_us, nodes in by_end.items():
        part = replace(line, nodes=tuple(nodes), targets=tuple(nodes), until_us=until_us)
        yield part if line.leader in nodes else replace(part, leader=UNSET)


def _stop_at(history: History, node: str, at_us: int) -> Stop | None:
    """The period in which a node is down or paused at a time; None if it runs then."""
    stops = history.stops.get(node, [])
    begun = bisect_right(stops, at_us, key=attrgetter("from_us"))
    return stops[begun - 1] if begun and at_us < stops[begun - 1].until_us else None


def revived_crashes(history: History) -> set[int]:
    """The indexes of the crashes that have not ended, but whose nodes restarts have all revived."""
    return {
        line.index
        for line in history.faults
        if line.until_us is None
        and all(part.until_us is not None for part in cut_at_restarts(line, history))
    }


def fault_periods(requests: Requests) -> tuple[FaultLine, ...]:
    """The history's fault periods, with ``nothing`` brought up to date.

    The history regards a cut link or a full disk as without effect if no message or write met it.
    That is corrected here if the fault caused an outage, or made a node move to its standby site.
    """
    lines = requests.history.fault_periods()
    outages = [period for period in requests.service.periods if period.rules_out_service]
    moved_by: list[FaultLine] = []
    for move in requests.history.moves:
        begun = (line for line in lines if move.node in line.nodes and line.from_us < move.at_us)
        active = [line for line in begun if move.at_us < (line.until_us or NEVER_US)]
        if all(line.nothing for line in active):  # no fault with a known effect explains the move
            moved_by += active

    def is_cause(line: FaultLine, outage: Period) -> bool:
        if line.kind == "full":  # it keeps a validator from voting even before a write fails
            return not set(line.nodes).isdisjoint(outage.reason.nodes)
        return line.index in outage.reason.cut_by

    def had_effect(line: FaultLine) -> bool:
        during = (outage for outage in outages if outage.until_us > line.from_us)
        during = (outage for outage in during if outage.from_us < (line.until_us or NEVER_US))
        return line in moved_by or any(is_cause(line, outage) for outage in during)

    return tuple(
        replace(line, nothing="") if line.nothing and had_effect(line) else line for line in lines
    )


def with_untested(lines: Iterable[FaultLine], requests: Requests) -> tuple[FaultLine, ...]:
    """Marks the periods of faults in which an outage could have gone unnoticed."""
    return tuple(
        line if _is_tested(line, requests) else replace(line, untested=True) for line in lines
    )


def _is_tested(line: FaultLine, requests: Requests) -> bool:
    """Whether a fault's period overlaps a request or an outage, or left a validator not voting."""
    if not line.began:
        return False
    if issubclass(fault_class(line.kind), REQUEST_FAULTS) or _has_after_effect(line, requests):
        return True
    history = requests.history
    parts = cut_at_restarts(line, history)
    until_us = max(NEVER_US if part.until_us is None else part.until_us for part in parts)
    # A node may need longer to return than its fault lasts.
    stops = (_stop_at(history, node, until_us) for node in line.nodes)
    still_down = [stop.until_us for stop in stops if stop]
    until_us = max([until_us, line.from_us + 1, *still_down])
    # A fault of a client also affects requests that are due but unsent; others affect only sent
    # ones.
    hits_client = any(node in requests.downtime or node in requests.absences for node in line.nodes)
    load = requests.awaited if hits_client else requests.under_way
    return any(spans.within(line.from_us, until_us) for spans in (load, requests.outages))


def _has_after_effect(line: FaultLine, requests: Requests) -> bool:
    """Whether one of the fault's validators later stopped voting although it was running, and no
    other fault hit that validator in between."""
    voters = requests.service.voters
    if not voters:
        return False
    for effect in voters.after_effects(line.nodes, line.from_us):
        faults_of_node = (other for other in requests.history.faults if effect.node in other.nodes)
        if not any(line.from_us < other.from_us <= effect.from_us for other in faults_of_node):
            return True
    return False


def _refusers(line: FaultLine, requests: Requests) -> tuple[str, ...]:
    """The nodes of a fault that refused to sign a request that was planned for its period."""
    refusers: set[str] = set()
    for row in requests.planned:
        is_during = line.from_us <= row.due_us < (line.until_us or NEVER_US)
        if is_during and row.sent_us is not None and row.plan and row.plan.opposition:
            refusers.update(row.plan.opposition.refusers)
    return tuple(node for node in line.nodes if node in refusers)


def _removal_blockers(removal: FaultLine, requests: Requests) -> tuple[str, ...]:
    """Returns the validators that refused to sign a removal, if the ledger rejected it for that."""
    if not removal.nothing:
        return ()
    for row in requests.planned:
        step = row.plan if row.chain_code == E_QUORUM else None
        if step and step.opposition and removed_by(step.operation) in removal.nodes:
            return step.opposition.refusers
    return ()


def _extend_over_failed_boots(line: FaultLine, crash: Crash, history: History) -> FaultLine:
    """Extend a crash while its validators refuse to boot because they lost their record of
    votes."""
    if line.until_us is None:
        return line
    back_us = {node: _running_again_us(node, line.until_us, crash, history) for node in line.nodes}
    if lost := [node for node in line.nodes if back_us[node] == NEVER_US]:
        note = f"{', '.join(lost)} can't return: a key whose votes are lost may not vote again"
        note += "; rejoins = true overrides this" if crash.mode == "amnesia" else ""
        return replace(line, until_us=None, note=note)
    return replace(line, until_us=max(back_us.values(), default=line.until_us))


def _running_again_us(node: str, until_us: int, crash: Crash, history: History) -> int:
    """Returns when a node runs again after a crash that was to end at ``until_us``. That is later
    only if its boot failed, and ``NEVER_US`` if it never came back."""
    failed_us = history.failed_boots.get(node, ())
    # A boot that fails takes no time, so the stops before and after it are one absence.
    back_us = until_us
    while (stop := _stop_at(history, node, back_us)) and stop.state == "down":
        back_us = stop.until_us
    # After a lost disk (amnesia), a later failed boot counts too: another fault may have delayed
    # it.
    last_us = back_us if crash.mode == "amnesia" else until_us
    return back_us if any(until_us <= at_us <= last_us for at_us in failed_us) else until_us


def partition_sides(partition: Partition, validators: Iterable[str]) -> tuple[tuple[str, ...], ...]:
    """A partition's groups, plus one group of the validators that it doesn't name.

    No group is added if it uses selectors such as ``primary``, which can't be resolved here.
    """
    named = partition.selectors()
    rest = tuple(id_ for id_ in validators if id_ not in named)
    plain = all(":" not in name and name != "primary" for name in named)
    return (*partition.groups, rest) if rest and plain else partition.groups
