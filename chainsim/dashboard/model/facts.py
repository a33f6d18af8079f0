"""Plain data that the dashboard's panels show: a run's settings, planned faults and blocks.

``run_info`` collects the settings from a simulation. *Parties* are the institutions and investors
on the ledger, *observers* are nodes that don't vote, and the *committee* is the validator set.
"""

from collections.abc import Mapping
from typing import Final, Literal

import msgspec
from rich.cells import cell_len

from chainsim.report.wording.names import unique_roles
from chainsim.runs.build import Simulation
from chainsim.support.text.amounts import scenario_units
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.moments import Clock, clock_of
from chainsim.support.text.names import node_display_name
from consensus.declaration import Declaration
from consensus.types import Committee, Digest, NodeId, Sequence, View
from nodes.block import Block
from scenarios.derived_facts import LONG_RUN_US
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Partition
from scenarios.market.genesis import has_assets
from scenarios.market.genesis_merge import merged_genesis
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.schema import Validator
from scenarios.syntax.party_names import distinct_names, obscured_names

MAX_NAME_CELLS: Final = 24
"""A validator with a longer name is shown by its id, because the table has no room for it."""

Tab = Literal["overview", "programme", "market", "contracts", "consensus"]
"""The views through which the Tab key cycles; "programme" shows the issued securities."""


class RunInfo(msgspec.Struct, frozen=True, kw_only=True):
    """The participants, settings and planned faults of a run, known before its first event."""

    scenario: str
    seed: int
    duration_us: int
    clock: Clock
    nodes: tuple[Validator, ...]
    """All nodes that keep the ledger: the genesis committee in proposer order, then observers."""
    committee: Committee
    """The genesis committee; ``ViewModel`` tracks later ones."""
    protocol: Declaration
    """The consensus protocol's description of itself, including its own terms."""
    faults: tuple[PlannedFault, ...] = ()
    opening: Mapping[tuple[str, str, str], int] = {}
    """Opening balances in minor units, by (account, asset, partition such as "free" or
    "frozen")."""
    party_names: Mapping[str, str] = {}
    """Party id -> full name, only for the parties whose name can't be guessed from the id."""
    names: Mapping[NodeId, str] = {}
    """Node id -> the name under which the validator is shown."""
    parties: Mapping[str, str] = {}
    """Party id -> the name under which the party is shown, here and in the run's report."""
    has_series: bool = False
    """Whether the ledger has bonds or commodity tokens; each issue is a *series*."""
    has_assets: bool = False
    has_market: bool = False
    """Whether the run is a simulation with assets, and so has a market view."""
    has_contracts: bool = False

    def say(self, template: str, *arguments: object) -> str:
        """Fills in a template, after replacing PBFT's terms in it, such as "primary", by those of
        the run's protocol. Arguments stay as they are, since one may be "Primary Dealer One"."""
        return self.protocol.say(template).format(*arguments)

    def name(self, id_: NodeId) -> str:
        """The scenario's name for a validator, or else its id."""
        return self.names.get(id_, id_)

    def party(self, id_: str) -> str:
        """The report's name for a party, or else its id."""
        return self.parties.get(id_, id_)

    @property
    def tabs(self) -> tuple[Tab, ...]:
        """The run's views, beginning with the one that it opens with."""
        if not self.has_market:
            return "overview", "consensus"
        first: Tab = "programme" if self.has_series else "overview"
        if self.has_contracts:
            return first, "market", "contracts", "consensus"
        return first, "market", "consensus"

    def tab_after(self, tab: Tab) -> Tab:
        return self.tabs[(self.tabs.index(tab) + 1) % len(self.tabs)]

    @property
    def is_short(self) -> bool:
        """Whether the run takes only a small part of a 24-hour day."""
        return self.clock.is_real and self.duration_us <= LONG_RUN_US

    @property
    def ids(self) -> tuple[NodeId, ...]:
        """The validators in proposer order, then observers."""
        return tuple(node.id for node in self.nodes)


class PlannedFault(msgspec.Struct, frozen=True, kw_only=True):
    """A fault as scheduled in the scenario; ``from_us`` is None if an event triggers it."""

    kind: str
    what: str
    """Description of the fault's targets."""
    from_us: int | None
    until_us: int | None
    behaviour: str = ""
    """The attack of a Byzantine fault; empty for other faults."""


class BlockRow(msgspec.Struct, frozen=True):
    """A block in the chain panel."""

    height: Sequence
    at_us: int
    view: View
    hash: Digest
    transactions: int
    refused: int
    node: NodeId
    """The first honest validator that executed a block of this height."""
    content: Block | None


def run_info(simulation: Simulation) -> RunInfo:
    """Collects a run's participants, settings and faults for display."""
    scenario, context = simulation.scenario, simulation.context
    known = {node.id: node for node in all_ledger_nodes(scenario)}
    nodes = tuple(known[host.id] for host in simulation.world.validators)
    # `protocol.words` replaces PBFT's terms, such as "primary", by the protocol's own. Panels
    # apply it to whole rows, so a term that is also a node's id must stay as it is.
    ids = {*(node.id for node in nodes), *context.clients.values()}
    words = {
        term: translation for term, translation in context.protocol.words.items() if term not in ids
    }
    labels = {node.id: sanitise_line(node.name) for node in nodes if node.name}
    names = distinct_names(labels)
    parties = merged_genesis(scenario).parties
    return RunInfo(
        scenario=scenario.name,
        seed=scenario.seed,
        duration_us=scenario.duration,
        clock=clock_of(scenario),
        nodes=nodes,
        committee=context.committee,
        protocol=msgspec.structs.replace(context.protocol, words=words),
        faults=planned_faults(scenario.faults),
        opening=context.opening,
        party_names=obscured_names(parties),
        parties={
            **unique_roles({party.id: party.role for party in parties}),
            **distinct_names(
                {party.id: sanitise_line(party.name) for party in parties if party.name}
            ),
            **labels,
        },
        has_series=bool(scenario_units(scenario).series),
        names={id_: name for id_, name in names.items() if cell_len(name) <= MAX_NAME_CELLS},
        has_assets=has_assets(scenario),
        has_contracts=bool(simulation.genesis.contracts),
        has_market=has_assets(scenario) and simulation.world.KIND == "simulated",
    )


def planned_faults(faults: tuple[Fault, ...]) -> tuple[PlannedFault, ...]:
    """Converts faults for display."""
    return tuple(map(_planned, faults))


def _planned(fault: Fault) -> PlannedFault:
    start_us = fault.begins_us()
    length_us = fault.length_us()
    until_us = fault.until
    if start_us is not None and length_us is not None and fault.every is None:
        until_us = start_us + length_us
    # For some faults, such as a node's late start, `at` is when the fault ends.
    if fault.ENDS_THEN:
        until_us = fault.at
    return PlannedFault(
        kind=fault.kind,
        what=_targets_text(fault),
        from_us=start_us,
        until_us=until_us,
        behaviour=fault.behaviour if isinstance(fault, ByzantineFault) else "",
    )


def _targets_text(fault: Fault) -> str:
    if isinstance(fault, Partition):
        return " | ".join(
            ", ".join(map(node_display_name, group)) for group in sorted(fault.groups, key=len)
        )
    targets = ", ".join(map(node_display_name, dict.fromkeys(fault.selectors())))
    if isinstance(fault, ByzantineFault):
        targets += f": {fault.behaviour}"
    return targets


def column_time(clock: Clock, at_us: int, digits: int = 3) -> str:
    """A time for a column, truncated to ``digits`` decimals: ``12.345`` or ``10:15:04.345``."""
    seconds, fraction_us = divmod(at_us, 1_000_000)
    exact = clock.time(at_us, exact=True) if clock.is_real else f"{seconds}.{fraction_us:06d}"
    # `exact` has six decimals. Cut off the surplus ones, if there are any.
    return exact[: digits - 6 or None]
