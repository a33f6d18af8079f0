"""Three firms that queue payments, and the restraints that can hold them up."""

from typing import Any

from msgspec.structs import replace

from nodes.ledger.genesis import Genesis, OpeningBalance
from nodes.ledger.values.receipts import Receipt
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.support import GENESIS, MILLION, PIB, money

A, B, C = FIRMS = ("exchange-a", "exchange-b", "dealer-1")
BOND = PIB.denomination
START = replace(
    GENESIS,
    balances=(
        *(
            OpeningBalance(account=f"{firm}/main", asset="PKR", amount=amount)
            for firm, amount in zip(FIRMS, (50, 60, 70), strict=True)
        ),
        OpeningBalance(account="mof/proceeds", asset="PKR", amount=MILLION),
        OpeningBalance(account=f"{A}/main", asset=PIB.id, amount=BOND, fx_rate_e4=1_600_000),
    ),
)


class Market(TracedDesk):
    def __init__(self, genesis: Genesis = START) -> None:
        super().__init__(genesis)

    def pay(self, payer: str, payee: str, amount: int, /, **more: Any) -> Receipt:
        fields = {"source": f"{payer}/main", "target": f"{payee}/main", "amount": money(amount)}
        return self.do(payer, "PAYMENT_QUEUE", **(fields | more))

    def propose(self, id_: str, seller: str, buyer: str, price: int, **more: Any) -> None:
        sells, buys = f"{seller}/main", f"{buyer}/main"
        terms = {
            "delivery": {"source": sells, "target": buys, "amount": money(BOND, PIB.id)},
            "payment": {"source": buys, "target": sells, "amount": money(price)},
            "deadline_us": 10**9,
        }
        self.ok(seller, "DVP_PROPOSE", id=id_, counterparty=buyer, **(terms | more))

    def match(self, id_: str, seller: str, buyer: str, price: int, **more: Any) -> None:
        self.propose(id_, seller, buyer, price, **more)
        self.ok(buyer, "DVP_MATCH", id=id_)

    def mint(self, firm: str, amount: int) -> None:
        self.ok("sbp", "CASH_MINT", account=f"{firm}/main", amount=money(amount))

    def tick(self, after_us: int = 1_000) -> None:
        self.block(self.request("sbp", b"no transaction"), after_us=after_us)

    def cash(self) -> list[int]:
        return [self.ledger.balance(f"{firm}/main", "PKR") for firm in FIRMS]

    def status(self, id_: str) -> str:
        return str((self.ledger.get("payment", id_) or self.ledger.get("dvp", id_)).status)

    def gridlock(self) -> None:
        self.pay(A, B, 80)
        self.pay(B, C, 70)
        self.pay(C, A, 90)


def restraint_steps(firm: str, kind: str) -> list[tuple[str, str, tuple[str, ...], dict[str, Any]]]:
    """The (sender, type, co-signers, fields) that impose and lift a restraint."""
    if kind == "pause":
        return [("mof", name, ("sbp",), {}) for name in ("PAUSE", "UNPAUSE")]
    if kind == "licence":
        states = ("SUSPENDED", "LICENSED")
        return [("pvara", "LICENCE_SET", (), {"party": firm, "state": it}) for it in states]
    names = ("PARTY_BAR", "PARTY_READMIT") if kind == "bar" else ("FREEZE", "UNFREEZE")
    target = {
        "account": {"account": f"{firm}/main"},
        "amount": {"account": f"{firm}/main", "amount": money(1)},
    }.get(kind, {"party": firm})
    return [("pvara", name, (), {"order": "o", **target}) for name in names]


RESTRAINTS = [
    *((B, kind) for kind in ("pause", "licence", "bar", "party", "account", "amount")),
    (A, "licence"),
    (A, "bar"),
]
