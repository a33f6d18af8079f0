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
    """The US cents by which each token was worth more than the ledger counted at ``peak_us``, the
    largest first; negative for a token that had fallen. Empty in release 0.20.0."""
    currencies: dict[str, str] = {}
    """The currency of each such token whose exchange rate alone explains most of that amount."""
