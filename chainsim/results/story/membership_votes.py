"""Says which changes of membership Byzantine validators opposed, or had to sign."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.results.story.faults import moment
from chainsim.results.story.names import Names
from chainsim.results.summary import RunSummary
from chainsim.results.summary_parts.highlight_values import Highlights, MembershipVote
from chainsim.support.text.prose import MAX_NAMED
from chainsim.support.text.quantities import plural
from nodes.ledger.values.codes import E_QUORUM, OK

_CHANGES: Final = {"add": "the admission of", "remove": "the removal of", "rotate": "a new key for"}


def vote_clauses(summary: RunSummary, names: Names) -> Iterator[tuple[int, str]]:
    """Yield clauses on the first few contested changes of membership, each with its time."""
    votes = (summary.highlights or Highlights()).membership_votes or ()
    for vote in votes[:MAX_NAMED]:
        for clause in _clauses(vote, summary, names):
            yield vote.at_us, clause
    if rest := len(votes[MAX_NAMED:]):
        further = plural(rest, "further change")
        yield votes[-1].at_us, f"Byzantine validators opposed, or had to sign, {further}"


def _clauses(vote: MembershipVote, summary: RunSummary, names: Names) -> Iterator[str]:
    change = f"{_CHANGES[vote.change]} {names.of([vote.validator])}"
    if vote.refusers:
        when = moment(summary, vote.at_us)
        yield f"at {when}, {names.of(vote.refusers)} refused to sign {change}"
        yield _result(vote)
    if vote.needed_byzantine:
        yield (
            f"{change} needed the signatures of Byzantine validators: honest ones gave only "
            f"{vote.honest_signatures} of the {vote.needed} required"
        )
        yield f"the run assumes that {names.of(vote.byzantine)} agreed to sign"


def _result(vote: MembershipVote) -> str:
    """What became of a removal that some validators refused to sign."""
    if vote.signatures < vote.needed:
        shortfall = f"it had only {vote.signatures} of the {vote.needed} signatures required"
        return f"{shortfall}, so the ledger refused it" if vote.code == E_QUORUM else shortfall
    enough = "it had enough signatures from the others"
    if vote.code == OK:
        return f"{enough}, and the ledger accepted it"
    if vote.code:
        return f"{enough}, but the ledger refused it for another reason"
    return f"{enough}, but was in no block by the end of the run"
