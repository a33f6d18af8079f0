"""Finds transactions that need two authorities, but whose keys all go back to one party.

For example, if the central bank alone could replace the ministry's key, it could then sign for
both. A party *brings in* a key if it registers or recovers it for an authority, and from then on it
counts as *controlling* that authority's signature. The keys of genesis count as independent.

The check ``authority`` uses this to test that dual control really takes two parties. It ignores
whether the ledger's rules allowed a key to be registered, and follows only who signed for it.
"""

from collections.abc import Collection
from typing import Final, NamedTuple

from chainsim.checks.money.audit_step import AuditStep
from nodes.ledger.transactions import KeyRecover, KeyRotate, PartyRegister
from nodes.ledger.values.records import CENTRAL_BANK, LICENSOR, MINISTRY

AUTHORITIES: Final = (MINISTRY, CENTRAL_BANK, LICENSOR)
"""The roles of the finance ministry, the central bank and the licensor of exchanges."""


class Control(NamedTuple):
    """The parties that could each have made a signature alone."""

    parties: frozenset[str]
    under_old_rules: frozenset[str] = frozenset()
    """Those of ``parties`` that gained control under an older version of the ledger's rules, in
    which one authority alone could register or recover a key."""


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
        """Authority -> who controls its present key. There is no entry if only it does."""
        self._own_keys: Final[set[tuple[str, bytes]]] = set()
        """The (authority, key) pairs over which no other party has had control."""

    def sole_control(self, step: AuditStep) -> SoleControl | None:
        """The one party that controls all the authorities that signed; None if there is no such
        party, or if fewer than two authorities signed."""
        signers = _signing_authorities(step)
        if len(signers) < 2:
            return None
        control = self._shared_control(signers)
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
                    self._record_key_control(step, owner, key)
            case KeyRotate(new_public_key=key) if _is_authority(step, step.sender):
                # Whoever had the old key has chosen the new one, so control stays as it is.
                if len(self._control_of(step.sender).parties) == 1:
                    self._own_keys.add((step.sender, key))

    def _record_key_control(self, step: AuditStep, owner: str, key: bytes) -> None:
        """Note who controls ``owner`` now that the transaction's signers have given it ``key``."""
        books = step.books
        control = self._shared_control(_signing_authorities(step) or [step.sender])
        is_first_key = any(p.id == owner and p.public_key == key for p in books.genesis.parties)
        # The owner is independent if it gets its own key back, or if independent signers agreed.
        if is_first_key or (owner, key) in self._own_keys or not control.parties:
            self._own_keys.add((owner, key))
            self._current.pop(owner, None)
            return
        allowed = control.under_old_rules if books.rules.joint_admission else control.parties
        self._current[owner] = Control(control.parties | {owner}, allowed - {owner})

    def _control_of(self, party: str) -> Control:
        return self._current.get(party) or Control(frozenset({party}))

    def _shared_control(self, signers: Collection[str]) -> Control:
        """The parties that control every one of ``signers``."""
        controls = [self._control_of(id_) for id_ in signers]
        parties = frozenset.intersection(*(control.parties for control in controls))
        old = frozenset.union(*(control.under_old_rules for control in controls))
        return Control(parties, old & parties)


def _is_authority(step: AuditStep, id_: str) -> bool:
    party = step.books.parties.get(id_)
    return party is not None and party.role in AUTHORITIES


def _signing_authorities(step: AuditStep) -> list[str]:
    return [id_ for id_ in dict.fromkeys((step.sender, *step.signers)) if _is_authority(step, id_)]
