"""``link``: degraded links between nodes."""

from __future__ import annotations

from scenarios.faults import primitives
from scenarios.faults.base import LineFault
from scenarios.units import Bandwidth, Duration, Probability

_CHANGES = ("loss", "latency", "bandwidth", "duplicate", "reorder", "corrupt")


class Link(LineFault, frozen=True, kw_only=True, tag="link"):
    """Degrades the links ``from`` some nodes ``to`` others, in that direction only."""

    loss: Probability | None = None
    """The probability of message loss, in addition to ``network.loss``."""
    latency: Duration | None = None
    """The one-way latency, replacing ``network.latency``; jitter still applies."""
    bandwidth: Bandwidth | None = None
    """The bandwidth of each link; the limit of the sender's network card also applies."""
    duplicate: Probability | None = None
    """The probability that a message arrives twice, replacing the network's setting."""
    reorder: Probability | None = None
    """The probability of an extra delay that reorders a message, replacing the network's setting.
    """
    corrupt: Probability | None = None
    """The probability that one field is corrupted in transit, invalidating the signature."""

    def check(self) -> None:
        if not self.from_ and not self.to:
            raise ValueError("wanted from, to or both")
        if all(getattr(self, name) is None for name in _CHANGES):
            raise ValueError(f"wanted at least one of {', '.join(_CHANGES)}")

    def primitives(self) -> tuple[primitives.Primitive, ...]:
        link = primitives.Link(
            sources=self.sources(),
            targets=self.targets(),
            loss_ppm=self.loss,
            latency_us=self.latency,
            bandwidth_bps=self.bandwidth,
            duplicate_ppm=self.duplicate,
            reorder_ppm=self.reorder,
        )
        if self.corrupt is None:
            return (link,)
        corrupt = primitives.Corrupt(
            sources=self.sources(), targets=self.targets(), ppm=self.corrupt
        )
        return (link, corrupt)
