"""Validators deviate from the protocol.

This module has the fields of the fault ``byzantine``, and their validation. The *behaviours*, such
as ``censor``, are implemented in ``nodes.byzantine``. Their names appear in parentheses below, to
say which behaviour reads a field. A *coalition* is a group of Byzantine validators that share their
keys, and *twins* are two copies of one validator. ``scenarios.faults.base`` explains the class
variables and the overridden methods.
"""

from collections.abc import Iterable
from typing import Annotated, Any, Final

import msgspec

from consensus.declaration import Declaration
from consensus.declaring.lookup import is_withheld
from consensus.types import TWIN
from nodes.byzantine import BEHAVIOURS, Behaviour, behaviour_traits, is_user_attack
from nodes.byzantine.users import arranges_blocks
from nodes.ledger.transactions import BODIES
from scenarios.errors import did_you_mean
from scenarios.faults.base import Fault, NodeFault, Selector, Whole
from scenarios.faults.primitives import Hostile, HostileInRound, Primitive
from scenarios.support.users_classes import find_attack
from scenarios.tables.genesis_spec import PartyId
from scenarios.values.units import Duration, Probability

ALTER: Final = "alter-messages"
STALL: Final = "stall-view"
ONE_FIELD: Final = "wrong-field"


class ByzantineFault(NodeFault, frozen=True, kw_only=True, tag="byzantine"):
    """Makes validators run a Byzantine ``behaviour``, with no keys but their coalition's.

    Without timing fields, the behaviour lasts for the whole run and survives crashes. Each
    behaviour reads only some of the other fields; docs/fields/faults.md lists them.

    Under ``veto``, ``spend-twice`` and ``fake-payment``, members neither send nor sign the removal
    of a member. If the fault selects them only during the run, as ``primary`` does, they sign it,
    and then try to keep it out of blocks. Under all other behaviours, they sign what the scenario
    asks them to.
    """

    PHRASE = "{who} cheated"
    ALWAYS_BY_DEFAULT = True

    behaviour: str
    """The name of a behaviour, such as silent or censor, or your own attack as module:Class."""
    groups: tuple[tuple[Selector, ...], ...] = ()
    """The two groups of peers that get different messages. Left out: two halves; for twins, new
    ones over time. For twins also several pairs, whose groups may be empty or overlap: the first
    pair is for view 0, each next one for the next view, the last one for all later views too."""
    receivers: tuple[Selector, ...] = ()
    """The peers affected. Left out: all."""
    types: tuple[str, ...] = ()
    """The message types affected. Left out: the behaviour's own choice."""
    chance: Probability = 250_000
    """The probability of acting, or of one of two wrong times (bad-block-time)."""
    clients: tuple[PartyId, ...] = ()
    """Parties whose transactions are left out (censor), put first (reorder-transactions) or
    attacked by another behaviour. Without this field and ``transactions``, censor picks the first
    client that sends a request, reorder-transactions puts none first, and the others attack all."""
    transactions: tuple[str, ...] = ()
    """Transaction types that are affected for every party, in addition to all of ``clients``. For
    veto, spend-twice and fake-payment, a transaction must match both lists instead. Left out: veto
    attacks all types, and the other two TRANSFER and PAYMENT_QUEUE. To ``censor`` one transaction
    of one party, give only ``clients``, and start the fault when that transaction is due."""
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
    For alter-messages: replay, echo, or field=value for a mutable field, like "round=far"; by
    default random ones. docs/fields/faults.md lists the values of both."""

    view: Whole | None = None
    """Only messages that name this view."""
    field: str = "digest"
    """The message field to alter (mutate-round): view, sequence, stable, digest, batch,
    checkpoints, prepared, view_changes, pre_prepares, prepared_view; signers, which repeats the
    first embedded message; or all, which drops the whole message."""
    step: Annotated[int, msgspec.Meta(ge=-8, le=8)] = 1
    """The amount added to a numeric field (mutate-round)."""
    named: bool | None = None
    """Whether faults and a step's ``via`` can name the second copy of twins, as ``v0'``, and so
    replace ``groups``. Otherwise the faults of ``v0`` hit both copies."""

    @property
    def traits(self) -> type[Behaviour]:
        """The class that declares what the behaviour does."""
        return behaviour_traits(self.behaviour)

    def selects(self, party: str, type_: str) -> bool:
        """Whether ``clients`` and ``transactions`` aim at a party's transaction of this type."""
        return self.traits.selects(self.clients, self.transactions, party, type_)

    def given_options(self) -> tuple[str, ...]:
        """The behaviour's options that differ from their defaults."""
        others = (*NodeFault.__struct_fields__, "behaviour")
        options = (field for field in msgspec.structs.fields(self) if field.name not in others)
        return tuple(field.name for field in options if getattr(self, field.name) != field.default)

    def check(self) -> None:
        from nodes.byzantine.behaviours.mutate_round import MUTABLE

        if self.behaviour not in BEHAVIOURS and not is_user_attack(self.behaviour):
            names = ", ".join((*BEHAVIOURS, "or your own as module:Class"))
            raise ValueError(f'unknown behaviour "{self.behaviour}"; one of {names}')
        self._check_groups()
        if self.named and self.traits.HAS_TWIN:
            self._check_named()
        if self.delay == 0:
            raise ValueError("the field `delay` must be above zero")
        for kind in self.transactions:
            if kind not in BODIES:
                raise ValueError(f'unknown transaction "{kind}"{did_you_mean(kind, BODIES)}')
        if self.field not in MUTABLE:
            raise ValueError(f'`field` must be one of {", ".join(MUTABLE)}, not "{self.field}"')

    def _check_groups(self) -> None:
        by_view = self.traits.HAS_TWIN and len(self.groups) > 2
        if by_view and len(self.groups) % 2:
            raise ValueError("the field `groups` must list two groups for each view")
        if not by_view and self.groups and (len(self.groups) != 2 or not all(self.groups)):
            raise ValueError("the field `groups` must list two groups, neither of them empty")

    def _check_named(self) -> None:
        if self.groups:
            raise ValueError("`named` twins reach all peers; replace `groups` with a partition")
        for selector in self.selectors():
            if ":" in selector or selector == "primary":
                raise ValueError(f'`named` twins need the id of a validator, not "{selector}"')

    def meant_for(self, protocol: Declaration) -> ByzantineFault:
        translated = tuple(map(protocol.own_type, self.types))
        return self if translated == self.types else msgspec.structs.replace(self, types=translated)

    def check_messages(self, protocol: Declaration) -> None:
        kind = self.traits
        if protocol.opaque and kind.READS_MESSAGES:
            others = (name for name, other in BEHAVIOURS.items() if not other.READS_MESSAGES)
            raise ValueError(
                f"{self.behaviour} must read messages, but this protocol's are opaque; "
                f"use one of {', '.join(others)}"
            )
        if not kind.fits(protocol):
            missing = ", ".join(message.TYPE for message in kind.NEEDS) or "leaves_on_request"
            raise ValueError(f"{self.behaviour} needs {missing}, which this protocol lacks")
        protocol.check_types(self.types)
        if self.changes:
            known = kind.valid_changes(protocol, self.changes)
            if not known:
                raise ValueError(f"{self.behaviour} does not take the field `changes`")
            for change in self.changes:
                if change not in known:
                    hint = did_you_mean(change, known)
                    raise ValueError(f'`changes` has the unknown entry "{change}"{hint}')

    def makes_hostile(self) -> bool:
        return True

    def is_steady(self) -> bool:
        if is_user_attack(self.behaviour):
            return not is_withheld(self.behaviour) and find_attack(self.behaviour).STEADY
        return self.traits.STEADY

    def arranges_blocks(self) -> bool:
        if not is_user_attack(self.behaviour) or is_withheld(self.behaviour):
            return False
        return arranges_blocks(find_attack(self.behaviour))

    def inability(self) -> str:
        return "silent" if self.traits.MUTES and not self.types else ""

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
            "named": bool(self.named) and self.traits.HAS_TWIN,
        }
        if {"view", "field", "step"}.isdisjoint(self.traits.OPTIONS):
            return (Hostile(**fields),)
        return (HostileInRound(**fields, view=self.view, field=self.field, step=self.step),)


def has_twins(fault: Fault) -> bool:
    """Whether a fault runs a second copy of its validators."""
    return isinstance(fault, ByzantineFault) and fault.traits.HAS_TWIN


def named_twins(faults: Iterable[Fault]) -> tuple[str, ...]:
    """The names of the twins that ``faults`` start and that other faults can name."""
    names: list[str] = []
    for fault in faults:
        if isinstance(fault, ByzantineFault) and fault.named and fault.traits.HAS_TWIN:
            names += (node + TWIN for node in fault.selectors())
    return tuple(names)


FAMILY: Final = (ByzantineFault,)
