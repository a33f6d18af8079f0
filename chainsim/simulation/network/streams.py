"""The state of the simulated network in which messages arrive in order, as over TCP: pairs of
hosts, their connections, and the messages on them.

The two ends of a pair are its *sides* 0 and 1. A connection has a *stream* of undelivered messages
in each direction. Routes and streams are indexed by the side that sends.
"""

from collections import deque
from dataclasses import dataclass, field

from chainsim.simulation.draws import Identity
from chainsim.simulation.host import SimHost
from chainsim.simulation.links import LinkRule
from chainsim.simulation.network.paths import Route
from consensus.messages import Message


@dataclass(slots=True, eq=False)
class Pair:
    """Two hosts and the connections between them."""

    routes: tuple[Route, Route]
    reported: bool
    """Whether both nodes get a ``LinkChanged`` event when the link goes up or down. If so, they
    keep a connection open at all times. Otherwise they connect when they have something to send."""
    latest: Connection | None = None
    """The pair's newest connection; all older ones are reset."""
    open: list[Connection | None] = field(default_factory=lambda: [None, None])
    """For each end, the connection that it reads from; it may not have noticed a reset yet."""
    known: list[Connection | None] = field(default_factory=lambda: [None, None])
    """For each end, the connection that its node believes it is sending on. If that is not the live
    connection, the node's messages are lost."""
    is_dialling: bool = False
    """Whether an attempt to connect is scheduled."""
    draws: int = 0
    """The number of random numbers that have been drawn for this pair."""

    def host(self, side: int) -> SimHost:
        return self.routes[side].sender

    @property
    def live(self) -> Connection | None:
        """The connection that is established or being established, if any."""
        return None if self.latest is None or self.latest.is_reset else self.latest


@dataclass(slots=True, eq=False)
class Connection:
    """One connection from its handshake to its reset. It is never reused."""

    pair: Pair
    dialler: int
    """The side that opened the connection."""
    began_us: int
    streams: tuple[deque[Segment], deque[Segment]] = field(
        default_factory=lambda: (deque(), deque())
    )
    """For each sending end, its undelivered messages in order."""
    last_arrival_us: list[int] = field(default_factory=lambda: [0, 0])
    """For each sending end, the latest arrival time of its transmissions so far."""
    failures: int = 0
    """The number of failed handshakes."""
    is_reset: bool = False
    cut_us: int | None = None
    """The time since which a fault has cut at least one direction."""
    expiry: tuple[int, LinkRule] | None = None
    """When keep-alives time out if the faults stay as they are, and the rule that causes it."""


@dataclass(slots=True, eq=False)
class Segment:
    """One whole message in a stream, with the state of its transmission."""

    connection: Connection
    side: int
    message: Message
    event_id: int
    identity: Identity
    leaves_ns: int
    """When the message's current transmission has left the sender's network card."""
    arrives_us: int | None = None
    """When the message arrives; None until a transmission succeeds."""
    failures: int = 0
    failed_us: int = 0
    """When the message's first transmission was lost."""
    is_dropped: bool = False
    word: int = 0
    """The random number drawn for the first transmission. This and the following fields serve only
    the detailed TCP model."""
    queued_us: int = 0
    attempts: int = 0
    missing: int = 0
    """The number of the message's bytes that no transmission has delivered yet."""
    latest_us: int = 0
    """The latest arrival time of the bytes that were transmitted successfully."""
