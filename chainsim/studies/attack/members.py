"""The attackers (*members*) that ``chainsim attack`` tests, and what their nodes let them do.

The user names them by id or with *selectors*, which pick all nodes of a role, a city or an owner. A
member is *seated* if it is a validator, and not just an observer. A party's *entry nodes* are the
nodes through which it sends its requests, so a member among them can drop those or lie about them.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from chainsim.results.figures.validators.coalitions import require_correct_quorum
from chainsim.support.exit_codes import Refused
from consensus.types import max_byzantine, quorum_size
from scenarios.derived_facts import ledger_nodes, protocol_declaration, seats
from scenarios.errors import did_you_mean
from scenarios.market.committee import keyless_committee
from scenarios.market.node_groups import OWNER, group_selectors, owner_of
from scenarios.places.sites import entry_nodes
from scenarios.plan.node_names import NodeNames
from scenarios.plan.owners import named_owners
from scenarios.plan.selectors import selected_node_ids
from scenarios.schema import Scenario


def groups_of(scenario: Scenario) -> dict[str, list[str]]:
    """The nodes that keep a ledger, by the selector of each role, city and named owner."""
    nodes = ledger_nodes(scenario)
    selectors = {selector for node in nodes for selector in group_selectors(node)}
    named = named_owners(nodes)
    selectors -= {OWNER + node.id for node in nodes if node.id not in named}
    return {selector: selected_node_ids(scenario, selector) or [] for selector in sorted(selectors)}


def resolve_node_ids(scenario: Scenario, who: Sequence[str]) -> set[str]:
    """Resolve the user's ids and selectors to node ids. Raises ``Refused`` for a bad one."""
    known = [*groups_of(scenario), *(node.id for node in ledger_nodes(scenario))]
    names = NodeNames.of(scenario, [node.city for node in ledger_nodes(scenario)])
    nodes: set[str] = set()
    errors = []
    for argument in who:
        words = [argument] if names.selector(argument) in known else argument.split(",")
        for word in map(str.strip, words):
            ids = selected_node_ids(scenario, names.selector(word)) or []
            if initial_nodes := set(known).intersection(ids):
                nodes.update(initial_nodes)
            elif ids:
                errors.append(
                    f'"{word}" joins during the run, but attacks use the first validators; '
                    "in a copy, list the later set in `validators`, and remove its `admit` steps"
                )
            else:
                errors.append(f'"{word}" selects no validator{did_you_mean(word, known)}')
    if errors:
        raise Refused("\n".join((*errors, f"The groups are {', '.join(groups_of(scenario))}.")))
    return nodes


class Members:
    """The coalition that ids and selectors name. Raises ``Refused`` if it has no validator."""

    def __init__(self, scenario: Scenario, who: Sequence[str]) -> None:
        require_correct_quorum(scenario, "attack")
        self.nodes: Final = resolve_node_ids(scenario, who)
        """The validators and observers that were named."""
        self.validators: Final = tuple(seat.id for seat in seats(scenario))
        self.seated: Final = tuple(id_ for id_ in self.validators if id_ in self.nodes)
        self.honest: Final = tuple(id_ for id_ in self.validators if id_ not in self.nodes)
        if not self.seated:
            raise Refused(f"name at least one of the validators {', '.join(self.validators)}")
        bound = protocol_declaration(scenario).fault_bound
        self.tolerated: Final = max_byzantine(len(self.validators), bound)
        self.quorum: Final = quorum_size(len(self.validators), bound)
        self.has_quorum: Final = len(self.seated) >= self.quorum
        committee = keyless_committee(scenario)
        self.leaders: Final = committee.leaders
        """The validators that may lead, in the order of their turns."""
        self.has_leader_list: Final = self.leaders[0] in committee.listed_leaders
        """Whether the scenario's ``consensus.leaders`` restricts which validators may lead."""
        self.may_lead: Final = not self.nodes.isdisjoint(self.leaders)
        self.holds_all_leaders: Final = self.has_leader_list and self.nodes.issuperset(self.leaders)
        self._routes: Final = entry_nodes(scenario)
        named_nodes = [node for node in ledger_nodes(scenario) if node.id in self.nodes]
        self.parties: Final = self.nodes | set(map(owner_of, named_nodes))
        """The institutions behind the nodes."""
        owned = {node.id for node in ledger_nodes(scenario) if owner_of(node) in self.parties}
        self.owned: Final = self.nodes | owned
        """All nodes of those institutions, named or not; any of them can be an entry node."""

    def route(self, party: str) -> tuple[str, ...]:
        """A party's entry nodes, reordered with the members first. That is the worst case, which a
        party reaches once its other entry nodes have timed out."""
        return tuple(sorted(self._routes.of(party), key=lambda node: node not in self.seated))

    def serve(self, party: str) -> bool:
        """Whether one of a party's entry nodes belongs to the members' institutions."""
        return not self.owned.isdisjoint(self._routes.of(party))

    def can_cut_off(self, party: str) -> bool:
        """Whether all of a party's entry nodes are observers that the members can switch off."""
        observers = self.owned.difference(self.validators)
        return self.serve(party) and observers.issuperset(self._routes.of(party))

    def exposure(self, party: str) -> tuple[bool, bool]:
        """A sort key that is higher for parties that the members deceive more easily.

        The easiest is a party that sends through a member's node. Next is a party without entry
        nodes, which believes any reply that enough validators send. The hardest has honest entry
        nodes, and so ignores the members.
        """
        return self.serve(party), not self._routes.of(party)

    def others(self, parties: Iterable[str]) -> list[str]:
        """The parties outside the coalition, the most exposed first."""
        outside = (party for party in parties if party not in self.parties)
        return sorted(outside, key=self.exposure, reverse=True)

    def first_in_line(self) -> int:
        """The index in ``leaders`` at which the longest run of consecutive members begins."""

        def series(start: int) -> list[bool]:
            order = self.leaders[start:] + self.leaders[:start]
            return [id_ in self.nodes for id_ in order]

        return max(range(len(self.leaders)), key=series)

    def last_in_line(self, count: int) -> int:
        """The index in ``leaders`` at which the last ``count`` members of that run begin."""
        first = self.first_in_line()
        order = self.leaders[first:] + self.leaders[:first]
        length = next((place for place, id_ in enumerate(order) if id_ not in self.nodes), 0)
        return (first + max(0, length - count)) % len(order)
