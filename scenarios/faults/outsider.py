"""A node outside the validator set proposes and votes, under its own name or a member's."""

from __future__ import annotations

from typing import Final

from scenarios.faults.base import Fault
from scenarios.faults.primitives import Intrude, Primitive

FORMER_KEYS: Final = "former-keys"


class Outsider(Fault, frozen=True, kw_only=True, tag="outsider"):
    """A node outside the validator set proposes and votes, under its own name or a member's.

    It needs no declaration, has no valid key, and doesn't count towards f.
    """

    PHRASE = "an outsider tried to propose entries and to vote"
    STEADY = True
    WHY_NO_SITES = "hits no site"

    impersonates: str | None = None
    """The validator whose name it uses, or ``primary`` for the current leader. With
    ``former-keys``, it signs with every key that was removed or rotated out. Left out: none."""

    def selectors(self) -> tuple[str, ...]:
        return ()  # an impersonated validator is neither faulty nor to blame

    def primitives(self) -> tuple[Primitive, ...]:
        return (Intrude(impersonates=self.impersonates),)


FAMILY: Final = (Outsider,)
