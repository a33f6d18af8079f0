"""Simulates a node's *downlink*: the receiving side of its network card, with a bandwidth limit.

Messages queue in order of arrival, and none is dropped. A message begins to enter the downlink when
its first bit arrives, so a lone message is delayed only if the downlink is slower than the
sender's uplink.

The bandwidth isn't shared fairly among senders, not even where the links simulate TCP.
"""

from typing import Final

from chainsim.simulation.meter import Meter


def ns_per_kbyte(bandwidth_bps: int) -> int:
    """The nanoseconds to transmit 1,000 bytes; 0 for a bandwidth of 0, which means no limit."""
    return 8_000_000_000_000 // bandwidth_bps if bandwidth_bps else 0


class Downlink:
    """Receives one message at a time."""

    __slots__ = ("_ns_per_kbyte", "free_ns", "meter")

    def __init__(self, bandwidth_bps: int, meter: Meter) -> None:
        self._ns_per_kbyte: Final = ns_per_kbyte(bandwidth_bps)
        self.meter: Final = meter
        """Records when the downlink is busy."""
        self.free_ns = 0
        """The time at which all messages that have arrived so far will have been received."""

    def receive(self, now_us: int, size: int, sender_ns_per_kbyte: int) -> int:
        """Queue a message of ``size`` bytes, and return the time in microseconds at which it is
        fully received. Its last bit arrives at ``now_us``, at the sender's speed."""
        start_ns = max(self.free_ns, now_us * 1000 - size * sender_ns_per_kbyte // 1000)
        self.free_ns = start_ns + size * self._ns_per_kbyte // 1000
        self.meter.work(now_us, start_ns // 1000, self.free_ns // 1000)
        return max(now_us, -(-self.free_ns // 1000))  # rounded up
