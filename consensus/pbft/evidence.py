"""Verifies accusations that are specific to PBFT, such as a forged NEW-VIEW (rules 33 and 34).

An accusation (``Misbehaviour``) consists of signed messages, so a third party can check it. Each
verifier returns ``yes`` if they prove the accused guilty, else ``no``, with the reason. As in the
PBFT paper, V is the list of VIEW-CHANGEs that a NEW-VIEW names, and O the proposals that it
repeats. Rule numbers refer to README.md.
"""

from collections.abc import Mapping
from typing import Final

from consensus.accountability.evidence import (
    Judge,
    Rules,
    Verdict,
    conflict,
    contradiction_judge,
    no,
    place_of,
    reject_if_unsigned,
    short,
    yes,
)
from consensus.messages import Commit, NewView, Prepare, PrePrepare, ViewChange
from consensus.misbehaviour import Misbehaviour
from consensus.pbft.new_view import new_view_flaw, select, view_change_is_valid


def _judge_bogus_new_view(charge: Misbehaviour, rules: Rules) -> Verdict:
    """Judge the claim that a NEW-VIEW does not follow from the VIEW-CHANGEs that it names."""
    # An accusation has two messages. This kind needs only one, and gives it twice.
    message = charge.first
    if not isinstance(message, NewView) or charge.second != message:
        return no("one NEW-VIEW is wanted, twice")
    if rules.committee.primary(message.view) != message.sender:
        return no(f"{message.sender} is not the primary of view {message.view}: nobody heeds it")
    refused = reject_if_unsigned((message,), rules)
    if refused:
        return refused
    started = f"{charge.culprit} started view {message.view} with a NEW-VIEW that"
    if new_view_flaw(message, rules.committee, rules.window, rules.authentic):
        return yes(
            f"{started} does not name a quorum of {rules.committee.quorum} members in V, or whose "
            f"O is not at most {rules.window} PRE-PREPAREs of its own, signed, for that view"
        )
    voters: list[ViewChange] = []
    for proof in charge.proofs:
        named = (proof.sender, proof.digest_bytes) in message.view_changes
        if not isinstance(proof, ViewChange) or not named:
            return no("a proof is no VIEW-CHANGE that V names")
        voters.append(proof)
    refused = reject_if_unsigned(voters, rules)
    if refused:
        return refused
    for voter in voters:
        valid = view_change_is_valid(
            voter, rules.committee, rules.window, rules.authentic, rules.proves
        )
        if voter.view != message.view or not valid:
            return yes(
                f"{started} counts a VIEW-CHANGE of {voter.sender} which is not valid for that view"
            )
    if [voter.sender for voter in voters] != [sender for sender, _ in message.view_changes]:
        return no("VIEW-CHANGEs that V names are missing: what follows from V can't be computed")
    return _judge_reproposals(message, voters, started)


def _judge_reproposals(message: NewView, voters: list[ViewChange], started: str) -> Verdict:
    """Compare the NEW-VIEW's proposals with those that its VIEW-CHANGEs require (rule 14).
    ``started`` is the beginning of the verdict's sentence."""
    offered = tuple((p.sequence, p.digest) for p in message.pre_prepares)
    selected = select(voters).proposals
    if offered == selected:
        return no("O follows from V: the NEW-VIEW is what it must be")
    sequence = next(
        (n for (n, wanted), got in zip(selected, offered, strict=False) if (n, wanted) != got),
        None,
    )
    if sequence is None:
        return yes(
            f"{started} proposes {len(offered)} slots again, where its VIEW-CHANGEs select "
            f"{len(selected)}"
        )
    wanted = dict(selected)[sequence]
    got = dict(offered).get(sequence)
    shown = "nothing" if got is None else short(got)
    return yes(
        f"{started} proposes {shown} at sequence {sequence}, where its VIEW-CHANGEs select "
        f"{short(wanted)}"
    )


def _forgotten_commit(charge: Misbehaviour, rules: Rules) -> Verdict:
    """Judge the claim that a validator hid a prepared certificate in a view change (rule 34).

    Its COMMIT shows that it had the certificate, so its later VIEW-CHANGEs must contain it.
    """
    vote, change = charge.first, charge.second
    if not isinstance(vote, Commit) or not isinstance(change, ViewChange) or charge.proofs:
        return no("a COMMIT and a VIEW-CHANGE are wanted, and nothing else")
    if change.view <= vote.view:
        return no("the VIEW-CHANGE is for no later view than that of the COMMIT")
    if change.stable >= vote.sequence:
        return no("the VIEW-CHANGE has a stable checkpoint there: nothing had to be shown")
    if any(p.sequence == vote.sequence and p.view >= vote.view for p in change.prepared):
        return no("the VIEW-CHANGE shows a prepared certificate of that view or a later one")
    refused = reject_if_unsigned((change, vote), rules)
    if refused:
        return refused
    return yes(
        f"{charge.culprit} signed a COMMIT for {short(vote.digest)} at {place_of(vote)}, which it "
        f"may only once that is prepared with it; its VIEW-CHANGE for view {change.view}, with "
        f"stable checkpoint {change.stable}, shows no prepared certificate of view {vote.view} or "
        f"later for that sequence. An honest validator carries it until a checkpoint covers it"
    )


KINDS: Final[Mapping[str, Judge]] = {
    "conflicting-pre-prepare": conflict,
    "conflicting-prepare": conflict,
    "conflicting-commit": conflict,
    "conflicting-checkpoint": conflict,
    "conflicting-view-change": conflict,
    "conflicting-new-view": conflict,
    "bogus-new-view": _judge_bogus_new_view,
    "forgotten-commit": _forgotten_commit,
    "contradicted-commit": contradiction_judge(Commit, PrePrepare, Prepare),
}
"""The verifier of each kind of misbehaviour. The last two come to light only when validators' logs
are compared after a fork (rule 34)."""
