"""Describes the targets of a fault for its *lane*, which is its row in the summary's timeline.

Such a row has a label, with the ids of the nodes or cities, and a remark that says what those nodes
are and what happened, such as ``validator (leader) down``. A node is a validator, a candidate
(which waits to become one), an observer or a client.

A scenario can give a target as a node id, as ``city:NAME``, or as a *selector*: a rule such as
``primary`` or ``random:2`` that picks nodes during the run.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from chainsim.report.wording.names import Names
from chainsim.results.values.highlights import Highlights
from chainsim.results.values.summary import FaultLine, RunSummary
from chainsim.support.text.names import fit_names, shown_node
from chainsim.support.text.prose import first_few, listed
from chainsim.support.text.quantities import plural
from scenarios.faults import traits_of
from scenarios.plan.newcomers import newcomers
from scenarios.schema import Scenario
from scenarios.values.client_ids import party_of

ID_CELLS: Final = 18
"""The maximum width, in terminal columns, of a list of node ids in a remark."""


class Targets(Names):
    """Describes faults by the kinds of node that they hit, as in "2 validators down". The base
    class ``Names`` would name the institutions instead."""

    def __init__(self, summary: RunSummary, scenario: Scenario | None) -> None:
        super().__init__(summary)
        self._summary: Final = summary
        self._highlights: Final = summary.highlights or Highlights()
        self._observers: Final = {observer.id for observer in summary.observers}
        self._observers.update(observer.id for observer in summary.watchers)
        self._candidates: Final = set(newcomers(scenario).nodes if scenario else ())
        for fault in summary.faults:
            if fault.kind == "add-validator":
                self._candidates.update(fault.nodes)
        self._candidates.update(node for node, _ in self._highlights.withdrawn_admissions or ())
        for change in self._highlights.reconfigurations:
            self._candidates.update(change.joined)

    def of(self, nodes: Iterable[str]) -> str:
        """Returns the ids of these nodes, as "A, B and C"."""
        return listed(first_few(map(shown_node, nodes))) or "a participant"

    def shown(self, fault: FaultLine) -> tuple[str, ...]:
        """Returns the cities or nodes for a lane's label. If the remark already says "validator" or
        "client" (its template has ``{who}``), the label has just the id of the node's owner."""
        name = party_of if "{who}" in traits_of(fault.kind).PHRASE else shown_node
        targets = fault.places or [name(node).removeprefix("city:") for node in _hit(fault)]
        return tuple(dict.fromkeys(targets)) or ("network",)

    def fault(self, fault: FaultLine, template: str = "", *, with_leader: bool = False) -> str:
        """Returns a lane's remark on a fault, such as ``2 validators down``."""
        if fault.kind == "partition":
            is_even = len(fault.groups) == 2 and len(fault.groups[0]) == len(fault.groups[1])
            template = "network split, with {who} on one side" if is_even else "{who} cut off"
        template = template or traits_of(fault.kind).PHRASE
        nodes = _hit(fault)
        sites = [node.removeprefix("city:") for node in nodes if node.startswith("city:")]
        if sites:  # a partition names only the cities of its sides
            nodes = [node for node in nodes if not node.startswith("city:")]
            nodes += self._validators_in(sites, fault)
        by_kind: dict[str, list[str]] = {}
        for node in nodes:
            by_kind.setdefault(self._kind(node, fault.from_us), []).append(node)
        words = ["sites" if sites[1:] else "site"] if sites else []
        for kind, members in by_kind.items():
            notes = []
            # The remark adds ids if the label has only cities, or mixes nodes of several kinds.
            if sites or fault.places or (len(by_kind) > 1 and self.shown(fault)[1:]):
                notes.append(fit_names([party_of(node) for node in members], ID_CELLS))
            if with_leader and fault.leader in members:
                notes.append(f"leader {fault.leader}" if members[1:] else "leader")
            noun = plural(len(members), kind) if members[1:] and kind != "nodes" else kind
            words.append(f"{noun} ({'; '.join(notes)})" if notes else noun)
        # Remarks omit "was" and "were", as in "validator down".
        return template.format(who=listed(words) or "network", was="", kind=fault.kind)

    def _validators_in(self, cities: Sequence[str], fault: FaultLine) -> list[str]:
        """The validators that ran in these cities when a fault began."""
        places = {node.id: node.city for node in self._summary.nodes if node.id in fault.nodes}
        for move in self._highlights.moves or ():  # switches to a standby site
            if move.node in places and move.at_us <= fault.from_us:
                places[move.node] = move.city
        return [node for node, city in places.items() if city in cities]

    def _kind(self, node: str, at_us: int) -> str:
        """Returns the noun for what a node was at the time ``at_us``."""
        if _is_selector(node):  # the run doesn't record which nodes a partition's selector chose
            return "validator" if node == "primary" else "nodes"
        for change in reversed(self._highlights.reconfigurations):
            if change.at_us <= at_us and node in (*change.joined, *change.left):
                return "validator" if node in change.joined else "former validator"
        # The node has not joined or left so far, so it is a validator only if it was from block 1.
        entries = (entry for entry in self._summary.nodes if entry.id == node)
        if any(not entry.terms or entry.terms[0].from_height < 2 for entry in entries):
            return "validator"
        if node in self._candidates:
            return "candidate"
        return "observer" if node in self._observers else "client"


def _hit(fault: FaultLine) -> Sequence[str]:
    """Returns the nodes or cities that a fault hit. ``groups`` are the sides of a partition."""
    if fault.groups[1:]:  # all sides but the largest count as cut off
        return [node for side in sorted(fault.groups, key=len)[:-1] for node in side]
    if not fault.groups:
        return fault.nodes
    (side,) = fault.groups
    # A one-sided partition may be given by selectors. ``nodes`` then has the nodes that they chose.
    if side == fault.targets and any(map(_is_selector, side)):
        return fault.nodes
    return side


def _is_selector(name: str) -> bool:
    """Whether a name is a rule for choosing nodes, such as ``random:2``."""
    return name == "primary" or (":" in name and not name.startswith("city:"))
