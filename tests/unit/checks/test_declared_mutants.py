"""The audit catches a ledger that breaks a rule for the payments that contracts declare.

Each story raises no alarm on the real ledger. Each mutant edits one line of the ledger's source.
"""

from collections.abc import Callable
from datetime import date
from functools import cache
from typing import Any

import pytest
from msgspec.structs import replace

from nodes.ledger.context import TxContext
from nodes.ledger.contracts import declarations
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.conventions.terms import Tax, Terms
from nodes.ledger.execution import Ledger
from nodes.ledger.servicing import declared, redemption
from nodes.ledger.settlement import dvp, entitlement
from scenarios.workload.market.governor import Governor
from tests.mutants.edits import Edit, dropped_guard, table
from tests.unit.ledger.contracts.market import BOND, Market, market_genesis
from tests.unit.ledger.support import MILLION, money

MONDAY, TUESDAY, WEDNESDAY, THURSDAY = (date(2021, 3, day) for day in (1, 2, 3, 4))
"""The market opens on the Wednesday."""


class Governed(Market):
    """A market with a taxed, governed bond. dealer-1 and exchange-a hold 100 million each."""

    def __init__(self) -> None:
        genesis = market_genesis(terms=Terms(tax=Tax(rate_e4=100_000, account="sbp/main")))
        genesis = replace(genesis, series=(replace(genesis.series[0], contract="own"),))
        programs = (ContractProgram(Governor, id_, {}) for id_ in ("own", "other"))
        super().__init__(*programs, genesis=genesis)

    def income(self, by: str = "own", cosigners: tuple[str, ...] = ("sbp",), **terms: Any) -> None:
        terms = {"per_unit": "1/30", "due": WEDNESDAY, "record": None} | terms
        self.call("mof", f"{by}.income", cosigners=cosigners, series=BOND, **terms)

    def redeem_half(self) -> None:
        terms = {"fraction": "1/2", "price": "101/100", "interest": "1/70", "due": WEDNESDAY}
        self.result("mof", "own.redemption", cosigners=["sbp"], series=BOND, **terms)

    def pay_due(self, limit: int | None = None) -> None:
        self.ok("sbp", "PAY_DUE", series=BOND, limit=limit)

    def give(self, giver: str, taker: str, millions: int) -> None:
        leg = {"source": f"{giver}/main", "target": f"{taker}/main"}
        self.ok(giver, "TRANSFER", **leg, amount=money(millions * MILLION, BOND))

    def agree_sale(self, millions: int) -> None:
        """Agree on the trade ``t``, in which dealer-1 sells to dealer-2 at par."""
        seller, buyer = "dealer-1/main", "dealer-2/main"
        delivery = {"source": seller, "target": buyer, "amount": money(millions * MILLION, BOND)}
        payment = {"source": buyer, "target": seller, "amount": money(millions * MILLION)}
        terms = {"delivery": delivery, "payment": payment, "deadline_us": 10**9}
        self.ok("dealer-1", "DVP_PROPOSE", id="t", counterparty="dealer-2", **terms)
        self.ok("dealer-2", "DVP_ACCEPT", id="t")


def forbidden_declarations(market: Governed) -> None:
    market.income(cosigners=())
    market.income(by="other")
    market.income(record=MONDAY)
    market.income(due=TUESDAY)


def income_after_a_transfer(market: Governed) -> None:
    """Bonds move after the last close, which then becomes a record date."""
    market.give("dealer-1", "dealer-2", 30)
    market.income()
    market.income(due=THURSDAY)
    market.pay_due(1)
    market.pay_due()


def income_amid_a_trade_and_a_freeze(market: Governed) -> None:
    market.freeze("exchange-a", 40)
    market.agree_sale(20)
    market.result("mof", "own.pay_daily", series=BOND, per_unit="1/7000")
    market.open_day(THURSDAY)
    market.pay_due()
    market.do("dealer-1", "DVP_SETTLE", id="t")


def redemption_of_restricted_units(market: Governed) -> None:
    market.freeze("exchange-a", 80)
    market.agree_sale(70)
    market.redeem_half()
    market.pay_due()
    market.do("dealer-1", "DVP_SETTLE", id="t")


def transfer_between_pages(market: Governed) -> None:
    market.redeem_half()
    market.pay_due(1)
    market.give("exchange-a", "dealer-1", 60)
    market.pay_due()


type Story = Callable[[Governed], None]

MUTANTS: dict[str, tuple[Edit, Story, str]] = {
    "lets the ministry declare alone": (
        dropped_guard(declarations, "series_to_declare_on", "E_ROLE, NoCosigner"),
        forbidden_declarations,
        "authority",
    ),
    "lets another contract declare": (
        (declarations, "series_to_declare_on", " or series.contract != contract", ""),
        forbidden_declarations,
        "authority",
    ),
    "accepts a record date before the last close": (
        dropped_guard(declarations, "declare_income", "E_DATE"),
        forbidden_declarations,
        "entitlements",
    ),
    "accepts a due date in the past": (
        dropped_guard(declarations, "_due_day", "E_DATE"),
        forbidden_declarations,
        "entitlements",
    ),
    "pays today's holders": (
        (declarations, "declare_income", "if record == last_close", "if False"),
        income_after_a_transfer,
        "entitlements",
    ),
    "pays early": (
        (declared, "pay_due", "each.due <= today", "True"),
        income_after_a_transfer,
        "entitlements",
    ),
    "pays a page twice": (
        (declared, "_pay_income", "income.entitled(after)", "income.entitled()"),
        income_after_a_transfer,
        "entitlements",
    ),
    "forgets the holders after a page": (
        (declared, "_pay_income", "next(entitled, None) is None", "True"),
        income_after_a_transfer,
        "entitlements",
    ),
    "gives a pending trade no market claim": (
        (entitlement, "create_declared_claims", "income.record_date >= day", "False"),
        income_amid_a_trade_and_a_freeze,
        "entitlements",
    ),
    "pays the income of frozen units freely": (
        (entitlement.Income, "frozen", "if not orders", "if True"),
        income_amid_a_trade_and_a_freeze,
        "restraints",
    ),
    "leaves the interest of a redemption untaxed": (
        (redemption, "redeem_units", "proceeds.interest + ", ""),
        redemption_of_restricted_units,
        "entitlements",
    ),
    "frees the cash of frozen units": (
        (redemption, "redeem_units", "rest, net(frozen)", "rest, 0"),
        redemption_of_restricted_units,
        "restraints",
    ),
    "cancels a trade that could go on": (
        (dvp, "deliver_proceeds", "0 < cash < price.amount", "False"),
        redemption_of_restricted_units,
        "delivery-versus-payment",
    ),
    "keeps redeemed units under the cap": (
        (declared, "_pay_redemption", "release(ctx, parts)", "release(ctx, 0)"),
        redemption_of_restricted_units,
        "registers",
    ),
    "lets units escape between pages": (
        (TxContext, "_carry_uncounted", "not payable.last", "True"),
        transfer_between_pages,
        "entitlements",
    ),
}


def violated(story: Story) -> set[str]:
    market = Governed()
    story(market)
    return set(market.violations())


violated_by_the_ledger = cache(violated)


@pytest.mark.parametrize(("edit", "story", "check"), MUTANTS.values(), ids=MUTANTS)
def test_the_audit_objects_to_the_mutant_and_not_to_the_ledger(edit, story, check, monkeypatch):
    assert violated_by_the_ledger(story) == set()
    monkeypatch.setattr(Ledger, "audit", lambda _: [])  # The ledger's own audit must not stop it.
    with table(1, [("bug", check, (edit,))])[1].apply():
        assert check in violated(story)
