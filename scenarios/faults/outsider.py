"""A node outside the validator set proposes and votes, under its own name or a member's.

This module declares the fault ``outsider`` of a scenario's ``[[faults]]``. The docstrings of the
class and its field are the text of the user's manual.
"""

from typing import Final

from scenarios.faults.base import Fault
from scenarios.faults.primitives import Intrude, Primitive

FORMER_KEYS: Final = "former-keys"


class Outsider(Fault, frozen=True, kw_only=True, tag="outsider"):
    """A node outside the validator set proposes and votes, under its own name or a member's.

    It needs no declaration, has no valid key, and doesn't count towards f.

    Under PBFT, QBFT and their subclasses, it sends every validator a proposal and votes, past all
    link faults; ``chainsim run intruder`` is an example. Each receiver counts the forgeries that it
    rejects, also in the test kit's ``c.rejected``: ``not-a-member`` for a proposal or vote from
    outside the validator set, ``bad-signature`` for a validator's message with a forged signature,
    and ``forged-request`` for a request with an invalid signature.
    """

    PHRASE = "an outsider tried to propose entries and to vote"  # for reports
    STEADY = True  # the simulator may skip idle time while the fault is active
    WHY_NO_SITES = "hits no site"  # the reason given for refusing the field `sites`

    impersonates: str | None = None
    """The validator whose name it uses, or ``primary`` for the current leader. With
    ``former-keys``, it signs with every key that was removed or rotated out, each under its owner's
    name and for the receiver's current epoch. A sweep adds that attack for up to 32 time-outs after
    a timed fault retires a key, unless ``--kinds`` leaves out ``outsider``. Left out: none."""

    def selectors(self) -> tuple[str, ...]:
        return ()  # an impersonated validator is neither faulty nor to blame

    def primitives(self) -> tuple[Primitive, ...]:
        return (Intrude(impersonates=self.impersonates),)


FAMILY: Final = (Outsider,)
