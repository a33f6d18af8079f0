"""The life cycle of simulated connections: handshake, keep-alive, reset and reconnection.

The two ends of a connection are its *sides* 0 and 1, and the *dialler* is the side that opens it.
Hosts of a *reported* pair stay connected at all times, and their nodes get a ``LinkChanged`` event
whenever the connection goes up or down. Other pairs connect when they have something to send.

After a connection is reset, nothing more is sent on it. Each end notices the reset some time later,
and until then still reads the messages in flight. An end closes its old connection before it opens
a new one, so ``LinkChanged`` events alternate between up and down.

A handshake and acknowledgements need both directions. So a fault that blocks (*cuts*) only one
direction also resets the connection, after a time-out. Until then, the other direction works.
"""

from collections.abc import Callable
from typing import Any, ClassVar, Final, Protocol

from chainsim.simulation.draws import Draws
from chainsim.simulation.links import LinkRule
from chainsim.simulation.meter import Meter
from chainsim.simulation.network import timing
from chainsim.simulation.network.paths import Paths, blocking_rules, cuts_link
from chainsim.simulation.network.streams import Connection, Pair, Segment
from chainsim.simulation.scheduler import MESSAGE, Scheduler
from consensus.effects import Send
from consensus.messages import Message
from nodes.touched import BROKEN

End = tuple[Connection, int]
"""One end of a connection: (connection, side)."""


class Switch(Message, frozen=True, dict=True, tag="switch"):
    """A marker among a node's outgoing messages: those after it belong to a new connection.

    A message can wait for an fsync while the connection is replaced. Without the marker, it would
    be sent on the new connection, whose receiver can't tell that earlier messages were lost.
    """

    TYPE: ClassVar[str] = "switch"

    end: Any


class Carrier(Protocol):
    """The interface through which ``Connections`` starts and stops the flow of messages."""

    def opened(self, now_us: int, connection: Connection, side: int) -> None: ...  # may send now
    def abandon(self, now_us: int, segment: Segment) -> None: ...  # a reset has lost it


class Connections:
    """Opens and resets the connections of all pairs, and reports the changes to their nodes."""

    def __init__(
        self, scheduler: Scheduler, draws: Draws, paths: Paths, waits: Meter, carrier: Carrier
    ) -> None:
        self._scheduler: Final = scheduler
        self._draws: Final = draws
        self._paths: Final = paths
        self._waits: Final = waits
        self._carrier: Final = carrier
        self.backoff_us: Callable[[int, int], int] = timing.backoff_us
        """Takes the number of failed handshakes and 64 random bits; returns the wait to retry."""

    def word(self, pair: Pair) -> int:
        """The next 64 random bits for a pair of hosts, independent of other pairs."""
        pair.draws += 1
        name = b"pair/%d/%d/%d" % (pair.host(0).instance, pair.host(1).instance, pair.draws)
        return self._draws.below(name, 1 << 64)

    def later(self, at_us: int, action: Callable[[int, int, Any], None], payload: Any) -> None:
        """Schedule ``action`` with the same priority as a message's arrival."""
        self._scheduler.push_own(at_us, MESSAGE, action, payload)

    # Opening

    def connect(self, now_us: int, pair: Pair, dialler: int) -> Connection:
        """Begin a new connection."""
        is_first = pair.latest is None
        connection = pair.latest = Connection(pair, dialler, now_us)
        self.watch(now_us, connection)
        if is_first and not pair.reported:  # assume that the handshake happened at boot
            pair.open = [connection, connection]
        else:
            self._shake_hands(now_us, 0, connection)
        return connection

    def redial(self, now_us: int, pair: Pair, dialler: int | None = None) -> None:
        """Schedule an attempt to reconnect two hosts that keep a permanent connection: at once if
        ``dialler`` has just booted, otherwise after a random wait."""
        if not pair.reported or pair.live or pair.is_dialling:
            return
        pair.is_dialling = True
        wait_us = 0
        if dialler is None:
            # One random number gives both the wait and the side that dials.
            wait_us, dialler = divmod(self.word(pair) % (2 * timing.REDIAL_US), 2)
        self.later(now_us + wait_us, self._dial, (pair, dialler))

    def _dial(self, now_us: int, _event_id: int, attempt: tuple[Pair, int]) -> None:
        """Try to connect. A failed attempt is repeated only after a boot or the end of a fault."""
        pair, dialler = attempt
        pair.is_dialling = False
        if not (pair.host(0).up and pair.host(1).up):
            return
        if rule := next(filter(cuts_link, blocking_rules(now_us, *pair.routes)), None):
            self._paths.touch(now_us, rule.touched, BROKEN)
        else:
            self.connect(now_us, pair, dialler)

    def _shake_hands(self, now_us: int, _event_id: int, connection: Connection) -> None:
        """Attempt the three-way handshake, and schedule either its completion or a retry."""
        if connection.is_reset:
            return
        pair, dialler, paths = connection.pair, connection.dialler, self._paths
        there, back = pair.routes[dialler], pair.routes[1 - dialler]
        words = self.word(pair), self.word(pair), self.word(pair)
        done_us = now_us + paths.signal_us(there, words[0]) + paths.signal_us(back, words[1])
        rule = next(blocking_rules(now_us, there, back), None)
        if rule or paths.loses_signal(there, words[0]) or paths.loses_signal(back, words[1]):
            connection.failures += 1
            if rule:
                self._paths.touch(now_us, rule.touched, BROKEN)
            if now_us - connection.began_us >= timing.RESET_AFTER_US:
                self.time_out(now_us, connection)
                return
            done_us += self.backoff_us(connection.failures, words[2])
            self.later(done_us, self._shake_hands, connection)
        else:
            self.later(done_us, self._open, (connection, dialler))
            done_us += paths.signal_us(there, words[2])
            self.later(done_us, self._open, (connection, 1 - dialler))
        # Tell the checks how long the handshake delayed messages. They already know about cuts.
        if not rule and (connection.failures or there.rules or back.rules):
            self._waits.wait(now_us, connection.began_us, done_us, "link")

    def _open(self, now_us: int, _event_id: int, end: End) -> None:
        """Let one end start using a connection whose handshake has reached it."""
        connection, side = end
        pair = connection.pair
        old = pair.open[side]
        if old is not None and not connection.is_reset:
            self._close(now_us, 0, (old, side))
        if connection.is_reset:  # Reporting the old connection's end may have crashed the node.
            return
        pair.open[side] = connection
        if pair.reported:
            peer = pair.host(1 - side)
            mark = Send(peer.id, Switch(b"", 0, "", end))
            pair.host(side).link_changed(now_us, peer, mark)
        self._carrier.opened(now_us, connection, side)

    # Resetting

    def watch(self, now_us: int, connection: Connection) -> None:
        """Schedule the connection's time-out if the active faults will block its keep-alives for
        long enough, by a cut or by a link that goes up and down (flaps)."""
        times: list[tuple[int, LinkRule]] = []
        cut_us, connection.cut_us = connection.cut_us, None
        for route in connection.pair.routes:
            for rule in route.rules:
                if cuts_link(rule):
                    connection.cut_us = now_us if cut_us is None else cut_us
                    times.append((connection.cut_us + timing.RESET_AFTER_US, rule))
                elif (flap := rule.flapping) and flap.down_us > timing.RESET_AFTER_US:
                    due_us = flap.since_us + timing.RESET_AFTER_US
                    times.append((now_us + (due_us - now_us) % (flap.down_us + flap.up_us), rule))
        connection.expiry = min(times, key=lambda expiry: expiry[0], default=None)
        if connection.expiry is not None:
            self.later(connection.expiry[0], self._expire, connection)

    def _expire(self, now_us: int, _event_id: int, connection: Connection) -> None:
        expiry = connection.expiry
        if expiry is not None and expiry[0] == now_us and not connection.is_reset:
            self._paths.touch(now_us, expiry[1].touched, BROKEN)
            self.time_out(now_us, connection)

    def time_out(self, now_us: int, connection: Connection) -> None:
        """Reset a connection that got no acknowledgements."""
        pair = connection.pair
        self._reset(now_us, connection)
        for side in (0, 1):
            self.later(now_us + self.word(pair) % timing.NOTICE_US, self._close, (connection, side))
        self.redial(now_us, pair)

    def interrupt(self, now_us: int, connection: Connection) -> None:
        """Reset a connection so that both ends notice at once, and connect again."""
        self._reset(now_us, connection)
        for side in (0, 1):
            self.later(now_us, self._close, (connection, side))
        self.redial(now_us, connection.pair, connection.dialler)

    def crashed(self, now_us: int, pair: Pair, side: int) -> None:
        """End the connections of a dead process. Its peer learns of that from a reset packet, or
        from a time-out if the packet is lost."""
        old, pair.open[side], pair.known[side] = pair.open[side], None, None
        if old is not None:
            self._close(now_us, 0, (old, side))
        connection = pair.live
        if connection is None:
            return
        self._reset(now_us, connection)
        self._close(now_us, 0, (connection, side))
        route, word = pair.routes[side], self.word(pair)
        wait_us = self._paths.signal_us(route, word)
        if any(blocking_rules(now_us, route)) or self._paths.loses_signal(route, word):
            wait_us = timing.RESET_AFTER_US
        self.later(now_us + wait_us, self._close, (connection, 1 - side))

    def _reset(self, now_us: int, connection: Connection) -> None:
        """Reset a connection. Drop the first message that isn't in flight, and all after it."""
        connection.is_reset = True
        for stream in connection.streams:
            in_flight = 0
            for segment in stream:
                if segment.arrives_us is None or segment.leaves_ns > now_us * 1000:
                    break
                in_flight += 1
            while len(stream) > in_flight:
                self._carrier.abandon(now_us, stream.pop())

    def _close(self, now_us: int, _event_id: int, end: End) -> None:
        """Let one end notice that its connection is gone, and drop what it has not yet read."""
        connection, side = end
        pair, incoming = connection.pair, connection.streams[1 - side]
        while incoming:
            self._carrier.abandon(now_us, incoming.popleft())
        if pair.open[side] is connection:
            pair.open[side] = None
            if pair.reported:
                pair.host(side).link_changed(now_us, pair.host(1 - side), None)
