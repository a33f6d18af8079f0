"""Runs a ``Node`` class in this process, in the place of a ``Child``.

It answers the pipe's lines with a call, so the replica, the attacker and the timeline serve both.
"""

from __future__ import annotations

import traceback
from collections.abc import Callable, Container, Iterator
from contextlib import contextmanager
from pathlib import Path
from textwrap import indent
from typing import Any, Final, NoReturn, TypeVar, cast

import msgspec

from chainsim.support import stopping
from chainsim.support.guard import EndlessHandler, Guard, raise_if_stop
from chainsim.support.text.foreign import harmless
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.child import ChildFailure, shown
from chainsim.users_protocols.external.class_state import ClassState
from chainsim.users_protocols.external.limits import Oversized
from chainsim.users_protocols.external.node import Node
from chainsim.users_protocols.external.node_class import greeting_of
from chainsim.users_protocols.external.port import Port
from chainsim.users_protocols.external.values import Codec
from consensus.declaring.lookup import find_protocol

T = TypeVar("T")

EVENT: Final = msgspec.json.Decoder(wire.AnyEvent)
FRAMES_SHOWN: Final = 20


class ObjectHost:
    """The ``Node`` objects of one run. Raises ``ChildFailure``."""

    def __init__(self, protocol: str, codec: Codec | None = None) -> None:
        """A host that repeats another's events needs that host's ``codec``."""
        self.protocol: Final = protocol
        self.node_class: Final = cast("type[Node]", find_protocol(protocol))
        self.greeting: Final = greeting_of(self.node_class)
        self.codec: Final[Codec] = codec or Codec(self.greeting.signers)
        self.nodes: Final[dict[int, Node]] = {}
        """The running nodes by instance number, Byzantine ones and their twins included."""
        self._ports: Final[dict[int, Port]] = {}
        self.has_invariant: Final = any(
            "invariant" in vars(owner) for owner in self.node_class.__mro__ if owner is not Node
        )
        self._guard: Final = Guard()
        self._class_state: Final = ClassState(self.node_class)
        self.line = b""
        """The event that a failure shows, if it came as a line."""
        self.error: BaseException | None = None
        """The exception that ended the handler of the last event."""

    def running(self) -> dict[str, Node]:
        """The running node of each validator, by id; of twins, the older one."""
        found: dict[str, Node] = {}
        for instance, node in self.nodes.items():
            found.setdefault(self._ports[instance].boot.id, node)
        return found

    def exchange(self, line: bytes) -> bytes:
        """Handle an event, and return the node's effects."""
        self.line = line
        self.error = None
        event = EVENT.decode(line)
        if type(event) is wire.Stop:
            self.nodes.pop(event.instance, None)
            self._ports.pop(event.instance, None)
            return b"[]"
        if type(event) is wire.Boot:
            self._ports[event.instance] = Port(event, self.greeting, self.codec)
        port = self._ports[event.instance]
        port.now_us = event.now_us
        port.is_handling = True
        port.deferred = 0
        try:
            with self._guard:
                self._dispatch(event, port)
        except BaseException as error:
            self.keep_error(error, port.boot.id)
            # The replica decides what follows, since a Byzantine validator only falls silent.
            port.emit(wire.Panic(type(error).__name__))
        finally:
            stopping.raise_if_terminated()
        self._refuse_class_state()
        return port.take_answer()

    @contextmanager
    def guarded(self, progress: Callable[[], int]) -> Iterator[None]:
        """Guard many handlers at once, which is far cheaper than guarding each. ``progress`` must
        change with each of them."""
        try:
            with Guard(progress):
                yield
        except EndlessHandler as error:  # the signal came between two handlers
            self.keep_error(error, "")
        finally:
            stopping.raise_if_terminated()
            self._refuse_class_state()

    def keep_error(self, error: BaseException, node: str) -> None:
        """Keep the exception that ended a handler, unless it must end the run at once."""
        raise_if_stop(error)
        self.error = error
        if isinstance(error, EndlessHandler):
            error.restore_lines()
            self.fail("hang", f"at node {node} {error} in one handler. Look for a loop")

    def _refuse_class_state(self) -> None:
        if changed := self._class_state.undo_changes():
            self.fail(
                "misuse",
                f"changed {' and '.join(changed)}, which all nodes share and no crash resets. "
                "Create a node's state in __init__ or on_boot",
            )

    def invariant_violation(self, byzantine: Container[str]) -> str:
        """Test the class's invariant on the running honest nodes."""
        running = self.running()
        peers = next(iter(self._ports.values())).boot.peers
        honest = [running[peer] for peer in peers if peer in running and peer not in byzantine]
        with self._guard:
            return self.violation_among(honest)

    def violation_among(self, honest: list[Node]) -> str:
        """Test the class's invariant, and return the author's message; empty if it holds."""
        try:
            result: object = self.node_class.invariant(honest)
        except AssertionError as error:
            return _assertion_message(error)
        except EndlessHandler as error:
            self.error = error
            error.restore_lines()
            self.fail("hang", f"{error} in its invariant. Look for a loop")
        except BaseException as error:
            raise_if_stop(error)
            # A broken invariant says nothing about safety, so this is no violation.
            self.error = error
            self.fail("misuse", f"raised {type(error).__name__} in its invariant")
        finally:
            stopping.raise_if_terminated()
        # A returned message, list of offenders or generator would be true, and so always pass.
        if not isinstance(result, bool | None):
            returned = f"returned a value of type {type(result).__name__} from its invariant"
            self.fail("misuse", f"{returned}. Use assert, or return True or False")
        return "the invariant returned False" if result is False else ""

    def new_node(self, port: Port) -> Node:
        """Create a node, which can use its port even in ``__init__``."""
        node = object.__new__(self.node_class)
        vars(node)["_chainsim"] = port
        self.node_class.__init__(node)
        return node

    def _dispatch(self, event: wire.Event, port: Port) -> None:
        if type(event) is wire.Boot:
            node = self.new_node(port)
            node.on_boot([self._value(record) for record in event.disk])
            self.nodes[event.instance] = node
            return
        node = self.nodes[event.instance]
        if type(event) is wire.Receive:
            node.on_message(event.sender, self._value(event.data))
        elif type(event) is wire.Synced:
            port.on_synced()
        elif type(event) is wire.Timer:
            port.usage.timers.discard(event.name)
            node.on_timer(event.name)
        elif type(event) is wire.Submit:
            node.on_submit(event.token)
        elif type(event) is wire.Link:
            node.on_link(event.peer, event.up)

    def _value(self, data: msgspec.Raw) -> Any:
        return self.codec.decode(msgspec.json.decode(data))

    def decode(self, decoder: msgspec.json.Decoder[T], answer: bytes) -> T:
        """Decode an answer, which its port has already validated."""
        return decoder.decode(answer)

    def deferred(self, instance: int) -> int:
        """The number of effects that a node's last handler left to later ``synced`` events."""
        return self._ports[instance].deferred if instance in self._ports else 0

    def refuse_sends(self, instance: int, congestion: str) -> None:
        """Let a node's next ``send`` raise ``Oversized`` with this text."""
        self._ports[instance].congestion = congestion

    def take_stderr(self) -> str:
        """The exception of the last event, if any, for the timeline."""
        return "" if self.error is None else "".join(traceback.format_exception_only(self.error))

    def fail(self, kind: str, what: str, *details: str) -> NoReturn:
        """Raise ``ChildFailure`` with the last event, and the traceback of its handler."""
        if kind == "panic":
            self.fail_in_handler(self._ports[EVENT.decode(self.line).instance].boot.id)
        self._raise(kind, what, *details)

    def _raise(self, kind: str, what: str, *details: str) -> NoReturn:
        if self.error is not None:
            details += (harmless(_authors_traceback(self.error)),)
        event = [f"event: {shown(self.line)}"] if self.line else []
        body = "\n".join((*event, *details))
        message = f"The protocol {self.protocol} {what}.\n{indent(body.rstrip(), '  ')}"
        raise ChildFailure(kind, message) from self.error

    def fail_in_handler(self, node: str) -> NoReturn:
        """Raise ``ChildFailure`` for the exception that ended a node's last handler."""
        if isinstance(self.error, Oversized):
            self.fail("oversized", f"at node {node} {self.error}")
        self._raise("panic", f"raised {type(self.error).__name__} at node {node}")


def _assertion_message(error: AssertionError) -> str:
    """The first line of an assertion's message, to which pytest appends more; else its source."""
    lines = str(error).strip().splitlines()
    source = traceback.extract_tb(error.__traceback__)[-1].line or "an assertion"
    return harmless(lines[0][: wire.MAX_NOTE] if lines else f"{source} failed")


def _authors_traceback(error: BaseException) -> str:
    """Format an exception without the frames that host the node."""
    report = traceback.TracebackException.from_exception(error)
    here = Path(__file__).parent
    protocol_run = here.with_name("protocol_run")
    ours = (here, protocol_run, protocol_run / "programs", here.parents[1] / "support")
    theirs = [frame for frame in report.stack if Path(frame.filename).parent not in ours]
    report.stack[:] = theirs[-FRAMES_SHOWN:]
    return "".join(report.format())
