"""The record of who could vote in a run, from when, and why the other validators could not.

A summary stores the record, because a trace file has neither the state of the links nor the blocks
that change the validator set.
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Final

import msgspec

from chainsim.trace.inability import Inability
from consensus.types import NodeId

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from chainsim.trace.voting import Voting

AFTER_EFFECTS: Final = (Inability.ALONE, Inability.MUTED, Inability.DISPUTING, Inability.HALTED)
"""The states that can keep a running validator from voting even after their cause, a fault, is
over: it waits alone for a view change that nobody joins, or its state differs from that of its
peers."""
MIN_EFFECT_US: Final = 1_000_000
"""The minimum length of an after-effect. This filters out normal view changes, in which the first
validator to ask is briefly alone."""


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


class Voters(msgspec.Struct, frozen=True, dict=True):
    """A run's validator sets, and the periods in which their members could not vote."""

    sets: tuple[ValidatorSet, ...]
    exclusions: tuple[Exclusion, ...] = ()
    alone: dict[NodeId, int] = {}
    """The members that wait alone for a new leader at the end, with the time at which each left
    its view. They don't vote, but aren't excluded: a view change would bring them back."""
    muted: tuple[NodeId, ...] = ()
    """The nodes that, at the end, have stopped voting because they found their own state wrong."""
    lone_waits: tuple[Exclusion, ...] = ()
    """The periods in which members waited alone for a new leader; empty up to release 0.16.0."""

    @property
    def absences(self) -> tuple[Exclusion, ...]:
        """All periods in which a member took no part in deciding blocks."""
        return *self.lone_waits, *self.exclusions

    @cached_property
    def _lasting_absences(self) -> list[Exclusion]:
        return [absence for absence in self.absences if absence.why in AFTER_EFFECTS]

    def absent_at(self, at_us: int) -> dict[NodeId, Exclusion]:
        """The state of each member that takes no part at a time, in proposer order."""
        absent = {absence.node: absence for absence in self.absences if absence.covers(at_us)}
        return {node: absent[node] for node in self.set_at(at_us).members if node in absent}

    def after_effects(self, nodes: Collection[NodeId], from_us: int) -> list[Exclusion]:
        """The lasting effects on ``nodes`` of a fault that began at ``from_us``: their later
        periods in one of the ``AFTER_EFFECTS``, except those shorter than ``MIN_EFFECT_US``."""
        effects = [absence for absence in self._lasting_absences if absence.node in nodes]
        # Skip nodes that were in such a state before the fault, which then didn't cause it.
        already = {effect.node for effect in effects if effect.covers(from_us - 1)}
        later = (
            effect for effect in effects if effect.from_us >= from_us and effect.node not in already
        )
        return [effect for effect in later if effect.covers(effect.from_us + MIN_EFFECT_US)]

    def set_at(self, at_us: int) -> ValidatorSet:
        return next(validators for validators in reversed(self.sets) if validators.from_us <= at_us)

    def out_at(self, at_us: int) -> dict[NodeId, Inability]:
        """The members that can't vote at a time, not even under a new leader."""
        absent = self.absent_at(at_us)
        return {
            node: absence.why
            for node, absence in absent.items()
            if absence.why is not Inability.ALONE
        }

    def spare_at(self, at_us: int) -> int:
        """The number of voters beyond a quorum; negative without a quorum."""
        validators = self.set_at(at_us)
        return len(validators.members) - len(self.out_at(at_us)) - validators.quorum


class _ExclusionLog:
    """Turns the successive states of validators into periods."""

    def __init__(self) -> None:
        self._changes: Final[dict[NodeId, list[tuple[int, Inability | None]]]] = {}
        """For each validator, the times at which its inability changed, with the new one."""

    def update(self, at_us: int, out: Mapping[NodeId, Inability]) -> None:
        for node in {*self._changes, *out}:
            changes = self._changes.setdefault(node, [])
            if changes and changes[-1][0] == at_us:
                changes.pop()  # only the last state of an instant counts
            before = changes[-1][1] if changes else None
            if out.get(node) is not before:
                changes.append((at_us, out.get(node)))

    def read(self) -> tuple[Exclusion, ...]:
        exclusions = []
        for node, changes in self._changes.items():
            ends_us = [*(at_us for at_us, _ in changes[1:]), None]
            for (from_us, why), until_us in zip(changes, ends_us, strict=False):
                if why:
                    exclusions.append(Exclusion(node, why, from_us, until_us))
        return tuple(sorted(exclusions, key=lambda exclusion: (exclusion.from_us, exclusion.node)))


class VoterLog:
    """Builds the record from the successive states of ``voting``."""

    def __init__(self, voting: Voting) -> None:
        self._voting: Final = voting
        self._sets: Final[list[ValidatorSet]] = []
        self._excluded: Final = _ExclusionLog()
        self._alone: Final = _ExclusionLog()
        self.update(0)

    def update(self, at_us: int) -> None:
        """Notes a change of the members, their processes or their links."""
        committee = self._voting.committee
        if not self._sets or self._sets[-1].members != committee.ids:
            limits = committee.quorum, committee.max_byzantine
            self._sets.append(ValidatorSet(at_us, committee.ids, *limits))
        self._excluded.update(at_us, self._voting.excluded())

    def update_views(self, at_us: int) -> None:
        """Notes who waits alone, which also changes when a validator leaves or enters a view."""
        self._alone.update(at_us, dict.fromkeys(self._voting.alone(), Inability.ALONE))

    def read(self) -> Voters:
        voting, exclusions = self._voting, self._excluded.read()
        return Voters(
            tuple(self._sets), exclusions, voting.alone(), voting.muted(), self._alone.read()
        )
