"""The one definition of a percentile, which all figures use."""

from collections.abc import Sequence


def percentile(ordered: Sequence[int], percent: int) -> int:
    """The nearest-rank percentile: the smallest value that ``percent`` % don't exceed."""
    rank = -(-len(ordered) * percent // 100)  # rounded up
    return ordered[max(0, rank - 1)]
