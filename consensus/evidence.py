"""Whether misbehaviour is proven: a pure function of signed messages (rules 33 and 34).

Whoever knows the chain id, the public keys of the committee of that epoch and the window can
check, years later and without a network. A replica asks before it accuses anybody, ``chainsim
verify`` asks about a file. Nothing is believed but signatures: what no signature covers (a batch
that travels with a PRE-PREPARE's header) has no place in evidence.

An honest validator is never proven guilty, because it never signs what these rules forbid: its
sign guard is filled again from its vote log after a crash (rules 23 and 24).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import partial

import msgspec

from consensus.certificates import Authentic, signed_by_member, stable_proof_is_valid
from consensus.common.guard import guard_key, statement
from consensus.common_messages import uncovered_in
from consensus.crypto import Verifier
from consensus.messages import Checkpoint, Message, Statement, Vote
from consensus.misbehaviour import Misbehaviour
from consensus.types import Committee, Digest, Sequence


class Verdict(msgspec.Struct, frozen=True):
    """``holds``: it is proven. ``why``: in words, either way."""

    holds: bool
    why: str


class Rules(msgspec.Struct, frozen=True):
    """What the messages are held against: all of it is public and known beforehand."""

    committee: Committee
    """Of the epoch that the messages name."""
    window: Sequence
    """L: how far above its stable checkpoint a VIEW-CHANGE may reach."""
    authentic: Authentic
    """Whether a message is of that chain and epoch and its sender signed it."""
    proves: Callable[[tuple[Checkpoint, ...], Sequence], bool]
    """Whether CHECKPOINTs make a sequence stable: those with which the epoch began are of the
    committee before (rule 27)."""
    kinds: Mapping[str, Judge]
    """What can be proven in this protocol, by name."""


def public_rules(
    chain: bytes,
    committee: Committee,
    before: Committee | None,
    window: Sequence,
    verifier: Verifier,
    kinds: Mapping[str, Judge],
) -> Rules:
    """What a third party goes by; ``before`` is the committee of the epoch before, if any."""
    authentic = partial(signed_by_member, chain, committee, verifier.verify)

    def proves(proof: tuple[Checkpoint, ...], sequence: Sequence) -> bool:
        if before is not None and proof and proof[0].epoch == before.epoch:
            old = partial(signed_by_member, chain, before, verifier.verify)
            return stable_proof_is_valid(proof, sequence, None, before, old)
        return stable_proof_is_valid(proof, sequence, None, committee, authentic)

    return Rules(committee, window, authentic, proves, kinds)


def verify(misbehaviour: Misbehaviour, rules: Rules) -> Verdict:
    """Whether ``misbehaviour`` is proven by the messages that it holds."""
    what = misbehaviour
    judge = rules.kinds.get(what.kind)
    if judge is None:
        return no(f'"{what.kind}" is no kind of misbehaviour that can be proven')
    if what.culprit not in rules.committee:
        return no(f"{what.culprit} is no member of the committee of epoch {rules.committee.epoch}")
    if what.first.sender != what.culprit or what.second.sender != what.culprit:
        return no(f"not both messages are of {what.culprit}")
    extra = uncovered_in((what.first, what.second, *what.proofs))
    if extra:
        return no(f"a message carries {extra}")
    return judge(what, rules)


def conflict(what: Misbehaviour, rules: Rules) -> Verdict:
    """Two different messages of that type for one slot, checkpoint or view (rule 24)."""
    first, second = what.first, what.second
    wanted = what.kind.removeprefix("conflicting-")
    if wanted != first.TYPE or wanted != second.TYPE or what.proofs:
        return no(f"two messages of the type {wanted} are wanted, and nothing else")
    if guard_key(first) != guard_key(second):
        return no("the two are about different things: an honest validator may sign both")
    if statement(first) == statement(second):
        return no("the two say the same: repeating oneself is no misbehaviour")
    refused = unsigned((second, first), rules)
    if refused:
        return refused
    return yes(
        f"{what.culprit} signed two different {wanted.upper()} messages for {place_of(first)}: "
        f"{short(statement(first))} and {short(statement(second))}; an honest validator signs one"
    )


Judge = Callable[[Misbehaviour, Rules], Verdict]
"""Judges one kind of misbehaviour, of which the culprit is a member."""


def contradiction(commit: type[Vote], *before: type[Statement]) -> Judge:
    """Judges a vote of the type ``commit`` and an earlier step's statement, of one of the types
    ``before`` it, that name different digests at the same place."""
    last, earlier = commit.TYPE.upper(), " or ".join(kind.TYPE.upper() for kind in before)

    def judged(what: Misbehaviour, rules: Rules) -> Verdict:
        vote, other = what.first, what.second
        if not isinstance(vote, commit) or not isinstance(other, before) or what.proofs:
            return no(f"a {last} and a {earlier} are wanted, and nothing else")
        if (vote.epoch, *vote.slot()) != (other.epoch, *other.slot()):
            return no("the two are about different places: an honest validator may sign both")
        if vote.digest == other.digest:
            return no("the two name the same digest: that is how a decision is made")
        refused = unsigned((other, vote), rules)
        if refused:
            return refused
        return yes(
            f"{what.culprit} signed a {last} for {short(vote.digest)} and a {other.TYPE.upper()} "
            f"for {short(other.digest)}, both at {place_of(vote)}; an honest validator commits "
            f"only to the one digest that it accepted there"
        )

    judged.__doc__ = f"A {last}, and a {earlier} of another digest at the same place."
    return judged


def unsigned(messages: Iterable[Message], rules: Rules) -> Verdict | None:
    """A refusal if one of ``messages`` is not authentic."""
    for message in messages:
        if not rules.authentic(message):
            return no(
                f"the signature of the {message.TYPE.upper()} does not verify under the key of "
                f"{message.sender} in epoch {rules.committee.epoch} of this chain"
            )
    return None


def place_of(message: Message) -> str:
    """Where it belongs, in words."""
    view, sequence = message.slot()
    if message.TYPE == "checkpoint":
        return f"sequence {sequence}"
    return f"view {view}, sequence {sequence}" if sequence else f"view {view}"


def short(digest: Digest) -> str:
    """Its beginning, for people."""
    return f"{digest.hex()[:12]}…"


def yes(why: str) -> Verdict:
    """It is proven."""
    return Verdict(True, why)


def no(why: str) -> Verdict:
    """It is not."""
    return Verdict(False, why)
