"""The base classes of attacks by Byzantine clients, and what such a client knows.

An ``Attack`` sends bad requests in periodic steps, while the party's honest client keeps running
inside the wrapper ``Rogue``. A Byzantine client holds only its own party's key. It knows the
validators and accounts, sees the messages sent to its node, and may send anything to any node. Any
number of clients may be Byzantine: no property depends on an honest one.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

import msgspec

from consensus.crypto import Signer
from consensus.effects import Compute, Effect, Send, SetTimer, TimerKey
from consensus.events import Boot, Event, TimerFired
from consensus.messages import Message, Request, signed
from consensus.types import NodeId
from nodes.byzantine import Draws
from nodes.ledger.transactions import Money, Transaction, Transfer
from nodes.node import Node
from nodes.touched import ATTACKS, Touched

if TYPE_CHECKING:
    from nodes.client import Client

SMALLEST: Final = 1
"""The default amount of an attack's transfers, in minor units."""


class Purse(msgspec.Struct, frozen=True, kw_only=True):
    """The attacker's funds at genesis, and other parties' accounts to target."""

    account: str = ""
    """One of the attacker's accounts; empty if none has a balance."""
    asset: str = ""
    amount: int = 0
    """The account's full balance, in minor units."""
    others: tuple[str, ...] = ()
    """Accounts of other parties that held the same asset."""
    owners: tuple[str, ...] = ()
    """The owner of each account in ``others``."""


class Tactics(msgspec.Struct, frozen=True, kw_only=True):
    """A scenario's settings for a client attack."""

    interval_us: int
    """Local time between the steps of the attack."""
    receivers: tuple[NodeId, ...] = ()
    """The targeted validators; empty leaves the choice to the attack."""


class ClientAttacker(msgspec.Struct, frozen=True, kw_only=True):
    """The key, knowledge and settings of a client attack; it has access to nothing else."""

    id: NodeId
    party: str
    chain: bytes
    validators: tuple[NodeId, ...]
    signer: Signer
    draws: Draws
    purse: Purse
    tactics: Tactics

    def sign(self, request: Request) -> Request:
        """Sign ``request`` with the attacker's key, whichever sender it names."""
        return signed(request, self.signer)

    def request(self, number: int, operation: bytes) -> Request:
        """A request as an honest client would sign it."""
        return self.sign(
            Request(self.chain, 0, self.party, number, operation, self.signer.public_key)
        )

    def payment(self, number: int, target: str, amount: int = SMALLEST) -> Request:
        """A signed TRANSFER from the attacker's account to ``target``."""
        return self.request(number, self.transfer(self.purse.account, target, amount))

    def transfer(self, source: str, target: str, amount: int = SMALLEST) -> bytes:
        """Encode a TRANSFER operation in the asset that the attacker holds."""
        body = Transfer(source=source, target=target, amount=Money(self.purse.asset, amount))
        return Transaction(body).encode()


class Attack:
    """Base class of client attacks, which proceed in periodic steps."""

    def __init__(self, attacker: ClientAttacker, claim: Callable[[], int]) -> None:
        """``claim`` reserves and returns the party's next request number."""
        self.attacker: Final = attacker
        self.claim: Final = claim
        self.innocent = False
        """Whether the last step was harmless, as an honest client's, and so counts as no attack."""

    def act(self) -> list[Effect]:
        """Return the effects of one attack step, in order."""
        raise NotImplementedError

    def to_all(self, message: Message) -> list[Effect]:
        """Send ``message`` to the configured receivers, or else to every validator."""
        receivers = self.attacker.tactics.receivers or self.attacker.validators
        return [Send(to, message) for to in receivers]


class Rogue:
    """Wraps an honest client and runs an attack step whenever the periodic timer ``key`` fires.
    Implements ``nodes.byzantine.HostileNode``."""

    def __init__(
        self, inner: Node, make: Callable[[Callable[[], int]], Attack], key: TimerKey
    ) -> None:
        """``make`` builds the attack, given a function that reserves the next request number."""
        self.inner = inner
        self.key: Final = key
        self.attack: Final = make(self.claim_number)
        self.touched = Touched()
        """Counts the attack's steps and their effects, for the run's summary."""
        self._interval_us: Final = self.attack.attacker.tactics.interval_us

    @property
    def id(self) -> NodeId:
        return self.inner.id

    def claim_number(self) -> int:
        inner: Client | Rogue = self.inner  # type: ignore[assignment]
        return inner.claim_number()

    def handle(self, event: Event) -> list[Effect]:
        """Run an attack step on its timer; pass all other events to the wrapped client."""
        if isinstance(event, TimerFired) and event.key == self.key:
            effects = self.attack.act()
            self.touched.chances += 1
            if not self.attack.innocent:
                self.touched.add(ATTACKS, len(effects))
            return [SetTimer(self.key, self._interval_us), Compute(signatures=1), *effects]
        effects = self.inner.handle(event)
        if isinstance(event, Boot):
            effects = [*effects, SetTimer(self.key, 0)]
        return effects

    def timers(self) -> tuple[TimerKey, ...]:
        return (self.key,)
