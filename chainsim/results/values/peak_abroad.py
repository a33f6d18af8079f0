"""Names the token and the time behind the figure ``share abroad``.

A holding is *abroad* if its owner has another country than the token's issuer.
"""

import msgspec


class PeakAbroad(msgspec.Struct, frozen=True, kw_only=True):
    """The token that had the highest share abroad in a run."""

    token: str
    at_us: int
    """The time at which it first had that share; 0 for the opening holdings."""
