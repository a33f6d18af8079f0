"""The commands that ``run --real`` sends to the child processes that run its nodes.

A child gets ``Prepare``, ``Open`` and ``Start`` in this order, over its standard input. The other
commands can follow ``Open`` at any time.

Commands are pickled: the pipe is private, and both ends run the same code.
"""

from pathlib import Path
from typing import Final, NamedTuple

from chainsim.trace.records import AccessChanged
from consensus.types import NodeId
from scenarios.faults import Fault
from scenarios.schema import Scenario

REPORT_US: Final = 100_000
"""Interval between a child's status reports."""
EXIT_IO_ERROR: Final = 74  # EX_IOERR of sysexits(3)
"""Exit code of a child after an I/O error; its output is a message for the user."""


class Prepare(NamedTuple):
    """Command: set up the scenario for these nodes, without opening their files."""

    scenario: Scenario
    nodes: tuple[NodeId, ...]
    folder: Path
    """The network's root folder, with a subfolder for each node's disk."""
    ports: dict[NodeId, int]
    listener: int | None
    """File descriptor of the child's listening socket, which outlives the process."""


class Open(NamedTuple):
    """Command: open the nodes' files and connect to peers."""

    journal: Path
    generations: tuple[int, ...]
    """The numbers of the keys that a validator holds; each key change makes a new generation."""
    open_requests: dict[NodeId, dict[int, int]]
    """Signing times of requests left pending by an earlier process, by client and number."""


class Start(NamedTuple):
    """Command: boot the nodes. Time 0 is ``origin_ns`` on the machine's monotonic clock."""

    origin_ns: int
    again: bool
    """Whether this is a restart or a late start."""


class TimedOrder(NamedTuple):
    """A transaction that a client must submit at ``at_us``."""

    at_us: int
    client: NodeId
    ticket: int
    """The transaction's number among this client's, by which it is known until it is signed."""
    operation: bytes
    """The encoded transaction."""
    cosigners: tuple[str, ...]


class Orders(NamedTuple):
    """Command: submit each transaction at its scheduled time."""

    orders: tuple[TimedOrder, ...]


class GiveUpRequest(NamedTuple):
    """Command: a client gives up its request ``number``, which has its party's former key."""

    client: NodeId
    number: int


class ActiveFault(NamedTuple):
    """A fault that is in effect in the parent's schedule, and that a child must apply too."""

    order: tuple[int, int]
    """(The fault's index, the number of this occurrence), which identifies and sorts it."""
    fault: Fault
    name: str
    began_us: int
    primary: NodeId
    """The node that led when the fault began, if the fault targets ``primary``; else empty."""
    struck: bool
    """For a fault that cuts the power: whether the cut has happened, or is no longer to happen."""


class Faults(NamedTuple):
    """Command: replace the set of active faults."""

    active: tuple[ActiveFault, ...]


class Read(NamedTuple):
    """Command: write a ``Snapshot`` of the nodes' state to the trace file. With ``last``, the nodes
    stop first."""

    last: bool


Command = Prepare | Open | Start | Orders | GiveUpRequest | Faults | AccessChanged | Read
