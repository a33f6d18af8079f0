"""The receiving side of a network card with a bandwidth limit.

Messages queue in order of arrival, and none is dropped. A message begins to enter the downlink when
its first bit arrives, so a lone message is delayed only if the downlink is slower than the
sender's uplink.

Senders get no fair share of a downlink, on any transport.
"""

from __future__ import annotations

from typing import Final

from chainsim.simulation.meter import Meter


def ns_per_kbyte(bandwidth_bps: int) -> int:
    """The time to transmit 1,000 bytes; 0 without a limit."""
    return 8_000_000_000_000 // bandwidth_bps if bandwidth_bps else 0


class Downlink:
    """Receives one message at a time."""

    __slots__ = ("_ns_per_kbyte", "free_ns", "meter")

    def __init__(self, bandwidth_bps: int, meter: Meter) -> None:
        self._ns_per_kbyte: Final = ns_per_kbyte(bandwidth_bps)
        self.meter: Final = meter
        self.free_ns = 0
        """When all messages that have arrived so far are received."""

    def receive(self, now_us: int, size: int, sender_ns_per_kbyte: int) -> int:
        """Queue ``size`` bytes whose last bit arrives now, and return when they are received."""
        start_ns = max(self.free_ns, now_us * 1000 - size * sender_ns_per_kbyte // 1000)
        self.free_ns = start_ns + size * self._ns_per_kbyte // 1000
        self.meter.work(now_us, start_ns // 1000, self.free_ns // 1000)
        return max(now_us, -(-self.free_ns // 1000))
