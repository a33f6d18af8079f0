"""A small market with every authority that governance needs. Further fields go in front of it."""

MARKET = """
schema = 6
name = "governed"
duration = "90s"
calendar.start = 2027-03-01
consensus.signatures = "fast"
consensus.checkpoint_interval = 1
consensus.window = 8
validators = ["ministry", "cb", "north", "south"]

[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "regulator", role = "licensor" },
  { id = "registrar", role = "registrar" },
  { id = "north", role = "exchange", balance = ["1000.00 USD", "500.00 USD BOND"] },
  { id = "south", role = "exchange", balance = ["1000.00 USD"] },
  { id = "bank", role = "bank", balance = ["1000.00 USD"] },
]
series = [{ id = "BOND", instrument = "bond", maturity_date = 2030-03-01 }]
"""
