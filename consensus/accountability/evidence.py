"""Decides whether signed messages prove that a validator misbehaved, e.g. by voting twice.

It works offline from the chain id, the epoch's public keys and the window. Replicas use it before
they report a peer, and ``chainsim verify`` uses it on files. Evidence must not contain unsigned
content, such as the batch attached to a PRE-PREPARE.

An honest validator is never proven guilty: it logs what it signs, and refuses to sign a conflicting
message even after a crash. Rule numbers are those of ``consensus/pbft/README.md``.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import partial

import msgspec

from consensus.accountability.sign_guard import guard_key, statement
from consensus.certificates import Authentic, signed_by_member, stable_proof_flaw
from consensus.crypto import Verifier
from consensus.messages import Checkpoint, Message, Statement, Vote
from consensus.messages.common import uncovered_in
from consensus.misbehaviour import Misbehaviour
from consensus.types import Committee, Digest, Sequence


class Verdict(msgspec.Struct, frozen=True):
    """Whether evidence proves misbehaviour (``holds``), with an explanation (``why``).

    The explanation is stored in receipts and evidence files, so its text must not be reworded.
    """

    holds: bool
    why: str


class Rules(msgspec.Struct, frozen=True):
    """The public parameters against which evidence is verified."""

    committee: Committee
    """The committee of the epoch that the messages name."""
    window: Sequence
    """The log window L: how far above its stable checkpoint a VIEW-CHANGE may reach."""
    authentic: Authentic
    """Checks a message's chain, epoch and signature."""
    proves: Callable[[tuple[Checkpoint, ...], Sequence], bool]
    """Checks that the given CHECKPOINT messages prove a stable checkpoint at the given sequence.
    The checkpoint at which an epoch begins is signed by the previous committee (rule 27)."""
    kinds: Mapping[str, Judge]
    """The verifier of each provable kind of misbehaviour, by name."""


def public_rules(
    chain: bytes,
    committee: Committee,
    before: Committee | None,
    window: Sequence,
    verifier: Verifier,
    kinds: Mapping[str, Judge],
) -> Rules:
    """Build ``Rules`` from public keys alone, for a verifier that is not a replica. ``before`` is
    the previous epoch's committee, if any."""
    authentic = partial(signed_by_member, chain, committee, verifier.verify)

    def proves(proof: tuple[Checkpoint, ...], sequence: Sequence) -> bool:
        if before is not None and proof and proof[0].epoch == before.epoch:
            old = partial(signed_by_member, chain, before, verifier.verify)
            return stable_proof_flaw(proof, sequence, None, before, old) is None
        return stable_proof_flaw(proof, sequence, None, committee, authentic) is None

    return Rules(committee, window, authentic, proves, kinds)


def verify(misbehaviour: Misbehaviour, rules: Rules) -> Verdict:
    """Check whether the messages in ``misbehaviour`` prove it."""
    what = misbehaviour
    judge = rules.kinds.get(what.kind)
    if judge is None:
        return no(f'"{what.kind}" is no kind of misbehaviour that can be proven')
    if what.culprit not in rules.committee:
        return no(f"{what.culprit} is no member of the committee of epoch {rules.committee.epoch}")
    if what.first.sender != what.culprit or what.second.sender != what.culprit:
        return no(f"not both messages are of {what.culprit}")
    unsigned_content = uncovered_in((what.first, what.second, *what.proofs))
    if unsigned_content:
        return no(f"a message carries {unsigned_content}")
    return judge(what, rules)


def conflict(what: Misbehaviour, rules: Rules) -> Verdict:
    """Judge the claim that a validator signed two conflicting messages of one type (rule 24)."""
    first, second = what.first, what.second
    kind = what.kind.removeprefix("conflicting-")
    if kind != first.TYPE or kind != second.TYPE or what.proofs:
        return no(f"two messages of the type {kind} are wanted, and nothing else")
    if guard_key(first) != guard_key(second):
        return no("the two are about different things: an honest validator may sign both")
    if statement(first) == statement(second):
        return no("the two say the same: repeating oneself is no misbehaviour")
    refused = reject_if_unsigned((second, first), rules)
    if refused:
        return refused
    return yes(
        f"{what.culprit} signed two different {kind.upper()} messages for {place_of(first)}: "
        f"{short(statement(first))} and {short(statement(second))}; an honest validator signs one"
    )


Judge = Callable[[Misbehaviour, Rules], Verdict]
"""Verifies one kind of misbehaviour; the culprit is already known to be a member."""


def contradiction_judge(commit: type[Vote], *before: type[Statement]) -> Judge:
    """Build the verifier for a validator that accepts one digest for a slot and commits to another.

    ``commit`` is the type of the COMMIT, and ``before`` has the types of earlier phases' messages.
    """
    last, earlier = commit.TYPE.upper(), " or ".join(kind.TYPE.upper() for kind in before)

    def judged(what: Misbehaviour, rules: Rules) -> Verdict:
        vote, other = what.first, what.second
        if not isinstance(vote, commit) or not isinstance(other, before) or what.proofs:
            return no(f"a {last} and a {earlier} are wanted, and nothing else")
        if (vote.epoch, *vote.slot()) != (other.epoch, *other.slot()):
            return no("the two are about different places: an honest validator may sign both")
        if vote.digest == other.digest:
            return no("the two name the same digest: that is how a decision is made")
        refused = reject_if_unsigned((other, vote), rules)
        if refused:
            return refused
        return yes(
            f"{what.culprit} signed a {last} for {short(vote.digest)} and a {other.TYPE.upper()} "
            f"for {short(other.digest)}, both at {place_of(vote)}; an honest validator commits "
            f"only to the one digest that it accepted there"
        )

    judged.__doc__ = f"A validator's {last} and its {earlier} for one slot name different digests."
    return judged


def reject_if_unsigned(messages: Iterable[Message], rules: Rules) -> Verdict | None:
    """Return a negative verdict if any of ``messages`` is not authentic, else None."""
    for message in messages:
        if not rules.authentic(message):
            return no(
                f"the signature of the {message.TYPE.upper()} does not verify under the key of "
                f"{message.sender} in epoch {rules.committee.epoch} of this chain"
            )
    return None


def place_of(message: Message) -> str:
    """Format the view and sequence of ``message`` for display."""
    view, sequence = message.slot()
    if message.TYPE == "checkpoint":
        return f"sequence {sequence}"
    return f"view {view}, sequence {sequence}" if sequence else f"view {view}"


def short(digest: Digest) -> str:
    """Abbreviate a digest for display."""
    return f"{digest.hex()[:12]}…"


def yes(why: str) -> Verdict:
    """Return the verdict that the misbehaviour is proven."""
    return Verdict(True, why)


def no(why: str) -> Verdict:
    """Return the verdict that the misbehaviour is not proven."""
    return Verdict(False, why)
