"""The test's own record of what the payer asked for and was told, compared with the chain.

Each payment has an amount of its own, so the chain's transactions identify it without references.
"""

import json
from collections import defaultdict
from typing import Any, NamedTuple

OPENING = 1_000_000
"""The payer's opening balance, in paisa."""


class Payment(NamedTuple):
    reference: str
    type: str
    paisa: int

    @property
    def body(self) -> dict[str, str]:
        amount = f"{self.paisa // 100}.{self.paisa % 100:02} PKR"
        deadline = {"deadline": "+600s"} if self.type == "PAYMENT_QUEUE" else {}
        return {"source": "payer/cash", "target": "payee/cash", "amount": amount, **deadline}

    @property
    def code(self) -> str:
        return "OK" if self.paisa < OPENING else "E_FREE_BAL"


class Account:
    """Checks each answer when it is given, and all of them against the chain in ``audit``."""

    def __init__(self) -> None:
        self.payments: list[Payment] = []
        self.results: dict[Payment, tuple[int, int]] = {}
        """The (height, request number) that the payer was told."""
        self._balances: list[tuple[int, int]] = []
        self._absent: list[tuple[int, Payment]] = []

    def new(self, type_: str, *, is_covered: bool = True) -> Payment:
        count = len(self.payments) + 1
        self.payments.append(Payment(f"invoice-{count}", type_, count + OPENING * (not is_covered)))
        return self.payments[-1]

    def told_result(self, payment: Payment, result: dict[str, Any]) -> None:
        assert result["code"] == payment.code, result
        place = result["height"], result["number"]
        assert self.results.setdefault(payment, place) == place, f"not the first result: {result}"
        assert result["body"]["amount"]["amount"] == payment.paisa, result

    def told_no_receipt(self, payment: Payment, height: int) -> None:
        assert payment not in self.results, f"{payment} has lost its receipt"
        self._absent.append((height, payment))

    def told_balance(self, height: int, paisa: int) -> None:
        assert all(height >= it for it, _ in self.results.values()), "the answer is out of date"
        self._balances.append((height, paisa))

    def audit(self, tables: dict[str, list[dict[str, Any]]]) -> None:
        codes = {(it["height"], it["position"]): it["code"] for it in tables["receipts"]}
        executed = defaultdict(list)
        for row in tables["transactions"]:
            code = codes[row["height"], row["position"]]
            if row["sender"] == "payer" and code not in ("REPEAT", "E_DUP", "E_NONCE"):
                paisa = json.loads(row["body"])["body"]["amount"]["amount"]
                executed[paisa].append((code, int(row["height"]), int(row["number"])))
        assert executed.keys() <= {it.paisa for it in self.payments}, "an unknown payment"
        for payment in self.payments:
            assert len(executed[payment.paisa]) <= 1, f"{payment} was executed twice"
        for payment, place in self.results.items():
            assert executed[payment.paisa] == [(payment.code, *place)], payment
        for height, payment in self._absent:
            assert all(at > height for _, at, _ in executed[payment.paisa]), payment
        paid = [(at, n) for n, each in executed.items() for code, at, _ in each if code == "OK"]
        for height, paisa in self._balances:
            assert paisa == OPENING - sum(n for at, n in paid if at <= height), (height, paisa)
        received = (it["amount"] for it in tables["balances"] if it["account"] == "payee/cash")
        assert sum(map(int, received)) == sum(n for _, n in paid)
