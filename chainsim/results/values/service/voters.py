"""The record of who could vote in a run, from when, and why the other validators could not.

A summary stores the record, because a trace file has neither the state of the links nor the blocks
that change the validator set.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from chainsim.trace.inability import Inability
from consensus.types import NodeId

if TYPE_CHECKING:
    from chainsim.trace.voting import Voting


class ValidatorSet(msgspec.Struct, frozen=True):
    """The validators from ``from_us`` until the next set."""

    from_us: int
    members: tuple[NodeId, ...]
    quorum: int
    tolerated: int
    """The number of Byzantine members that the set tolerates."""


class Exclusion(msgspec.Struct, frozen=True):
    """A period in which a member could not vote; ``until_us`` is None if it has not ended."""

    node: NodeId
    why: Inability
    from_us: int
    until_us: int | None = None

    def covers(self, at_us: int) -> bool:
        return self.from_us <= at_us and (self.until_us is None or at_us < self.until_us)


class Voters(msgspec.Struct, frozen=True):
    """A run's validator sets, and the periods in which their members could not vote."""

    sets: tuple[ValidatorSet, ...]
    exclusions: tuple[Exclusion, ...] = ()
    alone: dict[NodeId, int] = {}
    """The members that wait alone for a new leader at the end, with the time at which each left
    its view. They don't vote, but aren't excluded: a view change would bring them back."""
    muted: tuple[NodeId, ...] = ()
    """The nodes that a noticed miscalculation bars from voting at the end, running or not."""

    def set_at(self, at_us: int) -> ValidatorSet:
        return next(each for each in reversed(self.sets) if each.from_us <= at_us)

    def out_at(self, at_us: int) -> dict[NodeId, Inability]:
        """The members that can't vote at a time, in proposer order."""
        out = {each.node: each.why for each in self.exclusions if each.covers(at_us)}
        return {node: out[node] for node in self.set_at(at_us).members if node in out}

    def spare_at(self, at_us: int) -> int:
        """The number of voters beyond a quorum; negative without a quorum."""
        validators = self.set_at(at_us)
        return len(validators.members) - len(self.out_at(at_us)) - validators.quorum


class VoterLog:
    """Builds the record from the successive states of ``voting``."""

    def __init__(self, voting: Voting) -> None:
        self._voting: Final = voting
        self._sets: Final[list[ValidatorSet]] = []
        self._changes: Final[dict[NodeId, list[tuple[int, Inability | None]]]] = {}
        """For each validator, the times at which its inability changed, with the new one."""
        self.update(0)

    def update(self, at_us: int) -> None:
        committee, out = self._voting.committee, self._voting.excluded()
        if not self._sets or self._sets[-1].members != committee.ids:
            limits = committee.quorum, committee.max_byzantine
            self._sets.append(ValidatorSet(at_us, committee.ids, *limits))
        for node in {*self._changes, *out}:
            changes = self._changes.setdefault(node, [])
            if changes and changes[-1][0] == at_us:
                changes.pop()  # only the last state of an instant counts
            before = changes[-1][1] if changes else None
            if out.get(node) is not before:
                changes.append((at_us, out.get(node)))

    def read(self) -> Voters:
        exclusions = []
        for node, changes in self._changes.items():
            ends_us = [*(at_us for at_us, _ in changes[1:]), None]
            for (from_us, why), until_us in zip(changes, ends_us, strict=False):
                if why:
                    exclusions.append(Exclusion(node, why, from_us, until_us))
        exclusions.sort(key=lambda exclusion: (exclusion.from_us, exclusion.node))
        voting = self._voting
        return Voters(tuple(self._sets), tuple(exclusions), voting.alone(), voting.muted())
