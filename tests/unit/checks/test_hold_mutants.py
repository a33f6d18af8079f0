"""The audit catches a ledger that breaks a rule for contracts' holds.

Each case plays one story twice: a correct ledger refuses its last step, and a mutant doesn't.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

import pytest

from nodes.ledger.compliance import conditions
from nodes.ledger.contracts import holds
from nodes.ledger.execution import Ledger
from nodes.ledger.request_checks import access
from nodes.ledger.settlement import dvp, payments
from tests.unit.ledger.contracts.market import TRAVEL_RULE, Market, bonds, cash, market_genesis
from tests.unit.ledger.support import MILLION

SELLER = "exchange-a"


def skipped(*_arguments, **_options) -> None:
    """Takes the place of a check."""


def pays(after: Callable[[Market], object] = skipped, millions: int = 10, by: str = "keeper"):
    """A story in which a contract pays ann out of a hold of 10 million, beside another hold."""

    def story(market: Market) -> None:
        hold, _ = market.keep(SELLER, bonds(10)), market.keep(SELLER, bonds(50))
        after(market)
        market.pay(hold, bonds(millions), "ann", by)

    return story


def pays_cash(market: Market) -> None:
    market.pay(market.keep("ali", cash(10)), cash(10), "ann")


def ali_reserves(market: Market) -> None:
    market.call("ali", "keeper.keep", amount=bonds(10))


def frozen_reserves(market: Market) -> None:
    market.freeze(SELLER)
    market.call(SELLER, "keeper.keep", amount=bonds(10))


def other_releases(market: Market) -> None:
    market.call(SELLER, "other.free", hold=market.keep(SELLER, bonds(10)))


def ministry_buys(market: Market) -> None:
    market.trade(market.keep(SELLER, bonds(10)), bonds(10), market.keep("mof", cash(9)), cash(9))


def ministry_pays(market: Market) -> None:
    market.pay(market.keep("mof", cash(9), cosigners=["pvara"]), cash(9), "ann")


def trades_with_itself(market: Market) -> None:
    market.trade(market.keep(SELLER, bonds(10)), bonds(10), market.keep(SELLER, cash(9)), cash(9))


def left_of_any_contract(ctx, _contract, hold) -> int:
    return ctx.existing(holds.hold_key(hold)).amount


def all_reserved(ctx, _contract, hold) -> int:
    return ctx.balance(hold.account, hold.asset).reserved


class Mutant(NamedTuple):
    module: Any
    name: str
    wrong: Callable
    story: Callable[[Market], None]
    check: str
    """The check that must object."""
    rules: dict[str, Any] = {}  # noqa: RUF012


MUTANTS = {
    "pays out of a frozen account": Mutant(
        conditions,
        "check_not_frozen",
        skipped,
        pays(lambda market: market.freeze(SELLER)),
        "restraints",
    ),
    "reserves in a frozen account": Mutant(
        conditions, "check_not_frozen", skipped, frozen_reserves, "restraints"
    ),
    "pays more than the hold": Mutant(holds, "left", all_reserved, pays(millions=11), "consent"),
    "pays out of another contract's hold": Mutant(
        holds, "left", left_of_any_contract, pays(by="other"), "consent"
    ),
    "releases another contract's hold": Mutant(
        holds, "left", left_of_any_contract, other_releases, "consent"
    ),
    "reserves another party's assets": Mutant(
        holds, "usual_account", lambda *_: "dealer-1/main", ali_reserves, "consent"
    ),
    "skips a limit on holders": Mutant(
        conditions, "check_holder_limits", skipped, pays(), "eligibility", {"max_abroad_e4": 0}
    ),
    "skips the list of countries": Mutant(
        conditions, "check_holder", skipped, pays(), "eligibility", {"countries": ("PK",)}
    ),
    "skips a limit per period": Mutant(
        conditions,
        "_check_period_limit",
        skipped,
        pays(),
        "eligibility",
        {"window_days": 1, "window_limit": MILLION},
    ),
    "skips the travel rule": Mutant(
        payments,
        "check_travel_rule",
        skipped,
        pays_cash,
        "eligibility",
        {"policies": TRAVEL_RULE},
    ),
    "pays for a suspended exchange": Mutant(
        access,
        "check_could_send",
        skipped,
        pays(lambda market: market.suspend(SELLER)),
        "authority",
    ),
    "pays to a suspended exchange": Mutant(
        payments,
        "check_inflow",
        skipped,
        pays(lambda market: market.suspend("exchange-b")),
        "restraints",
    ),
    "sells the ministry its own debt": Mutant(
        dvp, "check_may_trade", skipped, ministry_buys, "consent"
    ),
    "lets the ministry pay alone": Mutant(
        access, "check_could_send", skipped, ministry_pays, "authority"
    ),
    "takes any co-signer for the central bank": Mutant(
        holds,
        "_is_cosigned_for_ministry",
        lambda ctx: bool(ctx.cosigners),
        ministry_pays,
        "authority",
    ),
    "lets a party trade with itself": Mutant(
        dvp, "check_agreement", skipped, trades_with_itself, "delivery-versus-payment"
    ),
}


def violated(mutant: Mutant) -> set[str]:
    market = Market(genesis=market_genesis(**mutant.rules))
    mutant.story(market)
    return set(market.violations())


@pytest.mark.parametrize("mutant", MUTANTS.values(), ids=MUTANTS)
def test_the_audit_objects_to_the_mutant_and_not_to_the_ledger(mutant, monkeypatch):
    assert violated(mutant) == set()
    monkeypatch.setattr(mutant.module, mutant.name, mutant.wrong)
    monkeypatch.setattr(Ledger, "audit", lambda _: [])  # The ledger's own audit must not stop it.
    assert mutant.check in violated(mutant)
