"""Defines what the model checker (``chainsim exhaust``) searches: its limits, and its fixed inputs.

The search tries every order of events in the agreement on one block. That is finite only within a
*bound* on views, time-outs and requests. A Byzantine validator is not simulated: it is an
*equivocator*, a fixed set of conflicting messages of which any may arrive at any time.
"""

from functools import cached_property, partial
from itertools import permutations
from typing import Any

import msgspec

from chainsim.runs.assembly.settings import parameters, protocol_tuning
from chainsim.support.text.quantities import plural
from consensus.common.replica import Replica
from consensus.crypto import Verifier
from consensus.declaring.lookup import declaration_of, find_protocol
from consensus.messages import Batch, Message, Request, ViewChange, signed
from consensus.protocol import Parameters
from consensus.types import Committee
from scenarios.faults.byzantine import ByzantineFault
from scenarios.market.genesis import make_genesis
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.support.keys import Keys

EQUIVOCATE = "equivocate"
CLIENT = "client"


class NotExplorable(Exception):
    """The scenario uses a feature that exhaustive search doesn't support."""


class Bound(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """The validators, limits and reductions that define one exhaustive search."""

    names: tuple[str, ...]
    """Validators in proposer order."""
    hostile: tuple[str, ...]
    """The Byzantine validators, which may equivocate."""
    views: int = 1
    """The number of views explored, starting at view 0."""
    timeouts: int = 0
    """The maximum number of timer expiries per replica."""
    requests: int = 1
    plain: bool = False
    """Whether each delivery is a separate step; otherwise votes arrive in groups."""
    symmetry: bool = True
    """Whether to merge states that differ only by a permutation of replica names."""

    @cached_property
    def honest(self) -> tuple[str, ...]:
        return tuple(name for name in self.names if name not in self.hostile)

    def renamings(self, setting: Setting) -> tuple[dict[str, str], ...]:
        """All permutations of the interchangeable replicas, as old name -> new name. Honest
        replicas that lead no view within the bound are interchangeable."""
        leaders = {setting.primary(view) for view in range(self.views)}
        alike = [name for name in self.honest if self.symmetry and name not in leaders]
        return tuple(dict(zip(alike, order, strict=True)) for order in permutations(alike))

    def words(self) -> str:
        """Describe the limits of the exhaustive search in one line for the terminal."""
        parts = [f"n = {len(self.names)}", plural(self.requests, "request")]
        parts.append("view 0" if self.views == 1 else f"views 0 to {self.views - 1}")
        parts.append(f"at most {plural(self.timeouts, 'time-out')} per replica")
        if self.hostile:
            parts.append(f"equivocating: {', '.join(self.hostile)}")
        return ", ".join(parts)


class Setting(msgspec.Struct, frozen=True):
    """The fixed inputs of a search: keys, committee, protocol, requests and batches."""

    chain: bytes
    committee: Committee
    keys: Keys
    verifier: Verifier
    parameters: Parameters
    protocol: str
    requests: tuple[Request, ...]
    batches: tuple[Batch, ...]
    """The batches A and B. An honest primary proposes A; an equivocator may propose both."""
    tuning: Any = None

    def primary(self, view: int) -> str:
        """The leader of ``view`` at the first height, which is the only one explored."""
        return declaration_of(self.protocol).leader_of(self.committee, view)


def bound_of(scenario: Scenario, *, requests: int, **limits: Any) -> Bound:
    """Build the bound from a scenario's validators and faults, and the other fields of ``Bound``.
    Raises ``NotExplorable``."""
    names = tuple(validator.id for validator in scenario.validators)
    name = scenario.consensus.protocol
    factory = find_protocol(name)
    is_replica = isinstance(factory, type) and issubclass(factory, Replica)
    if not (is_replica and declaration_of(name).speaks_pbft_or_qbft):
        raise NotExplorable(f'only pbft, qbft and their subclasses can be explored, not "{name}"')
    if scenario.consensus.qbft is not None:
        raise NotExplorable("the search covers only QBFT's default rules: leave out consensus.qbft")
    if scenario.consensus.leaders is not None:
        raise NotExplorable("the search lets every validator lead: leave out consensus.leaders")
    if scenario.expect.checks:
        raise NotExplorable(
            "the search has no ledger, so it can't apply your checks: "
            f"add --set {shell.quote('expect.checks=[]')}"
        )
    hostile: list[str] = []
    for index, fault in enumerate(scenario.faults):
        if not isinstance(fault, ByzantineFault) or fault.behaviour != EQUIVOCATE:
            raise NotExplorable(
                f"faults[{index}]: the search covers all delivery orders, and supports only "
                f'byzantine with behaviour = "{EQUIVOCATE}" as a fault: leave it out'
            )
        hostile += [name for name in fault.selectors() if name not in hostile]
    unknown_names = [name for name in hostile if name not in names]
    if unknown_names:
        raise NotExplorable(f"name Byzantine nodes by their ids, not {', '.join(unknown_names)}")
    if requests > scenario.consensus.block_max_txs:
        raise NotExplorable("the requests exceed one batch: use fewer, or raise block_max_txs")
    return Bound(names=names, hostile=tuple(hostile), requests=requests, **limits)


def setting_of(scenario: Scenario, bound: Bound) -> Setting:
    """Build the keys, requests and batches of a search, with fast signatures."""
    keys = Keys(scenario.seed, "fast")
    genesis = make_genesis(scenario, keys)
    signer = keys.party(CLIENT)
    requests = tuple(
        signed(Request(genesis.hash, 0, CLIENT, n, b"op%d" % n, signer.public_key), signer)
        for n in range(1, bound.requests + 1)
    )
    committee, protocol = genesis.committee, scenario.consensus.protocol
    leader = declaration_of(protocol).leader_of
    # In some protocols the next leader depends on who proposed the last block. Only then must a
    # batch name its proposer.
    first = leader(committee, 0)
    proposer = first if leader(committee, 0, first) != first else ""
    return Setting(
        genesis.hash,
        committee,
        keys,
        keys.scheme.verifier(),
        parameters(scenario),
        protocol,
        requests,
        # Batches A and B have the same requests, and differ only in their time stamp.
        (Batch(0, requests, proposer), Batch(1, requests, proposer)),
        protocol_tuning(scenario),
    )


def byzantine_messages(bound: Bound, setting: Setting) -> tuple[Message, ...]:
    """All messages that equivocators may send within the bound: a proposal of either batch in view
    0, votes for either in every view and phase, and empty view changes. No NEW-VIEW."""
    declared = declaration_of(setting.protocol)
    messages: list[Message] = []
    for name in bound.hostile:
        signer = setting.keys.validator(name)
        sign = partial(signed, signer=signer)
        for view in range(bound.views):
            if view:
                messages.append(
                    sign(_empty_view_change(declared.changes[0], (setting.chain, 0, name, view)))
                )
            for batch in setting.batches:
                # (chain, epoch, sender, view, sequence, digest)
                where = (setting.chain, 0, name, view, 1, batch.digest)
                if setting.primary(view) == name and view == 0:
                    messages.append(sign(declared.proposal(*where, batch=batch)))
                messages += [sign(vote(*where)) for vote in declared.votes]
    return tuple(messages)


def _empty_view_change(kind: type[Any], head: tuple[Any, ...]) -> Message:
    """Build PBFT's VIEW-CHANGE or QBFT's ROUND-CHANGE without a prepared certificate. ``head`` is
    (chain, epoch, sender, view)."""
    message: Message = kind(*head, 0, (), ()) if kind is ViewChange else kind(*head, 1)
    return message
