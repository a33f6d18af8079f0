"""A ledger whose series name a contract that mints and burns, and the cases that it must judge."""

from collections.abc import Callable
from datetime import date
from typing import Any

from msgspec.structs import replace

from chainsim.contracts import Blocked, Hold, Money, call
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.conventions.terms import Tax, Terms
from nodes.ledger.genesis import Policies
from nodes.ledger.store import kinds
from nodes.ledger.values.records import OPEN_ENDED, Rules, Series
from tests.unit.ledger.contracts.market import Keeper, Market, bonds, market_genesis
from tests.unit.ledger.support import PIB

FUND = Series(
    id="FUND",
    instrument="token",
    issue_date=PIB.issue_date,
    maturity_date=OPEN_ENDED,
    denomination=1,
    issuer_account="dealer-2/main",
    metal="token/FUND",
    contract="keeper",
)
NOTE = replace(PIB, id="NOTE", isin="", issuer_account="dealer-2/main", contract="keeper")
SHARES, NOTES = Money(5, "FUND"), Money(1_000_000, "NOTE")
BOTH: dict[str, Any] = {"cosigners": ["sbp"]}
CAP_CENTS = 100_000_000
BEYOND_CAP = bonds(1_000)


class Issuer(Keeper):
    """Mints and burns on request, and returns the code."""

    @call
    def issue(self, amount: Money, to: list[str]) -> str:
        try:
            for party in to:
                self.mint(amount, to=party)
        except Blocked as blocked:
            return blocked.code
        return "OK"

    @call
    def destroy(self, hold: Hold) -> str:
        try:
            self.burn(hold)
        except Blocked as blocked:
            return blocked.code
        return "OK"


class Governed(Market):
    """The state's bond, a private note and a fund, which all name the contract ``keeper``."""

    def __init__(self, **note: Any) -> None:
        genesis = market_genesis(Policies(programme_cap_cents=CAP_CENTS))
        genesis = replace(
            genesis,
            series=(replace(PIB, contract="keeper"), replace(NOTE, **note), FUND),
            balances=tuple(replace(each, fx_rate_e4=0) for each in genesis.balances),
        )
        programs = (ContractProgram(Issuer, id_, {}) for id_ in ("keeper", "other"))
        super().__init__(*programs, genesis=genesis)

    def mint(self, amount: Money, *to: str, by: str = "dealer-2", **more: Any) -> str:
        return str(self.result(by, "keeper.issue", amount=amount, to=to or ["ann"], **more))

    def burn(self, hold: Hold, by: str = "dealer-2", **more: Any) -> str:
        return str(self.result(by, "keeper.destroy", hold=hold, **more))

    def held(self, amount: Money) -> Hold:
        """A hold of new units of ann."""
        assert self.mint(amount, by="mof", **BOTH) == "OK"
        return self.keep("ann", amount)

    def cap_cents(self) -> int:
        used = self.ledger.get(*kinds.PROGRAMME)
        return used.locked_cents if used else 0


def mint_after(order: Callable[[Governed], object], amount: Money = NOTES, **note: Any) -> str:
    market = Governed(**note)
    order(market)
    return _checked(market, market.mint(amount))


def burn_after(order: Callable[[Governed], object], amount: Money = NOTES) -> str:
    market = Governed()
    hold = market.held(amount)
    order(market)
    return _checked(market, market.burn(hold))


def by_state(amount: Money, by: str = "mof", cosigners: tuple[str, ...] = ("sbp",)) -> str:
    market = Governed()
    return _checked(market, market.mint(amount, by=by, cosigners=cosigners))


def by_other_contract() -> str:
    market = Governed()
    return _checked(market, market.result("dealer-2", "other.issue", amount=NOTES, to=["ann"]))


def burn_by_state() -> str:
    market = Governed()
    return _checked(market, market.burn(market.held(bonds(1)), by="mof", **BOTH))


def _checked(market: Governed, code: str) -> str:
    """The code, or else the checks that have raised an alarm."""
    return "alarm: " + " ".join(alarms) if (alarms := market.alarms()) else code


def nothing(_: Governed) -> None:
    """No order precedes the call."""


def halt(market: Governed) -> None:
    market.ok("sbp", "SERIES_HALT", "mof", series="NOTE")


def suspend(market: Governed) -> None:
    market.suspend("exchange-b")


UNPRICED_TAX = Terms(tax=Tax(account="mof/proceeds", rate_e4=100_000))
CASES: dict[str, tuple[Callable[[], str], str]] = {
    "the state's mint": (lambda: by_state(bonds(1)), "OK"),
    "the state's burn": (burn_by_state, "OK"),
    "a private mint": (lambda: mint_after(nothing), "OK"),
    "another contract": (by_other_contract, "E_ROLE"),
    "cash": (lambda: by_state(Money(1, "PKR")), "E_ROLE"),
    "the ministry alone": (lambda: by_state(bonds(1), cosigners=()), "E_ROLE"),
    "the central bank alone": (lambda: by_state(bonds(1), "sbp", ()), "E_ROLE"),
    "beyond the cap": (lambda: by_state(BEYOND_CAP), "E_CAP"),
    "a negative amount": (lambda: mint_after(nothing, -NOTES), "E_AMOUNT"),
    "an odd amount": (lambda: mint_after(nothing, Money(1, "NOTE")), "E_DENOM"),
    "a halt": (lambda: mint_after(halt), "E_HALTED"),
    "a suspended custodian": (lambda: mint_after(suspend), "E_LICENCE"),
    "the supply limit": (lambda: mint_after(nothing, rules=Rules(supply_limit=1)), "E_CAP"),
    "a country": (lambda: mint_after(nothing, rules=Rules(countries=("PK",))), "E_COUNTRY"),
    "a limit on holders": (lambda: mint_after(nothing, rules=Rules(max_investors=0)), "E_HOLDERS"),
    "before the issue date": (
        lambda: mint_after(nothing, instrument="bond", issue_date=date(2023, 1, 2)),
        "E_DATE",
    ),
    "after maturity": (
        lambda: mint_after(nothing, instrument="bond", maturity_date=date(2020, 12, 1)),
        "E_LATE",
    ),
    "a tax without a price": (
        lambda: mint_after(nothing, instrument="bill", coupon_e4=0, terms=UNPRICED_TAX),
        "E_TERMS",
    ),
    "a burn without the state": (lambda: burn_after(nothing, bonds(1)), "E_ROLE"),
    "a burn in a halt": (lambda: burn_after(halt), "E_HALTED"),
    "a burn in a frozen account": (lambda: burn_after(lambda it: it.freeze("ann")), "E_FROZEN"),
    "a burn at a suspended custodian": (lambda: burn_after(suspend), "E_LICENCE"),
    "a burn of seized units": (
        lambda: burn_after(lambda it: it.seize("ann", 1, "NOTE")),
        "E_FUNDS",
    ),
}
