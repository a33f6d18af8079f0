"""Says what the nodes under a fault are: validators, candidates, observers or clients."""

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
"""The room for the ids of the nodes of one kind."""


class Targets(Names):
    """Words a fault for a lane, whose label has the ids: ``validator (leader) down``."""

    def __init__(self, summary: RunSummary, scenario: Scenario | None) -> None:
        super().__init__(summary)
        self._summary: Final = summary
        self._highlights: Final = summary.highlights or Highlights()
        self._observers: Final = {it.id for it in summary.observers}
        self._observers.update(it.id for it in summary.watchers)
        self._candidates: Final = set(newcomers(scenario).nodes if scenario else ())
        for fault in summary.faults:
            if fault.kind == "add-validator":
                self._candidates.update(fault.nodes)
        self._candidates.update(node for node, _ in self._highlights.withdrawn_admissions or ())
        for change in self._highlights.reconfigurations:
            self._candidates.update(change.joined)

    def of(self, nodes: Iterable[str]) -> str:
        return listed(first_few(map(shown_node, nodes))) or "a participant"

    def shown(self, fault: FaultLine) -> tuple[str, ...]:
        """The cities or nodes that a lane names. If the remark says which of a party's nodes were
        hit, the party's id is enough."""
        name = party_of if "{who}" in traits_of(fault.kind).PHRASE else shown_node
        targets = fault.places or [name(node).removeprefix("city:") for node in _hit(fault)]
        return tuple(dict.fromkeys(targets)) or ("network",)

    def fault(self, fault: FaultLine, template: str = "", *, with_leader: bool = False) -> str:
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
            # The label may have only the cities, or not say which of its ids is of this kind.
            if sites or fault.places or (len(by_kind) > 1 and self.shown(fault)[1:]):
                notes.append(fit_names([party_of(node) for node in members], ID_CELLS))
            if with_leader and fault.leader in members:
                notes.append(f"leader {fault.leader}" if members[1:] else "leader")
            noun = plural(len(members), kind) if members[1:] and kind != "nodes" else kind
            words.append(f"{noun} ({'; '.join(notes)})" if notes else noun)
        # A lane has no finite verb: "validator down".
        return template.format(who=listed(words) or "network", was="", kind=fault.kind)

    def _validators_in(self, cities: Sequence[str], fault: FaultLine) -> list[str]:
        """The validators that ran in these cities when a fault began."""
        places = {node.id: node.city for node in self._summary.nodes if node.id in fault.nodes}
        for move in self._highlights.moves or ():
            if move.node in places and move.at_us <= fault.from_us:
                places[move.node] = move.city
        return [node for node, city in places.items() if city in cities]

    def _kind(self, node: str, at_us: int) -> str:
        if _is_selector(node):  # A run doesn't record which nodes were on which side.
            return "validator" if node == "primary" else "nodes"
        for change in reversed(self._highlights.reconfigurations):
            if change.at_us <= at_us and node in (*change.joined, *change.left):
                return "validator" if node in change.joined else "former validator"
        founders = (it for it in self._summary.nodes if not it.terms or it.terms[0].from_height < 2)
        if any(founder.id == node for founder in founders):
            return "validator"
        if node in self._candidates:
            return "candidate"
        return "observer" if node in self._observers else "client"


def _hit(fault: FaultLine) -> Sequence[str]:
    if fault.groups[1:]:  # the others are cut off from the largest side
        return [node for side in sorted(fault.groups, key=len)[:-1] for node in side]
    if not fault.groups:
        return fault.nodes
    (side,) = fault.groups
    # Without a bridge, the fault's nodes are those that the selectors of its only side chose.
    if side == fault.targets and any(map(_is_selector, side)):
        return fault.nodes
    return side


def _is_selector(name: str) -> bool:
    """Whether a partition's side has a name such as ``random:2``, which is no node or city."""
    return name == "primary" or (":" in name and not name.startswith("city:"))
