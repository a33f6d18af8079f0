"""Lets the kernel run a user's consensus protocol that is a Python subclass of ``Node``.

The *kernel* is the fast simulator that runs a protocol alone, without a ledger or clients. It
drives the protocol through the interfaces ``Program`` and ``Instance``, whose methods are
documented in ``program.py``. An external program gets its events as lines of JSON; here the node's
handlers are simply called. The node's *port* collects the actions of a handler, such as sending a
message, and holds them back until earlier disk writes are durable.

A search for failures also asks "what if this node got that event?". For such a *trial*, it pickles
the node (``NodeImage``) and gives the event to a copy (``NodeCopy``), so the run is not affected.
"""

import pickle
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from typing import Any, Final, NamedTuple, NoReturn

import msgspec

from chainsim.support.guard import EndlessHandler, raise_if_stop
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.forging import Fields, Grammar
from chainsim.users_protocols.external.host import ObjectHost
from chainsim.users_protocols.external.limits import Oversized
from chainsim.users_protocols.external.node import Node
from chainsim.users_protocols.external.values import Codec
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.programs.object_port import ObjectPort
from chainsim.users_protocols.protocol_run.programs.program import Effects
from chainsim.users_protocols.protocol_run.programs.sharing import Packed, pack_value, unpack_value
from consensus.declaring.external import Path
from nodes.byzantine.forging.signed_parts import Layout


class NodeProgram:
    """Implements ``Program``: the protocol's code during one run. Messages and disk records are
    kept in an immutable form (``Packed``), so that no node can alter what another one holds."""

    def __init__(self, protocol: str) -> None:
        self._host: Final = ObjectHost(protocol)
        self.greeting: Final = self._host.greeting
        self.has_invariant: Final = self._host.has_invariant
        self.codec: Final = self._host.codec

    def running(self, progress: Callable[[], int]) -> AbstractContextManager[None]:
        return self._host.guarded(progress)

    def new_instance(self) -> NodeInstance:
        return NodeInstance(self._host)

    def violation(self, honest: Sequence[NodeInstance]) -> str:
        return self._host.violation_among([instance.node for instance in honest])

    def fail(self, kind: str, what: str, node: str) -> NoReturn:
        if kind == "panic":
            self._host.fail_in_handler(node)
        self._host.error = None  # an earlier exception of a Byzantine node must not be shown
        self._host.fail(kind, f"at node {node} {what}")

    def document(self, payload: Packed) -> Any:
        if payload.is_document:
            return payload.value
        return self._host.codec.encode(payload.value, "message")

    def payload(self, data: bytes) -> Packed:
        codec = self._host.codec
        return pack_value(codec.decode(msgspec.json.decode(data)), codec, "message")

    def mutable(
        self, message: Message, document: Any, layout: Layout, sender: str
    ) -> Mapping[str, Path]:
        try:
            return Fields(self._host.codec, layout, sender).of(document, message.mutable)
        except ValueError as error:
            self.fail("misuse", f"sent an invalid {message.kind or 'message'}: {error}", message.id)

    def grammar(self, layout: Layout, tokens: Container[str]) -> Grammar:
        return Grammar(self._host.codec, layout, tokens)


class NodeInstance:
    """Implements ``Instance``: one ``Node`` object, from its boot to its crash."""

    node: Node
    _port: ObjectPort

    def __init__(self, host: ObjectHost) -> None:
        self._host: Final = host
        self._codec = host.codec

    @property
    def is_waiting(self) -> bool:
        """Whether any of the node's actions waits for its disk."""
        return self._port.is_waiting

    def refuse_sends(self, congestion: str) -> None:
        self._port.congestion = congestion

    def boot(self, boot: wire.Boot) -> Effects:
        self._port = ObjectPort(boot, self._host.greeting, self._codec)
        return self._call_handler(boot.now_us, self._start, boot.disk)

    def _start(self, disk: Iterable[Any]) -> None:
        self.node = self._host.new_node(self._port)
        self.node.on_boot([unpack_value(record, self._host.codec) for record in disk])

    def receive(self, now_us: int, message: Message) -> Effects:
        # ``_call_handler`` is inlined here for speed, because nine of ten events are messages.
        port = self._port
        payload = message.payload
        port.now_us = now_us
        port.is_handling = True
        try:
            value = port.codec.decode(payload.value) if payload.is_document else payload.value
            self.node.on_message(message.id, value)
        except BaseException as error:
            return self._panic(error)
        return port.take_effects()

    def timer(self, now_us: int, name: str) -> Effects:
        self._port.usage.timers.discard(name)
        return self._call_handler(now_us, self.node.on_timer, name)

    def submit(self, now_us: int, token: str) -> Effects:
        return self._call_handler(now_us, self.node.on_submit, token)

    def synced(self, _now_us: int, _id: int) -> Effects:
        self._port.on_synced()
        return self._port.take_effects()

    def link(self, now_us: int, peer: str, up: bool) -> Effects:
        return self._call_handler(now_us, self.node.on_link, peer, up)

    def stop(self, _now_us: int) -> None:
        """A crashed node's object is simply dropped."""

    def state(self) -> dict[str, Any]:
        state = {}
        # A codec remembers the classes that it encodes. Use a new one, so that inspecting a node
        # doesn't change the run's codec.
        codec = Codec(self._host.greeting.signers)
        if hasattr(self, "node"):
            for name, value in vars(self.node).items():
                if not hasattr(Node, name):
                    with suppress(TypeError, Oversized):  # leave out what can't be encoded
                        state[name] = codec.encode(value, name)
        return state

    def image(self) -> NodeImage | None:
        """Return a snapshot of the node's state, or None if it can't be pickled."""
        attributes = vars(self.node)
        port = attributes.pop("_chainsim")  # the port belongs to the run, and is not copied
        try:
            # One call copies the whole object, so that its parts can refer to it and to each other.
            pickled = pickle.dumps(self.node, pickle.HIGHEST_PROTOCOL)
        except Exception:  # pickling runs the author's code, which may raise anything
            return None
        finally:
            attributes["_chainsim"] = port
        return NodeImage(self._host, port.boot, pickled, port.decided)

    def _call_handler(self, now_us: int, handler: Callable[..., None], *arguments: Any) -> Effects:
        port = self._port
        port.now_us = now_us
        port.is_handling = True
        try:
            handler(*arguments)
        except BaseException as error:
            return self._panic(error)
        return port.take_effects()

    def _panic(self, error: BaseException) -> Effects:
        """Keep a handler's exception, and return the effect that reports it."""
        self._host.keep_error(error, self._port.boot.id)
        return [wire.Panic(type(error).__name__)]


class NodeImage(NamedTuple):
    """The state of a running node at one moment."""

    host: ObjectHost
    boot: wire.Boot
    pickled: bytes
    decided: int


class NodeCopy(NodeInstance):
    """A throwaway copy of a node, for a trial. It either resumes from the image or boots as after a
    crash. An exception in its handlers does not end the run."""

    def __init__(self, image: NodeImage) -> None:
        super().__init__(image.host)
        self._image: Final = image
        self._codec = image.host.codec.scratch()
        self.has_hung = False

    def resume(self) -> bool:
        """Take over the state of the image, and return whether that was possible."""
        image = self._image
        boot = msgspec.structs.replace(image.boot, decided=image.decided, disk=())
        self._port = ObjectPort(boot, image.host.greeting, self._codec)
        try:
            self.node = pickle.loads(image.pickled)  # this process has just written it
        except Exception:  # the user's class can't be unpickled; a bare ``Node`` marks the failure
            self.node = object.__new__(Node)
        vars(self.node)["_chainsim"] = self._port
        return type(self.node) is not Node

    def _panic(self, error: BaseException) -> Effects:
        raise_if_stop(error)
        self.has_hung |= isinstance(error, EndlessHandler)
        return [wire.Panic(type(error).__name__)]
