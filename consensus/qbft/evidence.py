"""Verifies accusations of misbehaviour against QBFT validators (rule 15).

An accusation consists of signed messages, so a third party can check it. Each verifier returns
``yes`` if they prove the accused guilty, else ``no``, with the reason. ``view`` is QBFT's round.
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
from consensus.misbehaviour import Misbehaviour
from consensus.qbft.messages import Commit, Prepare, RoundChange


def keeps(change: RoundChange, vote: Commit) -> bool:
    """Whether a validator's ROUND-CHANGE is consistent with a COMMIT that it also signed.

    A ROUND-CHANGE for a later round of the same height must report the committed block as prepared
    in the COMMIT's round, or report a block prepared in a later round.
    """
    if change.sequence != vote.sequence or change.view <= vote.view:
        return True
    if change.prepared_view is None or change.prepared_view < vote.view:
        return False
    return change.prepared_view > vote.view or change.prepared_digest == vote.digest


def _forgotten_commit(what: Misbehaviour, rules: Rules) -> Verdict:
    """Judge the claim that a validator's ROUND-CHANGE hid a block for which it had sent COMMIT."""
    vote, change = what.first, what.second
    if not isinstance(vote, Commit) or not isinstance(change, RoundChange) or what.proofs:
        return no("a COMMIT and a ROUND-CHANGE are wanted, and nothing else")
    if keeps(change, vote):
        return no("the two go together: an honest validator may sign both")
    refused = reject_if_unsigned((change, vote), rules)
    if refused:
        return refused
    shown = "nothing prepared"
    if change.prepared_view is not None:
        shown = f"{short(change.prepared_digest)}, prepared in round {change.prepared_view}"
    return yes(
        f"{what.culprit} signed a COMMIT for {short(vote.digest)} at {place_of(vote)}, which it "
        f"may only once that is prepared with it; its ROUND-CHANGE for round {change.view} shows "
        f"{shown}. An honest validator shows the block of the highest round in which it had one"
    )


KINDS: Final[Mapping[str, Judge]] = {
    "conflicting-proposal": conflict,
    "conflicting-prepare": conflict,
    "conflicting-commit": conflict,
    "conflicting-round-change": conflict,
    "conflicting-checkpoint": conflict,
    "forgotten-commit": _forgotten_commit,
    "contradicted-commit": contradiction_judge(Commit, Prepare),
}
"""The verifier of each kind of misbehaviour. The last two kinds are found by the analysis of a fork
(forensics)."""
