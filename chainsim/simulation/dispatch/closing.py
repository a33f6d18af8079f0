"""Decides when the central bank closes a sale: an auction, or a fixed-price offer.

An offer's orders count as bids here, and a *dealer* is any client that bids. A *step* is one
planned transaction. A dealer that gets no results although the network works is declared *absent*,
and the close stops waiting for its bids.

The central bank reads the bids from the ledger, so it can't tell a bid that is censored from one
that was never sent. It can only test the network. If bids are outstanding at the close, it sends a
*probe*, a NOOP. If that is served in the usual time, the sale closes with the bids that have
arrived. If not, the sale is extended, so that dealers can send their bids again.

While blocks are full, a probe proves nothing: validators serve clients in turn, so it can overtake
a queue of bids. The close then waits for that queue.

Probes are in the chain, but are not counted as requests.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import Final, Literal

from chainsim.simulation.dispatch.states import QUEUED
from chainsim.simulation.dispatch.steps import DispatchStep, ProbeStep, Sender
from consensus.types import NodeId
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.deals import types_of

CLOSES: Final = ("AUCTION_CLOSE", "OFFER_CLOSE")
_BIDS: Final = types_of("bid", "order")


def _sale_key(step: DispatchStep) -> tuple[str, str] | None:
    """The kind and id of the sale that a step bids in or closes; None for any other step. A close
    that cancels an offer also gives None, since it need not wait for bids."""
    match body := step.intended_body():
        case tx.Bid() | tx.BidCommit() | tx.BidReveal() | tx.AuctionClose():
            return "auction", body.auction
        case tx.Subscribe() | tx.Tender() | tx.OfferClose(cancel=False):
            return "offer", body.offer
    return None


def _bids_before(close: DispatchStep, senders: Mapping[NodeId, Sender]) -> list[DispatchStep]:
    """The unfinished bids of a sale that are planned before its close, in planned order."""
    if (sale := _sale_key(close)) is None:
        return []
    steps = (step for sender in senders.values() for step in sender.steps)
    bids = (step for step in steps if step.plan.type in _BIDS)
    earlier = (bid for bid in bids if bid.plan.at_us < close.plan.at_us and _sale_key(bid) == sale)
    return sorted(earlier, key=lambda bid: bid.index)


class Closing:
    """A close that is due, and the probes that decide when it is sent."""

    def __init__(self, close: DispatchStep, senders: Mapping[NodeId, Sender]) -> None:
        self._bids: Final[dict[NodeId, list[DispatchStep]]] = defaultdict(list)
        for bid in _bids_before(close, senders):
            self._bids[bid.client].append(bid)
        self._active = dict.fromkeys(self._bids)
        """An ordered set of the dealers that may await a result, so that not all are scanned."""
        self._senders: Final = senders
        self.probe: ProbeStep | None = None
        """The probe that awaits its result."""
        self._extended_until_us = 0
        self.review_us = 0
        """If the close waits because blocks are full, the time at which to look again."""
        self._is_probed = False
        """Whether a probe has just been answered, so that the ledger's bids are up to date."""

    def next_move(self, now_us: int, *, is_free: bool) -> Literal["close", "probe", "wait"]:
        """Decide the central bank's next action. ``is_free`` says that the close need not wait for
        any earlier step, such as the bid of a dealer that is not absent."""
        is_probed, self._is_probed = self._is_probed, False
        if is_free and (is_probed or not self._has_unfinished_bids()):
            return "close"
        if self.probe is not None or now_us < self._extended_until_us:
            return "wait"
        return "probe" if is_free or self._waiting() else "wait"

    def on_activity(self, client: NodeId) -> None:
        """Note that a client has a new or resumed step to send, so it may soon await a result."""
        if client in self._bids:
            self._active[client] = None

    def on_served(self, now_us: int, link_us: int) -> list[NodeId]:
        """Note that the probe was served in time, and return the dealers that count as absent.

        A dealer is absent if it has had no result since well before the probe was sent.
        ``link_us`` is the slowest link's delay.
        """
        assert self.probe is not None
        sent_us, self.probe, self._is_probed = self.probe.sent_us, None, True
        # Allow a dealer the probe's own duration, and a round trip on the slowest link.
        overdue_us = sent_us - (now_us - sent_us) - 2 * link_us
        return [
            dealer for dealer in self._waiting() if self._senders[dealer].served_us < overdue_us
        ]

    def extend(self, until_us: int) -> None:
        """Extend the sale to ``until_us``, because the probe didn't show that the network works.

        From the second extension on, the probe counts as answered all the same, and the close no
        longer waits for absent dealers. Otherwise a slow network would keep the sale open for ever.
        """
        self.probe, self._is_probed = None, bool(self._extended_until_us)
        self._extended_until_us = until_us

    def _has_unfinished_bids(self) -> bool:
        return any(bid.state != "done" for bids in self._bids.values() for bid in bids)

    def has_queued(self, impaired: Collection[NodeId]) -> bool:
        """Whether a bid is due or sent but unfinished, ignoring dealers that a fault impairs."""
        bids = (
            bid
            for dealer in reversed(self._bids)
            if dealer not in impaired
            for bid in self._bids[dealer]
        )
        return any(bid.state in QUEUED for bid in bids)

    def _waiting(self) -> list[NodeId]:
        """The dealers that still owe a bid, are not absent, and await a transaction's result."""
        self._active = {
            dealer: None
            for dealer in self._active
            if any(bid.state != "done" and not bid.absent for bid in self._bids[dealer])
            and any(step.state == "sent" for step in self._senders[dealer].steps)
        }
        return list(self._active)
