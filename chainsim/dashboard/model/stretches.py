"""Collects the states of each validator over time, for the dashboard.

A ``Stretch`` is a time interval in which a node has one state, such as down or catching up. Its
``Mark`` holds that state and its cause. The dashboard draws a validator's timeline (*lane*), its
status row and the network's health from the same stretches, so they can't contradict each other.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.dashboard.model.lanes import LaneLog
from chainsim.dashboard.model.marks import LaneState, Mark, Stretch
from chainsim.dashboard.model.probe import NetworkProbe
from chainsim.report.wording.network.faults import EVENTS
from chainsim.report.wording.summary.lanes import ABSENCES
from chainsim.results.history.run_history import History
from chainsim.results.values.fork import Fork
from chainsim.results.values.service.voters import Voters
from chainsim.results.values.spans import NEVER_US
from chainsim.trace.inability import Inability
from consensus.types import NodeId
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Mangle

ABSENT_STATES: Final = {
    Inability.ALONE: LaneState.WAITS_ALONE,
    Inability.CATCHING_UP: LaneState.CATCHES_UP,
    Inability.FLAPPING: LaneState.UNLINKED,
    Inability.CUT_OFF: LaneState.UNLINKED,
    Inability.SPLIT: LaneState.UNLINKED,
    Inability.FEW_LINKS: LaneState.UNLINKED,
    Inability.SILENT: LaneState.CHEATS,
    Inability.PAUSED: LaneState.FROZEN,
    Inability.DOWN: LaneState.DOWN,
}
"""The state to show for each reason why a validator can't vote; any other is ``CANNOT_VOTE``."""

NodeStretch = tuple[NodeId, Stretch]


def state_periods(
    log: LaneLog, voters: Voters, probe: NetworkProbe, faults: Sequence[Fault], fork: Fork | None
) -> dict[NodeId, list[Stretch]]:
    """Maps each node to its stretches, which may overlap. Members of the validator set for which no
    node runs are included.

    ``log`` has the events so far, ``voters`` the validator sets and their absent members, and
    ``probe`` the nodes' present state."""
    stretches = {node.id: list(log.conditions(node.id)) for node in probe.nodes}
    # If two stretches have the same state, the later one in the list supplies the label.
    derived = [*_under_faults(log.history, probe, faults), *_absent_periods(voters)]
    derived += _non_member_periods(voters, list(stretches))
    if fork:
        for index, branch in enumerate(fork.branches):
            mark = Mark(LaneState.BRANCH, side=index)
            for node in branch.validators:
                derived.append((node, Stretch(log.reached_us(node, fork.height), NEVER_US, mark)))
    for node, stretch in derived:
        stretches.setdefault(node, []).append(stretch)
    return stretches


def _absent_periods(voters: Voters) -> Iterator[NodeStretch]:
    """Yields the times in which members took no part."""
    for absence in voters.absences:
        # Every node is down from time 0 until its first boot, which should not show as a failure.
        # A real crash at time 0 is not lost by this, because `log.conditions` reports it too.
        if absence.why is Inability.DOWN and not absence.from_us and absence.until_us:
            continue
        mark = Mark(ABSENT_STATES.get(absence.why, LaneState.CANNOT_VOTE), absence.why)
        yield absence.node, Stretch(absence.from_us, absence.until_us or NEVER_US, mark)


def _non_member_periods(voters: Voters, nodes: Sequence[NodeId]) -> Iterator[NodeStretch]:
    """Yields the times in which nodes were not in the validator set."""
    former: set[NodeId] = set()
    ends_us = [*(successor.from_us for successor in voters.sets[1:]), NEVER_US]
    for validators, until_us in zip(voters.sets, ends_us, strict=True):
        for node in nodes:
            if node not in validators.members:
                state = LaneState.REMOVED if node in former else LaneState.OBSERVES
                yield node, Stretch(validators.from_us, until_us, Mark(state))
        former.update(validators.members)


def _under_faults(
    history: History, probe: NetworkProbe, faults: Sequence[Fault]
) -> Iterator[NodeStretch]:
    """Yields the times of the faults that leave a validator running and connected."""
    nodes = {node.id: node for node in probe.nodes}
    for line in history.faults:
        fault, state = faults[line.index], LaneState.IMPAIRED
        hit = line.nodes
        # A rule for messages that names no node hits them all, unless it picks single messages.
        is_lasting = isinstance(fault, Mangle) and fault.sequence is None and not fault.picks_some()
        if is_lasting and not fault.selectors():
            hit = tuple(nodes)
        if isinstance(fault, ByzantineFault):
            state = LaneState.CHEATS
        elif set(hit).issuperset(history.committee.ids):
            state = LaneState.ALL_IMPAIRED
        mark = Mark(state, fault=line.index)
        for node in filter(nodes.__contains__, hit):
            # A diverged ledger stays wrong for good. The kinds in `ABSENCES` stop or disconnect a
            # node, and those in `EVENTS` take only an instant, so neither is marked here.
            if line.kind == "diverge" and nodes[node].diverged:
                yield node, Stretch(line.from_us, NEVER_US, mark)
            elif line.kind not in (*ABSENCES, *EVENTS):
                # A node may move to its standby site. Most faults then no longer affect it.
                follows = fault.hits_both_sites or state is LaneState.CHEATS
                for from_us, until_us in history.at_site(line, node, hits_both=follows):
                    yield node, Stretch(from_us, until_us, mark)
