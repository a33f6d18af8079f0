"""The interfaces through which a simulated machine (host) reaches the rest of the simulation.

``World`` and its parts implement these interfaces, and their classes document the methods. Those
classes import the host class, which imports this module. To avoid an import cycle, the interfaces
refer to the host class by the type variable ``H``.
"""

from collections import Counter
from collections.abc import Callable, Container
from typing import Any, Final, Protocol

from chainsim.simulation.scheduler import Scheduler
from chainsim.simulation.settings import WorldSettings
from chainsim.simulation.twin_routes import Split
from chainsim.simulation.user import Answer
from chainsim.trace.recorder import Recorder
from consensus.accountability.rejections import Rejection
from consensus.effects import Effect, TimerKey
from consensus.events import Event
from consensus.messages import Message
from nodes.block import Block
from nodes.host import Write

STEPPED: Final = "stepped"
"""The trigger event for a node's disk write; only ``stage`` faults wait for it."""


class FaultHooks[H](Protocol):
    """The points at which faults observe or interrupt a host."""

    ahead: int
    """The number of pending fault starts and ends, plus hosts still finishing slowed work."""

    @property
    def awaited(self) -> Container[str]: ...
    def is_pending(self) -> bool: ...
    def is_hostile(self, host: H) -> bool: ...
    def attackers_timers(self, host: H) -> Container[TimerKey]: ...
    def handler(self, host: H) -> Callable[[Event], list[Effect]]: ...
    def freeze(self, now_us: int, host: H) -> None: ...
    def writes(self, now_us: int, host: H, write: Write) -> None: ...
    def reaches(self, now_us: int, host: H, boundary: str) -> None: ...
    def executed(self, block: Block) -> None: ...
    def in_force(self, last: int) -> None: ...
    def sent(self, now_us: int, host: H, message: Message) -> None: ...
    def happened(
        self, now_us: int, event: str, host: H, view: int = ..., sequence: int = ...
    ) -> None: ...


class Emitter[H](Protocol):
    """Turns a host's effects into trace records."""

    effects: dict[type[Effect], Callable[[int, H, Any], None]]

    def keep_messages(self) -> list[Message]: ...
    def signed(self, now_us: int, host: H, message: Message) -> None: ...
    def record_crafted(self, now_us: int, message: Message) -> None: ...
    def emit(self, now_us: int, host: H, what: Effect | TimerKey) -> None: ...
    def answered(self, now_us: int, host: H, effect: Answer) -> None: ...


class Transport[H](Protocol):
    """Sends a host's messages and records their delivery or loss."""

    twins: dict[str, Split]

    def unicast(self, now_us: int, sender: H, to: str, message: Message) -> None: ...
    def broadcast(self, now_us: int, sender: H, to: tuple[str, ...], message: Message) -> None: ...
    def process_changed(self, now_us: int, host: H) -> None: ...
    def drop(
        self, now_us: int, sender: str, to: str, message: Message, cause: str, event_id: int
    ) -> None: ...
    def moved(
        self, now_us: int, node: str, what: str, peer: str, message: Message, event_id: int
    ) -> None: ...


class Environment[H](Protocol):
    """The part of ``World`` that hosts use."""

    settings: WorldSettings
    recorder: Recorder
    scheduler: Scheduler
    hosts: list[H]
    plain: bool
    rejected: Counter[Rejection]

    @property
    def network(self) -> Transport[H]: ...
    @property
    def faults(self) -> FaultHooks[H]: ...
    @property
    def emitter(self) -> Emitter[H]: ...
    def fsync_us(self, host: H, mark: int) -> int: ...
