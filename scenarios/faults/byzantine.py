"""``byzantine``: validators that deviate from the protocol."""

from __future__ import annotations

from itertools import chain
from typing import Annotated, Any, Final

import msgspec

from consensus.declaration import Declaration
from nodes.byzantine import BEHAVIOURS, COALITION
from nodes.byzantine.behaviours.mutate_round import MUTABLE
from nodes.byzantine.forging.alteration_plan import ECHO, ENDS, OPERATIONS, REPLAY
from nodes.byzantine.forging.false_certificates import BUILDS
from nodes.byzantine.forging.one_change import changes_in
from nodes.ledger.transactions import BODIES
from scenarios.errors import did_you_mean
from scenarios.faults.base import NodeFault, Selector, Whole
from scenarios.faults.primitives import Hostile, HostileInRound, Primitive
from scenarios.market.genesis_spec import PartyId
from scenarios.units import Duration, Probability

ALTER = "alter-messages"
STALL = "stall-view"
_NEWER = ("replay-proofs", ALTER, STALL)
NAMES = (*sorted(BEHAVIOURS.keys() - _NEWER), "twins", *_NEWER)
"""All behaviours. The dashboard's keys follow this order, so new ones come last."""
IN_ROUND = "mutate-round"
ONE_FIELD = "wrong-field"
ON_OPAQUE = ("silent", "withhold", "delay-proposals", "false-reply", "twins", ALTER, STALL)
"""The behaviours that needn't understand the messages between validators."""


class ByzantineFault(NodeFault, frozen=True, kw_only=True, tag="byzantine"):
    """Makes validators run a Byzantine ``behaviour``, each signing only with its own key.

    Without timing fields, the behaviour lasts for the whole run and survives crashes.
    """

    PHRASE = "{who} cheated"
    CONDITION = ("is", "Byzantine")
    ALWAYS_BY_DEFAULT = True

    behaviour: str
    """One of nodes/byzantine: accomplice, silent, withhold, equivocate, wrong-digest,
    conflicting-votes, stale-replay, future-flood, delay-proposals, censor, reorder-transactions,
    bogus-view-change, bogus-new-view, bogus-checkpoint, bogus-state, false-reply, false-proofs,
    bad-block-time, wrong-allotment, random-mutation, mutate-round, wrong-field, usurp-view, twins,
    collude, replay-proofs, alter-messages, stall-view."""
    groups: tuple[tuple[Selector, ...], ...] = ()
    """The two groups of peers that get different messages (equivocate, wrong-digest, collude,
    twins). Left out: two halves; for twins, new ones over time. For twins also several pairs,
    whose groups may be empty or overlap: the first pair is for view 0, each next one for the
    next view, the last one for all later views too."""
    receivers: tuple[Selector, ...] = ()
    """The peers affected (withhold, future-flood, mutate-round, wrong-field, usurp-view,
    alter-messages). Left out: all."""
    types: tuple[str, ...] = ()
    """The message types affected (silent, withhold, false-proofs, mutate-round, alter-messages,
    stall-view). Left out: the behaviour's own choice."""
    chance: Probability = 250_000
    """The probability of acting (stale-replay, bogus-view-change, bogus-checkpoint, bogus-state,
    false-proofs, random-mutation, wrong-field, replay-proofs, stall-view), or of one of two wrong
    times (bad-block-time)."""
    clients: tuple[PartyId, ...] = ()
    """Parties whose transactions are left out (censor), put first (reorder-transactions) or
    answered falsely (false-reply). Left out: the first client that sends one, none, all."""
    transactions: tuple[str, ...] = ()
    """Transaction types that are affected for every party, in addition to all of ``clients``."""
    delay: Duration | None = None
    """The delay of proposals (delay-proposals; left out: three quarters of the request time-out),
    the offset of their timestamps (bad-block-time), or the time between repetitions (stall-view;
    left out: three quarters of the shorter time-out)."""

    changes: tuple[str, ...] = ()
    """The parts of messages to alter. For equivocate: order, time or request of the second group's
    batch, or certificate (the V of its NEW-VIEW); by default order and time. For stale-replay:
    epoch or view, set to the current value; by default neither. For bogus-state and false-proofs:
    shape, which sends malformed answers instead of false ones. For wrong-field: type.field=value,
    like "commit.epoch=next" or "view-change.checkpoints.sequence=older"; by default a random field.
    Values are next, previous, far, reversed, repeated, empty, another (from a peer's latest
    message) and older (from the validator's own). For alter-messages: replay, echo, or
    field=value for a mutable field, like "round=far"; by default random ones. Values are next,
    previous, far, min, max, shorter, repeated, empty and another; for a certificate also
    own-repeated, own-alone, own-added, own-first, below-quorum, reversed, borrowed and mixed."""

    view: Whole | None = None
    """Only messages that name this view (mutate-round, alter-messages)."""
    field: str = "digest"
    """The message field to alter (mutate-round): view, sequence, stable, digest, batch,
    checkpoints, prepared, view_changes, pre_prepares, prepared_view; signers, which repeats the
    first embedded message; or all, which drops the whole message."""
    step: Annotated[int, msgspec.Meta(ge=-8, le=8)] = 1
    """The amount added to a numeric field (mutate-round)."""

    def check(self) -> None:
        if self.behaviour not in NAMES:
            raise ValueError(f'unknown behaviour "{self.behaviour}"; one of {", ".join(NAMES)}')
        self._check_groups()
        if self.behaviour == COALITION and len(self.nodes) < 2:
            raise ValueError("the behaviour collude needs at least two validators in `nodes`")
        if self.delay == 0:
            raise ValueError("the field `delay` must be above zero")
        for kind in self.transactions:
            if kind not in BODIES:
                raise ValueError(f'unknown transaction "{kind}"{did_you_mean(kind, BODIES)}')
        self._check_changes()

        if self.field not in MUTABLE:
            raise ValueError(f'`field` must be one of {", ".join(MUTABLE)}, not "{self.field}"')

    def _check_changes(self) -> None:
        if not self.changes or self.behaviour == ONE_FIELD:
            return  # which fields there are depends on the protocol
        if self.behaviour == ALTER:  # only the protocol's messages name their fields
            for change in (it for it in self.changes if it not in (REPLAY, ECHO)):
                name, values = change.partition("=")[0], chain(*OPERATIONS.values(), ENDS, BUILDS)
                _check_known((change,), (REPLAY, ECHO, *(f"{name}={it}" for it in values)))
            return
        known = BEHAVIOURS[self.behaviour].CHANGES if self.behaviour in BEHAVIOURS else ()
        if not known:
            raise ValueError(f"{self.behaviour} does not take the field `changes`")
        _check_known(self.changes, known)

    def _check_groups(self) -> None:
        by_view = self.behaviour == "twins" and len(self.groups) > 2
        if by_view and len(self.groups) % 2:
            raise ValueError("the field `groups` must list two groups for each view")
        if not by_view and self.groups and (len(self.groups) != 2 or not all(self.groups)):
            raise ValueError("the field `groups` must list two groups, neither of them empty")

    def meant_for(self, protocol: Declaration) -> ByzantineFault:
        own = tuple(map(protocol.own_type, self.types))
        return self if own == self.types else msgspec.structs.replace(self, types=own)

    def check_messages(self, protocol: Declaration) -> None:
        if protocol.opaque and self.behaviour not in ON_OPAQUE:
            raise ValueError(
                f"{self.behaviour} must read messages, but this protocol's are opaque; "
                f"use one of {', '.join(ON_OPAQUE)}"
            )
        needs = BEHAVIOURS[self.behaviour].NEEDS if self.behaviour in BEHAVIOURS else ()
        if not set(needs) <= set(protocol.messages):
            missing = ", ".join(kind.TYPE for kind in needs)
            raise ValueError(f"{self.behaviour} needs {missing}, which this protocol lacks")
        protocol.check_types(self.types)
        if self.behaviour == ONE_FIELD and self.changes:
            _check_known(self.changes, changes_in(protocol))

    def makes_hostile(self) -> bool:
        return True

    def inability(self) -> str:
        return "silent" if self.behaviour == "silent" and not self.types else ""

    def primitives(self) -> tuple[Primitive, ...]:
        fields: dict[str, Any] = {
            "nodes": self.selectors(),
            "behaviour": self.behaviour,
            "groups": self.groups,
            "receivers": self.receivers,
            "types": self.types,
            "chance_ppm": self.chance,
            "clients": self.clients,
            "transactions": self.transactions,
            "delay_us": self.delay or 0,
            "changes": self.changes,
        }
        if self.behaviour not in (IN_ROUND, ALTER):
            return (Hostile(**fields),)
        return (HostileInRound(**fields, view=self.view, field=self.field, step=self.step),)


def _check_known(changes: tuple[str, ...], known: tuple[str, ...]) -> None:
    possible = frozenset(known)
    for change in changes:
        if change not in possible:
            raise ValueError(
                f'`changes` has the unknown entry "{change}"{did_you_mean(change, known)}'
            )


FAMILY: Final = (ByzantineFault,)
