"""The confidence interval for the probability that a run fails, given a sample of runs.

Wilson's interval (1927; Newcombe 1998, method 3) stays within [0, 1] and keeps its level when
failures are few. It is only approximate for a search that stops at its first failure, because the
number of runs isn't fixed in advance.
"""

from math import sqrt
from statistics import NormalDist
from typing import Final

LEVEL: Final = 0.95
"""The confidence level."""


def wilson(finds: int, trials: int) -> tuple[float, float]:
    """Return the 95 % Wilson interval of a probability, given ``finds`` successes in ``trials``."""
    assert 0 <= finds <= trials
    if not trials:
        return 0.0, 1.0
    z = NormalDist().inv_cdf((1 + LEVEL) / 2)
    middle = finds + z * z / 2
    half_width = z * sqrt(finds * (trials - finds) / trials + z * z / 4)
    divisor = trials + z * z
    return max(0.0, (middle - half_width) / divisor), min(1.0, (middle + half_width) / divisor)
