"""Replaces ids with names that a report's reader knows, such as "the central bank" or "Abu Dhabi".

A *party* is an institution or investor. It sends transactions through its client node, and may also
run a validator. ``Names`` looks up the parties of a finished run, and puts their names into the
phrases for faults and causes.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from chainsim.results.values.changes import Cause
from chainsim.results.values.money.market import Auction
from chainsim.results.values.money.orders import AuthorityOrder
from chainsim.results.values.summary import FaultLine, RunSummary
from chainsim.results.wording import changes as wording
from chainsim.support.text.parties import party_label
from chainsim.support.text.prose import first_few, join_with_and
from scenarios.faults import fault_class
from scenarios.market.genesis_merge import merged_genesis
from scenarios.schema import Scenario
from scenarios.syntax.party_names import distinct_names
from scenarios.values.client_ids import party_of

ROLES: Final = {
    "ministry": "the finance ministry",
    "central-bank": "the central bank",
    "licensor": "the regulator",
    "registrar": "the securities registrar",
}
"""Phrases for roles that only one institution has; the others are called by name."""


def own_system(name: str) -> str:
    """Names a party's client node. A bank's "client" would be read as its customer."""
    return f"{name}'s own system"


def city_name(city: str) -> str:
    """``Abu Dhabi`` for ``abu-dhabi``. A name with capitals or digits stays as it is written."""
    is_id = city.islower() and not any(map(str.isdecimal, city))
    return city.replace("_", " ").replace("-", " ").title() if is_id else city


def unique_roles(roles: Mapping[str, str | None]) -> dict[str, str]:
    """Maps institution id -> phrase from ``ROLES``, if no other institution has the same role."""
    counts = Counter(roles.values())
    return {id_: ROLES[role] for id_, role in roles.items() if role in ROLES and counts[role] == 1}


def party_names(summary: RunSummary, scenario: Scenario) -> dict[str, str]:
    """Maps party id -> display name, for the parties that have a full name or a unique role."""
    parties = merged_genesis(scenario).parties
    roles: dict[str, str | None] = {node.id: node.role for node in summary.nodes}
    roles |= {party.id: party.role for party in parties}
    full_names = {party.id: party.name for party in parties if party.name}
    return unique_roles(roles) | distinct_names(full_names)


class FaultNames:
    """Describes faults with the names of the institutions that they hit. It needs no finished run,
    only the validators' ids (``members``) and the display ``names`` by id."""

    VERBS = ("was", "were")
    """The singular and the plural that fill ``{was}`` in the template of a phrase."""

    def __init__(self, members: Iterable[str], names: Mapping[str, str]) -> None:
        self._members: Final = set(members)
        self._names: Final = names

    def party(self, id_: str) -> str:
        """An institution's full name, else its role if that is unique, else its id."""
        return self._names.get(id_, id_)

    def of(self, nodes: Iterable[str]) -> str:
        """Returns the names of the institutions that run these nodes, as "A, B and C"."""
        return (
            join_with_and(first_few(self.party(party_of(node)) for node in nodes))
            or "a participant"
        )

    def in_cause(self, cause: Cause) -> Cause:
        """Returns a copy of the cause of a failure, with names in place of the parties' ids."""
        if move := cause.move:
            move = replace(move, subject=self.party(move.subject), to=self.party(move.to))
            return replace(cause, move=move, delay=cause.delay and self.in_cause(cause.delay))
        censor = cause.censor and self.party(cause.censor)
        party, *others = map(self.party, cause.parties)
        nodes = cause.entry_nodes
        nodes = nodes and tuple((self.party(node), trouble) for node, trouble in nodes)
        return replace(cause, party=party, others=tuple(others), censor=censor, entry_nodes=nodes)

    def in_order(self, order: AuthorityOrder) -> AuthorityOrder:
        """Returns a copy of an authority's order, such as a freeze, with the authority's id
        replaced by its name."""
        return replace(order, authority=self.party(order.authority))

    def are_validators(self, nodes: Iterable[str]) -> bool:
        return self._members.issuperset(nodes)

    def has_all_validators(self, nodes: Iterable[str]) -> bool:
        return self._members.issubset(nodes)

    def fault(self, fault: FaultLine, template: str = "", *, with_leader: bool = False) -> str:
        """Describe a fault and its targets, such as ``Manila and Cebu were down``. A ``template``
        such as ``{who} {was} down`` replaces the default one for the fault's kind. ``with_leader``
        adds detail: it marks the leader, and says if only a party's validator was hit."""
        template = template or fault_class(fault.kind).PHRASE
        if fault.kind == "partition":
            if len(fault.groups) == 2 and len(fault.groups[0]) == len(fault.groups[1]):
                template = "the network was split, with {who} on one side"
            # The phrase names only the smaller side, and no side if there are more than two.
            side = min(fault.groups, key=len, default=())
            named_side = () if len(fault.groups) > 2 else side
            fault = replace(fault, groups=(), targets=side, nodes=named_side)
            # Without a city or a validator on that side, there is nothing useful to name.
            if not fault.nodes or not (fault.places or self._members & {*map(party_of, side)}):
                return "connections failed between parts of the network"

        is_absence = with_leader and fault.kind in ("crash", "isolate", "pause")

        def target(party: str) -> str:
            name = self.party(party)
            # If only the validator is down, say so, because the institution can still do business
            # through its client node. A validator's node id equals its party's id.
            hit_nodes = {node for node in fault.nodes if party_of(node) == party}
            if is_absence and name != party and hit_nodes == {party} and party in self._members:
                name += "'s validator"
            if with_leader and party == fault.leader:
                return f"{name} (the leader)"
            return name if party in fault.nodes else own_system(name)

        hit = fault.places or [*dict.fromkeys(map(party_of, fault.nodes))]
        who = (
            join_with_and(first_few(map(city_name if fault.places else target, hit)))
            or "a participant"
        )
        return template.format(who=who, was=self.VERBS[len(hit) > 1], kind=fault.kind)


class Names(FaultNames):
    """Names a run's institutions and faults in the terms of its scenario."""

    def __init__(self, summary: RunSummary, parties: Mapping[str, str] | None = None) -> None:
        names = {
            **summary.party_names,
            **unique_roles({node.id: node.role for node in summary.nodes}),
            **(parties or {}),
            **{node.id: node.name for node in (*summary.nodes, *summary.observers) if node.name},
        }
        super().__init__((node.id for node in summary.nodes), names)
        self._unspelled_names: Final = summary.party_names
        """Party id -> name, for ids from which the name can't be read, as with non-Latin names."""

    def account(self, id_: str) -> str:
        """Returns an account's id, preceded by its holder's name if the id doesn't show it."""
        return party_label(id_, self._unspelled_names)

    def cause(self, cause: Cause) -> str:
        """Describes why a result differs from the run without faults."""
        return wording.cause(self.in_cause(cause))

    def causes(self, causes: Iterable[Cause]) -> list[str]:
        """Describes several causes; those that read alike are given once."""
        return list(dict.fromkeys(map(self.cause, causes)))

    def remarks(self, auction: Auction) -> list[str]:
        """Describes an auction's extension, and the bids that came too late."""
        bids = tuple(replace(bid, bidder=self.party(bid.bidder)) for bid in auction.late_bids or ())
        return list(replace(auction, late_bids=bids).remarks())


class Ids(Names):
    """Calls parties by their ids, which take less room than their names."""

    def party(self, id_: str) -> str:
        return self.account(id_)


def names_of(summary: RunSummary, scenario: Scenario | None) -> Names:
    """The names of a run's parties. Without the ``scenario``, only validators have names."""
    return Names(summary, party_names(summary, scenario) if scenario else None)
