"""Runs a user's consensus protocol that is a Python subclass of ``Node``, inside this process.

A protocol in another language runs as a child process (``Child``), which gets each event as a line
of JSON, and answers with a line of effects (see ``wire.py``). ``ObjectHost`` has the same
interface, but calls a node's handler instead. So the rest of the simulator treats both kinds alike.

Each node has a ``Port``, which collects its effects. A ``Guard`` interrupts a handler that computes
for too long. A *twin* is a second node that runs under the id of a Byzantine validator.
"""

import traceback
from collections.abc import Callable, Container, Iterator
from contextlib import contextmanager
from pathlib import Path
from textwrap import indent
from typing import Any, Final, NoReturn, cast

import msgspec

from chainsim.support import stopping
from chainsim.support.guard import EndlessHandler, Guard, raise_if_stop
from chainsim.support.text.foreign import sanitise_text
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.child import ChildFailure, shown
from chainsim.users_protocols.external.class_state import ClassState
from chainsim.users_protocols.external.limits import Oversized
from chainsim.users_protocols.external.node import Node
from chainsim.users_protocols.external.node_class import greeting_of
from chainsim.users_protocols.external.port import Port
from chainsim.users_protocols.external.values import Codec
from consensus.declaring.lookup import find_protocol
from consensus.support.decimals import standard_context

EVENT: Final = msgspec.json.Decoder(wire.NodeEvent)
FRAMES_SHOWN: Final = 20


class ObjectHost:
    """Holds the ``Node`` objects of one run. Any error of the protocol raises ``ChildFailure``."""

    def __init__(self, protocol: str, codec: Codec | None = None) -> None:
        """To repeat the events of another host, pass its ``codec``, which knows the classes that
        their messages name."""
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
        """The JSON line of the last event, for error messages; empty if the caller bypasses
        JSON."""
        self.error: BaseException | None = None
        """The exception that ended the handler of the last event."""

    def running(self) -> dict[str, Node]:
        """Return the running node of each validator, by id. Of twins, the older one is chosen."""
        by_id: dict[str, Node] = {}
        for instance, node in self.nodes.items():
            by_id.setdefault(self._ports[instance].boot.id, node)
        return by_id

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
            with self._guard, standard_context():
                self._dispatch(event, port)
        except BaseException as error:
            self.keep_error(error, port.boot.id)
            # The caller decides whether the run fails: a Byzantine validator only falls silent.
            port.emit(wire.Panic(type(error).__name__))
        finally:
            stopping.raise_if_terminated()
        self._refuse_class_state()
        return port.take_answer()

    @contextmanager
    def guarded(self, progress: Callable[[], int]) -> Iterator[None]:
        """Put one ``Guard`` around many handlers, which is far cheaper than one for each. The value
        of ``progress()`` must change with each handler, because that restarts the time limit."""
        try:
            with Guard(progress):
                yield
        except EndlessHandler as error:  # the guard's timer signal came between two handlers
            self.keep_error(error, "")
        finally:
            stopping.raise_if_terminated()
            self._refuse_class_state()

    def keep_error(self, error: BaseException, node: str) -> None:
        """Store the exception that ended a handler. A request to stop, or a handler that hangs,
        ends the run at once instead."""
        raise_if_stop(error)
        self.error = error
        if isinstance(error, EndlessHandler):
            error.restore_lines()
            self.fail("hang", f"at node {node} {error} in one handler. Look for a loop")

    def _refuse_class_state(self) -> None:
        """Fail the run if a handler has changed a class attribute, and undo the change."""
        if changed := self._class_state.undo_changes():
            self.fail(
                "misuse",
                f"changed {' and '.join(changed)}, which all nodes share and no crash resets. "
                "Create a node's state in __init__ or on_boot",
            )

    def invariant_violation(self, byzantine: Container[str]) -> str:
        """Call ``violation_among`` with the running honest nodes."""
        running = self.running()
        peers = next(iter(self._ports.values())).boot.peers
        honest = [running[peer] for peer in peers if peer in running and peer not in byzantine]
        with self._guard, standard_context():
            return self.violation_among(honest)

    def violation_among(self, honest: list[Node]) -> str:
        """Test the class's invariant. Returns the failure's message, or "" if it holds."""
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
            # A bug in the invariant's own code says nothing about safety, so it is no violation.
            self.error = error
            self.fail("misuse", f"raised {type(error).__name__} in its invariant")
        finally:
            stopping.raise_if_terminated()
        # Refuse other results. A message or a list of offenders is truthy, and would seem to pass.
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
            node.on_boot([self._decode_value(record) for record in event.disk])
            self.nodes[event.instance] = node
            return
        node = self.nodes[event.instance]
        if type(event) is wire.Receive:
            node.on_message(event.sender, self._decode_value(event.data))
        elif type(event) is wire.Synced:
            port.on_synced()
        elif type(event) is wire.Timer:
            port.usage.timers.discard(event.name)
            node.on_timer(event.name)
        elif type(event) is wire.Submit:
            node.on_submit(event.token)
        elif type(event) is wire.Link:
            node.on_link(event.peer, event.up)

    def _decode_value(self, data: msgspec.Raw) -> Any:
        return self.codec.decode(msgspec.json.decode(data))

    def decode[T](self, decoder: msgspec.json.Decoder[T], answer: bytes) -> T:
        """Decode an answer, which its port has already validated."""
        return decoder.decode(answer)

    def deferred(self, instance: int) -> int:
        """Return the number of effects of a node's last handler that wait for the disk."""
        return self._ports[instance].deferred if instance in self._ports else 0

    def refuse_sends(self, instance: int, congestion: str) -> None:
        """Make a node's next ``send`` raise ``Oversized`` with the text ``congestion``."""
        self._ports[instance].congestion = congestion

    def take_stderr(self) -> str:
        """Return the last event's exception as text, in place of a child's standard error."""
        return "" if self.error is None else "".join(traceback.format_exception_only(self.error))

    def fail(self, kind: str, what: str, *details: str) -> NoReturn:
        """Raise ``ChildFailure`` with the last event and the traceback of its handler. ``what``
        continues the sentence "The protocol X …". The kind "panic" means an exception."""
        if kind == "panic":
            self.fail_in_handler(self._ports[EVENT.decode(self.line).instance].boot.id)
        self._raise_failure(kind, what, *details)

    def _raise_failure(self, kind: str, what: str, *details: str) -> NoReturn:
        if self.error is not None:
            details += (sanitise_text(_authors_traceback(self.error)),)
        event = [f"event: {shown(self.line)}"] if self.line else []
        body = "\n".join((*event, *details))
        message = f"The protocol {self.protocol} {what}.\n{indent(body.rstrip(), '  ')}"
        raise ChildFailure(kind, message) from self.error

    def fail_in_handler(self, node: str) -> NoReturn:
        """Raise ``ChildFailure`` for the exception that ended a node's last handler."""
        if isinstance(self.error, Oversized):
            self.fail("oversized", f"at node {node} {self.error}")
        self._raise_failure("panic", f"raised {type(self.error).__name__} at node {node}")


def _assertion_message(error: AssertionError) -> str:
    """Return the first line of an assertion's message (pytest appends more), or else its source."""
    lines = str(error).strip().splitlines()
    source = traceback.extract_tb(error.__traceback__)[-1].line or "an assertion"
    return sanitise_text(lines[0][: wire.MAX_NOTE] if lines else f"{source} failed")


def _authors_traceback(error: BaseException) -> str:
    """Format an exception with only the user's frames, without those of chainsim."""
    report = traceback.TracebackException.from_exception(error)
    here = Path(__file__).parent
    protocol_run = here.with_name("protocol_run")
    ours = (here, protocol_run, protocol_run / "programs", here.parents[1] / "support")
    theirs = [frame for frame in report.stack if Path(frame.filename).parent not in ours]
    report.stack[:] = theirs[-FRAMES_SHOWN:]
    return "".join(report.format())
