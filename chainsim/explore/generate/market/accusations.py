"""Draws EVIDENCE: proofs against a Byzantine validator, and attempts to frame an honest one.

The attempts use what an honest validator may sign, and what the Byzantine one forges in its name.
The check ``authority`` objects if the ledger accepts one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from itertools import product
from typing import Any, Final

from msgspec.structs import replace

from consensus.accountability.evidence import Rules, verify
from consensus.declaration import Declaration, Opens
from consensus.encoding import digest_of, encode
from consensus.messages import Checkpoint, Message, PreparedCertificate, ViewChange, signed
from consensus.misbehaviour import Misbehaviour
from consensus.types import Committee, NodeId
from nodes.ledger import transactions as tx
from scenarios.support.rng import Stream
from scenarios.workload.market.plan import UNKNOWN, Draft, Plan

BYZANTINE_ODDS: Final = 8
"""One seed in this many has a Byzantine validator, against which no proof counts as false."""

_Sign = Callable[[Any], Any]


def byzantine_validator(seed: int, committee: Committee) -> str | None:
    """The validator that signs conflicting messages in a seed's runs; most seeds have none. It is
    never the first, whose ledger the checks read."""
    stream, others = Stream(seed, "explore/double-signer"), committee.ids[1:]
    return stream.pick(others) if others and not stream.below(BYZANTINE_ODDS) else None


def accusations(protocol: Declaration, plan: Plan, stream: Stream) -> Iterator[tuple[int, Draft]]:
    """Submit one accusation for each verdict that the protocol's verifiers can give, in any round.

    There are thousands of candidates, most of which fail the same test. A verifier that lacks a
    test gives a verdict of its own, so the candidate that exposes it is always among those sent.
    """
    genesis = plan.genesis
    culprit = byzantine_validator(plan.context.seed, genesis.committee)
    if culprit is None:
        return
    verifier = plan.context.keys.scheme.verifier()
    rules = protocol.evidence_rules(genesis.hash, genesis.committee, None, genesis.window, verifier)
    alike: dict[tuple[str, str], list[Misbehaviour]] = {}
    for each in _candidates(protocol, plan, culprit):
        alike.setdefault((each.culprit, _verdict_on(each, rules)), []).append(each)
    for (accused, _), candidates in alike.items():
        for _ in range(2 if accused == culprit else 1):  # the ledger must refuse a second proof
            proof = encode(stream.pick(candidates))
            body = tx.Evidence(misbehaviour=proof, propose_removal=bool(stream.bits(1)))
            yield stream.below(len(plan.rounds)), Draft(plan.participants.sbp, body)


def _verdict_on(accusation: Misbehaviour, rules: Rules) -> str:
    """A text that is the same for all accusations that a verifier treats alike."""
    try:
        verdict = verify(accusation, rules)
    except Exception as error:  # the run reports it, when the ledger verifies the same accusation
        return repr(error)
    return accusation.kind if verdict.holds else verdict.why


def _candidates(protocol: Declaration, plan: Plan, culprit: NodeId) -> Iterator[Misbehaviour]:
    """Offer each pair of a validator's messages as each kind of misbehaviour."""
    committee, history = plan.genesis.committee, partial(_history, protocol, plan)
    # Only a leader can be framed with its proposals.
    first_leader = protocol.leader_of(committee, 0)
    honest = committee.ids[0] if first_leader == culprit else first_leader
    lies = history(culprit, signer=culprit, lies=True)
    for accused in (honest, culprit):
        true = history(accused, signer=accused, lies=False)
        messages = (*true, *history(accused, signer=culprit, lies=True))
        for kind, first, second in product(protocol.evidence, messages, messages):
            yield Misbehaviour(kind, accused, first, second)
        yield Misbehaviour(UNKNOWN, accused, true[0], true[0])
        yield Misbehaviour("conflicting-checkpoint", accused, true[0], lies[0])
        if protocol.opens and protocol.shows_messages:
            yield from _new_views(protocol.opens, plan, accused, culprit)
    yield Misbehaviour("conflicting-checkpoint", UNKNOWN, lies[0], lies[1])


def _history(
    protocol: Declaration, plan: Plan, sender: NodeId, *, signer: NodeId, lies: bool
) -> list[Message]:
    """The messages of a validator that commits block 1 in view 0, and block 2 in view 1.

    With ``lies``, they name other blocks, and the view changes omit what was prepared. Either
    history alone has no two conflicting votes.
    """
    head, sign = (plan.genesis.hash, 0, sender), _signing(plan, signer)
    first, second = (digest_of("block", sequence, lies) for sequence in (1, 2))
    messages: list[Message] = [Checkpoint(*head, 1, first), Checkpoint(*head, 2, second)]
    if protocol.speaks_pbft_or_qbft:
        proposal = sign(protocol.proposal(*head, 0, 1, first))
        messages.append(proposal)
        for vote in protocol.votes:
            messages += (vote(*head, 0, 1, first), vote(*head, 1, 2, second))
        if protocol.family == "qbft":
            round_change: Any = protocol.changes[0]
            shown = (None, b"") if lies else (0, first)
            messages.append(round_change(*head, 1, 1, *shown))
        else:
            prepared = () if lies else (PreparedCertificate(proposal, ()),)
            messages += (ViewChange(*head, 1, 0, (), prepared), ViewChange(*head, 2, 2, (), ()))
    return [sign(message) for message in messages]


def _new_views(
    opens: Opens, plan: Plan, accused: NodeId, culprit: NodeId
) -> Iterator[Misbehaviour]:
    """Call a correct NEW-VIEW of PBFT bogus, with its own, too few, foreign or forged proofs. Only
    the first leader leads its view."""
    chain, committee = plan.genesis.hash, plan.genesis.committee
    view = 3 * len(committee.leaders)  # later than all of ``_history``
    unsigned = [ViewChange(chain, 0, id_, view, 0, (), ()) for id_ in committee.ids[1:]]
    changes = [_signing(plan, it.sender)(it) for it in unsigned[: committee.quorum]]
    if len(changes) < committee.quorum:
        return
    *others, last = changes
    foreign = _signing(plan, last.sender)(replace(last, view=view + 1))
    forged = _signing(plan, committee.ids[0])(last)
    for signer in dict.fromkeys((accused, culprit)):
        message = opens((chain, 0, accused), view, changes, _signing(plan, signer))
        for proofs in (changes, others, (*others, foreign), (*others, forged)):
            yield Misbehaviour("bogus-new-view", accused, message, message, tuple(proofs))


def _signing(plan: Plan, validator: NodeId) -> _Sign:
    return partial(signed, signer=plan.context.keys.validator(validator))
