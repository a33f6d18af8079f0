"""Computes the exact probability that too many validators are down for a quorum.

This is part of the estimate of yearly downtime. Validators fail alone, or together with their city
or owner. Here a *unit* is such a city or owner, given as an index into ``Layout.shared``, and a
*mask* is a set of validators as a bit mask. ``model`` explains why probabilities are complex.

Groups of validators that share no unit fail independently, so each group is solved separately.
Within a group, the solver branches on one unit: it solves the case in which the unit is up and the
case in which it is down. With that unit settled, the group may fall apart into smaller ones.
"""

from typing import Final

from chainsim.results.figures.downtime.model import Counts, Layout, add

MAX_STEPS: Final = 8_000_000
"""The limit on the work, in multiplications or steps of similar cost."""
MAX_DEPTH: Final = 150
"""The limit on the depth of recursion: the number of cities and owners branched on."""


class _TooHard(Exception):
    """Raised when the exact probability of quorum loss would take too many steps to compute."""


def no_quorum(layout: Layout) -> complex | None:
    """The exact probability that no quorum is up; None if it can't be computed quickly."""
    units = tuple(range(len(layout.shared)))
    try:
        return _Solver(layout).counts(layout.everyone, units, layout.halt, 0)[-1]
    except _TooHard:
        return None


class _Solver:
    """Computes the distribution of failed validators by branching on cities and owners."""

    def __init__(self, layout: Layout) -> None:
        self._layout: Final = layout
        self._masks: Final = [mask for _, mask in layout.shared]
        self._known: Final[dict[tuple[int, tuple[int, ...], int], Counts]] = {}
        self._steps = 0

    def counts(self, mask: int, units: tuple[int, ...], cap: int, depth: int) -> Counts:
        """Return the probabilities that 0, 1, … of the validators in ``mask`` are down. The last
        entry stands for ``cap`` or more. ``units`` are those not yet branched on."""
        if cap <= 0:
            return [1]
        if self._steps > MAX_STEPS or depth > MAX_DEPTH:
            raise _TooHard
        groups = self._groups(mask, units)
        total = self._layout.own_failures(mask & ~sum(group for group, _ in groups), cap)
        for group, linked in groups:
            key = (group, linked, min(cap, group.bit_count()))
            if key not in self._known:
                self._known[key] = self._branch_on_unit(*key, depth)
            total = add(self._known[key], total, cap)
            self._steps += (key[2] + 1) * (cap + 1) + len(units)
        return total

    def _groups(self, mask: int, units: tuple[int, ...]) -> list[tuple[int, tuple[int, ...]]]:
        """Split ``mask`` into groups that share no unit, and return each as (mask, its units)."""
        groups: list[tuple[int, tuple[int, ...]]] = []
        seen = 0
        for index in units:
            group = self._masks[index] & mask
            linked: tuple[int, ...] = (index,)
            if group & seen:
                touched = [known for known in groups if known[0] & group]
                groups = [known for known in groups if not known[0] & group]
                for other, its_units in touched:
                    group |= other
                    linked += its_units
            if group:
                seen |= group
                groups.append((group, linked))
        return [(group, tuple(sorted(linked))) for group, linked in groups]

    def _branch_on_unit(self, mask: int, units: tuple[int, ...], cap: int, depth: int) -> Counts:
        """The distribution for one group: the weighted sum of two cases, in which a chosen city or
        owner is up or down."""
        chosen = self._choose_branch_unit(mask, units)
        unit, covered = self._layout.shared[chosen]
        rest = tuple(index for index in units if index != chosen)
        size, down = (covered & mask).bit_count(), unit.down
        total = [(1 - down) * p for p in self.counts(mask, rest, cap, depth + 1)]
        for count, p in enumerate(self.counts(mask & ~covered, rest, cap - size, depth + 1), size):
            total[min(count, cap)] += down * p
        return total

    def _choose_branch_unit(self, mask: int, units: tuple[int, ...]) -> int:
        """Choose the unit to branch on next: one that covers all of ``mask``, if there is one.

        Otherwise count the cities and the owners that have several validators. Take the largest
        unit of the rarer kind, because the work is exponential in the number of branchings.
        """
        sizes = {index: (self._masks[index] & mask).bit_count() for index in units}
        linking: dict[str, list[int]] = {}
        for index, size in sizes.items():
            if size == mask.bit_count():
                return index
            if size > 1:
                linking.setdefault(self._layout.shared[index][0].kind, []).append(index)
        fewer: list[int] = min(linking.values(), key=len)
        return max(fewer, key=sizes.__getitem__)
