"""The interface through which the kernel runs a ``Node`` class or an external command."""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Any, NoReturn, Protocol

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.forging import Grammar
from chainsim.users_protocols.protocol_run.messages import Message
from consensus.declaring.external import Path
from nodes.byzantine.forging.signed_parts import Layout

Effects = Sequence[wire.Effect | Message]
"""The pipe's effects, with one ``Message`` in place of the sends of a broadcast."""


class Instance(Protocol):
    """One start of a node. Each handler returns the node's effects."""

    @property
    def refuse_sends(self) -> Callable[[str], None] | None:
        """The argument of this name for ``NodeRules.begin``."""

    def boot(self, boot: wire.Boot) -> Effects: ...
    def receive(self, now_us: int, message: Message) -> Effects: ...
    def timer(self, now_us: int, name: str) -> Effects: ...
    def submit(self, now_us: int, token: str) -> Effects: ...
    def synced(self, now_us: int, id_: int) -> Effects: ...
    def link(self, now_us: int, peer: str, up: bool) -> Effects: ...
    def stop(self, now_us: int) -> None: ...

    def state(self) -> dict[str, Any]:
        """The node's attributes as JSON values, as far as they can be seen."""


class Program(Protocol):
    """The protocol's code during one run. Raises ``ChildFailure``."""

    @property
    def greeting(self) -> wire.Greeting:
        """The protocol's answer to ``hello``, with its fault model, links and features."""

    @property
    def has_invariant(self) -> bool:
        """Whether ``violation`` tests anything."""

    def running(self, progress: Callable[[], int]) -> AbstractContextManager[None]:
        """The block in which handlers run. ``progress`` changes with each event."""

    def new_instance(self) -> Instance:
        """An instance that has not booted yet."""

    def violation(self, honest: Sequence[Any]) -> str:
        """The author's message if these instances break the invariant; else empty."""

    def fail(self, kind: str, what: str, node: str) -> NoReturn:
        """End the run, because the protocol did ``what`` in its last handler."""

    def document(self, payload: Any) -> Any:
        """A message's payload, or a record, as a JSON value."""

    def payload(self, data: bytes) -> Any:
        """The payload of a message with this JSON text."""

    def mutable(
        self, message: Message, document: Any, layout: Layout, sender: str
    ) -> Mapping[str, Path]:
        """The name and path of each field that ``sender`` could forge in the document."""

    def grammar(self, layout: Layout, tokens: Container[str]) -> Grammar | None:
        """A new store of the types that receivers parse; None if the protocol parses for itself."""
