"""Decides when the central bank closes an auction.

The central bank reads the bids from the ledger, so it can't tell a bid that is censored from one
that was never sent. It can only test the network. If bids are outstanding at the close, it sends a
*probe*, a NOOP. If that is served in the usual time, the auction closes with the bids that have
arrived. If not, the auction is extended, so that dealers can send their bids again.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal

from chainsim.simulation.dispatch.steps import Probe, Sender, Step
from consensus.types import NodeId


class Closing:
    """A close that is due, and the probes that decide when it is sent."""

    def __init__(self, close: Step, bids: list[Step], senders: Mapping[NodeId, Sender]) -> None:
        self._is_scripted: Final = close.plan.revised is None
        """Whether the scenario spells out the close; it then waits for bids like any step."""
        self._bids = bids
        self._senders: Final = senders
        self.probe: Probe | None = None
        """The probe that awaits its result."""
        self._extended_until_us = 0
        self._is_probed = False
        """Whether a probe has its result at this moment, so that the book is up to date."""

    def next_move(self, now_us: int, *, is_free: bool) -> Literal["close", "probe", "wait"]:
        """What the central bank does now; ``is_free`` says that no step holds up the close."""
        is_probed, self._is_probed = self._is_probed, False
        if is_free and (is_probed or not self._outstanding()):
            return "close"
        if self.probe is not None or now_us < self._extended_until_us:
            return "wait"
        return "probe" if is_free or (not self._is_scripted and self._waiting()) else "wait"

    def on_served(self, now_us: int, link_us: int) -> list[NodeId]:
        """Note that the probe was served in time; return the dealers that it has overtaken by more
        than their way to the validators can explain. ``link_us`` is the slowest link's delay."""
        assert self.probe is not None
        sent_us, self.probe, self._is_probed = self.probe.sent_us, None, True
        overdue_us = sent_us - (now_us - sent_us) - 2 * link_us
        return [it for it in self._waiting() if self._senders[it].served_us < overdue_us]

    def extend(self, until_us: int) -> bool:
        """Note that the probe was late; return whether the close now waits until ``until_us``. It
        does so only once, or a network that stays slow would keep the auction open for ever."""
        is_first = not self._extended_until_us
        self.probe, self._is_probed = None, not is_first
        if is_first:
            self._extended_until_us = until_us
        return is_first

    def _outstanding(self) -> list[Step]:
        self._bids = [bid for bid in self._bids if bid.state != "done"]
        return self._bids

    def _waiting(self) -> list[NodeId]:
        """The dealers whose bids hold up the close, and that wait for the result of a step."""
        clients = dict.fromkeys(bid.client for bid in self._outstanding() if not bid.absent)
        return [it for it in clients if any(s.state == "sent" for s in self._senders[it].steps)]
