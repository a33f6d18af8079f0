"""Generates EVIDENCE transactions, to test that the ledger accepts only true accusations.

Such a transaction accuses a validator of misbehaviour, and shows its signed messages. Some
generated ones are real proofs against a Byzantine validator, the *culprit*. The others try to frame
an honest validator, with harmless messages of its own and with forgeries in its name. The check
``authority`` fails if the ledger accepts one of those. The module ``extremes`` inserts them into a
``Plan``: random transactions, grouped in rounds, for a ledger without a network.
"""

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
"""One seed in this many has a Byzantine validator. Only those seeds get accusations."""

_Sign = Callable[[Any], Any]


def byzantine_validator(seed: int, committee: Committee) -> str | None:
    """The validator that signs conflicting messages in a seed's runs; most seeds have none. It is
    never the first, whose ledger the checks read."""
    stream, others = Stream(seed, "explore/double-signer"), committee.ids[1:]
    return stream.pick(others) if others and not stream.below(BYZANTINE_ODDS) else None


def accusations(protocol: Declaration, plan: Plan, stream: Stream) -> Iterator[tuple[int, Draft]]:
    """Yield (round of the plan, transaction) for a small, representative set of accusations.

    There are thousands of candidates, and most are rejected for the same reason. So they are
    grouped by the protocol's verdict, and one of each group is sent. If the verifier has a bug that
    lets a false accusation pass, that accusation gets a group of its own, and so is sent.
    """
    genesis = plan.genesis
    culprit = byzantine_validator(plan.context.seed, genesis.committee)
    if culprit is None:
        return
    verifier = plan.context.keys.scheme.verifier()
    rules = protocol.evidence_rules(genesis.hash, genesis.committee, None, genesis.window, verifier)
    by_verdict: dict[tuple[str, str], list[Misbehaviour]] = {}
    for accusation in _candidates(protocol, plan, culprit):
        key = accusation.culprit, _equivalence_key(accusation, rules)
        by_verdict.setdefault(key, []).append(accusation)
    for (accused, _), candidates in by_verdict.items():
        for _ in range(2 if accused == culprit else 1):  # the ledger must refuse a second proof
            proof = encode(stream.pick(candidates))
            body = tx.Evidence(misbehaviour=proof, propose_removal=bool(stream.bits(1)))
            # The central bank (``sbp``) sends the accusation.
            yield stream.below(len(plan.rounds)), Draft(plan.participants.sbp, body)


def _equivalence_key(accusation: Misbehaviour, rules: Rules) -> str:
    """A text that is the same for all accusations that a verifier treats alike."""
    try:
        verdict = verify(accusation, rules)
    except Exception as error:  # the ledger will raise it again in the run, which reports it
        return repr(error)
    return accusation.kind if verdict.holds else verdict.why


def _candidates(protocol: Declaration, plan: Plan, culprit: NodeId) -> Iterator[Misbehaviour]:
    """Offer each pair of a validator's messages as each kind of misbehaviour."""
    committee, history = plan.genesis.committee, partial(_validator_messages, protocol, plan)
    # Only a leader can be framed with its proposals.
    first_leader = protocol.leader_of(committee, 0)
    honest = committee.ids[0] if first_leader == culprit else first_leader
    lies = history(culprit, signer=culprit, lies=True)
    for accused in (honest, culprit):
        truthful = history(accused, signer=accused, lies=False)
        messages = (*truthful, *history(accused, signer=culprit, lies=True))
        for kind, first, second in product(protocol.evidence, messages, messages):
            yield Misbehaviour(kind, accused, first, second)
        # Add malformed accusations, such as one of an unknown kind.
        yield Misbehaviour(UNKNOWN, accused, truthful[0], truthful[0])
        yield Misbehaviour("conflicting-checkpoint", accused, truthful[0], lies[0])
        if protocol.opens and protocol.shows_votes:
            yield from _new_view_accusations(protocol.opens, plan, accused, culprit)
    yield Misbehaviour("conflicting-checkpoint", UNKNOWN, lies[0], lies[1])


def _validator_messages(
    protocol: Declaration, plan: Plan, sender: NodeId, *, signer: NodeId, lies: bool
) -> list[Message]:
    """The messages of a validator that commits block 1 in view 0, and block 2 in view 1.

    They bear the name of ``sender`` and the signature of ``signer``. With ``lies``, they name other
    blocks, and the view changes omit what was prepared. Each version is consistent by itself, so
    conflicting votes arise only from mixing the two.
    """
    # A message's fields begin with (chain, epoch, sender); a vote adds (view, sequence, digest).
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
            round_and_digest = (None, b"") if lies else (0, first)
            messages.append(round_change(*head, 1, 1, *round_and_digest))
        else:
            prepared = () if lies else (PreparedCertificate(proposal, ()),)
            messages += (ViewChange(*head, 1, 0, (), prepared), ViewChange(*head, 2, 2, (), ()))
    return [sign(message) for message in messages]


def _new_view_accusations(
    opens: Opens, plan: Plan, accused: NodeId, culprit: NodeId
) -> Iterator[Misbehaviour]:
    """Yield false accusations that a correct PBFT NEW-VIEW is bogus; ``opens`` builds that message.

    The supposed proof is the message's VIEW-CHANGEs: all of them, all but one, or with one replaced
    by a message of another view or by a forgery.
    """
    chain, committee = plan.genesis.hash, plan.genesis.committee
    # The leaders take turns, so the leader of view 0 also leads this view.
    view = 3 * len(committee.leaders)  # later than all of ``_validator_messages``
    unsigned = [ViewChange(chain, 0, id_, view, 0, (), ()) for id_ in committee.ids[1:]]
    changes = [_signing(plan, change.sender)(change) for change in unsigned[: committee.quorum]]
    if len(changes) < committee.quorum:
        return
    *others, last = changes
    of_other_view = _signing(plan, last.sender)(replace(last, view=view + 1))
    forged = _signing(plan, committee.ids[0])(last)
    for signer in dict.fromkeys((accused, culprit)):
        message = opens((chain, 0, accused), view, changes, _signing(plan, signer))
        for proofs in (changes, others, (*others, of_other_view), (*others, forged)):
            yield Misbehaviour("bogus-new-view", accused, message, message, tuple(proofs))


def _signing(plan: Plan, validator: NodeId) -> _Sign:
    return partial(signed, signer=plan.context.keys.validator(validator))
