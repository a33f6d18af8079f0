"""Fork forensics: proves from honest validators' logs which members broke safety (rule 34).

With more than f Byzantine validators, honest ones may decide two batches for one sequence. Their
logs then convict at least f+1 Byzantine validators, and never an honest one (after Sheng et al.,
"BFT Protocol Forensics", arXiv 2010.06785).

If both batches were decided in one view, the two quorums share at least 2Q - n > f signers, all
guilty. Forks across views need the protocol's own ``Forensics``.

All functions are pure, and ``consensus.accountability.evidence`` can verify each finding on its
own.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import combinations
from typing import Any

import msgspec

from consensus.accountability.evidence import Rules, verify
from consensus.messages import Certificate, Vote
from consensus.misbehaviour import Misbehaviour
from consensus.types import Digest, NodeId, Sequence, View


class Log(msgspec.Struct, frozen=True, kw_only=True):
    """One honest validator's history, as input to fork forensics."""

    node: NodeId
    decisions: tuple[Certificate, ...]
    """The certificates of all decided batches, executed or not."""
    records: tuple[Any, ...] = ()
    """Further records collected by the protocol's ``Forensics.recall``."""


class Decision(msgspec.Struct, frozen=True, kw_only=True):
    """A batch digest decided at one sequence, with the votes for it from all validators' logs."""

    epoch: int
    view: View
    sequence: Sequence
    digest: Digest
    votes: Mapping[NodeId, Vote]


class Fork(msgspec.Struct, frozen=True):
    """Two decisions for one sequence; ``first`` is of the lower view."""

    first: Decision
    second: Decision


Blame = Callable[[Fork], Iterator[Misbehaviour]]
"""Yields candidate evidence for a fork across views; the caller verifies each item."""


class Forensics(msgspec.Struct, frozen=True):
    """A protocol's hooks for collecting history and attributing forks."""

    recall: Callable[[Any, str, View, Sequence], Any]
    """Called with (replica, event name, view, sequence) whenever a replica makes progress. Returns
    what to log: a decision's ``Certificate``, a record for ``blame``, or None."""
    blame: Callable[[Iterable[Any]], Blame]
    """Builds the function that attributes forks, from all honest validators' records."""


class Findings(msgspec.Struct, frozen=True, kw_only=True):
    """The forks found in the logs, and the evidence against their culprits."""

    forks: tuple[Fork, ...]
    """The forks, in order of sequence; empty if the logs agree."""
    proofs: tuple[Misbehaviour, ...]
    """One proof for each culprit and kind of misbehaviour, earliest first."""

    @property
    def culprits(self) -> tuple[NodeId, ...]:
        """The validators proven to have caused a fork, in the order of the evidence."""
        return tuple(dict.fromkeys(proof.culprit for proof in self.proofs))


def investigate_forks(
    logs: Iterable[Log], rules_of: Callable[[int], Rules | None], forensics: Forensics
) -> Findings:
    """Find the forks among ``logs`` and the validators that provably caused them.

    ``rules_of`` returns an epoch's verification rules, or None for an unknown epoch.
    """
    all_logs = tuple(logs)
    blame = forensics.blame(record for log in all_logs for record in log.records)
    forks = tuple(forks_of(_decisions(all_logs)))
    proofs: dict[tuple[NodeId, str], Misbehaviour] = {}
    for fork in forks:
        rules = rules_of(fork.first.epoch)
        if rules is None:
            continue
        same_view = fork.first.view == fork.second.view
        for evidence in _double_vote_evidence(fork) if same_view else blame(fork):
            key = (evidence.culprit, evidence.kind)
            if key not in proofs and verify(evidence, rules).holds:
                proofs[key] = evidence
    return Findings(forks=forks, proofs=tuple(proofs.values()))


def _decisions(logs: tuple[Log, ...]) -> list[Decision]:
    """All decisions, in order of epoch, sequence, view and digest."""
    known: dict[tuple[int, Sequence, View, Digest], dict[NodeId, Vote]] = {}
    for log in logs:
        for proof in log.decisions:
            votes = known.setdefault((proof.epoch, proof.sequence, proof.view, proof.digest), {})
            for vote in proof.votes:
                votes.setdefault(vote.sender, vote)
    return [
        Decision(epoch=epoch, view=view, sequence=sequence, digest=digest, votes=votes)
        for (epoch, sequence, view, digest), votes in sorted(known.items())
    ]


def forks_of(decisions: list[Decision]) -> Iterator[Fork]:
    """Each pair of different digests that were decided for one sequence."""
    by_slot: dict[tuple[int, Sequence], list[Decision]] = {}
    for decision in decisions:
        by_slot.setdefault((decision.epoch, decision.sequence), []).append(decision)
    for rivals in by_slot.values():
        for first, second in combinations(rivals, 2):
            if first.digest != second.digest:
                yield Fork(first, second)


def _double_vote_evidence(fork: Fork) -> Iterator[Misbehaviour]:
    """Yield evidence against each member that voted for both decisions of one view."""
    for id_, vote in fork.first.votes.items():
        other = fork.second.votes.get(id_)
        if other is not None:
            yield Misbehaviour(f"conflicting-{vote.TYPE}", id_, vote, other)
