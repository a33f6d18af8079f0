"""The finding that a run's tokens were worth more than the *cap*, the limit in USD on all of them.

The ledger counts a token towards the cap at the price and exchange rate of its issue. So a later
move of prices can lift the market value above the cap without breaking a rule.
"""

import msgspec


class AboveCap(msgspec.Struct, frozen=True, kw_only=True):
    """When the tokens' market value exceeded the cap, how far it rose, and where it ended."""

    cap_cents: int
    from_us: int
    """The time at which it first exceeded the cap."""
    peak_cents: int
    peak_us: int
    """The time at which it first reached ``peak_cents``."""
    breaches: int
    """The number of times that it rose above the cap."""
    last_from_us: int
    """The time at which it last did."""
    until_us: int | None
    """The time from which it stayed within the cap; None if it ended above the cap."""
    final_cents: int
    """The value at the end of the run."""
    causes: dict[str, int] = {}
    """The tokens that caused it, the largest first. Each has the most US cents by which it was
    worth more than the ledger counted while the cap was exceeded. Empty in release 0.20.0."""
