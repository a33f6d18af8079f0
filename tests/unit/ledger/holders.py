"""A market whose bond has limits on holders, and investors at home and abroad."""

from typing import Any

from msgspec.structs import replace

from nodes.ledger.genesis import OpeningBalance, Policies
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import Account, Rules
from nodes.ledger.versions import LATEST_RULES
from tests.unit.ledger.samples import dvp_body
from tests.unit.ledger.support import (
    BILL,
    GENESIS,
    MILLION,
    PIB,
    Desk,
    money,
    party,
)

COUNTRIES = {"ann": "AE", "bob": "DE", "zed": "ZZ"}


def desk_with(
    version: int = LATEST_RULES, policies: Policies = GENESIS.policies, **rules: Any
) -> Desk:
    new = [
        party(id_, "investor", custodian="exchange-a", country=it) for id_, it in COUNTRIES.items()
    ]
    genesis = replace(
        GENESIS,
        rules_version=version,
        policies=policies,
        parties=(
            *(
                replace(old, country="GB") if old.id == "dealer-2" else old
                for old in GENESIS.parties
            ),
            *new,
        ),
        accounts=(
            *GENESIS.accounts,
            *(Account(id=f"{it}/main", owner=it, custodian="exchange-a") for it in COUNTRIES),
            Account(id="ann/second", owner="ann", custodian="exchange-b"),
        ),
        balances=(
            *GENESIS.balances,
            *(
                OpeningBalance(account=f"{it}/main", asset="PKR", amount=900 * MILLION)
                for it in COUNTRIES
            ),
        ),
        series=tuple(replace(it, rules=Rules(**rules)) for it in (PIB, BILL)),
    )
    desk = Desk(genesis)
    desk.open_day()
    return desk


def leg(source: str, target: str, millions: float, asset: str = PIB.id) -> dict[str, Any]:
    source, target = (it if "/" in it else f"{it}/main" for it in (source, target))
    return {"source": source, "target": target, "amount": money(round(millions * MILLION), asset)}


def transfer(desk: Desk, source: str, target: str, millions: float) -> Receipt:
    return desk.do(source.partition("/")[0], "TRANSFER", **leg(source, target, millions))


def propose(desk: Desk, id_: str, seller: str, buyer: str, millions: int) -> None:
    legs = {"delivery": leg(seller, buyer, millions), "payment": leg(buyer, seller, 1, "PKR")}
    assert desk.send(seller, dvp_body(id=id_, counterparty=buyer, **legs)).code == "OK"
