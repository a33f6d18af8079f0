"""Finds the combinations of failed cities and owners that most often cost a network its quorum.

``yearly`` uses this to name the main causes of downtime, and to estimate P(no quorum) where the
network is too large for ``exact``. A *unit* is a city or an owner, whose validators fail together.
Probabilities are complex numbers: the real part is the probability, and the imaginary part carries
the rate of failures (see ``model``).

With n units there are 2**n combinations. So the search adds one unit at a time, as either up or
down, and then keeps only some of the partial combinations. It ranks them by an upper bound on their
share of P(no quorum). Keeping the best (beam search) finds the largest causes. Keeping a weighted
sample (the resampling of Fearnhead and Clifford) gives an unbiased estimate of the total.
"""

from collections.abc import Callable
from functools import partial
from itertools import accumulate
from statistics import stdev
from typing import Final, NamedTuple

from chainsim.results.figures.downtime.model import JointOutage, Layout, add
from scenarios.support.rng import Stream

BEAM: Final = 1000
"""The number of combinations that the beam search keeps."""
SAMPLE: Final = 400
"""The number of combinations that resampling keeps."""
REPEATS: Final = 12
"""The number of independent samples behind an estimate and its confidence interval."""
STUDENT_95: Final = 2.201
"""The two-sided 95 % quantile of Student's t for ``REPEATS`` - 1 degrees of freedom."""


class Combination(NamedTuple):
    """A set of cities and owners that are down together, with its probability."""

    bound: float
    """An upper bound on its share of P(no quorum)."""
    probability: complex
    mask: int
    """The validators that are down, as a bit mask."""
    failed: tuple[JointOutage, ...]


def largest(layout: Layout) -> list[tuple[float, Combination]]:
    """The sets of failed cities and owners that most often cost the quorum, each with its part of
    that probability, largest first."""
    combinations = _search_combinations(layout, _tail_bounds(layout), lambda ranked: ranked[:BEAM])
    parts = [
        ((combination.probability * layout.halts(combination.mask)).real, combination)
        for combination in combinations
    ]
    return sorted((part for part in parts if part[0] > 0), key=lambda part: -part[0])


def estimate(layout: Layout, seed: int) -> tuple[complex, float]:
    """An estimate of P(no quorum), and the half-width of its 95 % confidence interval."""
    keep, tails = partial(_resample, Stream(seed, "downtime")), _tail_bounds(layout)
    totals = [
        sum(
            (combination.probability * layout.halts(combination.mask) for combination in sample), 0j
        )
        for sample in (_search_combinations(layout, tails, keep) for _ in range(REPEATS))
    ]
    error = STUDENT_95 * stdev(total.real for total in totals) / REPEATS**0.5
    return sum(totals) / REPEATS, error


def _tail_bounds(layout: Layout) -> list[list[float]]:
    """Return ``tails``, where ``tails[i][k]`` bounds the probability of losing the quorum if units
    0 to i have taken down k validators. It is only an upper bound, because a validator that is in
    several failed units is counted for each."""
    counts = layout.own_failures(layout.everyone, layout.halt)
    tails = []
    for unit, mask in reversed(layout.shared):
        tails.append(list(accumulate(p.real for p in reversed(counts))))
        # The distribution of the validators that this unit takes down: none, or all of its own.
        alone = [1 - unit.down, *[0j] * (mask.bit_count() - 1), unit.down]
        counts = add(alone, counts, layout.halt)
    return tails[::-1]


def _search_combinations(
    layout: Layout, tails: list[list[float]], keep: Callable[[list[Combination]], list[Combination]]
) -> list[Combination]:
    """Build the combinations unit by unit. ``keep`` prunes the ranked list after each unit."""
    combinations = [Combination(1, 1, 0, ())]
    for (unit, covered), tail in zip(layout.shared, tails, strict=True):
        down, extended = unit.down, []
        for _, before, mask, failed in combinations:
            for p, lost, units in (
                (before * (1 - down), mask, failed),
                (before * down, mask | covered, (*failed, unit)),
            ):
                if bound := p.real * tail[min(lost.bit_count(), layout.halt)]:
                    extended.append(Combination(bound, p, lost, units))
        combinations = keep(sorted(extended, key=lambda combination: -combination.bound))
    return combinations


def _resample(stream: Stream, ranked: list[Combination]) -> list[Combination]:
    """Reduce the outage combinations to about ``SAMPLE``: keep the heaviest, sample the rest, and
    scale up the sampled probabilities so that estimates stay unbiased."""
    if len(ranked) <= SAMPLE:
        return ranked
    remaining = list(accumulate(combination.bound for combination in reversed(ranked)))[::-1]
    heavy = 0
    while heavy < SAMPLE - 1 and ranked[heavy].bound * (SAMPLE - heavy) >= remaining[heavy]:
        heavy += 1
    kept, spacing = ranked[:heavy], remaining[heavy] / (SAMPLE - heavy)
    # A random offset below ``spacing``, with the 53 bits of a float's precision.
    position = spacing * stream.bits(53) / 2**53
    for combination in ranked[heavy:]:
        position -= combination.bound
        if position < 0:
            position += spacing
            kept.append(
                combination._replace(
                    probability=combination.probability * (spacing / combination.bound)
                )
            )
    return kept
