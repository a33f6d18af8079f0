"""The interface through which the kernel runs the code of a user's consensus protocol.

The *kernel* runs a protocol alone, without a ledger or clients. ``node_program.py`` implements this
interface for a Python subclass of ``Node``, and ``pipe_program.py`` for an external command. Each
keeps a message's content, its *payload*, in a form of its own. A *document* is that content as a
JSON value, and a *token* is a string that stands for a batch of requests.
"""

from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Any, NoReturn, Protocol

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.forging import Grammar
from chainsim.users_protocols.protocol_run.messages import Message
from consensus.declaring.external import Path
from nodes.byzantine.forging.signed_parts import Layout

Effects = Sequence[wire.Effect | Message]
"""A node's answer to an event. One ``Message`` takes the place of all sends of a broadcast."""


class Instance(Protocol):
    """One node, from its boot to its crash. The handlers match the events of ``wire.py``."""

    @property
    def refuse_sends(self) -> Callable[[str], None] | None:
        """A function that makes the node's next send fail with the given text, if it floods the
        network; None for an external command."""

    def boot(self, boot: wire.Boot) -> Effects: ...
    def receive(self, now_us: int, message: Message) -> Effects: ...
    def timer(self, now_us: int, name: str) -> Effects: ...
    def submit(self, now_us: int, token: str) -> Effects: ...
    def synced(self, now_us: int, id_: int) -> Effects: ...
    def link(self, now_us: int, peer: str, up: bool) -> Effects: ...
    def stop(self, now_us: int) -> None: ...

    def state(self) -> dict[str, Any]:
        """Return the node's attributes as JSON values; empty for an external command."""


class Program(Protocol):
    """The protocol's code during one run. An error of the protocol raises ``ChildFailure``."""

    @property
    def greeting(self) -> wire.Greeting:
        """The fault model, links and features that the protocol declares."""

    @property
    def has_invariant(self) -> bool:
        """Whether the protocol defines an invariant for ``violation`` to test."""

    def running(self, progress: Callable[[], int]) -> AbstractContextManager[None]:
        """Return the context in which all handlers must run. The value of ``progress()`` must
        change with each event, so that a handler that hangs can be detected."""

    def new_instance(self) -> Instance:
        """Return an instance that has not booted yet."""

    def violation(self, honest: Sequence[Any]) -> str:
        """Return the failure's message if these instances break the invariant, and otherwise ""."""

    def fail(self, kind: str, what: str, node: str) -> NoReturn:
        """End the run, because the protocol did ``what`` in its last handler."""

    def document(self, payload: Any) -> Any:
        """Return a message's payload, or a disk record, as a JSON value."""

    def payload(self, data: bytes) -> Any:
        """Return the payload of a message with this JSON text."""

    def mutable(
        self, message: Message, document: Any, layout: Layout, sender: str
    ) -> Mapping[str, Path]:
        """Return the name and path of each field that a Byzantine ``sender`` could forge in the
        document. ``layout`` says which fields stand for signatures."""

    def grammar(self, layout: Layout, tokens: Container[str]) -> Grammar | None:
        """Return a new ``Grammar``, which rejects forged messages with fields of the wrong type;
        None if the protocol parses its messages itself."""
