"""Decides whether and when a single transmission on an ordered connection arrives.

The simulated network models TCP-like connections, and calls this module for each attempt to send a
message. Such a transport detects damage and discards duplicates, so a damaged transmission counts
as lost and a duplicate has no effect. A *clog* (a fault that buffers a link's messages) withholds
acknowledgements too, so it acts like a cut link.

``rules`` are the effects of the active faults on a link, and a ``Flight`` is what they do to one
transmission. A ``word`` is 64 random bits, derived from the message's ``identity``. Some of its
bits choose the latency, and ``word >> LOSS_SHIFT & CHANCE_MASK`` is compared with a probability.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

from chainsim.simulation import draws
from chainsim.simulation.draws import Identity
from chainsim.simulation.host import SimHost
from chainsim.simulation.latency import LinkLatency, fixed_latency
from chainsim.simulation.links import CERTAIN, LinkRule, Target
from chainsim.simulation.network.flight import (
    CHANCE_MASK,
    LOSS_SHIFT,
    Flight,
    chance_of_either,
    flight_of,
)
from chainsim.simulation.network.transmission import Transmission
from consensus.messages import Message
from nodes.touched import COPIED


class Route(NamedTuple):
    """One direction between two hosts."""

    sender: SimHost
    target: Target

    @property
    def rules(self) -> tuple[LinkRule, ...]:
        return self.sender.rules.get(self.target.instance, ())


def cuts_link(rule: LinkRule) -> bool:
    """Whether a fault's link rule blocks all messages for as long as the fault is active."""
    return rule.cut or rule.clog is not None or max(rule.loss, rule.corrupt) >= CERTAIN


def blocking_rules(now_us: int, *routes: Route) -> Iterator[LinkRule]:
    """Yield the fault rules that block all messages on any of the given routes right now."""
    for route in routes:
        for rule in route.rules:
            if cuts_link(rule) or (rule.flapping is not None and rule.flapping.is_down(now_us)):
                yield rule


class Paths(Transmission):
    """Decides whether and when one transmission arrives. It keeps no order and never retries."""

    lost: Callable[[int], None]
    """Called with ``now_us`` when the random ``network.loss`` drops a transmission."""

    def transmit(
        self, now_us: int, route: Route, message: Message, identity: Identity, leaves_ns: int
    ) -> int | None:
        """Return when a message arrives that the sender has put on the wire at ``leaves_ns``, or
        None if it is lost."""
        (word,) = self._draws.words(*identity)
        is_lost = word >> LOSS_SHIFT & CHANCE_MASK < self._loss and not self._spare()
        size = message.wire_size
        return self.cross(
            now_us, route, route.rules, message, identity, word, leaves_ns, size, is_lost=is_lost
        )

    def cross(
        self,
        now_us: int,
        route: Route,
        rules: tuple[LinkRule, ...],
        message: Message,
        identity: Identity,
        word: int,
        leaves_ns: int,
        size: int,
        *,
        is_lost: bool = False,
    ) -> int | None:
        """The arrival time of ``size`` bytes of a message under ``rules``; None if they are lost.
        ``is_lost`` says that ``network.loss`` drops them."""
        sender = route.sender
        if self.clogs:  # rules that hold messages were applied before the first transmission
            rules = tuple(rule for rule in rules if not rule.holds_until_end)
        flight = flight_of(rules, identity, message, now_us, self._draws)
        if flight.cause or is_lost:
            # ``flight.cause`` names the fault's reason for the loss. ``strikes`` is true if this is
            # the first message that the fault affects, which ``struck`` reports.
            if flight.strikes:
                self.struck(now_us)
            if not flight.cause:
                self.lost(now_us)
            return None
        link: LinkLatency = route.target
        if flight.latency_us is not None:
            link = fixed_latency(flight.latency_us, self._settings.network.jitter)
        detour_us = self._detour_us(flight, identity, link)
        flight.acts = [act for act in flight.acts if act[1] != COPIED]
        flight.arrives(copied=False, detoured=detour_us > 0, rules=rules)
        if flight.strikes:
            self.struck(now_us)
        if flight.clog is not None or flight.message is not message:
            return None
        if flight.bandwidth_bps is not None:
            ends = sender.instance, route.target.instance
            leaves_ns = self._link_leaves_ns(ends, flight.bandwidth_bps, size, leaves_ns)
            sender.link_meter.wait(now_us, now_us, leaves_ns // 1000, "link")
        late_us = detour_us + flight.late_us + sum(action.delay_us for action in flight.manglings)
        at_us = (leaves_ns + 999) // 1000 + self.latency_us(link, word) + late_us
        flight.note_arrival(at_us)
        return at_us

    def _detour_us(self, flight: Flight, identity: Identity, link: LinkLatency) -> int:
        """The extra delay of a message that is chosen for reordering: a second latency, or 0."""
        reorder = self._reorder if flight.reorder is None else flight.reorder
        if not reorder:
            return 0
        (word,) = self._draws.words(*identity, 1, draws.AGAIN)
        return self.latency_us(link, word) if word >> LOSS_SHIFT & CHANCE_MASK < reorder else 0

    def signal_us(self, route: Route, word: int) -> int:
        """The latency of a packet without data, such as one of a handshake."""
        slow_us = [rule.latency_us for rule in route.rules if rule.latency_us is not None]
        if not slow_us:
            return self.latency_us(route.target, word)
        return fixed_latency(max(slow_us), self._settings.network.jitter).delay_us(word)

    def loses_signal(self, route: Route, word: int) -> bool:
        """Whether random loss or corruption drops a packet without data, as of a handshake."""
        loss = self._loss
        for rule in route.rules:
            loss = chance_of_either(loss, chance_of_either(rule.loss, rule.corrupt))
        return word >> LOSS_SHIFT & CHANCE_MASK < loss
