"""Finds transactions of two authorities whose keys all go back to one party.

This tests the purpose of dual control, and knows nothing of who may register or recover a key. It
only follows who signed for each key of an authority. The keys of genesis count as independent.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final, NamedTuple

from chainsim.checks.money.step import AuditStep
from nodes.ledger.transactions import KeyRecover, KeyRotate, PartyRegister

AUTHORITIES: Final = ("mof", "sbp", "pvara")


class Control(NamedTuple):
    """The parties that could each have made a signature alone."""

    parties: frozenset[str]
    under_old_rules: frozenset[str] = frozenset()
    """Those of them that gained this control under rules that allowed it."""


class SoleControl(NamedTuple):
    """One party that is behind the signatures of several authorities."""

    party: str
    others: tuple[str, ...]
    """The other signing authorities, whose keys it brought in."""
    under_old_rules: bool


class KeyOrigins:
    """Follows who brought in each key of an authority."""

    def __init__(self) -> None:
        self._current: Final[dict[str, Control]] = {}
        """By authority. One that is missing is alone in control of its key."""
        self._own_keys: Final[set[tuple[str, bytes]]] = set()
        """The (authority, key) pairs over which no other party has had control."""

    def sole_control(self, step: AuditStep) -> SoleControl | None:
        """The party behind all authorities that signed, if they are several and there is one."""
        signers = _signing_authorities(step)
        if len(signers) < 2:
            return None
        control = self._shared(signers)
        if not control.parties:
            return None
        party = min((control.parties - control.under_old_rules) or control.parties)
        others = tuple(id_ for id_ in signers if id_ != party)
        return SoleControl(party, others, party in control.under_old_rules)

    def follow(self, step: AuditStep) -> None:
        """Note the key that a successful transaction gives to an authority."""
        match step.body:
            case PartyRegister(id=owner, public_key=key) | KeyRecover(party=owner, public_key=key):
                if _is_authority(step, owner):
                    self._bring_in(step, owner, key)
            case KeyRotate(new_public_key=key) if _is_authority(step, step.sender):
                # Whoever had the old key has chosen the new one, so control stays as it is.
                if len(self._of(step.sender).parties) == 1:
                    self._own_keys.add((step.sender, key))

    def _bring_in(self, step: AuditStep, owner: str, key: bytes) -> None:
        books = step.books
        control = self._shared(_signing_authorities(step) or [step.sender])
        is_first_key = any(p.id == owner and p.public_key == key for p in books.genesis.parties)
        # Giving an authority its own key back gains the sender nothing.
        if is_first_key or (owner, key) in self._own_keys or not control.parties:
            self._own_keys.add((owner, key))
            self._current.pop(owner, None)
            return
        allowed = control.under_old_rules if books.rules.joint_admission else control.parties
        self._current[owner] = Control(control.parties | {owner}, allowed - {owner})

    def _of(self, party: str) -> Control:
        return self._current.get(party) or Control(frozenset({party}))

    def _shared(self, signers: Collection[str]) -> Control:
        """The control over all of these parties' signatures together."""
        controls = [self._of(id_) for id_ in signers]
        parties = frozenset.intersection(*(each.parties for each in controls))
        old = frozenset.union(*(each.under_old_rules for each in controls))
        return Control(parties, old & parties)


def _is_authority(step: AuditStep, id_: str) -> bool:
    party = step.books.parties.get(id_)
    return party is not None and party.role in AUTHORITIES


def _signing_authorities(step: AuditStep) -> list[str]:
    return [id_ for id_ in dict.fromkeys((step.sender, *step.signers)) if _is_authority(step, id_)]
