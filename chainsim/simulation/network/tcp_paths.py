"""Decides which TCP segments of one transmission, and which acknowledgements, are lost.

A *transmission* is the sending of some segments at once over a simulated TCP connection. Random
loss and corruption are decided here, for each segment. Other faults, such as delays and partitions,
affect all segments of a transmission alike.

A ``word`` is 64 random bits, and a probability is a fraction of ``2**CHANCE_BITS``.
"""

from typing import Final

import msgspec

from chainsim.simulation.draws import Identity
from chainsim.simulation.latency import QUANTILES
from chainsim.simulation.links import CHANCE_BITS, LinkRule
from chainsim.simulation.network.flight import CHANCE_MASK, LOSS_SHIFT, chance_of_either
from chainsim.simulation.network.paths import Paths, Route, blocking_rules, cuts_link
from nodes.touched import DAMAGED, LOST

MEDIAN: Final = QUANTILES // 2
"""The random word that selects a link's median latency."""
ACK_SHIFT: Final = 44
"""The position of the bits in a random word that decide the loss of an acknowledgement."""


class TcpPaths(Paths):
    """Decides which segments and acknowledgements are lost."""

    def without_random_loss(self, route: Route) -> tuple[LinkRule, ...]:
        """Return the route's fault rules with their random loss and corruption set to zero, because
        ``lost_segments`` applies those for each segment."""
        return tuple(
            msgspec.structs.replace(rule, loss=0, corrupt=0) if _is_lossy(rule) else rule
            for rule in route.rules
        )

    def lost_segments(
        self, now_us: int, route: Route, identity: Identity, word: int, count: int
    ) -> set[int]:
        """Return the indexes of the lost segments in a transmission of ``count`` segments.

        ``word`` decides the network's background loss for the first segment. All further random
        words are derived from ``identity``, which identifies the transmission.
        """
        lost: set[int] = set()
        if self._loss and count:
            words = self._draws.words(*identity, count)[1:] if count > 1 else ()
            lost = _hit_positions(self._loss, (word, *words))
            if lost and self._spare():  # background loss is paused
                lost.clear()
        for rule in filter(_is_lossy, route.rules):
            words = self._draws.words(*identity, count, rule.salt)
            hit = _hit_positions(chance_of_either(rule.loss, rule.corrupt), words)
            if hit - lost:
                self.touch(now_us, rule.touched, LOST if rule.loss else DAMAGED)  # statistics
            lost |= hit
        return lost

    def loses_acks(self, now_us: int, back: Route, word: int, count: int) -> bool:
        """Whether the acknowledgements of ``count`` segments are all lost on the way ``back``."""
        if any(blocking_rules(now_us, back)):
            return True
        loss = 0 if self.is_loss_paused() else self._loss
        for rule in back.rules:
            loss = chance_of_either(loss, chance_of_either(rule.loss, rule.corrupt))
        acks = min(-(-count // 2), CHANCE_BITS)  # one for every second segment
        # All are lost with the probability loss**acks; the shift keeps it in CHANCE_BITS bits.
        return bool(word >> ACK_SHIFT < loss**acks >> CHANCE_BITS * (acks - 1))


def _is_lossy(rule: LinkRule) -> bool:
    """Whether a fault rule loses or corrupts some segments at random, but doesn't block all."""
    return bool(rule.loss or rule.corrupt) and not cuts_link(rule)


def _hit_positions(chance: int, words: tuple[int, ...]) -> set[int]:
    """The positions of the random words that make an event of probability ``chance`` happen."""
    return {i for i, word in enumerate(words) if word >> LOSS_SHIFT & CHANCE_MASK < chance}
