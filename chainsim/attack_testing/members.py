"""The members of a coalition, and what their seats, roles and entry nodes allow them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from chainsim.attack_testing.values import Power
from chainsim.exit_codes import Refused
from consensus.types import max_byzantine, quorum_size
from nodes.ledger.genesis import Genesis
from scenarios.errors import did_you_mean
from scenarios.market.genesis_spec import plain_role
from scenarios.places.sites import entry_nodes
from scenarios.plan.owners import named_owners, owner_of
from scenarios.schema import Scenario, declared, ledger_nodes, seats

AUTHORITIES: Final = frozenset({"ministry", "central-bank", "licensor"})


def groups_of(scenario: Scenario) -> dict[str, list[str]]:
    """The nodes that keep a ledger, by the selector of each role, city and owner."""
    nodes = ledger_nodes(scenario)
    owners = named_owners(nodes)
    groups: dict[str, list[str]] = {}
    for node in nodes:
        groups.setdefault(f"role:{node.role}", []).append(node.id)
        groups.setdefault(f"city:{node.city}", []).append(node.id)
        if owner_of(node) in owners:
            groups.setdefault(f"owner:{owner_of(node)}", []).append(node.id)
    return dict(sorted(groups.items()))


def _selected(scenario: Scenario, who: Sequence[str]) -> set[str]:
    known = groups_of(scenario) | {node.id: [node.id] for node in ledger_nodes(scenario)}
    nodes: set[str] = set()
    errors = []
    for argument in who:
        words = [argument] if argument in known else argument.split(",")
        for word in map(str.strip, words):
            if word in known:
                nodes.update(known[word])
            else:
                errors.append(f'"{word}" selects no validator{did_you_mean(word, known)}')
    if errors:
        raise Refused("\n".join((*errors, f"The groups are {', '.join(groups_of(scenario))}.")))
    return nodes


class Members:
    """The coalition that ids and selectors name. Raises ``Refused`` if it has no validator."""

    def __init__(self, scenario: Scenario, genesis: Genesis, who: Sequence[str]) -> None:
        self.nodes: Final = _selected(scenario, who)
        """The members' validators and observers; either kind can be an entry node."""
        self.validators: Final = tuple(seat.id for seat in seats(scenario))
        self.seated: Final = tuple(id_ for id_ in self.validators if id_ in self.nodes)
        self.honest: Final = tuple(id_ for id_ in self.validators if id_ not in self.nodes)
        if not self.seated:
            raise Refused(f"name at least one of the validators {', '.join(self.validators)}")
        bound = declared(scenario).fault_bound
        self.tolerated: Final = max_byzantine(len(self.validators), bound)
        self.quorum: Final = quorum_size(len(self.validators), bound)
        self.has_quorum: Final = len(self.seated) >= self.quorum
        self._routes: Final = entry_nodes(scenario)
        own = [node for node in ledger_nodes(scenario) if node.id in self.nodes]
        self.parties: Final = self.nodes | set(map(owner_of, own))
        """The institutions behind the nodes."""
        roles = {plain_role(party.role) for party in genesis.parties if party.id in self.parties}
        self.powers: Final = _powers(roles | {node.role for node in own})
        exchanges = {party.id for party in genesis.parties if party.role == "vasp"}
        exchanges |= {seat.id for seat in seats(scenario) if seat.role == "exchange"}
        self.removable = 0
        """The number of honest validators that the members' roles alone can remove."""
        if Power.PAUSE in self.powers:  # two authorities can replace the keys that sign a removal
            self.removable = len(self.honest)
        elif Power.REVOKE in self.powers:
            self.removable = len(exchanges.intersection(self.honest))

    def route(self, party: str) -> tuple[str, ...]:
        """A party's entry nodes, with the members first, as after time-outs of the others."""
        return tuple(sorted(self._routes.of(party), key=lambda node: node not in self.seated))

    def serve(self, party: str) -> bool:
        """Whether a member is among a party's entry nodes."""
        return not self.nodes.isdisjoint(self._routes.of(party))

    def exposure(self, party: str) -> tuple[bool, bool]:
        """A key that ranks parties by how easily the members deceive them. A party without entry
        nodes believes enough members, whereas one with honest entry nodes believes none."""
        return self.serve(party), not self._routes.of(party)

    def others(self, parties: Iterable[str]) -> list[str]:
        """The parties outside the coalition, the most exposed first."""
        outside = (party for party in parties if party not in self.parties)
        return sorted(outside, key=self.exposure, reverse=True)

    def first_in_line(self) -> int:
        """The position of the member that begins the longest series of leading members."""

        def series(start: int) -> list[bool]:
            order = self.validators[start:] + self.validators[:start]
            return [id_ in self.nodes for id_ in order]

        return max(range(len(self.validators)), key=series)


def _powers(roles: set[str]) -> tuple[Power, ...]:
    """The powers over other parties that the ledger's access rules give to these roles together."""
    has_two_authorities = len(roles & AUTHORITIES) >= 2
    granted = {
        Power.FREEZE: bool(roles & {"licensor", "central-bank"}),
        Power.REVOKE: "licensor" in roles,
        Power.MINT: "central-bank" in roles,
        Power.FORCE_TRANSFER: {"licensor", "central-bank"} <= roles,
        Power.PAUSE: has_two_authorities,
        # With the licensor's signature, a custodian replaces the keys of its own clients.
        Power.REPLACE_KEYS: has_two_authorities
        or ("licensor" in roles and bool(roles & {"exchange", "bank"})),
    }
    return tuple(power for power in Power if granted[power])
