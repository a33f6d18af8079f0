"""A hand-written market that leaves out all that it can, for tests of defaults and notations."""

from scenarios.loader import load_text
from scenarios.schema import Scenario

SECOND = 1_000_000
HOUR = 3600 * SECOND
DAY = 24 * HOUR

_MARKET = """
name = "brief"
validators = 4
calendar.start = 2027-03-01
consensus.signatures = "fast"
genesis.include = "none"
genesis.currencies = ["USD", "JPY", "KWD"]
genesis.parties = [
  { id = "treasury", role = "ministry" },
  { id = "reserve", role = "central-bank" },
  { id = "ash", role = "bank", balance = ["900000 USD", "900000 JPY"] },
  { id = "vault", role = "vault" },
  { id = "elm", role = "bank" },
  { id = "court", role = "licensor" },
  { id = "bourse", role = "exchange" },
]
genesis.series = [
  { id = "BOND", instrument = "bond", coupon = "5%", maturity_date = 2030-03-01 },
  { id = "GOLD", instrument = "commodity", metal = "gold" },
]
"""


def text(*lines: str, schema: int = 6, duration: str = "60s") -> str:
    """The market's file, with further lines."""
    return "\n".join((f"schema = {schema}", f'duration = "{duration}"', _MARKET, *lines))


def market(*lines: str, schema: int = 6, duration: str = "60s") -> Scenario:
    return load_text(text(*lines, schema=schema, duration=duration))
