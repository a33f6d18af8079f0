"""The finding that a run's tokens were worth more than the *cap*, the limit in USD on all of them.

The ledger counts a token towards the cap at the price and exchange rate of its issue. So a later
move of prices can lift the market value above the cap without breaking a rule.
"""

import msgspec


class AboveCap(msgspec.Struct, frozen=True, kw_only=True):
    """When the tokens' market value first exceeded the cap, and how far it rose."""

    cap_cents: int
    from_us: int
    """The time at which it first exceeded the cap."""
    peak_cents: int
    peak_us: int
    """The time at which it first reached ``peak_cents``."""
