"""A vault's attestations and reports, and the mints and redemptions that they back."""

from typing import Any

from nodes.ledger.values.receipts import Receipt
from tests.unit.ledger.samples import (
    GOLD_E4,
    attest_vault,
)
from tests.unit.ledger.support import (
    AUCTION_DAY,
    Desk,
)


def bar(serial: str, fine_units: int = 400_000, encumbered: bool = False) -> dict[str, Any]:
    return {"serial": serial, "fine_units": fine_units, "encumbered": encumbered}


def attest(desk: Desk, *bars: dict[str, Any], series: str = "gold", who: str = "vault") -> str:
    return desk.do(who, "VAULT_ATTEST", series=series, bars=list(bars)).code


def attested(desk: Desk | None = None) -> Desk:
    desk = desk or Desk()
    assert desk.send(*attest_vault(desk)[:2]).code == "OK"
    desk.ok("sbp", "PRICE_FIX", date=AUCTION_DAY, metal="gold", price_e4=GOLD_E4)
    return desk


def mint(desk: Desk, amount: int, account: str = "exchange-a/main") -> str:
    fields = {"series": "gold", "account": account, "amount": amount}
    return desk.do("mof", "COMMODITY_MINT", "sbp", **fields).code


def redeem(desk: Desk, amount: int, *cosigners: str) -> str:
    fields = {"series": "gold", "account": "exchange-a/main", "amount": amount}
    return desk.do("exchange-a", "COMMODITY_REDEEM", *cosigners, **fields).code


def minted(desk: Desk | None = None) -> Desk:
    """A ledger with 500 ounces of tokens, and 800 in the vault."""
    desk = attested(desk)
    assert mint(desk, 500_000) == "OK"
    return desk


def report(desk: Desk, amount: int, redeemed: int = 0, **fields: Any) -> Receipt:
    fields |= {"series": "gold", "amount": amount, "redeemed": redeemed}
    return desk.do("vault", "VAULT_REPORT", **fields)
