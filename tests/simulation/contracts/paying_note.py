"""A bond whose contract declares whatever a test asks for, and a market with two holders of it."""

import datetime
from decimal import Decimal
from fractions import Fraction

from chainsim.contracts import Contract, call
from scenarios.loader import load_text
from scenarios.schema import Scenario

TUESDAY = datetime.date(2027, 3, 2)


class PayingNote(Contract):
    """Pays ``tuesday`` percent on that day, and anything else on a call."""

    tuesday: int = 0

    def on_day(self) -> None:
        if self.today == TUESDAY:
            self.declare_income("NOTE", Decimal(self.tuesday) / 100, due=TUESDAY)

    @call
    def income(self, percent: int, days: int = 1) -> None:
        self.declare_income("NOTE", Decimal(percent) / 100, due=self._after(days))

    @call
    def redeem(self, percent: int, price: int = 100, days: int = 1) -> None:
        part, due = Fraction(percent, 100), self._after(days)
        self.declare_redemption("NOTE", part, Fraction(price, 100), due=due)

    def _after(self, days: int) -> datetime.date:
        return self.today + datetime.timedelta(days)


MARKET = """
schema = 6
name = "paying-note"
validators = 4
duration = "29s"
consensus.signatures = "fast"
calendar = { start = 2027-03-01, day = "10s" }
contracts.note.code = "tests.simulation.contracts.paying_note:PayingNote"
genesis.include = "none"
genesis.currencies = ["USD"]
genesis.parties = [
  { id = "central", role = "central-bank" },
  { id = "regulator", role = "licensor" },
  { id = "issuer", role = "bank", balance = ["3000 USD", "500 USD NOTE"] },
  { id = "ann", role = "bank", balance = ["3000 USD NOTE"] },
  { id = "bob", role = "bank", balance = ["9000 USD", "1000 USD NOTE"] },
  { id = "tax", role = "bank", balance = [] },
]

[[genesis.series]]
id = "NOTE"
instrument = "bond"
issue_date = 2027-01-04
maturity_date = 2030-01-04
issuer_account = "issuer/cash"
contract = "note"
terms.tax = { account = "tax/cash", rate = 10, issue_price = 100 }
"""


def called(text: str, at: str = "1s", extra: str = "") -> str:
    """The step in which the issuer calls the contract."""
    return f'{{ at = "{at}", call = "note.{text}", by = "issuer"{extra} }}'


def market(*steps: str, lines: str = "", settings: tuple[str, ...] = ()) -> Scenario:
    """Days of 10 s from Monday to Wednesday, with these steps, further lines and overrides."""
    return load_text(f"steps = [{', '.join(steps)}]\n{lines}\n{MARKET}", "paying-note", settings)
