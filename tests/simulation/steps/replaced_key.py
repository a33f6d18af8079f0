"""A market in which ann's key is replaced at 3 s, while her client keeps the old one."""

MARKET = """schema = 6
duration = "2m"
consensus.signatures = "fast"
genesis.include = "none"
genesis.currencies = ["USD", "EUR"]
genesis.parties = [
  { id = "cb", role = "central-bank" },
  { id = "reg", role = "licensor" },
  { id = "bank", role = "bank" },
  { id = "ann", role = "investor", custodian = "bank", balance = ["100 EUR", "10 USD"] },
  { id = "ben", role = "investor", custodian = "bank", balance = ["100 USD"] },
  { id = "cy", role = "investor", custodian = "bank", balance = ["5 USD"] },
]
"""


def recovery(at: str = "3s", party: str = "ann", more: str = "") -> str:
    signers = 'from = "bank", cosigners = ["reg"], wait = false'
    return f'{{ at = "{at}", tx = "KEY_RECOVER", {signers}, body.party = "{party}"{more} }}'


def payment(at: str, payer: str = "ann", more: str = "") -> str:
    return f'{{ at = "{at}", pay = "2 USD", from = "{payer}", to = "cy"{more} }}'


def market(*steps: str, more: str = "") -> str:
    """The market with these steps, and with a last payment of ben that needs all his dollars."""
    last = '{ at = "6s", pay = "100 USD", from = "ben", to = "cy" }'
    return f"{MARKET}{more}\nsteps = [{', '.join((*steps, last))}]\n"
