"""Lets the kernel run a user's consensus protocol that is an external command.

The *kernel* is the simulator that tests a protocol alone, without a ledger or clients. It drives
the protocol through the interfaces ``Program`` and ``Instance``, whose methods are documented in
``program.py``. Here, one child process runs all nodes. Each event is written to it as a line of
JSON, and it answers with a list of *effects*, such as "send this message" or "set this timer".
"""

from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final, NoReturn

import msgspec

from chainsim.users_protocols.external import commands, wire
from chainsim.users_protocols.external.child import Child
from chainsim.users_protocols.protocol_run.messages import UNLABELLED, Message
from chainsim.users_protocols.protocol_run.programs.program import Effects
from consensus.declaring.external import Path
from nodes.byzantine.forging.signed_parts import Layout


class PipeProgram:
    """Implements ``Program``. Messages and disk records are JSON texts."""

    has_invariant: Final = False

    def __init__(self, protocol: str) -> None:
        self._child: Final = commands.acquire(protocol)
        self.greeting: Final = self._child.greeting

    @contextmanager
    def running(self, _progress: Callable[[], int]) -> Iterator[None]:
        try:
            yield
        finally:
            commands.release(self._child)

    def new_instance(self) -> PipeInstance:
        return PipeInstance(self._child)

    def violation(self, _honest: Sequence[Any]) -> str:
        # Only a protocol in Python can define an invariant.
        return ""

    def fail(self, kind: str, what: str, node: str) -> NoReturn:
        self._child.fail(kind, f"at node {node} {what}")

    def document(self, payload: msgspec.Raw) -> Any:
        return msgspec.json.decode(payload)

    def payload(self, data: bytes) -> msgspec.Raw:
        return msgspec.Raw(data)

    def mutable(
        self, message: Message, _document: Any, _layout: Layout, _sender: str
    ) -> Mapping[str, Path]:
        # The command lists the fields that a Byzantine sender may forge with each message.
        return message.mutable or {}  # type: ignore[return-value]

    def grammar(self, _layout: Layout, _tokens: Container[str]) -> None:
        # The program parses its messages itself, so forgeries need no check of their types.
        return None


class PipeInstance:
    """Implements ``Instance``: one node in the child process, from its boot to its crash."""

    refuse_sends: Final = None
    """Only a node in Python can be interrupted while it floods the network."""

    def __init__(self, child: Child) -> None:
        self._child: Final = child
        self._number = 0

    def boot(self, boot: wire.Boot) -> Effects:
        self._number = boot.instance
        return self._send_event(boot)

    def receive(self, now_us: int, message: Message) -> Effects:
        return self._send_event(wire.Receive(self._number, now_us, message.id, message.payload))

    def timer(self, now_us: int, name: str) -> Effects:
        return self._send_event(wire.Timer(self._number, now_us, name))

    def submit(self, now_us: int, token: str) -> Effects:
        return self._send_event(wire.Submit(self._number, now_us, token))

    def synced(self, now_us: int, id_: int) -> Effects:
        return self._send_event(wire.Synced(self._number, now_us, id_))

    def link(self, now_us: int, peer: str, up: bool) -> Effects:
        return self._send_event(wire.Link(self._number, now_us, peer, up))

    def stop(self, now_us: int) -> None:
        self._send_event(wire.Stop(self._number, now_us))

    def state(self) -> dict[str, Any]:
        return {}

    def _send_event(self, event: wire.Event) -> Effects:
        """Send an event, and return its effects. Consecutive sends of the same message to several
        receivers are merged into one ``Message``."""
        answer = self._child.exchange(wire.ENCODER.encode(event))
        if answer == b"[]":
            return ()
        effects: list[wire.Effect | Message] = []
        for effect in self._child.decode(wire.EFFECTS, answer):
            if type(effect) is not wire.Send:
                effects.append(effect)
                continue
            last = effects[-1] if effects else None
            if type(last) is not Message or not _extends_broadcast(last, effect):
                round_ = UNLABELLED if effect.term is None else effect.term
                last = Message(effect.data, effect.kind or "", effect.index, round_, effect.mutable)
                effects.append(last)
            last.to += (effect.to,)
        return effects


def _extends_broadcast(broadcast: Message, send: wire.Send) -> bool:
    """Whether ``send`` carries the message of ``broadcast`` to one more receiver."""
    is_alike = send.data == broadcast.payload and send.mutable == broadcast.mutable
    return is_alike and (send.kind or "") == broadcast.kind and send.to not in broadcast.to
