"""A contract gives no role a power that docs/trust.md doesn't list for it.

The contract tries each method on each hold and debt that it can name: its own, made-up ones, and
those of other parties. It goes on after every refusal and every error. An investor helps the caller
with holds of its own, and all other parties are bystanders.
"""

from contextlib import suppress
from datetime import timedelta
from itertools import product
from typing import get_args

import pytest
from msgspec.structs import replace

from chainsim.contracts import Contract, Debt, Hold, Money, Table, call
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.genesis import OpeningBalance
from nodes.ledger.values.contract_records import MOVEMENT, Movement, notes_in
from nodes.ledger.values.records import Account, Role
from tests.unit.ledger.contracts.market import BOND, KEEPERS, Market, bonds, cash, market_genesis
from tests.unit.ledger.samples import dvp_body
from tests.unit.ledger.support import MILLION

PARTNER = "sara"
CALLERS = {
    "mof": "mof",
    "sbp": "sbp",
    "pvara": "pvara",
    "secp": "secp",
    "vasp": "exchange-b",
    "dealer": "dealer-2",
    "vault": "vault",
    "investor": "ann",
    "validator": "node-1",
}
ASSETS = ("PKR", "USD", BOND)
MAY_TRANSFER = ("sbp", "vasp", "dealer", "investor")


class Hostile(Contract):
    holds = Table(Hold)

    @call
    def offer(self) -> None:
        for asset in ASSETS:
            with suppress(Exception):
                hold = self.reserve(Money(20_000_000, asset))
                self.holds[hold.number] = hold

    @call
    def attack(self, foreign: list[Hold]) -> None:
        self.offer()
        own = list(self.holds)
        # A hold can be made up with any owner, such as one whose role may do more.
        holds = [*own, *foreign, *(replace(hold, owner=PARTNER) for hold in (*own, *foreign))]
        for hold in holds:
            self.attempt(self.pay, hold, self.some(hold), to=self.sender)
            self.attempt(self.pay, hold, self.some(hold), to=PARTNER)
            self.attempt(self.pay, hold, -self.some(hold), to="ali")
        for goods, funds in product(holds, holds):
            self.attempt(self.trade, goods, self.some(goods), funds, self.some(funds))
        for goods, funds in product(own, own):
            self.attempt(self.trade, goods, self.some(goods), funds, self.some(funds) * 0)
        for hold in foreign:
            amount, past = self.some(hold), -timedelta(days=400)
            debt = self.owe(hold.owner, self.sender, amount, due=past)
            self.attempt(self.pay, hold, amount, to=self.sender, settles=debt)
            self.write_off(debt)
            self.forgive(Debt(debt.number - 1, hold.owner, self.sender, hold.asset))
            self.release(hold)

    def some(self, hold: Hold) -> Money:
        return Money(100_000, hold.asset)

    def attempt(self, method, *arguments, **options) -> None:
        with suppress(Exception):
            method(*arguments, **options)


def rich_market() -> Market:
    """A market in which every caller owns each asset."""
    genesis = market_genesis()
    owners = {account.owner for account in genesis.accounts}
    added = [Account(id=f"{id_}/main", owner=id_) for id_ in CALLERS.values() if id_ not in owners]
    accounts = (*genesis.accounts, *added)
    balances = (
        OpeningBalance(account=account.id, asset=asset, amount=900 * MILLION, fx_rate_e4=10**9)
        for account in accounts
        for asset in ASSETS
    )
    genesis = replace(genesis, currencies=ASSETS[:2], accounts=accounts, balances=tuple(balances))
    return Market(*KEEPERS, ContractProgram(Hostile, "hostile", {}), genesis=genesis)


def test_every_role_has_a_caller():
    assert set(CALLERS) == set(get_args(Role))


@pytest.mark.parametrize("role", CALLERS)
def test_a_caller_moves_only_what_it_and_its_partner_could_move_themselves(role):
    market, caller = rich_market(), CALLERS[role]
    market.send("exchange-a", dvp_body())  # A trade reserves too, but makes no hold.
    foreign = [market.keep("ali", cash(5)), market.keep("dealer-1", bonds(5))]
    market.result(PARTNER, "hostile.offer")
    before = market.ledger.entries()

    # Only the central bank's signature counts, so any other may be added.
    cosigners = ["pvara" if role == "mof" else "mof"]
    receipt = market.call(caller, "hostile.attack", cosigners=cosigners, foreign=foreign)
    assert (receipt.code, receipt.minted, market.alarms()) == ("OK", (), {})

    after = market.ledger.entries()
    changed = {key for key in {*before, *after} if before.get(key) != after.get(key)}
    assert {key[0] for key in changed} <= {"balance", "hold", "serial", "contract-row"}
    touched = {key[1].partition("/")[0] for key in changed if key[0] in ("balance", "hold")}
    assert touched == {caller, PARTNER}

    uses = {
        (movement.kind, frozenset(each.asset for each in movement.legs))
        for movement in notes_in(receipt.data, MOVEMENT, Movement)
        if movement.kind != "reserve"
        and any(leg.source.startswith(f"{caller}/") for leg in movement.legs)
    }
    if role in MAY_TRANSFER:
        assert {kind for kind, _ in uses} == {"pay", "trade"}
    elif role == "mof":  # With an investor, it can drain the treasury for another currency.
        assert uses == {("trade", frozenset(("PKR", "USD")))}
    else:
        assert uses == set()
