"""Words the rows of the timeline of faults in a run's summary.

Each row has a label, which names the nodes or cities that a fault hit, and a remark, which says
what those nodes are and what happened. If the leader v0 crashes, the label is ``v0`` and the remark
is ``validator (leader) down``.

A scenario can name a fault's targets in three ways: by node id (``v0``), by city (``city:lahore``),
or by a *selector*, which is a rule that picks nodes during the run (``primary``, ``random:2``).

A ``FaultLine`` is the summary's record of one period of a fault. Its ``targets`` are the names as
the scenario wrote them, and its ``nodes`` are the ids of the nodes that were actually hit.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from chainsim.report.wording.names import Names
from chainsim.results.values.highlights import Highlights
from chainsim.results.values.summary import FaultLine, RunSummary
from chainsim.support.text.names import fit_names, node_display_name
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import plural
from scenarios.faults import fault_class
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
        """The notable events of the run, such as changes of the validator set."""
        # Observers follow the ledger without voting. ``watchers`` are the light observers.
        self._observers: Final = {observer.id for observer in summary.observers}
        self._observers.update(observer.id for observer in summary.watchers)
        # Candidates are nodes that are to become validators during the run. A step of the scenario
        # or a fault may admit them. The admission may then be withdrawn, or take effect.
        self._candidates: Final = set(newcomers(scenario).nodes if scenario else ())
        for fault in summary.faults:
            if fault.kind == "add-validator":
                self._candidates.update(fault.nodes)
        self._candidates.update(node for node, _ in self._highlights.withdrawn_admissions or ())
        for change in self._highlights.reconfigurations:
            self._candidates.update(change.joined)

    def of(self, nodes: Iterable[str]) -> str:
        """Returns the ids of these nodes, as "v0, v1 and v2". A long list is shortened."""
        return join_with_and(first_few(map(node_display_name, nodes))) or "a participant"

    def shown(self, fault: FaultLine) -> tuple[str, ...]:
        """Returns the names for a row's label, such as ``("v0", "v1")`` or ``("lahore",)``. A fault
        without particular targets is labelled "network"."""
        # ``PHRASE`` is the template of the remark, such as "{who} {was} down". With ``{who}``, the
        # remark will say "client", so Bank A's client is labelled just "bank-a". Without ``{who}``,
        # the label must say it: "bank-a's client".
        label_of = party_of if "{who}" in fault_class(fault.kind).PHRASE else node_display_name
        # ``places`` has the cities if the scenario names only cities. It is empty for a partition.
        targets = fault.places or [label_of(node).removeprefix("city:") for node in _hit(fault)]
        return tuple(dict.fromkeys(targets)) or ("network",)

    def fault(self, fault: FaultLine, template: str = "", *, with_leader: bool = False) -> str:
        """Returns a row's remark, which counts the nodes that the fault hit by their kind.

        - v0 and v1 crash: ``2 validators down``.
        - The same ``with_leader``, if v0 was the leader: ``2 validators (leader v0) down``.
        - v0 and Bank A's client crash: ``validator (v0) and client (bank-a) down``.
        - A partition cuts off the city of v2: ``site and validator (v2) cut off``.

        ``template``, such as "{who} {was} down", replaces the usual phrase for the kind of fault.
        """
        # Choose the phrase. If a partition has two equal sides (``groups``), neither is "cut off".
        if fault.kind == "partition":
            is_even = len(fault.groups) == 2 and len(fault.groups[0]) == len(fault.groups[1])
            template = "network split, with {who} on one side" if is_even else "{who} cut off"
        template = template or fault_class(fault.kind).PHRASE
        nodes = _hit(fault)
        # The side of a partition may name cities. Replace each city by the validators in it.
        cities = [node.removeprefix("city:") for node in nodes if node.startswith("city:")]
        if cities:
            nodes = [node for node in nodes if not node.startswith("city:")]
            nodes += self._validators_in(cities, fault)
        by_kind: dict[str, list[str]] = {}
        for node in nodes:
            by_kind.setdefault(self._noun_for(node, fault.from_us), []).append(node)
        # Build the list that fills ``{who}``: any cities first, then one phrase per kind of node.
        subjects = []
        if cities:
            subjects.append("sites" if len(cities) > 1 else "site")
        for kind, members in by_kind.items():
            notes = []
            # Add the ids if the label doesn't tell which nodes are of this kind. That is so if the
            # label names cities, or several nodes of different kinds.
            if cities or fault.places or (len(by_kind) > 1 and len(self.shown(fault)) > 1):
                notes.append(fit_names([party_of(node) for node in members], ID_CELLS))
            if with_leader and fault.leader in members:
                notes.append(f"leader {fault.leader}" if len(members) > 1 else "leader")
            # The kind "nodes" stands for a selector, whose number of nodes is unknown.
            noun = plural(len(members), kind) if len(members) > 1 and kind != "nodes" else kind
            subjects.append(f"{noun} ({'; '.join(notes)})" if notes else noun)
        # Remarks omit "was" and "were". The caller removes the double space that this leaves.
        return template.format(who=join_with_and(subjects) or "network", was="", kind=fault.kind)

    def _validators_in(self, cities: Sequence[str], fault: FaultLine) -> list[str]:
        """Returns the fault's validators that were running in these cities when it began."""
        city_of = {node.id: node.city for node in self._summary.nodes if node.id in fault.nodes}
        # A validator may have switched to its standby site in another city before the fault.
        for move in self._highlights.moves or ():
            if move.node in city_of and move.at_us <= fault.from_us:
                city_of[move.node] = move.city
        return [node for node, city in city_of.items() if city in cities]

    def _noun_for(self, node: str, at_us: int) -> str:
        """Returns what a node was at the time ``at_us``, such as "validator" or "client".

        A node that joins the validators at 10:00 and leaves at 12:00 is a "candidate" at 9:00, a
        "validator" at 11:00, and a "former validator" at 13:00.
        """
        # The side of a partition may have a selector in place of a node id. The run doesn't record
        # which nodes the selector chose for that side, but the primary is always a validator.
        if _is_selector(node):
            return "validator" if node == "primary" else "nodes"
        # If the node has joined or left the validators by then, the latest such change decides.
        for change in reversed(self._highlights.reconfigurations):
            if change.at_us <= at_us and node in (*change.joined, *change.left):
                return "validator" if node in change.joined else "former validator"
        # Otherwise, the node is a validator only if it has been one since block 1. The summary has
        # an entry for each node that was ever a validator, whose ``terms`` are its times in office.
        entries = (entry for entry in self._summary.nodes if entry.id == node)
        if any(not entry.terms or entry.terms[0].from_height < 2 for entry in entries):
            return "validator"
        if node in self._candidates:
            return "candidate"
        return "observer" if node in self._observers else "client"


def _hit(fault: FaultLine) -> Sequence[str]:
    """Returns the names of the targets that a row should show for a fault.

    For most faults, these are the ids of the nodes that were hit. For a partition, they are the
    names on the side that is cut off, which may include cities and selectors. ``fault.groups`` has
    the sides: if v0 is split from v1, v2 and v3, the result is v0.
    """
    if len(fault.groups) > 1:  # all sides but the largest count as cut off
        return [node for side in sorted(fault.groups, key=len)[:-1] for node in side]
    if not fault.groups:  # the fault is not a partition
        return fault.nodes
    # The partition names a single side, which is cut off from all other nodes.
    (side,) = fault.groups
    # If that side has selectors and is the fault's whole target, ``nodes`` has what they chose.
    if side == fault.targets and any(map(_is_selector, side)):
        return fault.nodes
    return side


def _is_selector(name: str) -> bool:
    """Whether a name is a rule for choosing nodes, such as ``random:2``."""
    return name == "primary" or (":" in name and not name.startswith("city:"))
