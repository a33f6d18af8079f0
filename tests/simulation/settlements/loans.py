"""A small market, and a contract whose debts can end in every way."""

from datetime import date, timedelta

from chainsim.contracts import Contract, Debt, Hold, Money, PartyId, Table, call

EXAMPLES = "chainsim.examples.contracts"


class Loans(Contract):
    debts = Table(Debt)
    holds = Table(Hold)

    @call
    def promise(self, name: str, to: PartyId, amount: Money, by: timedelta) -> None:
        self.debts[name] = self.owe(self.sender, to, amount, due=by)

    @call
    def promise_for(self, name: str, to: PartyId, amount: Money, day: date) -> None:
        self.debts[name] = self.owe(self.sender, to, amount, due=day)

    @call
    def repay(self, name: str, amount: Money) -> None:
        debt = self.debts[name]
        self.pay(self.reserve(amount), amount, to=debt.creditor, settles=debt)

    @call
    def waive(self, name: str) -> None:
        self.forgive(self.debts[name])

    @call
    def give_up(self, name: str) -> None:
        self.write_off(self.debts[name])

    @call
    def fund(self, name: str, price: Money) -> None:
        self.holds[name] = self.reserve(price)

    @call
    def deliver(self, name: str, bonds: Money, price: Money) -> None:
        self.trade(self.reserve(bonds), bonds, self.holds[name], price, settles=self.debts[name])

    @call
    def trade_alone(self, bonds: Money, price: Money) -> None:
        self.trade(self.reserve(bonds), bonds, self.reserve(price), price)


def called(at_s: int, party: str, text: str, **more: object) -> dict[str, object]:
    return {"at": f"{at_s}s", "call": text, "by": party, **more}


def market(*steps: dict[str, object], **more: object) -> dict[str, object]:
    """A scenario in which three banks have the contracts ``loans``, ``book``, ``repo``, ``fee``."""
    banks = [
        {"id": name, "role": "bank", "balance": ["10,000 USD", "10,000 USD BOND"]}
        for name in ("ash", "elm", "fir")
    ]
    return {
        "schema": 6,
        "duration": "30s",
        "calendar": {"start": date(2027, 3, 1)},
        "consensus": {"signatures": "fast"},
        "genesis": {
            "include": "none",
            "currencies": ["USD"],
            "parties": [
                {"id": "mof", "role": "ministry"},
                {"id": "cb", "role": "central-bank"},
                {"id": "reg", "role": "licensor"},
                *banks,
            ],
            "series": [
                {
                    "id": "BOND",
                    "instrument": "bond",
                    "coupon": "7%",
                    "maturity_date": date(2030, 3, 1),
                    "denomination": "100 USD",
                }
            ],
        },
        "contracts": {
            "loans": {"code": f"{__name__}:Loans"},
            "book": {"code": f"{EXAMPLES}.order_book:OrderBook", "lot": "100 USD BOND"},
            "repo": {"code": f"{EXAMPLES}.repo:Repo"},
            "fee": {
                "code": f"{EXAMPLES}.transfer_fee:TransferFee",
                "collector": "fir",
                "minimum": "1 USD",
            },
        },
        "steps": list(steps),
        **more,
    }
