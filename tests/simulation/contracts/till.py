"""A contract with a figure of each kind, and a scenario that calls it."""

from datetime import timedelta
from decimal import Decimal

from chainsim.contracts import Contract, Money, Table, call, figure


class Till(Contract):
    notes = Table(Money)
    is_broken: bool = False
    seconds_per_note: int = 1

    @call
    def note(self, amount: Money) -> None:
        self.notes[len(self.notes)] = amount

    @figure
    def total(self):
        return sum(self.notes)

    @figure
    def count(self) -> int:
        return 0.5 if self.is_broken else len(self.notes)

    @figure(unit="bp")
    def loss(self) -> Decimal | None:
        return Decimal(-25) / 2 if len(self.notes) else None

    @figure
    def term(self) -> timedelta:
        return timedelta(seconds=len(self.notes) * self.seconds_per_note)

    @figure
    def rest(self) -> Money | None:
        return None


def till(*amounts, **settings):
    """A scenario that notes one of ``amounts`` each second."""
    return {
        "schema": 6,
        "duration": "5s",
        "consensus": {"signatures": "fast"},
        "genesis": {
            "include": "none",
            "currencies": ["USD"],
            "parties": [
                {"id": "ministry", "role": "ministry"},
                {"id": "central-bank", "role": "central-bank"},
                {"id": "ash", "role": "bank", "balance": ["5 USD"]},
            ],
            "series": [{"id": "BILL", "instrument": "bill", "maturity_date": "2031-03-03"}],
        },
        "contracts": {"till": {"code": f"{__name__}:Till"}},
        "steps": [
            {"at": f"{second}s", "call": f"till.note(amount='{amount}')", "by": "ash"}
            for second, amount in enumerate(amounts, 1)
        ],
        **settings,
    }
